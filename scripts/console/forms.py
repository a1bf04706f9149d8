"""Forms whose content must match what they submit: previews, examples, and the form for a queue."""

import json

from accessibility import barriers
from administration import create_with_records, submit
from scene import Scene, expect

# Submits the form of a button although the button is hidden.
FORCE = "selector => document.querySelector(selector).form.requestSubmit()"


def change_a_field_after_the_preview(scene: Scene) -> None:
    browser, before = scene.browser, scene.committed("shipping")

    def check_withdrawal(field: str, text: str, button: str) -> None:
        path = browser.path()
        browser.see(button)
        original = browser.evaluate("it => document.querySelector(it).value", field)
        browser.fill(field, text)
        is_shown = browser.evaluate("it => document.querySelector(it).checkVisibility()", button)
        expect(f"{button} is shown after a change of {field}", is_shown, False)
        browser.see(".outdated", "Preview")
        browser.evaluate(FORCE, button)
        browser.fill(field, original)
        browser.see(button)
        expect("the page", browser.path(), path)

    scene.open("/groups/shipping/reset?to=end&topic=orders")
    check_withdrawal("#reset-to", "beginning", "#reset-confirm")
    check_withdrawal("#reset-topic", "orders:0", "#reset-confirm")
    expect("the offsets", scene.committed("shipping"), before)

    create_with_records(scene, "previewed")
    scene.open("/topics/previewed/delete-records?before=end&partition=0")
    browser.fill("#delete-confirm", "previewed")
    check_withdrawal("#deletion-before", "1", "#delete-submit")
    check_withdrawal("#deletion-partition", "1", "#delete-submit")
    expect("the records", scene.cluster.run("consume", "previewed"), b"a\nb\nc\n")

    scene.open("/new-schema")
    browser.fill("#schema-subject", "previewed-value")
    browser.fill("#schema-text", '"string"')
    submit(scene, "#schema-check")
    browser.see("[data-preview-of]", "Nothing was compared")
    browser.fill("#schema-text", '"long"')
    browser.until("no result", "() => document.querySelector('[data-preview-of]').hidden")


def publish_the_example_of_a_schema(scene: Scene) -> None:
    browser, run = scene.browser, scene.cluster.run
    placed = {"type": "long", "logicalType": "timestamp-millis"}
    fields = [{"name": "id", "type": "long"}, {"name": "placed", "type": placed}]
    schema = json.dumps({"type": "record", "name": "Invoice", "fields": fields})
    run("topic", "create", "invoices", "--partitions", "1")
    run("schema", "add", "invoices-value", "-", "--format", "avro", stdin=schema.encode())
    scene.open("/topics/invoices/publish")
    expect("the barriers", barriers(browser), [])
    browser.click("#publish-value-example")
    browser.see(".equivalent", "placed")
    submit(scene, "#publish-submit")
    browser.see("#record-value", "2030-01-31")


def create_a_queue(scene: Scene) -> None:
    browser = scene.browser
    scene.open("/queues")
    submit(scene, "#new-queue")
    browser.fill("#queue-name", "packers")
    browser.fill("#queue-topics", "orders")
    browser.click("#queue-ordered")
    submit(scene, "#queue-submit")
    expect("the page", browser.path(), "/groups/packers")
    expect("the kind", scene.cluster.json("queue", "describe", "packers")[0]["kind"], "queue")
    scene.open("/")
    scene.cluster.run("queue", "delete", "packers", "--yes")


FORM_CHECKS = [
    change_a_field_after_the_preview,
    publish_the_example_of_a_schema,
    create_a_queue,
]
