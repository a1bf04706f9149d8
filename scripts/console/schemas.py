"""The pages of the schema registry, and publishing through a schema."""

import json

from scene import Scene, expect

ID = {"name": "id", "type": "long"}
MARKUP = "<img src=x onerror=missing()>"


def bill(*fields: object) -> str:
    return json.dumps({"type": "record", "name": "Bill", "doc": MARKUP, "fields": [ID, *fields]})


def register_a_schema_and_publish_with_it(scene: Scene) -> None:
    browser, run = scene.browser, scene.cluster.run

    def submit(button: str) -> None:
        with browser.loading():
            browser.click(button)

    run("topic", "create", "bills", "--partitions", "1")
    scene.open("/schemas")
    with browser.loading():
        browser.press("n")
    browser.fill("#schema-subject", "bills-value")
    browser.fill("#schema-text", bill())
    submit("#schema-submit")
    browser.see("#schema", MARKUP)

    submit("#new-version")
    browser.fill("#schema-text", bill({"name": "total", "type": "double"}))
    with scene.refused(409):
        submit("#schema-submit")
    browser.see("#form-error", "total")
    browser.fill("#schema-text", bill({"name": "total", "type": "double", "default": 0}))
    submit("#schema-check")
    browser.see("#done", "compatible")
    submit("#schema-submit")
    expect("the added field", any("total" in it for it in browser.texts("#difference ins")), True)

    scene.open("/topics/bills/publish")
    browser.fill("#publish-value", json.dumps({"id": 2**63 - 1}))
    submit("#publish-submit")
    browser.see("#record-value", str(2**63 - 1))
    record = scene.cluster.json("consume", "bills")[0]
    expect("the stored format", record["value_schema"]["format"], "avro")
    submit("#record-value-schema")
    browser.see("#versions [aria-current]", "v2")

    browser.resize(390, 844)
    for path in ("/schemas", "/schemas/bills-value", "/new-schema", "/topics/bills/publish"):
        scene.open(path)
        width = browser.evaluate("() => document.documentElement.scrollWidth")
        expect(f"the width of {path}", width, 390)
    browser.resize(1280, 800)
    scene.open("/")
    run("topic", "delete", "bills", "--yes")
