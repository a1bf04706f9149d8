"""The tasks that change topics, users and quotas, compared with the command line."""

from typing import Any

from browser import wait_for
from scene import Scene, expect


def submit(scene: Scene, selector: str) -> None:
    with scene.browser.loading():
        scene.browser.click(selector)


def described(scene: Scene, topic: str) -> Any:
    return scene.cluster.json("topic", "describe", topic)[0]


def create_with_records(scene: Scene, topic: str) -> None:
    scene.cluster.run("topic", "create", topic, "--partitions", "1")
    scene.cluster.run("produce", topic, stdin=b"a\nb\nc\n")


def shorten_the_retention(scene: Scene) -> None:
    browser = scene.browser

    def retention() -> str:
        settings = described(scene, "aging")["configs"]
        return str(next(it["value"] for it in settings if it["key"] == "retention.ms"))

    create_with_records(scene, "aging")
    scene.open("/topics/aging?tab=settings")
    browser.fill("#alter-value", "7")
    with scene.refused(400):
        submit(scene, "#alter-submit")
    browser.see("#form-error", "the unit is missing")
    browser.fill("#alter-value", "2 minutes")
    submit(scene, "#alter-submit")
    browser.see("#losses", "3 records")
    expect("the retention before the answer", retention(), "604800000")
    browser.fill("#delete-confirm", "aging")
    submit(scene, "#delete-submit")
    browser.see("#done")
    wait_for("the new retention", lambda: retention() == "120000")


def delete_records_and_add_partitions(scene: Scene) -> None:
    browser = scene.browser
    create_with_records(scene, "growing")
    scene.open("/topics/growing?tab=partitions")
    submit(scene, "#delete-records")
    browser.fill("#deletion-before", "2")
    submit(scene, "#deletion-preview")
    browser.see("#losses", "2 records")
    browser.fill("#delete-confirm", "growing")
    submit(scene, "#delete-submit")
    browser.see("#done")
    expect("the remaining records", scene.cluster.run("consume", "growing"), b"c\n")

    scene.open("/topics/growing?tab=partitions")
    submit(scene, "#add-partitions")
    browser.fill("#partitions-count", "2")
    submit(scene, "#partitions-submit")
    browser.see("#partitions tbody tr:nth-child(2)")
    wait_for("two partitions", lambda: len(described(scene, "growing")["partitions"]) == 2)


def read_the_settings_of_a_broker(scene: Scene) -> None:
    scene.open("/")
    submit(scene, "#brokers [data-broker='3'] a")
    scene.browser.see("#settings", "broker-3")
    scene.browser.click("#defaults summary")
    scene.browser.see("#default-settings", "topic_defaults.retention.ms")


def add_change_and_delete_a_user(scene: Scene) -> None:
    browser = scene.browser

    def acls() -> set[tuple[str, str]]:
        return {(it["operation"], it["name"]) for it in scene.cluster.json("acl", "list", "ada")[0]}

    scene.open("/users")
    submit(scene, "#new-user")
    browser.fill("#user-name", "ada")
    browser.fill("#role-read", "orders")
    submit(scene, "#user-submit")
    (scene.cluster.folder / "ada.password").write_text(browser.texts("#new-password")[0])
    scene.cluster.run("consume", "orders", "--user", "ada", "--password-file", "ada.password")
    submit(scene, "#show-user")
    browser.fill("#role-write", "orders")
    submit(scene, "#roles-submit")
    expect("the user may write", ("write", "orders") in acls(), True)
    submit(scene, "#user-block")
    browser.see("#losses", "denies user ada everything")
    submit(scene, "#confirm")
    browser.see("#user-summary", "blocked")
    browser.fill("#delete-confirm", "ada")
    submit(scene, "#delete-submit")
    browser.see("#done", "deleted")
    remaining = scene.cluster.json("acl", "list", "ada")[0]
    permissions = {it["permission"] for it in remaining}
    expect("the deleted user has only denials", permissions, {"deny"})
    expect("the block of the deleted user", acls(), {("all", "*"), ("all", "kafka-cluster")})


def add_and_remove_an_acl(scene: Scene) -> None:
    def names() -> list[str]:
        return [it["name"] for it in scene.cluster.json("acl", "list", "auditor")[0]]

    scene.open("/acls")
    scene.browser.fill("#acl-user", "auditor")
    scene.browser.fill("#acl-name", "audit.*")
    scene.browser.see("#acl-form .command", "acl add auditor read --topic 'audit.*'")
    submit(scene, "#acl-submit")
    expect("the names in the ACLs", names(), ["audit."])
    submit(scene, "#acls tr:has(a[href='/users/auditor']) .remove")
    expect("the names before the answer", names(), ["audit."])
    submit(scene, "#confirm")
    expect("the names in the ACLs", names(), [])


def set_and_remove_a_quota(scene: Scene) -> None:
    def limits() -> list[float]:
        return [it["value"] for it in scene.cluster.json("quota", "list")[0]]

    scene.open("/quotas")
    scene.browser.fill("#quota-user", "billing")
    scene.browser.fill("#quota-produce", "2 MiB/s")
    submit(scene, "#quota-submit")
    expect("the limits", limits(), [2 << 20])
    submit(scene, "#quotas .remove")
    expect("the limits", limits(), [])


TOPICS_AND_BROKERS = [
    shorten_the_retention,
    delete_records_and_add_partitions,
    read_the_settings_of_a_broker,
]
ACCESS = [add_change_and_delete_a_user, add_and_remove_an_acl, set_and_remove_a_quota]
