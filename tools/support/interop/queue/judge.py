"""Checks what the workers of ../queue.sh have done: judge.py FOLDER ATTEMPTS_MAX

A record's value is PARTITION:KEY:NUMBER:PLAN. The plan has a verdict for each attempt, and its last
verdict also applies to all later attempts: `a` accepts, `r` releases and `x` rejects.

    records.txt      the values in the topic, in the order of each partition
    deliveries.txt   TIME WORKER ATTEMPT VALUE, which a worker prints before it acknowledges
    letters.txt      TIME VALUE HEADERS of each dead letter

Times are milliseconds on the clock of this machine.
"""

import re
import sys
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path

VERDICTS = {"a": "accepted", "r": "released", "x": "rejected"}
FAULTS_SHOWN_MAX = 20


@dataclass
class Delivery:
    time: int
    worker: str
    attempt: int
    verdict: str


@dataclass
class Letter:
    time: int
    attempts: int


@dataclass
class Record:
    value: str
    deliveries: list[Delivery] = field(default_factory=list)
    letters: list[Letter] = field(default_factory=list)

    def verdict(self, attempt: int) -> str:
        plan = self.value.rsplit(":", 1)[1]
        return VERDICTS[plan[min(attempt, len(plan)) - 1]]

    def finished(self) -> int | None:
        """The earliest time at which the record can have been finished."""
        if self.letters:
            return min(letter.time for letter in self.letters)
        if not self.deliveries:
            return None
        # The lock of a share consumer belongs to the member. So its late acceptance of an earlier
        # attempt also counts, if the same member holds the last lock.
        holder = max(self.deliveries, key=lambda it: it.attempt).worker
        times = [
            it.time for it in self.deliveries if (it.worker, it.verdict) == (holder, "accepted")
        ]
        return min(times, default=None)

    def was_interrupted(self) -> bool:
        """Whether the record came again, although no worker has released it."""
        return any(
            it.attempt > 1 and self.verdict(it.attempt - 1) != "released" for it in self.deliveries
        )


def load(folder: Path) -> dict[str, Record]:
    records = {value: Record(value) for value in (folder / "records.txt").read_text().split()}
    for line in (folder / "deliveries.txt").read_text().splitlines():
        time, worker, attempt, value = line.split()
        record = records[value]
        verdict = record.verdict(int(attempt))
        record.deliveries.append(Delivery(int(time), worker, int(attempt), verdict))
    for line in (folder / "letters.txt").read_text().splitlines():
        time, value, headers = line.split(maxsplit=2)
        (attempts,) = re.findall(r"__dlq\.errors\.delivery\.count=(\d+)", headers)
        records[value].letters.append(Letter(int(time), int(attempts)))
    return records


def faults_of(record: Record, previous: Record | None, attempts_max: int) -> list[str]:
    """`previous` is the preceding record of the same key."""
    faults = []
    if record.finished() is None:
        faults.append("is neither accepted nor a dead letter")
    attempts = [it.attempt for it in record.deliveries]
    if len(set(attempts)) < len(attempts):
        faults.append("was delivered twice in the same attempt")
    is_rejected = any(it.verdict == "rejected" for it in record.deliveries)
    if not is_rejected and any(letter.attempts < attempts_max for letter in record.letters):
        faults.append("is a dead letter, but neither rejected nor out of attempts")
    if record.letters and max(attempts, default=0) > max(it.attempts for it in record.letters):
        faults.append("was delivered after it was dead")
    if previous and (finished := previous.finished()):
        times = [it.time for it in record.deliveries] + [it.time for it in record.letters]
        if any(time < finished for time in times):
            faults.append(f"came before the end of {previous}")
    return [f"{record.value} {fault}: {record}" for fault in faults]


def print_counts(records: list[Record]) -> None:
    counts: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for record in records:
        for delivery in record.deliveries:
            counts[delivery.worker][delivery.verdict] += 1
    print(f"{'worker':12}", *(f"{verdict:>9}" for verdict in VERDICTS.values()))
    for worker, count in sorted(counts.items()):
        print(f"{worker:12}", *(f"{count[verdict]:9}" for verdict in VERDICTS.values()))
    dead = sum(bool(record.letters) for record in records)
    interrupted = sum(record.was_interrupted() for record in records)
    print(
        f"{len(records)} records: {dead} dead letters; {interrupted} came again after a lost lock"
    )


def main() -> None:
    records = list(load(Path(sys.argv[1])).values())
    faults = []
    newest: dict[str, Record] = {}
    for record in records:
        key = record.value.split(":")[1]
        faults += faults_of(record, newest.get(key), int(sys.argv[2]))
        newest[key] = record
    if not any(record.was_interrupted() for record in records):
        faults.append("no kill has interrupted the work on a record; raise KILLS")
    print_counts(records)
    if faults:
        sys.exit("\n".join([*faults[:FAULTS_SHOWN_MAX], f"{len(faults)} faults in all"]))


if __name__ == "__main__":
    main()
