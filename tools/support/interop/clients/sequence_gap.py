"""Tests librdkafka's idempotent producer with a gap in its sequence after an election.

A proxy arranges what otherwise needs bad luck. Three batches are in flight: the first is stored,
the second never reaches the broker, and the third arrives after a restart, in a new leader epoch.

- If the first two batches get retriable errors, each record must be stored once, in order.
- If they are acknowledged, the gap lasts, and the producer must get the final error.

Argument: the program thalweg.
"""

import json
import socket
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import closing, suppress
from typing import BinaryIO

from confluent_kafka import (
    Consumer,
    KafkaException,
    Producer,
    TopicPartition,
)

HOST = "127.0.0.1"
TOPIC = "sequence-gap"
PRODUCE = b"\0\0"
NOT_ENOUGH_REPLICAS = 19
NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20
OUT_OF_ORDER_SEQUENCE_NUMBER = 45
DEADLINE_S = 60
VALUES = [b"first", b"second", b"third"]


def read_frame(stream: BinaryIO) -> bytes:
    """A frame with its length; empty at the end of the connection."""
    length = stream.read(4)
    return length + stream.read(int.from_bytes(length))


def error_field(response: bytes) -> slice:
    """The error code in a response of Produce 9 to 12 with one partition."""
    start = response.index(TOPIC.encode()) + len(TOPIC) + 5
    return slice(start, start + 2)


def with_error(response: bytes, request: bytes, code: int) -> bytes:
    """A copy of `response` that answers `request` with this code."""
    copy = bytearray(response)
    copy[4:8] = request[8:12]
    copy[error_field(response)] = code.to_bytes(2)
    return bytes(copy)


class Broker:
    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.start()

    def start(self) -> None:
        command = [sys.argv[1], "--output", "json", "serve", "--data-dir", self.folder]
        command += ["--listen", f"{HOST}:0", "--http", f"{HOST}:0"]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert self.process.stdout
        self.port = int(json.loads(self.process.stdout.readline())["listen"][0].split(":")[1])

    def close(self) -> None:
        self.process.terminate()
        self.process.wait(DEADLINE_S)

    def call(self, request: bytes) -> bytes:
        with socket.create_connection((HOST, self.port), DEADLINE_S) as connection:
            connection.sendall(request)
            return read_frame(connection.makefile("rb"))

    def values(self) -> list[bytes]:
        settings = {"bootstrap.servers": f"{HOST}:{self.port}", "group.id": TOPIC}
        with closing(Consumer(settings)) as consumer:
            partition = TopicPartition(TOPIC, 0, 0)
            _, end = consumer.get_watermark_offsets(partition, DEADLINE_S)
            consumer.assign([partition])
            return [record.value() or b"" for record in consumer.consume(end, DEADLINE_S)]


class Proxy:
    def __init__(self, broker: Broker, first_codes: list[int]) -> None:
        self.broker = broker
        self.first_codes = first_codes
        self.responses: list[bytes] = []
        self.listener = socket.create_server((HOST, 0))
        self.port: int = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            connection, _ = self.listener.accept()
            threading.Thread(target=self.serve, args=[connection], daemon=True).start()

    def serve(self, connection: socket.socket) -> None:
        held = b""
        with connection, connection.makefile("rb") as stream, suppress(ConnectionError):
            while request := read_frame(stream):
                held += self.produce(request) if request[4:6] == PRODUCE else self.forward(request)
                # The producer would not send the third batch after an error.
                if len(self.responses) not in (1, 2):
                    connection.sendall(held)
                    held = b""

    def forward(self, request: bytes) -> bytes:
        """Advertises the proxy instead of the broker."""
        advertised = HOST.encode() + self.broker.port.to_bytes(4)
        return self.broker.call(request).replace(advertised, HOST.encode() + self.port.to_bytes(4))

    def produce(self, request: bytes) -> bytes:
        match len(self.responses):
            case 0:
                response = with_error(self.forward(request), request, self.first_codes[0])
            case 1:
                response = with_error(self.responses[0], request, self.first_codes[1])
                self.broker.close()
                self.broker.start()
                assert self.broker.values() == VALUES[:1], "the first batch is not stored"
            case _:
                response = self.forward(request)
        self.responses.append(response)
        return response


def run(first_codes: list[int]) -> tuple[list[bytes], list[int]]:
    """The stored values, and the error codes that the producer has got."""
    with tempfile.TemporaryDirectory() as folder, closing(Broker(folder)) as broker:
        proxy = Proxy(broker, first_codes)
        settings = {"enable.idempotence": True, "batch.num.messages": 1}
        producer = Producer({"bootstrap.servers": f"{HOST}:{proxy.port}", **settings})
        began = time.monotonic()
        for value in VALUES:
            producer.produce(TOPIC, value, partition=0)
        # A lasting gap is fatal.
        with suppress(KafkaException):
            producer.flush(DEADLINE_S)
        del producer
        codes = [int.from_bytes(response[error_field(response)]) for response in proxy.responses]
        stored = broker.values()
        print(f"stored {stored} after the codes {codes}, in {time.monotonic() - began:.1f} s")
        return stored, codes


def main() -> None:
    stored, _ = run([NOT_ENOUGH_REPLICAS_AFTER_APPEND, NOT_ENOUGH_REPLICAS])
    assert stored == VALUES, "records are repeated, missing or reordered"
    stored, codes = run([0, 0])
    assert stored == VALUES[:1], "a batch was stored after a gap"
    assert codes[-1] == OUT_OF_ORDER_SEQUENCE_NUMBER, "the lasting gap is not reported"


if __name__ == "__main__":
    main()
