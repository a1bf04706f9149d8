"""The cases and the checks of ../trash.sh: trial.py THALWEG FOLDER CLIENT=COMMAND...

Each client's application has a topic of its own with two partitions. It runs an idempotent
producer, and three consumers while the file SWITCH exists. It prints these lines:

    producer acknowledged VALUE
    ROLE read VALUE
    ROLE committed      all records of the last poll are committed or accepted
    ROLE error TEXT

The cases:

    at-once     the topic is restored right after its deletion
    later       it is restored after the clients have noticed the deletion
    displaced   the clients have used a newer topic of that name, which the restore displaces

A case fails if an acknowledged record is not stored exactly once, if a consumer skips a record of
the restored topic or reads a committed record again, or if a role needs an unexpected restart.
"""

import json
import os
import shlex
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

THALWEG = sys.argv[1]
FOLDER = Path(sys.argv[2])
CONSUMERS = ["classic", "consumer", "share"]
ROLES = ["producer", *CONSUMERS]

# Clients refresh their metadata at least every five minutes.
PATIENCE_SECONDS = int(os.environ.get("PATIENCE", 330))
# The time for which the topic stays deleted. librdkafka gives a topic up after 30 seconds.
ABSENCE_SECONDS = int(os.environ.get("ABSENCE", 45))

# The roles that go on only after a restart, by case and client.
RESTARTS = {
    # Its producer goes on writing to the displaced topic, so its consumers get nothing new.
    ("displaced", "java"): CONSUMERS,
    ("displaced", "librdkafka"): ["producer"],
    ("displaced", "franz-go"): ["producer"],
}


