"""Runs `thalweg serve --temporary` as a child process."""

import json
import os
import selectors
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from contextlib import suppress
from importlib import metadata

# The deadline of a start, a stop or a command. It only turns a hang into an error.
SECONDS_MAX = 120.0


class Error(Exception):
    """The broker did not start or stop, or a command failed."""


class Broker:
    """A running broker. `stop`, the end of a `with` block, or the end of Python deletes it."""

    bootstrap_servers: str
    http_url: str
    schema_registry_url: str

    def __init__(self, settings: Mapping[str, object] | None = None) -> None:
        """Starts the broker with these settings of `thalweg serve --set`, and waits for it."""
        self._program = _find_program()
        command = [self._program, "serve", "--temporary", "--exit-with-parent", "--output=json"]
        command += [f"--set={key}={_text(value)}" for key, value in (settings or {}).items()]
        self._log = tempfile.TemporaryFile()
        self._process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=self._log,
            env=_environment(),
            # A kill of the test's process group spares the broker, which then deletes its folder.
            start_new_session=True,
        )
        line = self._first_line()
        if not line:
            raise Error(f"{self._program} did not start:\n{self._end()}")
        ready = json.loads(line)
        self._folder: str = ready["data_dirs"][0]
        self.bootstrap_servers = ready["listen"][0]
        # Both URLs are empty if the settings switch the HTTP API off.
        self.http_url = (ready["console"] or "").rstrip("/")
        self.schema_registry_url = f"{self.http_url}/registry" if self.http_url else ""

    def run(
        self,
        *arguments: str | int | os.PathLike[str],
        input: str = "",
        timeout: float = SECONDS_MAX,
    ) -> str:
        """Runs a command, such as `run("topic", "create", "orders")`, and returns its output."""
        words = [str(word) if isinstance(word, int) else os.fspath(word) for word in arguments]
        # The user's contexts may have the login of a real cluster.
        own = {"THALWEG_BROKER": self.bootstrap_servers, "XDG_CONFIG_HOME": self._folder}
        done = subprocess.run(
            [self._program, *words],
            input=input,
            capture_output=True,
            encoding="utf-8",
            errors="backslashreplace",
            env=_environment() | own,
            timeout=timeout,
        )
        if done.returncode != 0:
            command = " ".join(words)
            raise Error(f"`thalweg {command}` ended with {done.returncode}:\n{done.stderr}")
        return done.stdout

    def stop(self) -> None:
        """Stops the broker, and copies its log to standard error. A second call does nothing."""
        if self._log.closed:
            return
        log = self._end()
        if self._process.returncode != 0:
            shutil.rmtree(self._folder, ignore_errors=True)
            raise Error(f"the broker ended with {self._process.returncode}:\n{log}")
        sys.stderr.write(log)

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()

    def _first_line(self) -> bytes:
        assert self._process.stdout is not None
        with self._process.stdout as output, selectors.DefaultSelector() as selector:
            selector.register(output, selectors.EVENT_READ)
            return output.readline() if selector.select(SECONDS_MAX) else b""

    def _end(self) -> str:
        """Ends the process, and returns its log."""
        self._process.terminate()
        try:
            self._process.wait(SECONDS_MAX)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait(SECONDS_MAX)
        with self._log:
            self._log.seek(0)
            return self._log.read().decode(errors="replace")


def _find_program() -> str:
    name = os.environ.get("THALWEG") or _bundled_program() or "thalweg"
    found = shutil.which(name)
    if found is None:
        raise Error(f"there is no program {name}; set THALWEG to the path of Thalweg's binary")
    return os.path.abspath(found)


def _bundled_program() -> str | None:
    """The wheel's binary, which is not on PATH unless the virtual environment is activated."""
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("thalweg") or []:
            if file.name == "thalweg":
                return str(file.locate())
    return None


def _environment() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not name.startswith("THALWEG_")}


def _text(value: object) -> str:
    if isinstance(value, list):
        return ",".join(map(_text, value))
    return str(value).lower() if isinstance(value, bool) else str(value)
