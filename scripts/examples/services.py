"""Runs the service of any language through backlogs, long jobs, signals and outages.

A service bills the records of `orders`, and copies them to `mails`, whose queue it works on. It
logs `billed KEY`, `sending KEY` and `sent KEY`. A value is the duration of its job in seconds. A
job with the value `busy` fails, and a job with other text is rejected.
"""

import re
import signal
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Collection
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from regions import Error
from secure_broker import SECONDS_MAX, SecureBroker

# A busy machine must not let a lock expire between two renewals.
LOCK_SECONDS = 6
ATTEMPTS = 3
EVENT = re.compile(r"\b(billed|sending|sent) ([a-z]+-\d+)$", re.MULTILINE)
# The JVM reports the signal even after an orderly stop.
CLEAN_EXITS = {0, 128 + signal.SIGTERM}


@dataclass
class Counts:
    """How often each key has passed each stage."""

    billed: Counter[str]
    published: Counter[str]
    sending: Counter[str]
    sent: Counter[str]


def faults(counts: Counts, keys: Collection[str], under_way: Collection[str] = ()) -> list[str]:
    """Each stage must happen once. `under_way` names those that may repeat, as `billed KEY`."""
    found = []
    for key in keys:
        billed = counts.billed[key]
        published = counts.published[key]
        runs = counts.sending[key]
        if not 1 <= billed <= 1 + (f"billed {key}" in under_way):
            found.append(f"{key} was billed {billed} times")
        if not 1 <= published <= billed:
            found.append(f"{key} was published {published} times")
        if runs > published + (f"sending {key}" in under_way):
            found.append(f"{key} ran {runs} times")
        if counts.sent[key] < published:
            found.append(f"{key} was not sent")
    return found


@dataclass
class Programs:
    """How to start a service."""

    commands: list[list[str]]
    folder: Path
    env: dict[str, str]


class Service:
    """The running programs of a service."""

    def __init__(self, programs: Programs, variables: dict[str, str], folder: Path) -> None:
        # In a shared log, the lines of two programs could mix.
        self.logs = [folder / f"program-{number}.log" for number in range(len(programs.commands))]
        self.processes: list[subprocess.Popen[bytes]] = []
        self._programs = programs
        self._env = programs.env | variables

    def start(self, **variables: str) -> None:
        env = self._env | variables
        for command, path in zip(self._programs.commands, self.logs, strict=True):
            with path.open("ab") as log:
                process = subprocess.Popen(
                    command, cwd=self._programs.folder, env=env, stdout=log, stderr=log
                )
            self.processes.append(process)

    def send(self, number: signal.Signals) -> None:
        for process in self.processes:
            process.send_signal(number)

    def ended(self) -> list[subprocess.Popen[bytes]]:
        return [process for process in self.processes if process.poll() is not None]

    def exit_codes(self) -> set[int]:
        codes = {process.wait(SECONDS_MAX) for process in self.processes}
        self.processes = []
        return codes

    def events(self, kind: str) -> Counter[str]:
        log = "\n".join(path.read_text("utf-8", errors="replace") for path in self.logs)
        return Counter(key for event, key in EVENT.findall(log) if event == kind)


