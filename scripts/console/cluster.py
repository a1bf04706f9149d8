"""Runs the program in THALWEG: brokers on free ports with a temporary folder, and commands."""

import json
import os
import secrets
import select
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from browser import WAIT_MAX_S, Failure, wait_for

PROGRAM = Path(os.environ.get("THALWEG", "target/debug/thalweg")).resolve()

ADMIN_PASSWORD_FILE = "thalweg-security/admin.password"

BROKER_OPTIONS = [
    *("--listen", "127.0.0.1:0", "--http", "127.0.0.1:0"),
    *("--set", "storage.free_bytes_min=1MiB", "--set", "groups.offsets_partitions=3"),
    # Schemathesis would create topics with thousands of partitions.
    *("--set", "limits.partitions_max=200"),
]


@dataclass
class Server:
    """A running command, and the JSON line with which it has announced itself."""

    process: subprocess.Popen[bytes]
    ready: Any


class Cluster:
    """Commands run in `folder`, and see neither the user's contexts nor variables."""

    def __init__(self, folder: Path, processes: ExitStack) -> None:
        self.folder = folder
        self.brokers: list[Server] = []
        self._processes = processes
        self._environment = {
            name: value for name, value in os.environ.items() if not name.startswith("THALWEG")
        }
        self._environment["XDG_CONFIG_HOME"] = str(folder)

    def start(self, name: str, *arguments: str) -> Server:
        """Starts a command that runs until the cluster ends. Its log is NAME.log."""
        log = self.folder / f"{name}.log"
        with log.open("wb") as errors:
            process = subprocess.Popen(
                [PROGRAM, *arguments, "--output", "json"],
                cwd=self.folder,
                env=self._environment,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=errors,
            )
        self._processes.enter_context(process)
        # The demo has to end its own brokers.
        self._processes.callback(process.terminate if arguments[0] == "demo" else process.kill)
        assert process.stdout
        has_output = select.select([process.stdout], [], [], 2 * WAIT_MAX_S)[0]
        if not has_output or not (line := process.stdout.readline()):
            raise Failure(f"{name} did not start:\n{log.read_text()}")
        return Server(process, json.loads(line))

    def start_brokers(self, count: int, secure: bool = False) -> None:
        """With `secure`, commands log in as admin."""
        options = [*BROKER_OPTIONS, *(["--secure", "--set", "http_api=write"] if secure else [])]
        for number in range(1, count + 1):
            join = ["--join", self.brokers[0].ready["listen"][0]] if self.brokers else []
            name = f"broker-{number}"
            self.brokers.append(self.start(name, "serve", "--data-dir", name, *options, *join))
        if not secure:
            self._environment["THALWEG_BROKER"] = self.brokers[0].ready["listen"][0]

        def all_vote() -> bool:
            try:
                voters = self.json("cluster", "voters")[0]["voters"]
            except Failure as failure:
                # On a busy machine, brokers that have just started may miss the command's deadline.
                print(failure, flush=True)
                return False
            return len([it for it in voters if it["role"] != "learner"]) == count

        wait_for("all brokers to vote", all_vote)

    def start_broker_without_tls(self, *settings: str) -> None:
        """Starts one broker that enforces logins and rights. Commands log in as admin."""
        files = {"cluster_secret_file": "secret", "access.admin_password_file": ADMIN_PASSWORD_FILE}
        for name in files.values():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).touch(mode=0o600)
            (self.folder / name).write_text(secrets.token_urlsafe())
        own = [f"{key}={name}" for key, name in files.items()]
        own += ["access.mode=enforce", "http_api=write"]
        options = [*BROKER_OPTIONS, *(f"--set={setting}" for setting in [*own, *settings])]
        self.brokers.append(self.start("broker-1", "serve", "--data-dir", "broker-1", *options))
        login = ("--user", "admin", "--password-file", ADMIN_PASSWORD_FILE)
        self.run("context", "add", "test", "--broker", self.brokers[0].ready["listen"][0], *login)
        self._environment["THALWEG_CONTEXT"] = "test"

    def console(self, broker: int = 1) -> str:
        """The address that this broker has printed, without the final slash."""
        return str(self.brokers[broker - 1].ready["console"]).rstrip("/")

    def admin_password(self) -> str:
        return (self.folder / ADMIN_PASSWORD_FILE).read_text().strip()

    def run(self, *arguments: str, stdin: bytes = b"") -> bytes:
        ran = subprocess.run(
            [PROGRAM, *arguments],
            cwd=self.folder,
            env=self._environment,
            input=stdin,
            capture_output=True,
            timeout=WAIT_MAX_S,
        )
        if ran.returncode != 0:
            raise Failure(f"thalweg {' '.join(arguments)}: {ran.stderr.decode()}")
        return ran.stdout

    @contextmanager
    def reading(self, *arguments: str, stdin: bytes) -> Iterator[None]:
        """Runs a command whose input ends after the enclosed steps."""
        with subprocess.Popen(
            [PROGRAM, *arguments],
            cwd=self.folder,
            env=self._environment,
            stdin=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            bufsize=0,
        ) as process:
            assert process.stdin
            process.stdin.write(stdin)
            yield

    def json(self, *arguments: str) -> list[Any]:
        return [json.loads(line) for line in self.run(*arguments, "--output", "json").splitlines()]

    def panics(self) -> list[str]:
        """The lines of all logs that report a panic."""
        logs = (log.read_text(errors="replace") for log in self.folder.glob("*.log"))
        return [line for log in logs for line in log.splitlines() if "panicked" in line]


@contextmanager
def cluster() -> Iterator[Cluster]:
    """Ends all processes and deletes their folder afterwards. Fails if a process has panicked."""
    with tempfile.TemporaryDirectory(prefix="thalweg-") as folder, ExitStack() as processes:
        running = Cluster(Path(folder), processes)
        yield running
        if panics := running.panics():
            raise Failure("\n".join(panics))
