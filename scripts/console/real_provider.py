#!/usr/bin/env python3
"""Logs in to the console at the npm package oidc-provider, in Chromium. THALWEG names the program.

The provider runs on loopback. It demands PKCE and a client secret, and rotates refresh tokens.
"""

import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from browser import Failure, chromium
from cluster import Cluster, cluster
from provider import CLIENT_ID, create_certificate, see_only_the_topic_of_the_analysts, start_broker
from scene import Scene, expect

PACKAGE = "oidc-provider@9.17.0"
MODULES = Path("target/oidc-provider").resolve()
SECRET = "a secret: with+signs%"

# As in real_provider.mjs.
TOKEN_LIFETIME_S = 8


@contextmanager
def provider_and_broker(running: Cluster) -> Iterator[str]:
    """Yields the broker's console."""
    script = Path(__file__).with_suffix(".mjs")
    files = create_certificate(running.folder)
    command: list[str | Path] = ["node", script, MODULES, *files, CLIENT_ID, SECRET]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
        try:
            assert node.stdin and node.stdout
            if not (issuer := node.stdout.readline().decode().strip()):
                raise Failure("the provider did not start")
            (running.folder / "secret").write_text(SECRET)
            settings = ["console_secret_file=secret", "console_scopes=groups", "clock_skew_ms=0"]
            console = start_broker(running, issuer, *settings)
            node.stdin.write(f"{console}/login/callback\n".encode())
            node.stdin.flush()
            yield console
        finally:
            node.kill()


def log_in(scene: Scene) -> None:
    browser = scene.browser
    scene.open("/topics")
    browser.click("#provider")
    browser.click("a", "Cancel")
    browser.see("#login-error", "access_denied")
    browser.click("#provider")
    browser.fill("[name=login]", "ada")
    browser.fill("[name=password]", "any")
    browser.click("button", "Sign-in")
    browser.click("button", "Continue")
    see_only_the_topic_of_the_analysts(scene)


def outlast_two_tokens(scene: Scene) -> None:
    scene.open("/topics/orders")
    scene.browser.press("t")
    scene.browser.see("#records-status[data-state=live]")
    time.sleep(2 * TOKEN_LIFETIME_S + 1)
    scene.cluster.run("produce", "orders", stdin=b"late")
    scene.browser.see("#records tbody tr:first-child .value", "late")
    scene.open("/topics")
    see_only_the_topic_of_the_analysts(scene)


def main() -> None:
    quiet = ["--ignore-scripts", "--no-audit", "--no-fund", "--silent"]
    subprocess.run(["npm", "install", "--prefix", str(MODULES), *quiet, PACKAGE], check=True)
    with chromium() as browser, cluster() as running, provider_and_broker(running) as console:
        browser.call("Security.setIgnoreCertificateErrors", ignore=True)
        for step in (log_in, outlast_two_tokens):
            step(Scene(browser, running, console))
            print(f"ok      {step.__name__.replace('_', ' ')} at {PACKAGE}", flush=True)
        errors = [it for it in browser.problems if it.startswith("script error")]
        expect("the script errors", errors, [])


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"FAILED  {failure}")