class Trial:
    def __init__(self, broker: SecureBroker, service: Service) -> None:
        self.broker = broker
        self.service = service
        self.orders = 0

    def backlog_longer_than_a_lock(self) -> None:
        keys = self.order("backlog", ["0.25"] * (8 * LOCK_SECONDS))
        self.service.start()
        self.wait("the group exists", lambda: bool(self.service.events("billed")))
        self.judge(keys)

    def job_longer_than_a_lock(self) -> None:
        self.judge(self.order("long", [str(2 * LOCK_SECONDS)] + ["0"] * 10))

    def failing_jobs(self) -> None:
        busy, invalid = self.order("failing", ["busy", "nonsense"])
        runs = self.settle().sending
        if (runs[busy], runs[invalid]) != (ATTEMPTS, 1):
            raise Error(f"a failing job ran {runs[busy]} times, and an invalid job {runs[invalid]}")
        letters = self.broker.run("consume dlq.mailers --format %k")
        if sorted(letters) != [busy, invalid]:
            raise Error(f"the dead letters are {letters}; expected {busy} and {invalid}")

    def refused_mail(self) -> None:
        self.broker.run("topic alter mails --config max.message.bytes=1")
        [key] = self.order("refused", ["0"])
        self.wait("the service reacts", lambda: self.has_given_up_or_repeated(key))
        self.service.send(signal.SIGTERM)
        self.service.exit_codes()
        if self.committed("billing") == self.orders:
            raise Error(f"{key} is committed, although its mail was refused")
        self.broker.run("topic alter mails --reset max.message.bytes")
        self.service.start()
        if (runs := self.settle().sent[key]) != 1:
            raise Error(f"{key} was sent {runs} times")

    def sigterm(self) -> None:
        keys = self.interrupt("sigterm", lambda: self.service.send(signal.SIGTERM))
        self.expect_clean_exit()
        self.service.start()
        self.judge(keys)

    def restart_of_the_broker(self) -> None:
        self.outage("restart", signal.SIGTERM, seconds=0)

    def crash_that_outlasts_a_lock(self) -> None:
        self.outage("crash", signal.SIGKILL, seconds=LOCK_SECONDS + 1)

    def sigterm_while_idle(self) -> None:
        self.service.send(signal.SIGTERM)
        self.expect_clean_exit()

    def wrong_password(self) -> None:
        self.service.start(BROKER_PASSWORD="wrong")
        if self.service.exit_codes() & CLEAN_EXITS:
            raise Error("a program has ended without an error")

    def outage(self, name: str, how: signal.Signals, seconds: int) -> None:
        job, *orders = self.interrupt(name, lambda: self.broker.stop(how))
        time.sleep(seconds)
        self.broker.start()
        self.judge([job, *orders], [f"sending {job}", *(f"billed {key}" for key in orders)])

    def interrupt(self, name: str, fault: Callable[[], None]) -> list[str]:
        """Causes the fault amid a long job and a batch of orders. The job's key comes first."""
        [job] = self.order(f"{name}job", [str(2 * LOCK_SECONDS)])
        self.wait(f"{job} begins", lambda: job in self.service.events("sending"))
        self.wait(f"{job} is committed", lambda: self.committed("billing") == self.orders)
        orders = set(self.order(name, ["0"] * 150))
        self.wait("billing begins", lambda: bool(orders & self.service.events("billed").keys()))
        if job in self.service.events("sent") or orders <= self.service.events("billed").keys():
            raise Error("the work has ended before the fault; the machine is too busy")
        fault()
        return [job, *sorted(orders)]

    def has_given_up_or_repeated(self, key: str) -> bool:
        return bool(self.service.ended()) or self.service.events("billed")[key] > 1

    def expect_clean_exit(self) -> None:
        if codes := self.service.exit_codes() - CLEAN_EXITS:
            raise Error(f"after SIGTERM, a program has ended with {min(codes)}")

    def order(self, name: str, values: list[str]) -> list[str]:
        orders = {f"{name}-{number}": value for number, value in enumerate(values)}
        lines = "".join(f"{key}:{value}\n" for key, value in orders.items())
        self.broker.run("produce orders --key-separator :", lines)
        self.orders += len(orders)
        return list(orders)

    def judge(self, keys: list[str], under_way: Collection[str] = ()) -> None:
        counts = self.settle()
        if found := faults(counts, keys, under_way):
            raise Error(f"{len(found)} faults: {'; '.join(found[:10])}")
        bills = sum(counts.billed[key] for key in keys)
        runs = sum(counts.sending[key] for key in keys)
        print(f"  {len(keys)} orders, {bills} bills, {runs} runs of jobs", flush=True)

    def settle(self) -> Counts:
        """Waits until the broker has no unfinished order or job, so that nothing can run again."""
        self.wait("all orders are committed", lambda: self.committed("billing") == self.orders, 1)
        mails = self.broker.run("consume mails --format %k")
        self.wait("all jobs are finished", lambda: self.committed("mailers") == len(mails), 1)
        events = self.service.events
        return Counts(events("billed"), Counter(mails), events("sending"), events("sent"))

    def committed(self, group: str) -> int:
        lines = self.broker.run(f"group describe {group} --export -")
        return sum(int(line.rpartition(",")[2]) for line in lines if line[-1:].isdigit())

    def wait(self, what: str, condition: Callable[[], bool], pause: float = 0.05) -> None:
        deadline = time.monotonic() + SECONDS_MAX
        while not condition():
            # The condition itself may be the end of a program.
            if (ended := self.service.ended()) and not condition():
                raise Error(f"{ended[0].args!r} has ended with {ended[0].returncode}")
            if time.monotonic() > deadline:
                raise Error(f"waited {SECONDS_MAX} s in vain until {what}")
            time.sleep(pause)


STEPS = [
    Trial.backlog_longer_than_a_lock,
    Trial.job_longer_than_a_lock,
    Trial.failing_jobs,
    Trial.refused_mail,
    Trial.sigterm,
    Trial.restart_of_the_broker,
    Trial.crash_that_outlasts_a_lock,
    Trial.sigterm_while_idle,
    Trial.wrong_password,
]


def set_up(broker: SecureBroker, folder: Path) -> dict[str, str]:
    """Does what docs/develop/services.md says, and returns the variables of the service."""
    broker.run("topic create orders --partitions 3")
    broker.run("topic create mails --partitions 3")
    broker.run(
        f"queue create mailers --topic mails --lock {LOCK_SECONDS}s"
        f" --attempts {ATTEMPTS} --backoff 100ms"
    )
    broker.run(
        "user add shop --read orders --write mails --read mails"
        " --group billing --group mailers --settings-dir ."
    )
    return {
        "BROKERS": broker.address,
        "BROKER_URL": f"https://{broker.http_address}",
        "BROKER_USER": "shop",
        "BROKER_PASSWORD": (folder / "shop.password").read_text(encoding="utf-8").strip(),
        "BROKER_CA_FILE": str(broker.ca_file),
        "NODE_EXTRA_CA_CERTS": str(broker.ca_file),
        "SPRING_PROFILES_ACTIVE": "secure",
        "QUEUE_LOCK": f"{LOCK_SECONDS}s",
    }


def run_steps(name: str, trial: Trial) -> None:
    for step in STEPS:
        title = step.__name__.replace("_", " ")
        print(f"{name} service: {title}", flush=True)
        try:
            step(trial)
        except (Error, subprocess.TimeoutExpired) as error:
            logs = filter(Path.exists, [trial.broker.log, *trial.service.logs])
            ends = "".join(f"\n--- {log.name}\n{log.read_text('utf-8')[-3000:]}" for log in logs)
            raise Error(f"{title}: {error}{ends}") from error


def check_service(name: str, binary: Path, programs: Programs) -> None:
    with tempfile.TemporaryDirectory() as temporary, ExitStack() as cleanup:
        folder = Path(temporary)
        broker = SecureBroker(binary, folder)
        cleanup.callback(broker.stop)
        broker.start()
        service = Service(programs, set_up(broker, folder), folder)
        cleanup.callback(service.exit_codes)
        cleanup.callback(service.send, signal.SIGKILL)
        run_steps(name, Trial(broker, service))
