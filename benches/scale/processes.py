"""Brokers, each a process of its own, and the resources that they use."""

import json
import os
import random
import secrets
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path

from link import start_link
from rounds import IDLE_SECONDS, WAIT_SECONDS_MAX, Failure, wait_for
from wire import Connection

THALWEG = os.environ["THALWEG"]
# Without the user's settings and contexts.
ENVIRONMENT = {"XDG_CONFIG_HOME": tempfile.gettempdir()}
# All clients of a measurement connect from one address.
LIMITS = ["limits.connections_per_address_max=10000"]
# Below the ports of outgoing connections, so that a port stays free while its broker is down.
UNTRIED_PORTS = iter(random.sample(range(20_000, 32_000), 12_000))


def free_port() -> int:
    for port in UNTRIED_PORTS:
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise Failure("no port is free")


def number_in(file: str, name: str) -> int:
    """Reads a file of /proc that has lines such as `name: 7`."""
    words = Path(file).read_text().split()
    return int(words[words.index(f"{name}:") + 1])


class Broker:
    def __init__(self, id: int, parent: Path, round_trip_ms: int) -> None:
        self.id = id
        self.folder = parent / str(id)
        self.log = parent / f"{id}.txt"
        self.port = free_port()
        self.http_port = free_port()
        advertised = start_link(self.port, round_trip_ms) if round_trip_ms else self.port
        self.address = f"127.0.0.1:{advertised}"
        self.command = [
            *(THALWEG, "serve", f"--node-id={id}", f"--data-dir={self.folder}"),
            f"--http=127.0.0.1:{self.http_port}",
            f"--set=listeners=127.0.0.1:{self.port}?advertised={self.address}",
        ]

    def start(self) -> None:
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, env=ENVIRONMENT)

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(WAIT_SECONDS_MAX)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def require_running(self) -> None:
        if self.process.poll() is not None:
            raise Failure(f"broker {self.id} has ended: {self.log.read_text()[-1000:]}")

    def connect(self) -> Connection:
        """The connection bypasses a link with a delay."""
        return Connection(self.port)

    def get(self, path: str) -> str:
        """Returns an empty text while the broker does not serve this page."""
        self.require_running()
        http = HTTPConnection("127.0.0.1", self.http_port, timeout=WAIT_SECONDS_MAX)
        with suppress(ConnectionError), closing(http):
            http.request("GET", path)
            response = http.getresponse()
            if response.status == 200:
                return response.read().decode()
        return ""

    def is_ready(self) -> bool:
        return bool(self.get("/readyz"))

    def metric(self, name: str) -> float:
        lines = self.get("/metrics").splitlines()
        series = [line for line in lines if line.startswith((name + " ", name + "{"))]
        return sum(float(line.split()[-1]) for line in series)

    def entries(self) -> int:
        """The size of the data folder's listing: one entry for each log, and a few others."""
        return len(os.listdir(self.folder))

    def cpu_seconds(self) -> float:
        self.require_running()
        # Linux's result of clock_getcpuclockid, which Python lacks. Ticks would be too coarse.
        return time.clock_gettime(~self.process.pid << 3 | 2)

    def cpu_micros(self, count: int, step: Callable[[int], object]) -> float:
        """The mean CPU time of all threads for a step, which gets its number."""
        before = self.cpu_seconds()
        for index in range(count):
            step(index)
        return (self.cpu_seconds() - before) / count * 1e6

    def thread_seconds(self) -> dict[tuple[int, str], float]:
        """The CPU time of each thread, by its id and its name."""
        found = {}
        for task in Path(f"/proc/{self.process.pid}/task").iterdir():
            # A thread of a pool may have ended meanwhile.
            with suppress(OSError, IndexError):
                thread = (int(task.name), (task / "comm").read_text().strip())
                found[thread] = int((task / "schedstat").read_text().split()[0]) / 1e9
        return found

    def written_bytes(self) -> int:
        return number_in(f"/proc/{self.process.pid}/io", "wchar")

    def memory_mib(self) -> float:
        return number_in(f"/proc/{self.process.pid}/status", "RssAnon") / 1024


def idle_percents(brokers: Sequence[Broker]) -> list[float]:
    """Waits, and returns the percent of a core that each broker has used meanwhile."""
    began = time.monotonic()
    before = {broker: broker.cpu_seconds() for broker in brokers}
    time.sleep(IDLE_SECONDS)
    seconds = time.monotonic() - began
    return [100 * (broker.cpu_seconds() - before[broker]) / seconds for broker in brokers]


class Cluster(ExitStack):
    """The end of its `with` block kills the brokers, and deletes their data."""

    def __init__(self, *settings: str, round_trip_ms: int = 0) -> None:
        super().__init__()
        self.brokers: list[Broker] = []
        self._round_trip_ms = round_trip_ms
        self._folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        secret = self._folder / "secret"
        secret.touch(0o600)
        secret.write_text(secrets.token_hex(24))
        self._settings = [*LIMITS, f"cluster_secret_file={secret}", *settings]

    def grow_to(self, count: int) -> None:
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        for id in range(len(self.brokers) + 1, count + 1):
            if time.monotonic() > deadline:
                raise Failure(f"only {id - 1} of {count} brokers run after {WAIT_SECONDS_MAX} s")
            broker = Broker(id, self._folder, self._round_trip_ms)
            broker.command += [f"--set={setting}" for setting in self._settings]
            if self.brokers:
                broker.command.append(f"--join={self.brokers[0].address}")
            broker.start()
            self.callback(broker.kill)
            self.brokers.append(broker)
            wait_for(f"broker {id}", broker.is_ready)
        if count >= 3:
            wait_for("three voters", lambda: self.brokers[0].metric("thalweg_voters") >= 3)

    def controller_first(self) -> list[Broker]:
        address = self.brokers[0].address
        command = [THALWEG, "cluster", "status", "--output=json", f"--broker={address}"]
        ran = subprocess.run(command, capture_output=True, text=True, env=ENVIRONMENT)
        if not ran.stdout:
            raise Failure(f"thalweg cluster status: {ran.stderr}")
        controller = json.loads(ran.stdout)["controller"]
        return sorted(self.brokers, key=lambda broker: broker.id != controller)


@contextmanager
def single_broker(*settings: str) -> Iterator[Broker]:
    with Cluster(*settings) as cluster:
        cluster.grow_to(1)
        yield cluster.brokers[0]
