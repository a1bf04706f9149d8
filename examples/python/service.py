"""The connection and the stop signal, which both programs share."""

import logging
import os
import signal
import threading

BROKERS = os.environ.get("BROKERS", "127.0.0.1:9092")
URL = os.environ.get("BROKER_URL", "http://127.0.0.1:9644")
CA_FILE = os.environ.get("BROKER_CA_FILE")
USER = os.environ.get("BROKER_USER")
LOGIN = (USER, os.environ["BROKER_PASSWORD"]) if USER else None

stopping = threading.Event()


def start() -> None:
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stopping.set())


def kafka_settings() -> dict[str, str]:
    settings = {"bootstrap.servers": BROKERS}
    if LOGIN:
        settings["security.protocol"] = "SASL_SSL"
        settings["sasl.mechanism"] = "SCRAM-SHA-512"
        settings["sasl.username"], settings["sasl.password"] = LOGIN
    if CA_FILE:
        settings["ssl.ca.location"] = CA_FILE
    return settings
