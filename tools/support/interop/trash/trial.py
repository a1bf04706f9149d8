"""The cases and the checks of ../trash.sh: trial.py THALWEG FOLDER AUTO_CREATE CLIENT=COMMAND...

Each case has an application of each client, and all run side by side. An application has a topic
of its own with two partitions, whose leader epochs are raised before the deletion. It runs an
idempotent producer with eight keys, and four consumers: a member of each protocol, a consumer that
assigns its partitions itself, and a share consumer. Each consumer keeps the default of
`auto.offset.reset`, and runs while the folder SWITCHES has a file with the name of its role. The
application prints these lines:

    producer acknowledged VALUE
    ROLE read VALUE
    ROLE committed      all records of the last poll are committed or accepted
    ROLE error TEXT
    ROLE stopped

The cases:

    at-once     the topic is restored right after its deletion
    restarted   the consumers start again while the topic is in the trash
    late        the topic is restored after six minutes
    recreated   the topic is deleted for good, created again, and filled at once
    purged      it is purged from the trash, and created again minutes later
    displaced   the clients have used a newer topic of that name, which the restore displaces
    merged      a client creates the topic again, and the restore joins both topics

A case fails if an acknowledged record is not stored exactly once, if a key changes its partition,
if a consumer skips a record or reads a committed record again, or if a role needs an unexpected
restart.
"""

import json
import os
import shlex
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

THALWEG = sys.argv[1]
FOLDER = Path(sys.argv[2])
CREATES_TOPICS = sys.argv[3] == "true"
CONSUMERS = ["classic", "consumer", "assigned", "share"]
PARTITIONS = 2
KEYS = 8

# Clients refresh their metadata at least every five minutes.
WAIT_SECONDS = int(os.environ.get("WAIT", 330))
# The time for which a topic stays deleted. librdkafka gives a topic up after 30 seconds.
ABSENCE_SECONDS = 45
# By then, every client has refreshed its metadata without the topic.
LONG_ABSENCE_SECONDS = 360

# The roles that go on only after a restart, by case and client.
RESTARTS = {
    # Its producer goes on writing to the displaced topic, so its consumers get nothing new.
    ("displaced", "java"): CONSUMERS,
    ("displaced", "librdkafka"): ["producer"],
    ("displaced", "franz-go"): ["producer"],
    # By design, franz-go reports errors for good once it has seen a second id for a name.
    ("recreated", "franz-go"): ["producer"],
    ("purged", "franz-go"): ["producer"],
    ("merged", "franz-go"): ["producer"],
}


class TrialError(Exception):
    """A case cannot go on."""


def attempt(*arguments: str, text: str = "") -> subprocess.CompletedProcess[str]:
    command = [THALWEG, *arguments, "--timeout", "1min"]
    return subprocess.run(command, input=text, capture_output=True, text=True)


def thalweg(*arguments: str, text: str = "") -> str:
    ran = attempt(*arguments, text=text)
    if ran.returncode != 0:
        raise TrialError(f"thalweg {' '.join(arguments)}: {ran.stderr}")
    return ran.stdout


def wait_until(condition: Callable[[], bool], seconds: int = WAIT_SECONDS) -> bool:
    deadline = time.monotonic() + seconds
    while not (holds := condition()) and time.monotonic() < deadline:
        time.sleep(1)
    return holds


def require(what: str, condition: Callable[[], bool]) -> None:
    if not wait_until(condition):
        raise TrialError(f"waited in vain until {what}")


def values(lines: list[list[str]], role: str, event: str) -> set[str]:
    return {line[2] for line in lines if line[:2] == [role, event]}


def has_all_keys(records: set[str]) -> bool:
    return len({int(value.rsplit("-", 1)[1]) % KEYS for value in records}) == KEYS


