"""Checks beyond the five tasks: logins, bad input, foreign pages, and a broker that fails."""

import base64
import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from accessibility import barriers
from browser import FOREIGN_HOST
from cluster import BROKER_OPTIONS, Server
from layout import faults
from scene import Scene, expect
from tasks import find_a_record_and_its_readers, see_that_the_cluster_is_healthy

MARKUP = "\"'></td><img src=x onerror=alert(1)><script>alert(1)</script>&amp;"


def submit_login(scene: Scene, user: str, password: str) -> None:
    scene.browser.fill("#user", user)
    scene.browser.fill("#password", password)
    with scene.browser.loading():
        scene.browser.press("Enter")


def log_in(scene: Scene) -> None:
    scene.open("/topics/orders")
    with scene.refused(401):
        submit_login(scene, "admin", "wrong")
        scene.browser.see("#login-error")
    expect("the barriers", barriers(scene.browser), [])
    submit_login(scene, "admin", scene.cluster.admin_password())
    expect("the page after the login", scene.browser.path(), "/topics/orders")
    expect("the cookies that scripts see", scene.browser.evaluate("() => document.cookie"), "")


def another_user_sees_only_its_topics(scene: Scene) -> None:
    browser, cluster = scene.browser, scene.cluster
    cluster.run("topic", "create", "salaries")
    cluster.run("user", "add", "reader", "--read", "orders", "--settings-dir", ".")
    scene.open("/topics")
    browser.see("#topics", "salaries")
    with browser.loading():
        browser.click("#logout")
    submit_login(scene, "reader", (cluster.folder / "reader.password").read_text().strip())
    scene.open("/topics")
    browser.see("#topics", "orders")
    expect("the forbidden topic is shown", "salaries" in browser.texts("body")[0], False)
    scene.open("/topics/orders/publish")
    browser.see("#publish-submit:disabled")
    browser.fill("#publish-value", "forbidden")
    with scene.refused(403), browser.loading():
        browser.evaluate("() => document.querySelector('#publish-form').requestSubmit()")
    browser.see("#form-error")


def markup_stays_text(scene: Scene) -> None:
    browser, cluster = scene.browser, scene.cluster

    def see_text(selector: str) -> None:
        browser.see(selector, MARKUP)
        expect("the injected elements", browser.texts("img[src=x], main script"), [])

    cluster.run("topic", "create", "odd", "--partitions", "1")
    records = [
        {
            "key": "bytes",
            "value": "",
            "value_base64": base64.b64encode(b"\xff\x00\x1b[31m").decode(),
        },
        {"key": MARKUP, "value": MARKUP, "headers": [[MARKUP, MARKUP]]},
        {"key": (17).to_bytes(8, "big").decode(), "value": "integer key"},
    ]
    lines = "\n".join(map(json.dumps, records)).encode()
    cluster.run("produce", "odd", "--format", "json", stdin=lines)
    cluster.run("consume", "odd", "--group", f"../{MARKUP}")
    scene.open("/topics/odd")
    see_text("#records .key")
    browser.fill("#search-text", MARKUP)
    browser.press("Enter")
    browser.see("#records-status[data-state=complete]")
    see_text("#records .key")
    with browser.loading():
        browser.click("#records a.record-link")
    for part in ("key", "value", "headers", "groups"):
        see_text(f"#record-{part}")
    scene.open("/topics/odd/0/0")
    browser.see("#record-value", "ff 00 1b")
    scene.open("/topics/odd/0/2")
    browser.see("#record-key", "17 int64")
    scene.open("/groups")
    with browser.loading():
        browser.click("#groups a", MARKUP)
    see_text("h1")


def live_tail_shows_new_records(scene: Scene) -> None:
    scene.open("/topics/orders")
    scene.browser.press("t")
    scene.browser.see("#records-status[data-state=live]")
    scene.cluster.run("produce", "orders", stdin=MARKUP.encode())
    scene.browser.see("#records tbody tr:first-child .value", MARKUP)