def attempt(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [THALWEG, *arguments, "--timeout", "1min"]
    return subprocess.run(command, capture_output=True, text=True)


def thalweg(*arguments: str) -> str:
    ran = attempt(*arguments)
    if ran.returncode != 0:
        sys.exit(f"thalweg {' '.join(arguments)}: {ran.stderr}")
    return ran.stdout


def wait_until(condition: Callable[[], bool], seconds: int = PATIENCE_SECONDS) -> bool:
    deadline = time.monotonic() + seconds
    while not (holds := condition()) and time.monotonic() < deadline:
        time.sleep(0.5)
    return holds


class Application:
    def __init__(self, case: str, client: str, command: str) -> None:
        self.topic = f"{case}-{client}"
        self.command = shlex.split(command)
        self.switch = FOLDER / f"{self.topic}.switch"
        self.events = FOLDER / f"{self.topic}.txt"
        self.expected_restarts = RESTARTS.get((case, client), [])
        self.faults: list[str] = []
        self.other_topics: list[str] = []
        # The number of lines before the step whose effect is awaited.
        self.mark = 0
        self.create_topic()
        thalweg("queue", "create", f"{self.topic}-share", "--topic", self.topic)
        self.switch.touch()
        self.start()

    def create_topic(self) -> None:
        thalweg("topic", "create", self.topic, "--partitions", "2")

    def start(self) -> None:
        command = [*self.command, os.environ["THALWEG_BROKER"], self.topic, str(self.switch)]
        with self.events.open("a") as events, self.events.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen(command, stdout=events, stderr=log)

    def kill(self) -> None:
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
        """The roles that have not handled new records of both partitions since the mark."""
        lines = self.lines()[self.mark :]
        new = values(lines, "producer", "acknowledged")
        handled = {role: values(lines, role, "read") & new for role in CONSUMERS}
        handled["producer"] = new
        stalled = [role for role in ROLES if len({int(it[-1]) % 2 for it in handled[role]}) < 2]
        return ["producer"] if "producer" in stalled else stalled

    def has_members(self) -> bool:
        groups = [f"{self.topic}-{role}" for role in CONSUMERS]
        return any(describe_group(group)["members"] for group in groups)

    def displace_newer_topic(self) -> None:
        newer = f"{self.topic}-newer"
        self.other_topics.append(newer)
        restore = ["trash", "restore", self.topic, "--displace", newer]
        if attempt(*restore).returncode == 0:
            print(f"  {self.topic}: restored beside running consumers")
            return
        self.switch.unlink()
        if not wait_until(lambda: not self.has_members()):
            sys.exit(f"{self.topic}: the consumers do not leave their groups")
        thalweg(*restore)
        self.switch.touch()

    def judge(self) -> None:
        acknowledged = values(self.lines(), "producer", "acknowledged")
        restored = thalweg("consume", self.topic).split()
        others = [value for name in self.other_topics for value in thalweg("consume", name).split()]
        copies = Counter(restored + others)
        self.report("acknowledged, but not stored", acknowledged - set(copies))
        self.report("stored twice in one topic", {v for v, n in Counter(restored).items() if n > 1})

        def unread(role: str) -> set[str]:
            return set(restored) - values(self.lines(), role, "read")

        wait_until(lambda: not any(unread(role) for role in CONSUMERS), 90)
        for role in CONSUMERS:
            self.report(f"skipped by {role}", unread(role))
            self.report(f"read by {role} after their commit", self.repeated(role) & set(restored))

    def repeated(self, role: str) -> set[str]:
        polled: set[str] = set()
        committed: set[str] = set()
        repeated: set[str] = set()
        # A client that commits by name may reach the newer topic instead.
        has_newer_topic = False
        for source, event, value in self.lines():
            if source == "trial":
                has_newer_topic = event == "deletion" and bool(self.other_topics)
            if source != role:
                continue
            if event == "read":
                polled.add(value)
                repeated |= committed & {value}
                continue
            if event == "committed" and not has_newer_topic:
                committed |= polled
            polled.clear()
        return repeated

    def report(self, fault: str, records: set[str]) -> None:
        if records:
            self.faults.append(f"{len(records)} records were {fault}, such as {min(records)}")


def values(lines: list[list[str]], role: str, event: str) -> set[str]:
    return {line[2] for line in lines if line[:2] == [role, event]}


def describe_group(group: str) -> Any:
    return json.loads(thalweg("group", "describe", group, "--output", "json"))


def await_progress(applications: list[Application], seconds: int = PATIENCE_SECONDS) -> None:
    """Prints how soon each application goes on."""
    began = time.monotonic()
    waiting = list(applications)

    def all_go_on() -> bool:
        for application in [it for it in waiting if not it.stalled_roles()]:
            print(f"  {application.topic}: goes on after {time.monotonic() - began:.0f} s")
            waiting.remove(application)
        return not waiting

    wait_until(all_go_on, seconds)


def restart_stalled(applications: list[Application]) -> None:
    stalled = [application for application in applications if application.stalled_roles()]
    for application in stalled:
        roles = application.stalled_roles()
        print(f"  {application.topic}: needs a restart for {', '.join(roles)}")
        if not set(roles) <= set(application.expected_restarts):
            application.faults.append(f"{', '.join(roles)} needed a restart")
        application.kill()
        application.note("restart")
        application.start()
    await_progress(stalled, 120)


def run_case(case: str, applications: list[Application]) -> None:
    await_progress(applications, 120)
    if any(application.stalled_roles() for application in applications):
        sys.exit(f"{case}: an application has not begun its work")
    for application in applications:
        application.note("deletion")
        thalweg("topic", "delete", application.topic, "--yes")
        if case == "displaced":
            application.create_topic()
    if case != "at-once":
        time.sleep(ABSENCE_SECONDS)
    for application in applications:
        if case == "displaced":
            application.displace_newer_topic()
        else:
            thalweg("trash", "restore", application.topic)
        application.note("restore")
    print("  restored")
    await_progress(applications)
    restart_stalled(applications)
    for application in applications:
        application.judge()


def main() -> int:
    faults = []
    for case in os.environ.get("CASES", "at-once later displaced").split():
        if case not in ("at-once", "later", "displaced"):
            sys.exit(f'CASES names "{case}"; allowed are at-once, later and displaced')
        print(f"{case}:", flush=True)
        applications: list[Application] = []
        try:
            for argument in sys.argv[3:]:
                client, command = argument.split("=", 1)
                applications.append(Application(case, client, command))
            run_case(case, applications)
        finally:
            for application in applications:
                application.kill()
        faults += [f"{it.topic}: {fault}" for it in applications for fault in it.faults]
    print("\n".join(faults))
    return 1 if faults else 0


sys.exit(main())
