//! The console edits a copy of a record with a schema as JSON.

use super::{Site, optional_note, order};
use crate::cli::web::tasks::html;

#[test]
fn copy_has_the_json_and_the_version_of_its_record() {
    let site = Site::with_orders();
    let http = site.http();
    site.write(
        "events.proto",
        "syntax = 'proto3'; message Paid {} message Refund { int32 n = 1; }",
    );
    site.run("schema add events events.proto").good();
    let avro =
        r#"produce orders --key-schema orders-value --value-schema orders-value --key {"id":1}"#;
    site.run_with(avro, r#"{"id":2}"#).good();
    site.run_with("produce orders --value-schema events --message Refund", r#"{"n":2}"#).good();
    site.add("orders-value", &order(&[optional_note()])).good();
    let originals = site.run("consume orders --format json").good().json_lines();

    for (offset, version, value) in
        [(0, "orders-value@1", r#"{"id":2}"#), (1, "events@1", r#"{"n":2}"#)]
    {
        let form = http.get(&format!("/topics/orders/publish?copy=0/{offset}")).good().text();
        assert_eq!(html::input(&form, "value_schema"), version);
        assert_eq!(html::text(&form, "publish-value").trim(), value);
        let kept = ["key", "key_schema", "value_schema", "origins"];
        let kept = kept.map(|name| (name, html::input(&form, name)));
        let edited = value.replace('2', "3");
        let mut fields = vec![("value", edited.as_str())];
        fields.extend(kept.iter().map(|(name, text)| (*name, text.as_str())));
        assert_eq!(http.form("/topics/orders/publish", &fields).status, 303);

        let original = &originals[offset];
        let copy = site.json(&format!("consume orders --from {}", offset + 2));
        assert_eq!(copy["value"], edited);
        for field in ["/key", "/key_base64", "/value_schema/id", "/value_schema/type"] {
            assert_eq!(copy.pointer(field), original.pointer(field), "{field}");
        }
    }
}