def live_tail_continues_after_a_restart(scene: Scene) -> None:
    browser, cluster = scene.browser, scene.cluster

    def start(listen: str, http: str) -> Server:
        addresses = ("--listen", listen, "--http", http)
        settings = ("--set", "storage.free_bytes_min=1MiB", "--set", "create_topics=news:1")
        return cluster.start("single", "serve", "--data-dir", "single", *addresses, *settings)

    broker = start("127.0.0.1:0", "127.0.0.1:0")
    address = broker.ready["listen"][0]
    browser.open(f"{broker.ready['console']}topics/news")
    browser.press("t")
    browser.see("#records-status", "Live")
    broker.process.kill()
    broker.process.wait()
    browser.see("#records-status", "Reconnecting")
    start(address, broker.ready["http"])
    cluster.run("produce", "news", "--broker", address, stdin=b"back")
    browser.see("#records tbody tr:first-child .value", "back")
    browser.open("about:blank")
    # The browser has reported each failed request.
    browser.problems[:] = [it for it in browser.problems if not it.startswith("network")]


def copy_keeps_its_partition_and_asks_about_a_schema(scene: Scene) -> None:
    browser, cluster = scene.browser, scene.cluster

    def partition() -> object:
        return browser.evaluate("() => document.querySelector('#publish-partition').value")

    cluster.run("topic", "create", "framed", "--partitions", "3")
    record = json.dumps({"key": "a", "value": "", "value_base64": "AAAAAAcCYQ=="}).encode()
    cluster.run("produce", "framed", "--format", "json", "--partition", "2", stdin=record)
    scene.open("/topics/framed/publish?copy=2/0")
    browser.fill("#publish-key", "b")
    expect("the partition for another key", partition(), "")
    browser.fill("#publish-key", "a")
    expect("the partition for the same key", partition(), "2")
    browser.fill("#publish-value", "e30=")
    with scene.refused(409), browser.loading():
        browser.click("#publish-submit")
    browser.fill("#publish-key", "b")
    expect("the partition for another key after a refusal", partition(), "")
    browser.fill("#publish-key", "a")
    browser.click("#publish-without-schema")
    with browser.loading():
        browser.click("#publish-submit")
    expect("the page", browser.path(), "/topics/framed/2/1")


def listed_origin_follows_a_topic(scene: Scene) -> None:
    follow = """async base => {
        const url = `${base}v1/topics/news/records`;
        const headers = { "Content-Type": "application/json" };
        await fetch(url, { method: "POST", headers, body: "7" });
        const events = new EventSource(url);
        const event = await new Promise(done => { events.onmessage = events.onerror = done; });
        events.close();
        return JSON.parse(event.data).value;
    }"""
    with foreign_page() as url:
        settings = ("--set", f"http_origins={url.rstrip('/')}", "--set", "create_topics=news:1")
        options = ("--data-dir", "shared", *BROKER_OPTIONS, *settings)
        base = scene.cluster.start("shared", "serve", *options).ready["console"]
        scene.browser.open(url)
        expect("the record that the page has read", scene.browser.evaluate(follow, base), "7")


def create_and_delete_a_topic(scene: Scene) -> None:
    browser = scene.browser

    def exists() -> bool:
        return b"scratch" in scene.cluster.run("topic", "list")

    scene.open("/topics")
    with browser.loading():
        browser.press("n")
    browser.fill("#create-name", "scratch")
    with browser.loading():
        browser.press("Enter")
    expect("the topic exists", exists(), True)
    with browser.loading():
        browser.click("a[href*='tab=settings']")
    browser.see("#delete-submit:disabled")
    browser.fill("#delete-confirm", "scratch")
    with browser.loading():
        browser.click("#delete-submit")
    expect("the topic exists", exists(), False)


def pages_fit_three_widths(scene: Scene) -> None:
    tabs = [f"/topics/orders?tab={tab}" for tab in ("partitions", "groups", "clients", "settings")]
    topic = ["/topics/orders", *tabs, "/topics/orders/0/0", "/topics/orders/publish"]
    group = ["/groups/shipping", "/groups/shipping/reset?to=end"]
    lists = ["/", "/topics", "/groups", "/moves", "/transactions", "/users", "/new-topic", "/trash"]
    lists += ["/disks"]
    forms = ["/topics/orders/add-partitions", "/topics/orders/delete-records?before=1", "/new-user"]
    for path in [*lists, *topic, *group, *forms, "/brokers/1", "/clients"]:
        scene.open(path)
        expect("the faults", faults(scene.browser) + barriers(scene.browser), [])


