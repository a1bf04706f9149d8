"""Uses the console through a proxy that serves it below a path, and refuses all other paths."""

import select
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer
from urllib.parse import urlsplit

import checks
from provider import create_certificate
from scene import Scene, expect
from tasks import find_a_record_and_its_readers, reset_offsets_and_undo

PREFIX = "/ops/thalweg"

NOT_FOUND = b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"


class Proxy(ThreadingTCPServer):
    """Speaks TLS on both sides, and passes on one request for each connection."""

    daemon_threads = True

    def __init__(self, scene: Scene, strips: bool) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.strips = strips
        self.broker = ("127.0.0.1", urlsplit(scene.base).port)
        self.browser_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.browser_tls.load_cert_chain(*create_certificate(scene.cluster.folder))
        self.broker_tls = ssl.create_default_context(
            cafile=scene.cluster.folder / "thalweg-security/ca.pem"
        )

    def forwarded(self, head: str) -> bytes | None:
        """The head of a request for the broker, or None if the path is not below the prefix."""
        first, *headers = head.split("\r\n")
        method, path, version = first.split(" ")
        if not path.startswith(f"{PREFIX}/"):
            return None
        path = path.removeprefix(PREFIX) if self.strips else path
        kept = [line for line in headers if not line.lower().startswith("connection:")]
        added = ["Connection: close", f"X-Forwarded-Prefix: {PREFIX}"]
        return "\r\n".join([f"{method} {path} {version}", *kept, *added, "", ""]).encode()


class Handler(BaseRequestHandler):
    server: Proxy

    def handle(self) -> None:
        # A browser drops its connections at any moment.
        with suppress(OSError):
            with self.server.browser_tls.wrap_socket(self.request, server_side=True) as browser:
                self.pass_on(browser)

    def pass_on(self, browser: ssl.SSLSocket) -> None:
        received = b""
        while b"\r\n\r\n" not in received:
            if not (part := browser.recv(65536)):
                return
            received += part
        head, _, body = received.partition(b"\r\n\r\n")
        if (forwarded := self.server.forwarded(head.decode())) is None:
            browser.sendall(NOT_FOUND)
            return
        plain = socket.create_connection(self.server.broker)
        with self.server.broker_tls.wrap_socket(plain, server_hostname="127.0.0.1") as broker:
            broker.sendall(forwarded + body)
            copy_both_ways(browser, broker)


def copy_both_ways(first: ssl.SSLSocket, second: ssl.SSLSocket) -> None:
    while True:
        for source in select.select([first, second], [], [])[0]:
            # A readable socket may have only a message of TLS itself.
            source.setblocking(False)
            try:
                part = source.recv(65536)
            except ssl.SSLWantReadError:
                continue
            finally:
                source.setblocking(True)
            if not part:
                return
            (second if source is first else first).sendall(part)


@contextmanager
def proxied(outer: Scene, strips: bool) -> Iterator[Scene]:
    with Proxy(outer, strips) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        outer.browser.prefix = PREFIX
        try:
            base = f"https://127.0.0.1:{proxy.server_address[1]}{PREFIX}"
            yield Scene(outer.browser, outer.cluster, base)
            outer.browser.open("about:blank")
        finally:
            outer.browser.prefix = ""
            proxy.shutdown()


def work_below_the_path_of_a_proxy(outer: Scene) -> None:
    first_event = """async base => {
        const document = await (await fetch(`${base}/v1/openapi.json`)).json();
        const events = new EventSource(`${document.servers[0].url}/v1/topics/orders/records`);
        const event = await new Promise(done => { events.onmessage = events.onerror = done; });
        events.close();
        return JSON.parse(event.data).topic;
    }"""
    for strips in (True, False):
        with proxied(outer, strips) as scene:
            checks.log_in(scene)
            find_a_record_and_its_readers(scene)
            reset_offsets_and_undo(scene)
            expect("an event's topic", scene.browser.evaluate(first_event, scene.base), "orders")
            checks.live_tail_shows_new_records(scene)
            with scene.browser.loading():
                scene.browser.click("#logout")
            expect("the page after the logout", scene.browser.path(), "/login")
