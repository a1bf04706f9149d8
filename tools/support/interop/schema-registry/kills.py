"""Lets three clients publish to a validated topic, while its leaders and the registry's are killed.

kills.py THALWEG FOLDER INSTALLED BROKERS REGISTRY_URLS KILLS

Prints `kill NUMBER` or `start NUMBER`, and waits for a line from the script that owns the brokers.

The clients are those of clients.py, with the step `answer`. Each line of their input asks for one
record: {"key", "schema", "id", "in_header"} for an Avro record whose schema the client registers
first, or {"key", "hex"} for a raw value. The client answers with one line: `stored`, `invalid` for
INVALID_RECORD, `unregistered: CAUSE` if the registry has failed, or `failed: CAUSE`.
"""

import itertools
import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn

THALWEG, FOLDER, INSTALLED, BROKERS, REGISTRIES, KILLS = sys.argv[1:]
TOPIC = "validated"
PATIENCE_SECONDS = 180
RECORDS_PER_SCHEMA = 5
PAUSE_SECONDS = 0.05
PROGRAMS = {
    "python": [sys.executable, str(Path(__file__).with_name("python_client.py"))],
    "confluent-js": ["node", f"{INSTALLED}/node/main.mjs", "confluent"],
    "franz-go": [f"{INSTALLED}/go/schema-registry"],
}
# Plain JSON, an empty value, the id of another topic's schema, and an id that does not exist.
INVALID_VALUES = [b'{"id":1}', b"", b"\0\0\0\0\1\2", b"\0\0\xff\xff\xff\2"]

schema_numbers = itertools.count()
stopping = threading.Event()
processes: list[subprocess.Popen[str]] = []


def fail(message: str) -> NoReturn:
    print(message, file=sys.stderr, flush=True)
    for process in processes:
        process.kill()
    # `sys.exit` would end only the calling thread.
    os._exit(1)


def thalweg(words: str, input: str = "") -> list[Any]:
    command = [THALWEG, *words.split(), "--broker", BROKERS, "--output", "json", "--timeout", "2m"]
    ran = subprocess.run(command, input=input, capture_output=True, text=True)
    if ran.returncode != 0:
        fail(f"thalweg {words}: {ran.stderr}")
    return [json.loads(line) for line in ran.stdout.splitlines()]


def until(description: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            fail(f"waited {PATIENCE_SECONDS} s in vain until {description}")
        time.sleep(0.5)


def new_schema() -> str:
    field = {"name": "id", "type": "int", "default": next(schema_numbers)}
    return json.dumps({"type": "record", "name": "Order", "fields": [field]})


class Writer(threading.Thread):
    """Each round has valid records with a new schema, and one invalid record."""

    def __init__(self, name: str) -> None:
        super().__init__(name=name, daemon=True)
        command = [*PROGRAMS[name], "answer", REGISTRIES, BROKERS, FOLDER, "avro", TOPIC, "0"]
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        processes.append(self.process)
        self.stored: dict[str, int] = {}
        self.rounds = 0

    def ask(self, request: dict[str, Any]) -> str:
        assert self.process.stdin and self.process.stdout
        time.sleep(PAUSE_SECONDS)
        print(json.dumps(request), file=self.process.stdin, flush=True)
        answer: str = self.process.stdout.readline()
        return answer.strip()

    def expect(self, expected: str, request: dict[str, Any]) -> None:
        while (answer := self.ask(request)).startswith("unregistered"):
            time.sleep(0.2)
        if answer != expected:
            fail(f"{self.name} answers {answer!r} instead of {expected!r} to {request}")

    def run(self) -> None:
        while not stopping.is_set():
            schema = new_schema()
            for _ in range(RECORDS_PER_SCHEMA):
                number = len(self.stored)
                key = f"{self.name}-{number}"
                request = {"key": key, "schema": schema, "id": number}
                self.expect("stored", {**request, "in_header": self.rounds % 2 == 1})
                self.stored[key] = number
            value = INVALID_VALUES[self.rounds % len(INVALID_VALUES)]
            self.expect("invalid", {"key": f"invalid-{self.name}", "hex": value.hex()})
            self.rounds += 1


def partitions(topic: str) -> list[Any]:
    return list(thalweg(f"topic describe {topic}")[0]["partitions"])


def is_in_sync() -> bool:
    return all(len(it["isr"]) == 3 for topic in (TOPIC, "_schemas") for it in partitions(topic))


def await_progress(writers: list[Writer]) -> None:
    """Two rounds contain one round that begins after this call."""
    goals = {writer: writer.rounds + 2 for writer in writers}
    until("all clients publish", lambda: all(it.rounds >= goal for it, goal in goals.items()))


def order(verb: str, broker: int) -> None:
    print(verb, broker, flush=True)
    if not sys.stdin.readline():
        fail("the script has ended")


def check(writers: list[Writer]) -> None:
    # KafkaJS is not idempotent here, so a record may be stored twice.
    found = {it["key"]: it["value"] for it in thalweg(f"consume {TOPIC}")}
    expected = {key: f'{{"id":{id}}}' for it in writers for key, id in it.stored.items()}
    if differing := found.items() ^ expected.items():
        fail(f"stored and acknowledged records differ: {sorted(differing)[:10]}")
    rounds = sum(writer.rounds for writer in writers)
    print(
        f"{KILLS} kills: {len(found)} valid records with {rounds} new schemas are stored,",
        f"and {rounds} invalid records were refused",
        file=sys.stderr,
    )


def main() -> None:
    if thalweg("schema add other-value - --format avro", '"int"')[0]["id"] != 1:
        fail("the first schema has not got id 1")
    thalweg(f"topic create {TOPIC} -p 1 -c confluent.value.schema.validation=true")
    writers = [Writer(name) for name in PROGRAMS]
    for writer in writers:
        writer.start()
    for kill in range(int(KILLS)):
        until("all replicas are in sync", is_in_sync)
        await_progress(writers)
        leader = partitions([TOPIC, "_schemas"][kill % 2])[0]["leader"]
        order("kill", leader)
        await_progress(writers)
        order("start", leader)
    stopping.set()
    until("all clients have stopped", lambda: not any(it.is_alive() for it in writers))
    for process in processes:
        process.communicate()
    check(writers)


main()
