"""A login at an OIDC provider, and a stand-in for that provider.

The provider is at localhost and the console at 127.0.0.1, which are different sites to a browser.
"""

import base64
import hashlib
import json
import secrets
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urlsplit

from cluster import BROKER_OPTIONS, Cluster, cluster
from scene import Scene, expect

CLIENT_ID = "thalweg-console"

LOGIN_PAGE = """<!doctype html><title>Provider</title><form method=post>
<button id=allow name=answer value=allow>Allow</button>
<button id=deny name=answer value=deny>Deny</button></form>"""


def openssl(*arguments: str | Path, stdin: bytes = b"") -> bytes:
    command: list[str | Path] = ["openssl", *arguments]
    return subprocess.run(command, input=stdin, capture_output=True, check=True).stdout


def encode(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def create_certificate(folder: Path) -> tuple[Path, Path]:
    """A self-signed certificate for localhost, and its key."""
    certificate, key = folder / "provider.pem", folder / "provider.key"
    openssl(
        *("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost"),
        *("-addext", "subjectAltName=DNS:localhost", "-addext", "basicConstraints=CA:FALSE"),
        *("-out", certificate, "-keyout", key),
    )
    return certificate, key


def start_broker(running: Cluster, issuer: str, *settings: str) -> str:
    """Starts a broker whose topic `orders` the analysts may read. Returns its console."""
    common = [f"issuer={issuer}", "ca_file=provider.pem", f"console_client_id={CLIENT_ID}"]
    options = [f"--set=oidc.{it}" for it in [*common, "groups_claim=groups", *settings]]
    broker = running.start("broker", "serve", "--secure", *BROKER_OPTIONS, *options)
    running.run("topic", "create", "orders", "salaries")
    running.run("user", "grant", "Group:analysts", "--read", "orders")
    return str(broker.ready["console"]).rstrip("/")


def see_only_the_topic_of_the_analysts(scene: Scene) -> None:
    scene.browser.see("#topics", "orders")
    expect("the page after the login", scene.browser.path(), "/topics")
    expect("the forbidden topic is shown", "salaries" in scene.browser.texts("body")[0], False)


class StandIn(ThreadingHTTPServer):
    """Knows one public client, and the analyst ada. The key of its certificate signs tokens."""

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        certificate, self.key = create_certificate(folder)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, self.key)
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.issuer = f"https://localhost:{self.server_port}"
        # The parameters of each login, by its code.
        self.logins: dict[str, dict[str, str]] = {}

    def handle_error(self, request: object, client_address: object) -> None:
        """Chromium abandons the connections that it has opened in advance."""

    def document(self, path: str) -> object:
        if path == "/keys":
            modulus = openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1]
            return {"keys": [{"kty": "RSA", "e": "AQAB", "n": encode(bytes.fromhex(modulus))}]}
        return {
            "issuer": self.issuer,
            "jwks_uri": f"{self.issuer}/keys",
            "authorization_endpoint": f"{self.issuer}/login",
            "token_endpoint": f"{self.issuer}/token",
        }

    def tokens(self, form: dict[str, str]) -> object:
        login, now = self.logins.pop(form["code"]), int(time.time())
        challenge = encode(hashlib.sha256(form["code_verifier"].encode()).digest())
        if (challenge, form["client_id"]) != (login["code_challenge"], CLIENT_ID):
            return {"error": "invalid_grant"}
        user = {"sub": "ada", "groups": ["analysts"], "nonce": login["nonce"]}
        claims = {**user, "iss": self.issuer, "aud": CLIENT_ID, "iat": now, "exp": now + 3600}
        signed = ".".join(encode(json.dumps(it).encode()) for it in ({"alg": "RS256"}, claims))
        signature = openssl("dgst", "-sha256", "-sign", self.key, stdin=signed.encode())
        return {"id_token": f"{signed}.{encode(signature)}"}


class Handler(BaseHTTPRequestHandler):
    server: StandIn

    def do_GET(self) -> None:
        if self.path.startswith("/login?"):
            self.reply(200, {"Content-Type": "text/html"}, LOGIN_PAGE)
        else:
            self.reply(200, {}, json.dumps(self.server.document(self.path)))

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        if self.path == "/token":
            self.reply(200, {}, json.dumps(self.server.tokens(form)))
            return
        login, code = dict(parse_qsl(urlsplit(self.path).query)), secrets.token_hex()
        self.server.logins[code] = login
        answer = {"code": code} if form["answer"] == "allow" else {"error": "access_denied"}
        query = urlencode({**answer, "state": login["state"]})
        self.reply(303, {"Location": f"{login['redirect_uri']}?{query}"}, "")

    def reply(self, status: int, headers: dict[str, str], body: str) -> None:
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, format: str, *arguments: object) -> None:
        pass


@contextmanager
def stand_in(folder: Path) -> Iterator[str]:
    """Yields the issuer."""
    with StandIn(folder) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.issuer
        finally:
            server.shutdown()


def log_in_at_a_provider(outer: Scene) -> None:
    browser = outer.browser
    with cluster() as running, stand_in(running.folder) as issuer:
        scene = Scene(browser, running, start_broker(running, issuer))
        scene.open("/topics")
        browser.click("#provider", "localhost")
        with scene.refused(401):
            browser.click("#deny")
            browser.see("#login-error", "access_denied")
        browser.click("#provider")
        browser.click("#allow")
        see_only_the_topic_of_the_analysts(scene)
        expect("the cookies that scripts see", browser.evaluate("() => document.cookie"), "")
        browser.click("#logout")
        browser.see("#provider")
        browser.open("about:blank")
