"""Drives a headless Chromium through its DevTools protocol, with real key presses and clicks.

The protocol runs over two pipes, so neither a driver nor a package is needed.
"""

import base64
import json
import os
import select
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

WAIT_MAX_S = 60

# Resolves to loopback, as the name of a page that rebinds its DNS does.
FOREIGN_HOST = "foreign.test"

FLAGS = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-extensions",
    "--disable-dev-shm-usage",
    "--no-proxy-server",
    "--hide-scrollbars",
    "--remote-debugging-pipe",
    f"--host-resolver-rules=MAP {FOREIGN_HOST} 127.0.0.1, MAP * ~NOTFOUND,"
    " EXCLUDE 127.0.0.1, EXCLUDE localhost",
]

# The virtual key code and the text of the keys that are not characters.
NAMED_KEYS = {
    "Enter": (13, "\r"),
    "Tab": (9, ""),
    "Escape": (27, ""),
    "Backspace": (8, ""),
    "ArrowUp": (38, ""),
    "ArrowDown": (40, ""),
}
CONTROL = 2


class Failure(Exception):
    """A check has failed, or a program does not work."""


class Refused(Failure):
    """Chromium has refused a command, as it does while a page is being replaced."""


def wait_for[T](description: str, check: Callable[[], T | None]) -> T:
    """Calls `check` until it returns a true value."""
    deadline = time.monotonic() + WAIT_MAX_S
    while not (found := check()):
        if time.monotonic() > deadline:
            raise Failure(f"waited {WAIT_MAX_S} s for {description}")
        time.sleep(0.1)
    return found