class Application:
    def __init__(self, case: str, client: str, command: str) -> None:
        self.case = case
        self.topic = f"{case}-{client}"
        self.command = shlex.split(command)
        self.switches = FOLDER / f"{self.topic}-switches"
        self.events = FOLDER / f"{self.topic}.txt"
        self.expected_restarts = RESTARTS.get((case, client), [])
        self.process: subprocess.Popen[bytes] | None = None
        self.faults: list[str] = []
        self.other_topics: list[str] = []
        # The acknowledged records that a final deletion has removed.
        self.deleted: set[str] = set()
        # The number of lines before the step whose effect is awaited.
        self.mark = 0

    def say(self, text: str) -> None:
        sys.stdout.write(f"{self.topic}: {text}\n")

    def create_topic(self) -> None:
        thalweg("topic", "create", self.topic, "--partitions", str(PARTITIONS))

    def partitions(self) -> Any:
        return json.loads(thalweg("topic", "describe", self.topic, "--output", "json"))[
            "partitions"
        ]

    def raise_leader_epochs(self) -> None:
        """Gives each partition the history of a cluster whose brokers have restarted."""

        def are_raised() -> bool:
            low = [it for it in self.partitions() if it["leader_epoch"] < 2]
            for partition in low:
                name = f"{self.topic}:{partition['partition']}"
                attempt("cluster", "elect", name, "--leader", str(partition["leader"] % 3 + 1))
            return not low

        require("the leader epochs have risen", are_raised)

    def prepare(self) -> None:
        self.create_topic()
        self.raise_leader_epochs()
        thalweg("queue", "create", f"{self.topic}-share", "--topic", self.topic)
        for role in "classic", "consumer", "assigned":
            group = f"{self.topic}-{role}"
            thalweg("group", "reset", group, "--topic", self.topic, "--to-earliest", "--execute")
        self.switches.mkdir()
        self.start_consumers()
        self.start()
        require("all roles work", lambda: not self.stalled_roles())

    def start(self) -> None:
        command = [*self.command, os.environ["THALWEG_BROKER"], self.topic, str(self.switches)]
        with self.events.open("a") as events, self.events.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen(command, stdout=events, stderr=log)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def lines(self) -> list[list[str]]:
        """Role, event and detail of each complete line."""
        lines = self.events.read_text().split("\n")[:-1]
        return [(line.split(" ", 2) + ["", ""])[:3] for line in lines]

    def note(self, step: str) -> None:
        with self.events.open("a") as events:
            events.write(f"trial {step}\n")
        self.mark = len(self.lines())

    def stalled_roles(self) -> list[str]:
        """The roles that have not handled new records of all keys since the mark."""
        lines = self.lines()[self.mark :]
        new = values(lines, "producer", "acknowledged")
        if not has_all_keys(new):
            return ["producer"]
        return [role for role in CONSUMERS if not has_all_keys(values(lines, role, "read") & new)]

    def start_consumers(self) -> None:
        for role in CONSUMERS:
            (self.switches / role).touch()

    def stop_consumers(self, roles: list[str]) -> None:
        self.note("stop")
        for role in roles:
            (self.switches / role).unlink()

        def have_stopped() -> bool:
            return all(values(self.lines()[self.mark :], role, "stopped") for role in roles)

        require("the consumers have stopped", have_stopped)

    def delete(self, *options: str) -> None:
        self.note("deletion")
        thalweg("topic", "delete", self.topic, "--yes", *options)

    def restore(self, *options: str) -> None:
        """Stops the consumers only if the restore demands that."""
        restore = ["trash", "restore", self.topic, *options]
        first = attempt(*restore)
        if first.returncode != 0:
            if not options or "stop" not in first.stderr.lower():
                raise TrialError(f"the restore has failed: {first.stderr}")
            # The workers of a queue go on during a merge.
            roles = [role for role in CONSUMERS if role != "share" or "--merge" not in options]
            self.say(f"the restore waits for the stop of {', '.join(roles)}")
            self.stop_consumers(roles)
            # A broker may notice the end of a connection a moment later.
            if not wait_until(lambda: attempt(*restore).returncode == 0, 60):
                thalweg(*restore)
            self.start_consumers()
        self.note("restore")

    def go_on(self) -> None:
        """Waits until all roles work, and restarts the application if they do not."""
        began = time.monotonic()
        seconds = min(WAIT_SECONDS, 90) if self.expected_restarts else WAIT_SECONDS
        if wait_until(lambda: not self.stalled_roles(), seconds):
            self.say(f"goes on after {time.monotonic() - began:.0f} s")
            return
        roles = self.stalled_roles()
        self.say(f"needs a restart for {', '.join(roles)}")
        if not set(roles) <= set(self.expected_restarts):
            self.faults.append(f"{', '.join(roles)} needed a restart")
        if "producer" in roles and not values(self.lines(), "producer", "error"):
            self.faults.append("the producer hung without an error")
        self.kill()
        self.note("restart")
        self.start()
        require("all roles work after a restart", lambda: not self.stalled_roles())

    def judge(self) -> None:
        acknowledged = values(self.lines(), "producer", "acknowledged") - self.deleted
        output = thalweg("consume", self.topic, "--format", "%p %k %v")
        records = [line.split(" ") for line in output.splitlines()]
        stored = Counter(value for _, _, value in records)
        others = {value for name in self.other_topics for value in thalweg("consume", name).split()}
        self.report(
            "records were acknowledged, but not stored", acknowledged - set(stored) - others
        )
        self.report("records were stored twice", {it for it in stored if stored[it] > 1})
        placed = {(key, partition) for partition, key, value in records if "fill" not in value}
        partitions = Counter(key for key, _ in placed)
        self.report(
            "keys have changed their partition", {k for k, n in partitions.items() if n > 1}
        )

        def unread(role: str) -> set[str]:
            return set(stored) - values(self.lines(), role, "read")

        wait_until(lambda: not any(unread(role) for role in CONSUMERS), 90)
        for role in CONSUMERS:
            self.report(f"records were skipped by {role}", unread(role))
            repeated = self.repeated(role) & set(stored)
            self.report(f"records were read by {role} after their commit", repeated)

    def repeated(self, role: str) -> set[str]:
        polled: set[str] = set()
        committed: set[str] = set()
        repeated: set[str] = set()
        # A client that commits by name may reach the newer topic instead. After a merge, one offset
        # cannot always express what a group has read in both topics.
        may_repeat = False
        for source, event, value in self.lines():
            if source == "trial" and event in ("deletion", "restore"):
                may_repeat = event == "deletion" and self.case in ("displaced", "merged")
            if source != role:
                continue
            if event == "read":
                polled.add(value)
                repeated |= committed & {value}
                continue
            if event == "committed" and not may_repeat:
                committed |= polled
            polled.clear()
        return repeated

    def report(self, fault: str, subjects: set[str]) -> None:
        if subjects:
            self.faults.append(f"{len(subjects)} {fault}, such as {min(subjects)}")


