#!/usr/bin/env python3
"""The measurements of benches/http.sh.

    bench.py publish MEGABYTES ROUNDS
    bench.py pages PARTITIONS ROUNDS

THALWEG names the program, and the broker's data is in TMPDIR. Prints each round of each row as the
arguments of `compare` or `note` in benches/shared/figures.sh.
"""

import json
import os
import re
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

from browser import Failure
from cluster import Cluster, cluster

EARTHQUAKES = Path(__file__).resolve().parents[2] / "tools/demo/data/earthquakes.jsonl"
BODY_BYTES = 8_000_000
# The widest topic whose page still reads the newest records of all partitions.
TOPIC_PARTITIONS = 500
VISITS_IN_A_ROUND = 4


class Broker:
    """One broker, with its commands and its HTTP port."""

    def __init__(self, running: Cluster) -> None:
        self.cluster = running
        addresses = ("--listen", "127.0.0.1:0", "--http", "127.0.0.1:0")
        self._ready = running.start("broker", "serve", "--data-dir", "data", *addresses).ready

    def run(self, words: str) -> bytes:
        return self.cluster.run(*words.split(), "--broker", self._ready["listen"][0])

    def request(self, path: str, lines: bytes | None = None) -> bytes:
        """A GET, or a POST of JSON lines."""
        with closing(HTTPConnection(self._ready["http"], timeout=60)) as connection:
            if lines is None:
                connection.request("GET", path)
            else:
                connection.request("POST", path, lines, {"Content-Type": "application/x-ndjson"})
            response = connection.getresponse()
            body = response.read()
        if response.status != 200:
            raise Failure(f"{path}: {response.status} {body[:500].decode(errors='replace')}")
        return body


@contextmanager
def new_broker() -> Iterator[Broker]:
    with cluster() as running:
        yield Broker(running)


def report(name: str, *figures: float) -> None:
    print(name, *(f"{it:.3f}" for it in figures), sep="\t", flush=True)


def compare(broker: Broker, name: str, sample: bytes, key_field: str | None, size: int) -> None:
    """Publishes about `size` bytes with one request after the other, and then with the command."""
    body = sample * max(1, min(BODY_BYTES, size) // len(sample))
    bodies = max(1, size // len(body))
    records = body.count(b"\n") * bodies
    with (broker.cluster.folder / "lines.jsonl").open("wb") as file:
        file.writelines(body for _ in range(bodies))
        file.flush()
        os.fsync(file.fileno())

    def by_command() -> int:
        option = f"--key-field {key_field}" if key_field else ""
        printed = broker.run(f"produce bench --file lines.jsonl --output json {option}")
        return int(json.loads(printed)["records"])

    def by_http() -> int:
        path = "/v1/topics/bench/records" + (f"?key_field={key_field}" if key_field else "")
        return sum(json.loads(broker.request(path, body))["records"] for _ in range(bodies))

    rates = []
    for publish in (by_http, by_command):
        broker.run("topic create bench --partitions 6")
        started = time.perf_counter()
        published = publish()
        rates.append(len(body) * bodies / (time.perf_counter() - started) / 1e6)
        if published != records:
            raise Failure(f"{published} of {records} records were published")
        broker.run("topic delete bench --yes")
    report(name, *rates)


def publishing(megabytes: int, rounds: int) -> None:
    earthquakes, size = EARTHQUAKES.read_bytes(), megabytes * 10**6
    small = b"".join(b'{"id":%06d,"text":"%s"}\n' % (100_000 + n, b"x" * 76) for n in range(1000))
    with new_broker() as broker:
        for _ in range(rounds):
            compare(broker, "JSON lines of earthquakes, MB/s", earthquakes, None, size)
            compare(broker, "the same with a field as the key", earthquakes, "id", size)
            compare(broker, "JSON lines of 100 bytes, MB/s", small, None, size)


def pages(partitions: int, rounds: int) -> None:
    with new_broker() as broker:
        for number, first in enumerate(range(0, partitions, TOPIC_PARTITIONS)):
            count = min(TOPIC_PARTITIONS, partitions - first)
            broker.run(f"topic create t{number} --partitions {count} -c durability=replicated")
            broker.request(f"/v1/topics/t{number}/records?key_field=id", EARTHQUAKES.read_bytes())
            broker.run(f"group reset billing --topic t{number} --to-earliest --execute")
        record = json.loads(broker.request("/v1/topics/t0/records?count=1"))
        topic = f"a topic of {min(TOPIC_PARTITIONS, partitions)} partitions"
        paths = {
            "the overview": "/",
            "the list of topics": "/topics",
            "the list of groups": "/groups",
            "a group that reads all topics": "/groups/billing",
            f"{topic}: its newest records": "/topics/t0",
            f"{topic}: its partitions": "/topics/t0?tab=partitions",
            "a record": f"/topics/t0/{record['partition']}/{record['offset']}",
        }
        for _ in range(rounds * VISITS_IN_A_ROUND):
            for name, path in paths.items():
                time_page(broker, name, path)


def time_page(broker: Broker, name: str, path: str) -> None:
    started = time.perf_counter()
    page = broker.request(path)
    milliseconds = (time.perf_counter() - started) * 1000
    # A page that has skipped its records, or failed to read them, has the status 200 too.
    if path == "/topics/t0" and not re.search(rb"The newest \d+ records", page):
        raise Failure(f"{path} shows no records")
    report(name, milliseconds, milliseconds)
    # The visits span several samples, so that some wait for the sampler.
    time.sleep(0.2)


def main() -> None:
    parts = {"publish": publishing, "pages": pages}
    if len(sys.argv) != 4 or sys.argv[1] not in parts:
        sys.exit(__doc__)
    try:
        parts[sys.argv[1]](int(sys.argv[2]), int(sys.argv[3]))
    except Failure as failure:
        sys.exit(f"error: {failure}")


if __name__ == "__main__":
    main()
