"""What both programs share: the connection, the stop signal, and a stand-in for work."""

import logging
import os
import re
import signal
import threading
import time

BROKERS = os.environ.get("BROKERS", "127.0.0.1:9092")
URL = os.environ.get("BROKER_URL", "http://127.0.0.1:9644")
CA_FILE = os.environ.get("BROKER_CA_FILE")
USER = os.environ.get("BROKER_USER")
LOGIN = (USER, os.environ["BROKER_PASSWORD"]) if USER else None

stopping = threading.Event()


class InvalidRecord(Exception):
    """No further attempt can help. Any other error may pass, so its work is tried again."""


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


def pretend_to_work(value: str) -> None:
    """Takes `value` seconds, and fails while the file `outage` exists."""
    if not re.fullmatch(r"[0-9]{1,4}(\.[0-9]+)?", value):
        raise InvalidRecord(f"{value!r} is no duration")
    if os.path.exists("outage"):
        raise ValueError("the other service has sent an error page")
    time.sleep(float(value))