def at_once(application: Application) -> None:
    application.delete()
    application.restore()


def restarted(application: Application) -> None:
    # The records of these seconds wait for the consumers.
    application.stop_consumers(CONSUMERS)
    time.sleep(5)
    application.delete()
    application.start_consumers()
    time.sleep(ABSENCE_SECONDS)
    application.restore()


def late(application: Application) -> None:
    application.delete()
    time.sleep(LONG_ABSENCE_SECONDS)
    application.restore()


def recreated(application: Application) -> None:
    application.delete("--purge")
    create_again(application)


def purged(application: Application) -> None:
    application.delete()
    thalweg("trash", "purge", application.topic, "--yes")
    time.sleep(150)
    create_again(application)


def create_again(application: Application) -> None:
    application.create_topic()
    application.deleted = values(application.lines(), "producer", "acknowledged")
    # The new log grows beyond the positions that the consumers had.
    fill = "".join(f"fill-{number}:fill-{number}\n" for number in range(1000))
    thalweg("produce", application.topic, "--key-separator", ":", text=fill)
    application.note("creation")


def displaced(application: Application) -> None:
    application.delete()
    application.create_topic()
    time.sleep(ABSENCE_SECONDS)
    application.other_topics.append(f"{application.topic}-newer")
    application.restore("--displace", *application.other_topics)


def merged(application: Application) -> None:
    application.delete()
    exists = ["topic", "describe", application.topic]
    require("a client has created the topic", lambda: attempt(*exists).returncode == 0)
    application.note("creation")
    application.go_on()
    application.restore("--merge")


CASES = {
    "at-once": at_once,
    "restarted": restarted,
    "late": late,
    "recreated": recreated,
    "purged": purged,
    "displaced": displaced,
    "merged": merged,
}


def run(application: Application) -> None:
    try:
        application.prepare()
        CASES[application.case](application)
        application.go_on()
        application.judge()
    except TrialError as error:
        application.faults.append(str(error))
    finally:
        application.kill()
    for fault in application.faults or ["passed"]:
        application.say(fault)


def main() -> int:
    cases = os.environ.get("CASES", " ".join(CASES)).split()
    for case in set(cases) - set(CASES):
        sys.exit(f'CASES names "{case}"; allowed are {", ".join(CASES)}')
    cases = [case for case in cases if (case == "merged") == CREATES_TOPICS]
    clients = [argument.split("=", 1) for argument in sys.argv[4:]]
    applications = [Application(case, *client) for case in cases for client in clients]

    def interrupt(*_: object) -> None:
        for application in applications:
            application.kill()
        os._exit(130)

    signal.signal(signal.SIGTERM, interrupt)
    with ThreadPoolExecutor(len(applications) + 1) as threads:
        list(threads.map(run, applications))
    return 1 if any(application.faults for application in applications) else 0


sys.exit(main())
