"""Writes to the topics of the programs of ../diagnoses.sh, and records or judges their groups."""

import argparse
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from kafka import KafkaAdminClient  # type: ignore[import-untyped, unused-ignore]
from recording import Recording
from traffic import PARTITIONS, Traffic
from verdicts import Judge, describe

# Each program finds these records in each partition, as a new service does.
BACKLOG = 100
CONNECT_WORKERS = "connect-workers"
START_SECONDS_MAX = 600

# Shapes of traffic, with their seconds or their share of the time.
RECORDED = [("none", 20), ("steady", 240), ("none", 150)]
HEALTHY = [
    ("none", 0.05),
    ("steady", 0.35),
    ("one-partition", 0.15),
    ("bursts", 0.15),
    ("none", 0.15),
    ("steady", 0.15),
]


def await_programs(http: str, groups: list[str], pause: Callable[[], None]) -> bool:
    deadline = time.time() + START_SECONDS_MAX
    while late := [name for name in groups if not has_started(describe(http, name))]:
        if time.time() > deadline:
            print(f"not started within {START_SECONDS_MAX} s: {', '.join(late)}")
            return False
        pause()
    return True


def has_started(group: dict[str, Any] | None) -> bool:
    """Whether the program has joined its group, committed, or finished a job."""
    if not group:
        return False
    return bool(group["members"]) or any(each["committed"] for each in group["partitions"])


def fill(traffic: Traffic) -> bool:
    traffic.write_jobs(list(range(PARTITIONS)) * BACKLOG)
    return traffic.producer.flush(120) == 0


def record(options: argparse.Namespace, traffic: Traffic, groups: list[str]) -> bool:
    start = time.time()
    recordings = {name: Recording(start) for name in groups}
    admin = KafkaAdminClient(bootstrap_servers=options.brokers)
    protocol_types: dict[str, str] = {}

    def sample() -> None:
        for name, recording in recordings.items():
            if group := describe(options.http, name):
                if group["members"] and not protocol_types.get(name):
                    listed = admin.list_groups()
                    protocol_types.update({g["group_id"]: g["protocol_type"] for g in listed})
                recording.add_description(time.time(), group, protocol_types.get(name, ""))
        time.sleep(1 - time.time() % 1)

    for name in options.programs:
        for partition in range(PARTITIONS):
            recordings[name].add(start, f"end {partition} {BACKLOG}")
        recordings[name].add(start, "traffic none")
    if not await_programs(options.http, groups, sample):
        return False
    for shape, seconds in RECORDED:
        if shape != traffic.shape:
            for name in options.programs:
                recordings[name].add(time.time(), f"traffic {shape}")
        traffic.shape = shape
        end = time.time() + seconds
        while time.time() < end:
            sample()

    for append in traffic.appends:
        recordings[append.topic].add(append.time, f"end {append.partition} {append.log_end}")
    folder = options.results / "recordings"
    folder.mkdir()
    for name, recording in recordings.items():
        if "jobs 0" in recording.latest:
            recording.add_deliveries(options.results / f"{name}.out")
        recording.add(time.time(), "stop")
        recording.save(folder / f"{name}.txt")
    return True


def await_start(options: argparse.Namespace, _: Traffic, groups: list[str]) -> bool:
    return await_programs(options.http, groups, lambda: time.sleep(1))


def watch_healthy(options: argparse.Namespace, traffic: Traffic, groups: list[str]) -> bool:
    judge = Judge(options, groups)
    for shape, share in HEALTHY:
        traffic.shape = shape
        print(f"  traffic: {shape}")
        end = time.time() + options.minutes * 60 * share
        while time.time() < end:
            judge.sample()
    return judge.report()


def watch_faults(options: argparse.Namespace, traffic: Traffic, groups: list[str]) -> bool:
    traffic.shape = "steady"
    for topic in options.poisoned.split():
        traffic.write(topic, 1, "poison")
    judge = Judge(options, groups)
    while judge.awaits_faults():
        judge.sample()
    return judge.report()


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--brokers", required=True)
    parser.add_argument("--http", required=True)
    parser.add_argument("--results", required=True, type=Path)
    parser.add_argument("--prometheus")
    parser.add_argument("--minutes", type=int)
    parser.add_argument("--killed", default="")
    parser.add_argument("--poisoned", default="")
    parser.add_argument("mode", choices=["fill", "record", "start", "healthy", "faults"])
    parser.add_argument("programs", nargs="+")
    options = parser.parse_args()
    traffic = Traffic(options.brokers, options.programs)
    if options.mode == "fill":
        return fill(traffic)
    traffic.start()
    modes = {
        "record": record,
        "start": await_start,
        "healthy": watch_healthy,
        "faults": watch_faults,
    }
    return modes[options.mode](options, traffic, [*options.programs, CONNECT_WORKERS])


if __name__ == "__main__":
    sys.exit(not main())
