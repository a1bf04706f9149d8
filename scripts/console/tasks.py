"""The console's five tasks, performed with keys and clicks, and compared with the command line."""

import json

from scene import ORDERS, SHIPPED, Scene, expect


def see_that_the_cluster_is_healthy(scene: Scene) -> None:
    scene.open("/")
    scene.browser.see("#verdict[data-tone=good]")
    expect("the rows of brokers", len(scene.browser.texts("#brokers tbody tr")), 3)


def learn_why_a_group_is_behind(scene: Scene) -> None:
    browser = scene.browser
    scene.open("/groups")
    with browser.loading():
        browser.click("#groups th a[href*='sort=lag']")
    browser.see("#groups tbody tr:first-child", "shipping")
    browser.press("j")
    with browser.loading():
        browser.press("Enter")
    expect("the page", browser.path(), "/groups/shipping")
    browser.see("#diagnosis[data-cause=no-members]")
    browser.see("main", str(ORDERS - 3 * SHIPPED))


def find_the_group_that_missed_records(scene: Scene) -> None:
    browser, run = scene.browser, scene.cluster.run
    run("topic", "create", "clicks", "--partitions", "1")
    run("produce", "clicks", stdin=b"click\n" * 10)
    run("group", "reset", "tracking", "--topic", "clicks", "--to-offset", "1", "--execute")
    run("topic", "delete-records", "clicks", "--before", "10")
    scene.open("/groups")
    browser.see("#groups tbody tr:first-child", "records deleted")
    browser.evaluate("() => document.querySelector('#status').focus()")
    browser.press("r")
    browser.until("one group", "() => document.querySelectorAll('#groups tbody tr').length === 1")
    with browser.loading():
        browser.click("#groups tbody a")
    browser.see("#diagnosis[data-cause=records-deleted]", "9 records were deleted")
    browser.see("#partitions .finding", "9 records deleted uncommitted")
    scene.open("/")
    run("group", "delete", "tracking", "--yes")
    run("topic", "delete", "clicks", "--yes")


def find_a_record_and_its_readers(scene: Scene) -> None:
    browser, key = scene.browser, f"order-{ORDERS - 1}"
    scene.open("/")
    browser.press("k", control=True)
    browser.see("#jump-input:focus")
    browser.type("ord")
    browser.see("#jump-results a", "orders")
    with browser.loading():
        browser.press("Enter")
    expect("the page", browser.path(), "/topics/orders")
    browser.press("/")
    browser.type(key)
    browser.press("Enter")
    browser.see("#records-status[data-state=complete]")
    expect("the keys of the hits", browser.texts("#records tbody .key"), [key])
    with browser.loading():
        browser.click("#records a.record-link")
    hit = scene.cluster.json("find", "orders", "--key", key)[0]
    expect("the page", browser.path(), f"/topics/orders/{hit['partition']}/{hit['offset']}")
    browser.see("#record-groups [data-group=billing][data-passed=true]")
    browser.see("#record-groups [data-group=shipping][data-passed=false]")


def reset_offsets_and_undo(scene: Scene) -> None:
    browser, before = scene.browser, scene.committed("shipping")
    scene.open("/groups/shipping")
    with browser.loading():
        browser.press("r")
    browser.fill("#reset-to", "beginning")
    with browser.loading():
        browser.press("Enter")
    browser.see("#reset-summary", str(3 * SHIPPED))
    expect("the offsets after the preview", scene.committed("shipping"), before)
    with browser.loading():
        browser.click("#reset-confirm")
    browser.see("#reset-done")
    expect("the offsets after the reset", scene.committed("shipping"), {0: 0, 1: 0, 2: 0})
    with browser.loading():
        browser.click("#reset-undo")
    browser.see("#reset-done")
    expect("the offsets after the undo", scene.committed("shipping"), before)


def publish_a_record_and_a_copy(scene: Scene) -> None:
    browser = scene.browser
    value = json.dumps({"total": 2**63 - 1, "note": "two\nlines"}, indent=1)
    scene.open("/topics/orders")
    with browser.loading():
        browser.press("p")
    browser.fill("#publish-key", "test")
    browser.fill("#publish-value", value)
    with browser.loading():
        browser.press("Enter", control=True)
    browser.see("#record-value", str(2**63 - 1))
    expect("the stored record", shown_record(scene), ("test", value))

    with browser.loading():
        browser.press("p")
    browser.fill("#publish-key", "copy")
    with browser.loading():
        browser.click("#publish-submit")
    browser.see("#record-key", "copy")
    expect("the stored copy", shown_record(scene), ("copy", value))


def shown_record(scene: Scene) -> tuple[str, str]:
    """The key and the value that the command line reads at the position of the open page."""
    _, _, topic, partition, offset = scene.browser.path().split("?")[0].split("/")
    position = ("--partition", partition, "--from", offset, "--count", "1")
    record = scene.cluster.json("consume", topic, *position)[0]
    return record["key"], record["value"]


FIVE_TASKS = [
    see_that_the_cluster_is_healthy,
    learn_why_a_group_is_behind,
    find_a_record_and_its_readers,
    reset_offsets_and_undo,
    publish_a_record_and_a_copy,
]
