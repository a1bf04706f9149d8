"""The daily work with records: pages, columns, comparisons, downloads, and dead letters."""

from accessibility import barriers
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


RECORD_TASKS = [
    open_records_in_place,
    list_records_page_by_page,
    compare_fields_and_download_the_hits,
    publish_selected_records_to_another_topic,
]
