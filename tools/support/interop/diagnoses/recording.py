"""Turns descriptions of a group into a recording, which holds facts and no verdict.

Each line is an event: the milliseconds since the start, a word, and its values. The group reads
one topic with three partitions.

    traffic SHAPE            the writes from now on: none, or steady with one record a second
    end PARTITION OFFSET     the new log end, when the producer got its acknowledgement
    commit PARTITION OFFSET  a commit at the coordinator's time, also if the offset is the same
    group STATE KIND PROTOCOL_TYPE ASSIGNOR     a dash stands for an empty text
    members MEMBER...        each as NUMBER=PARTITION,PARTITION; no value means no members
    delivery PARTITION       a worker has begun a job, and accepts it about 20 ms later
    jobs PARTITION READY LOCKED DELAYED WAITING FINISHED     the queue's counts
    stop                     the end of the recording

The group is described once a second. So `group`, `members` and `jobs` are up to a second late, and
of two commits of a partition within a second only the last appears.
"""

from pathlib import Path
from typing import Any


class Recording:
    def __init__(self, start: float) -> None:
        self.start = start
        self.events: list[tuple[int, str]] = []
        self.latest: dict[str, object] = {}
        self.member_numbers: dict[str, int] = {}

    def add(self, time: float, event: str) -> None:
        self.events.append((max(0, round((time - self.start) * 1000)), event))

    def has_changed(self, subject: str, value: object) -> bool:
        earlier = self.latest.get(subject)
        self.latest[subject] = value
        return earlier != value

    def add_if_changed(self, time: float, subject: str, values: list[object]) -> None:
        if self.has_changed(subject, values):
            self.add(time, " ".join(map(str, [subject, *values])))

    def add_description(self, time: float, group: dict[str, Any], protocol_type: str) -> None:
        texts = [group["state"], group["kind"], protocol_type, group["assignor"]]
        self.add_if_changed(time, "group", [text or "-" for text in texts])
        self.add_if_changed(time, "members", [self.member(each) for each in group["members"]])
        for partition in group["partitions"]:
            index = partition["partition"]
            if jobs := partition["queue"]:
                counts = [jobs[state] for state in ("ready", "locked", "delayed", "waiting")]
                finished = partition["high_watermark"] - sum(counts)
                self.add_if_changed(time, f"jobs {index}", [*counts, finished])
            elif committed_ms := partition["committed_at"]:
                if self.has_changed(f"commit {index}", committed_ms):
                    self.add(committed_ms / 1000, f"commit {index} {partition['committed']}")

    def member(self, member: dict[str, Any]) -> str:
        number = self.member_numbers.setdefault(member["member"], len(self.member_numbers) + 1)
        partitions = [str(index) for topic in member["owned"] for index in topic["partitions"]]
        return f"{number}={','.join(partitions)}"

    def add_deliveries(self, output: Path) -> None:
        """Reads the lines that a worker of ../queue has printed."""
        for line in output.read_text().splitlines():
            time_ms, _worker, _attempt, value = line.split()
            self.add(int(time_ms) / 1000, f"delivery {value.partition(':')[0]}")

    def save(self, file: Path) -> None:
        self.events.sort(key=lambda event: event[0])
        file.write_text("".join(f"{time_ms} {event}\n" for time_ms, event in self.events))
