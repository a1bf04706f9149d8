"""The daily work with records: pages, columns, comparisons, downloads, and dead letters."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

from accessibility import barriers
from browser import wait_for
from layout import faults
from scene import ORDERS, Scene, expect

# Fetches the file of a download's link or button, and returns its lines.
DOWNLOAD = """async (selector) => {
    const { href, form } = document.querySelector(selector);
    const response = await fetch(href ?? form.action, { method: form?.method ?? "get" });
    return (await response.text()).trim().split("\\n");
}"""


def list_records_page_by_page(scene: Scene) -> None:
    browser = scene.browser
    scene.open("/topics/orders")
    browser.fill("#search [name=from]", "10")
    browser.fill("#search-partition", "1")
    with browser.loading():
        browser.press("Enter")
    expect("the first page", browser.texts("#records tbody .offset"), numbers(10, 60))
    with browser.loading():
        browser.click("#records-next")
    expect("the next page", browser.texts("#records tbody .offset")[:5], numbers(60, 65))


def numbers(start: int, end: int) -> list[str]:
    return [str(number) for number in range(start, end)]


def compare_fields_and_download_the_hits(scene: Scene) -> None:
    browser = scene.browser
    scene.open("/topics/orders?by=field")
    browser.fill("#search-columns", "total")
    browser.fill("#search-text", "total < 3")
    with browser.loading():
        browser.press("Enter")
    browser.see("#records-status[data-state=complete]")
    expect("the column", sorted(browser.texts("#records tbody .value")), numbers(0, 3))
    rows = browser.evaluate(DOWNLOAD, "#download-csv")
    expect("the last cells", sorted(row.strip().split(",")[-1] for row in rows[1:]), numbers(0, 3))
    expect("the JSON lines", len(browser.evaluate(DOWNLOAD, "#download-jsonl")), 3)


def publish_selected_records_to_another_topic(scene: Scene) -> None:
    browser, part = scene.browser, f"-{ORDERS // 10 - 1}"
    scene.cluster.run("topic", "create", "retries", "--partitions", "3")
    scene.open("/topics/orders?by=key_contains")
    browser.fill("#search-text", part)
    browser.press("Enter")
    browser.see("#records-status[data-state=complete]")
    keys = sorted(browser.texts("#records tbody .key"))
    expect("the number of hits", len(keys), 11)
    browser.click("#select-all")
    browser.fill("#republish-to", "retries")
    with browser.loading():
        browser.press("Enter")
    browser.see("#republished", "11 records")
    expect("the copies", sorted(it["key"] for it in scene.cluster.json("consume", "retries")), keys)
    scene.cluster.run("topic", "delete", "retries", "--yes")


def open_records_in_place(scene: Scene) -> None:
    browser = scene.browser
    scene.open("/topics/orders?partition=0&from=0")
    first = scene.cluster.json("consume", "orders", "--partition", "0", "--count", "1")[0]
    browser.click("#records tbody tr:first-child .value")
    browser.see("#records tr:first-child + .details .json", first["key"])
    expect("the page", browser.path(), "/topics/orders?partition=0&from=0")
    expect("the faults", faults(browser) + barriers(browser), [])
    browser.click("#records tbody tr:first-child .open-record")
    expect("the open records", browser.texts("#records .details"), [])
    browser.press("j")
    browser.press("o")
    browser.see("#records tr[data-offset='1'] + .details .json")


def continue_a_search_and_follow_its_hits(scene: Scene) -> None:
    browser, cluster = scene.browser, scene.cluster
    cluster.run("topic", "create", "visits", "--partitions", "3")
    visits = (json.dumps({"id": f"guest-{it}"}) for it in range(250))
    cluster.run("produce", "visits", "--key-field", "id", stdin="\n".join(visits).encode())
    scene.open("/topics/visits?by=key_contains&from=1h")
    browser.fill("#search-text", "guest")
    browser.press("Enter")
    for hits in (100, 200):
        browser.see("#records-status[data-state=incomplete]", f"{hits} hits")
        browser.click("#search-more")
    browser.see("#records-status[data-state=complete]", "250 hits")
    browser.see("#search .equivalent", "--count 250")
    cluster.run("produce", "visits", "--key", "guest-new", stdin=b"later")
    downloaded = [json.loads(line)["key"] for line in browser.evaluate(DOWNLOAD, "#download-jsonl")]
    expect("the download", downloaded, browser.texts("#records tbody .key"))

    browser.fill("#search-text", "new")
    browser.click("#tail")
    browser.see("#records-status[data-state=live]", "0 new hits")
    for key in ("other", "newest"):
        cluster.run("produce", "visits", "--key", key, stdin=b"live")
    browser.see("#records-status", "1 new hit")
    expect("the live rows", browser.texts("#records tbody .key"), ["newest", "guest-new"])
    browser.open("about:blank")
    cluster.run("topic", "delete", "visits", "--purge", "--yes")


def pause_a_busy_live_view(scene: Scene) -> None:
    browser, cluster = scene.browser, scene.cluster
    cluster.run("topic", "create", "busy", "--partitions", "1")
    is_over = threading.Event()
    batches: list[int] = []

    def flood() -> None:
        while not is_over.is_set():
            cluster.run("produce", "busy", stdin=b"record\n" * 500)
            batches.append(500)

    def offsets() -> list[int]:
        return [int(it) for it in browser.texts("#records tbody .offset")]

    scene.open("/topics/busy")
    with ThreadPoolExecutor() as threads:
        flooding = threads.submit(flood)
        try:
            browser.click("#tail")
            browser.see("#records-status[data-state=live]", "are skipped")
            browser.click("#tail")
            browser.see("#records-status", "is paused")
            paused, written = offsets(), len(batches)
            wait_for("ten further batches", lambda: len(batches) > written + 10)
            expect("the rows during the pause", offsets(), paused)
            browser.click("#tail")
            wait_for("the newest records", lambda: max(offsets()) >= (written + 10) * 500)
        finally:
            is_over.set()
    flooding.result()
    browser.open("about:blank")
    cluster.run("topic", "delete", "busy", "--purge", "--yes")


def go_back_to_a_published_copy(scene: Scene) -> None:
    browser, cluster = scene.browser, scene.cluster
    cluster.run("topic", "create", "drafts", "--partitions", "3")
    cluster.run("produce", "drafts", "--key", "a", "--partition", "2", stdin=b"first")

    def fields() -> object:
        function = "(...ids) => ids.map(id => document.getElementById(id).value)"
        return browser.evaluate(function, "publish-key", "publish-partition")

    for key, partition in (("a", "2"), ("b", ""), ("b", "1")):
        scene.open("/topics/drafts/publish?copy=2/0")
        browser.fill("#publish-key", key)
        if partition == "1":
            browser.fill("#publish-partition", partition)
        with browser.loading():
            browser.click("#publish-submit")
        browser.back()
        expect("the key and the partition after Back", fields(), [key, partition])
        browser.see("#publish-form .equivalent", f"--key {key}")
    browser.open("about:blank")
    cluster.run("topic", "delete", "drafts", "--purge", "--yes")


def head_follows_the_topic_after_a_change(scene: Scene) -> None:
    browser, cluster = scene.browser, scene.cluster
    cluster.run("topic", "create", "changing", "--partitions", "1")
    scene.open("/topics/changing?tab=settings")
    browser.fill("#alter-value", "30d")
    with browser.loading():
        browser.click("#alter-submit")
    browser.see("#done")
    cluster.run("produce", "changing", stdin=b"a\nb")
    browser.see("#summary", "2 records")
    scene.open("/topics/changing")
    cluster.run("topic", "delete", "changing", "--yes")
    browser.see("#topic-problems a", "Show it in the trash")
    browser.open("about:blank")
    cluster.run("trash", "purge", "changing", "--yes")


RECORD_TASKS = [
    open_records_in_place,
    list_records_page_by_page,
    compare_fields_and_download_the_hits,
    publish_selected_records_to_another_topic,
    continue_a_search_and_follow_its_hits,
    pause_a_busy_live_view,
    go_back_to_a_published_copy,
    head_follows_the_topic_after_a_change,
]
