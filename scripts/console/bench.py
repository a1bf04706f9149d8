#!/usr/bin/env python3
"""Times publishing by HTTP against `thalweg produce`, and the pages of the console.

    bench.py [publish] [pages]

THALWEG names the program. MB is the size of the JSON lines (256), PARTITIONS the number of
partitions behind the pages (10,000), and ROUNDS the number of rounds of each comparison (3).
The broker's data is in TMPDIR. A missed goal is printed, and is no failure.
"""

import json
import os
import re
import statistics
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path

from browser import Failure
from cluster import Cluster, cluster

MEGABYTES = int(os.environ.get("MB", "256"))
PARTITIONS = int(os.environ.get("PARTITIONS", "10000"))
ROUNDS = int(os.environ.get("ROUNDS", "3"))

EARTHQUAKES = Path(__file__).resolve().parents[2] / "tools/data/earthquakes.jsonl"
BODY_BYTES = 8_000_000
# The widest topic whose page still reads the newest records of all partitions.
TOPIC_PARTITIONS = 500
PAGE_GOAL_MS = 100
PAGE_VISITS = 20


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


def compare(broker: Broker, title: str, sample: bytes, key_field: str | None) -> None:
    """Publishes the same lines in turn with the command, and with one request after the other."""
    body = sample * max(1, min(BODY_BYTES, MEGABYTES * 10**6) // len(sample))
    bodies = max(1, MEGABYTES * 10**6 // len(body))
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

    seconds: list[list[float]] = [[], []]
    for _ in range(ROUNDS):
        for times, publish in zip(seconds, (by_command, by_http), strict=True):
            broker.run("topic create bench --partitions 6")
            started = time.perf_counter()
            published = publish()
            times.append(time.perf_counter() - started)
            if published != records:
                raise Failure(f"{published} of {records} records were published")
            broker.run("topic delete bench --yes")
    command, http = (statistics.median(times) for times in seconds)
    rates = (
        f"{records / it:>12,.0f} {len(body) * bodies / it / 1e6:>6.0f}" for it in (command, http)
    )
    verdict = "" if command / http >= 0.5 else "  missed"
    print(f"{title:<28}{''.join(rates)} {command / http:>6.2f}{verdict}", flush=True)


def publishing() -> None:
    print(f"{MEGABYTES} MB of JSON lines to 6 partitions, medians of {ROUNDS}; goal: ratio 0.5")
    print(f"{'':<28}{'produce/s':>12} {'MB/s':>6}{'HTTP/s':>12} {'MB/s':>6} {'ratio':>6}")
    earthquakes = EARTHQUAKES.read_bytes()
    small = b"".join(b'{"id":%06d,"text":"%s"}\n' % (100_000 + n, b"x" * 76) for n in range(1000))
    with new_broker() as broker:
        compare(broker, "earthquakes", earthquakes, None)
        compare(broker, "earthquakes, key from field", earthquakes, "id")
        compare(broker, "100 bytes", small, None)


def pages() -> None:
    print(f"pages with {PARTITIONS:,} partitions, {PAGE_VISITS} visits; goal: {PAGE_GOAL_MS} ms")
    print(f"t0 has {min(TOPIC_PARTITIONS, PARTITIONS)} partitions")
    print(f"{'':<32}{'first ms':>9}{'median':>9}{'slowest':>9}{'KB':>7}")
    with new_broker() as broker:
        for number, first in enumerate(range(0, PARTITIONS, TOPIC_PARTITIONS)):
            count = min(TOPIC_PARTITIONS, PARTITIONS - first)
            broker.run(f"topic create t{number} --partitions {count} -c durability=replicated")
            broker.request(f"/v1/topics/t{number}/records?key_field=id", EARTHQUAKES.read_bytes())
            broker.run(f"group reset billing --topic t{number} --to-earliest --execute")
        record = json.loads(broker.request("/v1/topics/t0/records?count=1"))
        for path in (
            *("/", "/topics", "/groups", "/groups/billing", "/topics/t0"),
            *(f"/topics/t0?tab={tab}" for tab in ("partitions", "groups", "settings")),
            f"/topics/t0/{record['partition']}/{record['offset']}",
        ):
            time_page(broker, path)


def time_page(broker: Broker, path: str) -> None:
    times, size = [], 0
    for _ in range(PAGE_VISITS):
        started = time.perf_counter()
        page = broker.request(path)
        times.append((time.perf_counter() - started) * 1000)
        size = len(page)
        # A page that has skipped its records, or failed to read them, has the status 200 too.
        if path == "/topics/t0" and not re.search(rb"The newest \d+ records", page):
            raise Failure(f"{path} shows no records")
        # The visits span several samples, so that some wait for the sampler.
        time.sleep(0.2)
    median = statistics.median(times)
    verdict = "" if median <= PAGE_GOAL_MS else "  missed"
    figures = f"{times[0]:>9.1f}{median:>9.1f}{max(times):>9.1f}{size / 1000:>7.0f}"
    print(f"{path:<32}{figures}{verdict}", flush=True)


def main() -> None:
    parts = {"publish": publishing, "pages": pages}
    names = sys.argv[1:] or list(parts)
    if not set(names) <= set(parts):
        sys.exit(__doc__)
    try:
        for name in names:
            parts[name]()
    except Failure as failure:
        sys.exit(f"error: {failure}")


if __name__ == "__main__":
    main()