@contextmanager
def chromium() -> Iterator[Browser]:
    """Starts the program in CHROMIUM, or a Chromium on PATH, with an empty profile."""
    names = [os.environ.get("CHROMIUM", "chromium"), "chromium-browser", "google-chrome"]
    program = next(filter(None, map(shutil.which, names)), None)
    if program is None:
        raise Failure("found no Chromium; install it, or name its program in CHROMIUM")
    with tempfile.TemporaryDirectory(prefix="chromium-", ignore_cleanup_errors=True) as profile:
        # Chromium's sandbox does not start as root.
        as_root = ["--no-sandbox"] if os.geteuid() == 0 else []
        # Chromium expects the pipes as the descriptors 3 and 4.
        redirect = ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', "sh"]
        command = [*redirect, program, *FLAGS, *as_root, f"--user-data-dir={profile}"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            try:
                yield Browser(process)
            finally:
                process.terminate()


class Browser:
    """One tab. `problems` collects its script errors, policy violations and failed requests."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        assert process.stdin and process.stdout
        self.problems: list[str] = []
        # The path of a proxy, which `path` leaves out.
        self.prefix = ""
        # Counted while the domain `Network` is enabled.
        self.posted_forms = 0
        self._commands, self._replies = process.stdin, process.stdout.fileno()
        self._received = b""
        self._last_id = 0
        self._loads = 0
        self._session: dict[str, str] = {}
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        session = self.call("Target.attachToTarget", targetId=target, flatten=True)
        self._session = {"sessionId": session["sessionId"]}
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.resize(1280, 800)

    def call(self, method: str, **params: object) -> Any:
        """Sends a command of the DevTools protocol, and returns its result."""
        self._last_id += 1
        command = {"id": self._last_id, "method": method, "params": params, **self._session}
        self._commands.write(json.dumps(command).encode() + b"\0")
        self._commands.flush()
        while (message := self._receive()).get("id") != self._last_id:
            pass
        if "error" in message:
            raise Refused(f"{method}: {message['error']['message']}")
        return message["result"]

    def _receive(self) -> Any:
        while b"\0" not in self._received:
            if not select.select([self._replies], [], [], WAIT_MAX_S)[0]:
                raise Failure(f"Chromium has sent nothing for {WAIT_MAX_S} s")
            if not (received := os.read(self._replies, 1 << 20)):
                raise Failure("Chromium has ended")
            self._received += received
        text, _, self._received = self._received.partition(b"\0")
        message = json.loads(text)
        self._note(message.get("method"), message.get("params"))
        return message

    def _note(self, event: str | None, params: Any) -> None:
        if event == "Page.loadEventFired":
            self._loads += 1
        elif event == "Page.frameNavigated" and params["type"] == "BackForwardCacheRestore":
            self._loads += 1
        elif event == "Network.requestWillBeSent" and params.get("type") == "Document":
            self.posted_forms += params["request"]["method"] == "POST"
        elif event == "Runtime.exceptionThrown":
            details = params["exceptionDetails"]
            text = details.get("exception", {}).get("description", details["text"])
            self.problems.append(f"script error: {text}")
        elif event == "Runtime.consoleAPICalled" and params["type"] in ("error", "assert"):
            texts = [str(it.get("value", it.get("description"))) for it in params["args"]]
            self.problems.append(f"script error: {' '.join(texts)}")
        elif event == "Log.entryAdded" and params["entry"]["level"] == "error":
            entry = params["entry"]
            # The browser asks for this icon by itself when it shows JSON. Pages name another.
            if not (url := entry.get("url", "")).endswith("/favicon.ico"):
                self.problems.append(f"{entry['source']}: {entry['text']} {url}")

    def evaluate(self, function: str, *arguments: object) -> Any:
        """Calls a JavaScript function in the page, and returns its awaited result."""
        expression = f"({function})(...{json.dumps(arguments)})"
        reply = self.call(
            "Runtime.evaluate", expression=expression, awaitPromise=True, returnByValue=True
        )
        if "exceptionDetails" in reply:
            raise Failure(f"{function}: {reply['result'].get('description')}")
        return reply["result"].get("value")

    def until(self, description: str, function: str, *arguments: object) -> Any:
        """Waits until the page has loaded and the function returns a true value."""
        loaded = f"(...all) => document.readyState === 'complete' && ({function})(...all)"

        def check() -> Any:
            try:
                return self.evaluate(loaded, *arguments)
            except Refused:
                return None

        return wait_for(description, check)

    @contextmanager
    def loading(self) -> Iterator[None]:
        """Waits for the page that the enclosed steps open."""
        before = self._loads
        yield
        while self._loads == before:
            self._receive()

    def open(self, url: str) -> None:
        with self.loading():
            if error := self.call("Page.navigate", url=url).get("errorText"):
                if error != "net::ERR_HTTP_RESPONSE_CODE_FAILURE":
                    raise Failure(f"cannot open {url}: {error}")

    def back(self) -> None:
        history = self.call("Page.getNavigationHistory")
        previous = history["entries"][history["currentIndex"] - 1]
        with self.loading():
            self.call("Page.navigateToHistoryEntry", entryId=previous["id"])

    def path(self) -> str:
        return str(self.evaluate("() => location.pathname + location.search")).removeprefix(
            self.prefix
        )

    def texts(self, selector: str) -> list[str]:
        """The visible text of each element that matches."""
        function = "it => [...document.querySelectorAll(it)].map(found => found.innerText)"
        return list(self.evaluate(function, selector))

    def see(self, selector: str, text: str = "") -> tuple[float, float]:
        """Waits for a visible element that contains the text, and returns a point within it."""
        function = """(selector, text) => {
            const found = [...document.querySelectorAll(selector)].find(
                it => it.checkVisibility() && (it.innerText ?? it.textContent).includes(text));
            found?.scrollIntoView({ block: "nearest", inline: "nearest" });
            const box = found?.getClientRects()[0];
            return box && [box.x + box.width / 2, box.y + box.height / 2];
        }"""
        x, y = self.until(f"{selector} with the text {text!r}", function, selector, text)
        return x, y

    def click(self, selector: str, text: str = "") -> None:
        self.click_at(*self.see(selector, text))

    def click_at(self, x: float, y: float, count: int = 1) -> None:
        """`count` is 2 for the second click of a double click."""
        click = {"x": x, "y": y, "button": "left", "clickCount": count}
        for kind in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, **click)

    def press(self, key: str, control: bool = False) -> None:
        code, text = NAMED_KEYS.get(key) or (ord(key.upper()) if key.isalnum() else 0, key)
        event = {"key": key, "windowsVirtualKeyCode": code, "modifiers": CONTROL * control}
        self.call("Input.dispatchKeyEvent", type="keyDown", text="" if control else text, **event)
        self.call("Input.dispatchKeyEvent", type="keyUp", **event)

    def type(self, text: str) -> None:
        """Replaces the content of the focused field."""
        self.evaluate("() => document.activeElement.select()")
        self.call("Input.insertText", text=text)

    def fill(self, selector: str, text: str) -> None:
        self.click(selector)
        self.type(text)

    def resize(self, width: int, height: int, scale: float = 1) -> None:
        metrics = {"width": width, "height": height, "deviceScaleFactor": scale}
        self.call("Emulation.setDeviceMetricsOverride", mobile=False, **metrics)

    def prefer(self, theme: str) -> None:
        """Sets the system's theme: light or dark."""
        features = [{"name": "prefers-color-scheme", "value": theme}]
        self.call("Emulation.setEmulatedMedia", features=features)

    def screenshot(self, file: Path, whole_page: bool = False) -> None:
        """Saves a picture in the format of the file's suffix: png or webp."""
        options: dict[str, object] = {"format": file.suffix[1:]}
        if whole_page:
            size = self.call("Page.getLayoutMetrics")["cssContentSize"]
            options |= {"captureBeyondViewport": True, "clip": {**size, "scale": 1}}
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(base64.b64decode(self.call("Page.captureScreenshot", **options)["data"]))
