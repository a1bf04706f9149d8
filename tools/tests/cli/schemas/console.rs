//! The console's pages of schemas, their links, and the form for publishing.

use super::{Site, optional_note, order, required_total};
use crate::web::tasks::html;

#[test]
fn form_checks_and_registers_a_version() {
    let site = Site::with_orders();
    let (http, newer) = (site.http(), order(&[optional_note()]));
    let send = |path, schema: &str| {
        http.form(path, &[("subject", "orders-value"), ("format", "avro"), ("schema", schema)])
    };
    let form = http.get("/new-schema?subject=orders-value").good().text();
    assert!(html::text(&form, "schema-text").contains(r#""name": "Order""#), "{form}");
    send("/new-schema", &order(&[required_total()])).failed(409, &["incompatible", "total"]);
    send("/new-schema", "{<b>").failed(400, &["{&lt;b&gt;"]);
    assert!(send("/new-schema/check", &newer).good().text().contains("is compatible"));
    assert_eq!(site.json("schema show orders-value")["version"], 1);

    let href = "/schemas/orders-value?version=2";
    assert_eq!(send("/new-schema", &newer).header("location"), Some(href));
    let page = http.get(href).good().text();
    let difference = html::text(&page, "difference");
    assert!(
        difference.contains(r#"+       "name": "note""#) && !difference.contains('-'),
        "{difference}"
    );
    assert!(html::text(&page, "summary").contains("compatibility BACKWARD"), "{page}");
    assert!(
        html::text(&http.get("/schemas?q=ord").good().text(), "subjects")
            .contains("orders-valueAvro22")
    );
    assert!(http.get("/schemas?q=x").good().text().contains("No subject has such a name"));
    http.get("/schemas/other").failed(404, &["other"]);
}

#[test]
fn published_json_leads_to_its_record_and_schema() {
    let site = Site::with_orders();
    let http = site.http();
    assert_eq!(
        html::text(&http.get("/topics/orders").good().text(), "topic-schemas"),
        "Schemas: orders-value"
    );
    let form = http.get("/topics/orders/publish").good().text();
    assert_eq!(
        [html::input(&form, "key_schema"), html::input(&form, "value_schema")],
        ["", "orders-value"]
    );

    let publish = |value| {
        http.form("/topics/orders/publish", &[("value", value), ("value_schema", "orders-value")])
    };
    publish(r#"{"id":[]}"#)
        .failed(400, &["does not fit orders-value@1", "--value-schema orders-value"]);
    assert_eq!(publish("{\r\n\"id\": 7\r\n}").header("location"), Some("/topics/orders/0/0"));
    assert_eq!(site.values("orders"), "{\"id\":7}\n");

    site.add("copies-value", &order(&[])).good();
    let page = http.get("/topics/orders/0/0").good().text();
    let link = html::attributes(html::element(&page, "record-value-schema"), "href").remove(0);
    assert_eq!(http.get(&link).header("location"), Some("/schemas/orders-value?version=1"));
}