class EmptyPage(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!doctype html><body>")

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextmanager
def foreign_page() -> Iterator[str]:
    """A page on another port of the console's host, so browsers send the console's cookies."""
    with ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()


def foreign_page_reads_and_changes_nothing(scene: Scene) -> None:
    browser, before = scene.browser, scene.cluster.run("consume", "orders").splitlines()
    attempts = """async base => {
        const post = { method: "POST", mode: "no-cors", credentials: "include" };
        const form = { ...post, body: new URLSearchParams({ value: "forged" }) };
        await fetch(`${base}/v1/topics/orders/records`, form).catch(() => {});
        await fetch(`${base}/topics/orders/publish`, form).catch(() => {});
        const read = fetch(`${base}/v1/topics`, { credentials: "include" });
        return read.then(reply => reply.text(), () => "blocked");
    }"""
    with foreign_page() as url:
        browser.open(url)
        expect("the foreign page's read", browser.evaluate(attempts, scene.base), "blocked")
    after = scene.cluster.run("consume", "orders").splitlines()
    expect("the number of records", len(after), len(before))
    browser.open(scene.base.replace("127.0.0.1", FOREIGN_HOST) + "/topics")
    browser.see("body", "http_hosts")
    browser.open("about:blank")
    # The browser has reported each of the refusals.
    browser.problems.clear()


def local_console_needs_its_token(scene: Scene) -> None:
    ready = scene.cluster.start("console", "console", "--listen", "127.0.0.1:0").ready
    local = Scene(scene.browser, scene.cluster, f"http://{ready['address']}")
    with local.refused(401):
        local.open("/v1/topics")
    scene.browser.open(ready["url"])
    see_that_the_cluster_is_healthy(local)
    find_a_record_and_its_readers(local)


def open_page_notices_a_killed_broker(scene: Scene) -> None:
    see_that_the_cluster_is_healthy(scene)
    scene.cluster.brokers[2].process.kill()
    scene.browser.see("#verdict:not([data-tone=good])")
    scene.browser.see("#problems > .notice:first-child [data-code=broker-down]")
    scene.browser.see("#effects summary")
    expect("the faults", faults(scene.browser) + barriers(scene.browser), [])
    find_a_record_and_its_readers(scene)


def page_notices_the_end_of_its_broker(scene: Scene) -> None:
    """Kills the broker that serves the console, so no step can follow."""
    browser = scene.browser
    scene.open("/")
    browser.until("the other consoles", "() => document.querySelector('#consoles a') !== null")
    scene.cluster.brokers[1].process.kill()
    browser.see("#verdict[data-tone=unknown] h2", "Broker 2, which serves this page, does not")
    browser.see("#offline", "This page is from")
    browser.see("#health", "Unknown")
    expect("a claim of health", "healthy" in browser.texts("main")[0], False)
    link = browser.evaluate("() => document.querySelector('#verdict a').href")
    expect("the link to another console", link, f"{scene.cluster.console(1)}/")
    expect("the faults", faults(browser) + barriers(browser), [])
    browser.open("about:blank")
    # The browser has reported each failed update.
    browser.problems.clear()


def page_without_figures_updates_the_health(scene: Scene) -> None:
    scene.open("/new-topic")
    scene.browser.evaluate("() => document.querySelector('#health .badge').replaceChildren('old')")
    scene.browser.until("an update", "() => document.querySelector('#health').innerText !== 'old'")


def long_names_fit_transactions_and_clients(scene: Scene) -> None:
    name = "connector_payments_settlement_" + "0123456789abcdef" * 4
    scene.cluster.run("topic", "create", name, "--partitions", "1")
    with scene.cluster.reading("produce", name, "--transaction", name, stdin=b"a\n"):
        for path in ("/transactions", f"/clients?q={name}", "/disks"):
            scene.open(path)
            scene.browser.see("tbody", name)
            expect("the faults", faults(scene.browser), [])
    scene.cluster.run("topic", "delete", name, "--purge", "--yes")
