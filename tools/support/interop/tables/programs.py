"""The processes of a trial."""

import json
import os
import random
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

TIMEOUT_SECONDS = 120


class Failure(Exception):
    pass


def free_address() -> str:
    """Below the ports of outgoing connections, so that it is still free after a kill."""
    while True:
        try:
            with socket.create_server(("127.0.0.1", random.randrange(20_000, 32_000))) as server:
                return f"127.0.0.1:{server.getsockname()[1]}"
        except OSError:
            continue


def documents(command: list[str]) -> list[Any]:
    """Runs a command that prints a JSON document in each line."""
    ran = subprocess.run(command, capture_output=True, timeout=2 * TIMEOUT_SECONDS)
    if ran.returncode != 0:
        output = (ran.stdout[-2000:] + ran.stderr[-4000:]).decode(errors="replace")
        raise Failure(f"`{' '.join(command)}` has ended with {ran.returncode}:\n{output}")
    return [json.loads(line) for line in ran.stdout.splitlines()]


class Program:
    """A server that can be started again. All its runs append to NAME.out and NAME.err."""

    def __init__(self, name: str, command: list[str], results: Path) -> None:
        self.name = name
        self.command = command
        self.output = results / f"{name}.out"
        self.errors = results / f"{name}.err"
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with self.output.open("ab") as output, self.errors.open("ab") as errors:
            self.process = subprocess.Popen(
                self.command, stdin=subprocess.PIPE, stdout=output, stderr=errors
            )

    def check(self) -> None:
        if self.process and self.process.poll() is not None:
            ending = self.errors.read_text()[-2000:]
            raise Failure(f"{self.name} has ended with {self.process.returncode}:\n{ending}")

    def send(self, line: str) -> None:
        assert self.process and self.process.stdin
        self.process.stdin.write(f"{line}\n".encode())
        self.process.stdin.flush()

    def end(self, number: signal.Signals, expected_code: int) -> None:
        assert self.process
        self.process.send_signal(number)
        code = self.process.wait(TIMEOUT_SECONDS)
        self.process = None
        if code != expected_code:
            raise Failure(f"{self.name} has ended with {code} after {number.name}")

    def kill(self) -> None:
        self.end(signal.SIGKILL, -signal.SIGKILL)

    def pause(self) -> None:
        assert self.process
        self.process.send_signal(signal.SIGSTOP)
        state = os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        if not state or state.si_code != os.CLD_STOPPED:
            raise Failure(f"{self.name} has ended instead of pausing")

    def resume(self) -> None:
        assert self.process
        self.process.send_signal(signal.SIGCONT)

    def close(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
