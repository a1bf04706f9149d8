"""Runs commands and HTTP requests, takes their CPU time, and checks that they did their work."""

import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from resource import RUSAGE_CHILDREN, getrusage

from processes import ENVIRONMENT, THALWEG, Broker
from rounds import ROUNDS, WAIT_SECONDS_MAX, Failure, report

PRODUCED = "thalweg_produced_records_total"
FETCHED = "thalweg_fetched_records_total"
REQUESTS = "thalweg_requests_total"

Command = list[str]


@dataclass(frozen=True)
class Cost:
    client_ms: float
    broker_ms: float
    # Empty unless it was asked for.
    output: bytes = b""

    @property
    def ms(self) -> float:
        return self.client_ms + self.broker_ms


@dataclass(frozen=True)
class Call:
    """An HTTP request: a POST if it has a body, and otherwise a GET."""

    path: str
    body: str | None = None


def thalweg(broker: Broker, *arguments: str | Path) -> Command:
    return [THALWEG, *map(str, arguments), f"--broker={broker.address}"]


def kcat(broker: Broker, *arguments: str | Path) -> Command:
    return ["kcat", "-q", "-b", broker.address, *map(str, arguments)]


def children_ms() -> float:
    """The CPU time of the commands that have ended."""
    usage = getrusage(RUSAGE_CHILDREN)
    return (usage.ru_utime + usage.ru_stime) * 1000


def run(broker: Broker, command: Command, keeps_output: bool = False) -> Cost:
    """A large output would add the cost of its pipe, so by default it is discarded."""
    client_before = children_ms()
    broker_before = broker.cpu_seconds()
    try:
        ran = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE if keeps_output else subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            env=ENVIRONMENT | {"PATH": os.environ["PATH"]},
            timeout=WAIT_SECONDS_MAX,
        )
    except subprocess.TimeoutExpired as error:
        raise Failure(f"{' '.join(command[:3])} took more than {WAIT_SECONDS_MAX} s") from error
    broker_ms = (broker.cpu_seconds() - broker_before) * 1000
    if ran.returncode:
        raise Failure(f"{' '.join(command[:3])}: {ran.stderr[-1000:].decode(errors='replace')}")
    return Cost(children_ms() - client_before, broker_ms, ran.stdout or b"")


def call_in_turn(broker: Broker, calls: Iterable[Call]) -> list[bytes]:
    """Returns the bodies of the responses. The calls share a new connection."""
    bodies = []
    with closing(HTTPConnection("127.0.0.1", broker.http_port, timeout=WAIT_SECONDS_MAX)) as http:
        for call in calls:
            method = "GET" if call.body is None else "POST"
            body = None if call.body is None else call.body.encode()
            http.request(method, call.path, body, {"Content-Type": "application/json"})
            response = http.getresponse()
            bodies.append(response.read())
            if response.status >= 300:
                raise Failure(f"{method} {call.path}: {response.status} {bodies[-1][:500]!r}")
    return bodies


def serve(broker: Broker, calls: Sequence[Call], callers: int = 1) -> Cost:
    """Only the broker counts. Each caller awaits a response before it sends its next request."""
    before = broker.cpu_seconds()
    with ThreadPoolExecutor(callers) as pool:
        shares = [pool.submit(call_in_turn, broker, calls[n::callers]) for n in range(callers)]
    broker_ms = (broker.cpu_seconds() - before) * 1000
    return Cost(0, broker_ms, b"".join(body for share in shares for body in share.result()))


def require(things: str, found: float, expected: int) -> None:
    if found != expected:
        raise Failure(f"expected {expected} {things}, found {found:.0f}")


def counted(broker: Broker, metric: str, expected: int, work: Callable[[], Cost]) -> Cost:
    """Fails unless the work raises the broker's counter by at least this number."""
    before = broker.metric(metric)
    cost = work()
    require(f"more of {metric}", min(broker.metric(metric) - before, expected), expected)
    return cost


def publish(broker: Broker, command: Command, records: int) -> Cost:
    return counted(broker, PRODUCED, records, lambda: run(broker, command))


def consume(broker: Broker, command: Command, records: int) -> Cost:
    return counted(broker, FETCHED, records, lambda: run(broker, command))


def with_lines(cost: Cost, expected: int) -> Cost:
    require("lines of output", cost.output.count(b"\n"), expected)
    return cost


def compare(name: str, work: Callable[[], Cost], control: str, other: Callable[[], Cost]) -> None:
    """Both sides take turns, as the machine drifts."""
    report("comparison_with_controls")
    for _ in range(ROUNDS):
        report("compare", f"{name}: CPU, ms", work().ms, control, other().ms)


def wall_ms(work: Callable[[], Cost]) -> float:
    began = time.monotonic()
    work()
    return (time.monotonic() - began) * 1000


def compare_wall_time(
    name: str, work: Callable[[], Cost], control: str, other: Callable[[], Cost]
) -> None:
    """Shows waits, which take no CPU time."""
    report("comparison_with_controls")
    for _ in range(ROUNDS):
        report("compare", f"{name}: wall time, ms", wall_ms(work), control, wall_ms(other))


@contextmanager
def input_file(lines: Iterable[str], suffix: str = ".txt") -> Iterator[Path]:
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=suffix) as file:
        file.writelines(f"{line}\n" for line in lines)
        file.flush()
        yield Path(file.name)
