"""The pages of the schema registry, and publishing through a schema."""

import json

from administration import submit
from layout import faults
from scene import Scene, expect

ID = {"name": "id", "type": "long"}
MARKUP = "<img src=x onerror=missing()>"


def bill(*fields: object) -> str:
    return json.dumps({"type": "record", "name": "Bill", "doc": MARKUP, "fields": [ID, *fields]})


def register_a_schema_and_publish_with_it(scene: Scene) -> None:
    browser, run = scene.browser, scene.cluster.run

    run("topic", "create", "bills", "--partitions", "1")
    scene.open("/schemas")
    with browser.loading():
        browser.press("n")
    browser.fill("#schema-subject", "bills-value")
    browser.fill("#schema-text", bill())
    submit(scene, "#schema-submit")
    browser.see("#schema", MARKUP)

    submit(scene, "#new-version")
    browser.fill("#schema-text", bill({"name": "total", "type": "double"}))
    with scene.refused(409):
        submit(scene, "#schema-submit")
    browser.see("#form-error", "total")
    browser.fill("#schema-text", bill({"name": "total", "type": "double", "default": 0}))
    submit(scene, "#schema-check")
    browser.see("#done", "compatible")
    submit(scene, "#schema-submit")
    expect("the added field", any("total" in it for it in browser.texts("#difference ins")), True)

    scene.open("/topics/bills/publish")
    browser.fill("#publish-value", json.dumps({"id": 2**63 - 1}))
    submit(scene, "#publish-submit")
    browser.see("#record-value", str(2**63 - 1))
    record = scene.cluster.json("consume", "bills")[0]
    expect("the stored format", record["value_schema"]["format"], "avro")
    submit(scene, "#record-value-schema")
    browser.see("#versions [aria-current]", "v2")

    of_subject = [f"/schemas/bills-value{page}" for page in ("", "/settings", "/delete")]
    for path in ("/schemas", *of_subject, "/new-schema", "/topics/bills/publish"):
        scene.open(path)
        expect("the garbled text", faults(browser), [])
    scene.open("/")
    run("topic", "delete", "bills", "--yes")


def set_a_level_and_delete_a_version(scene: Scene) -> None:
    browser = scene.browser
    subject = "shop/bill"

    def shown(member: str) -> object:
        return scene.cluster.json("schema", "show", subject)[0][member]

    def confirm(effect: str) -> None:
        browser.see("#losses", effect)
        browser.fill("#delete-confirm", subject)
        submit(scene, "#delete-submit")

    scene.open("/new-schema")
    browser.fill("#schema-subject", subject)
    browser.fill("#schema-text", bill())
    submit(scene, "#schema-submit")
    submit(scene, "#schema-settings")
    browser.evaluate("() => document.querySelector('[name=compatibility]').focus()")
    browser.press("n")
    browser.see(".equivalent", "--compatibility none")
    submit(scene, "#settings-submit")
    browser.see("#done", "NONE")
    expect("the level", shown("compatibility"), "NONE")

    submit(scene, "#settings-back")
    submit(scene, "#new-version")
    browser.fill("#schema-text", bill({"name": "total", "type": "double"}))
    submit(scene, "#schema-submit")
    submit(scene, "#delete-version")
    confirm("can still be decoded")
    browser.see("#versions [aria-current]", "v2 (deleted)")
    submit(scene, "#delete-version")
    confirm("cannot be undone")
    expect("the versions", [shown("versions"), shown("deleted_versions")], [[1], []])
