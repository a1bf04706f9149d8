"""A broker, which keeps its ports and its data through a restart."""

import json
import os
import select
import signal
import subprocess
from pathlib import Path

from regions import Error

SECONDS_MAX = 120


class Broker:
    def __init__(self, binary: Path, folder: Path, *options: str) -> None:
        folder.mkdir(exist_ok=True)
        self.address = "127.0.0.1:0"
        self.http_address = "127.0.0.1:0"
        self.ca_file = folder / "thalweg-security/ca.pem"
        self.log = folder / "broker.log"
        self._binary = binary
        self._folder = folder
        self._options = options
        self._process: subprocess.Popen[bytes] | None = None
        # `--secure` stores the admin's context, which must not replace a context of the user.
        self._env = {name: value for name, value in os.environ.items() if "THALWEG" not in name}
        self._env |= {"HOME": str(folder), "XDG_CONFIG_HOME": str(folder)}

    def start(self) -> None:
        serve = "serve --quiet --exit-with-parent --output json"
        options = ["--listen", self.address, "--http", self.http_address]
        options += ["--set", "storage.free_bytes_min=1MiB", *self._options]
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(
                [self._binary, *serve.split(), *options],
                cwd=self._folder,
                env=self._env,
                stdout=subprocess.PIPE,
                stderr=log,
            )
        output = self._process.stdout
        assert output
        line = output.readline() if select.select([output], [], [], SECONDS_MAX)[0] else None
        if not line:
            raise Error(f"the broker did not start:\n{self.log.read_text(encoding='utf-8')}")
        ready = json.loads(line)
        self.address = ready["listen"][0]
        self.http_address = ready["http"]
        if "--secure" not in self._options:
            self._env["THALWEG_BROKER"] = self.address

    def stop(self, how: signal.Signals = signal.SIGKILL) -> None:
        if self._process and self._process.returncode is None:
            self._process.send_signal(how)
            self._process.communicate(timeout=SECONDS_MAX)

    def run(self, command: str, lines: str = "") -> list[str]:
        """Runs a command as the admin, and returns the lines of its output."""
        done = subprocess.run(
            [self._binary, *command.split(), "--timeout", "1min"],
            cwd=self._folder,
            env=self._env,
            input=lines,
            capture_output=True,
            encoding="utf-8",
            timeout=SECONDS_MAX,
        )
        if done.returncode != 0:
            raise Error(f"`thalweg {command}` ended with {done.returncode}: {done.stderr}")
        return done.stdout.splitlines()
