//! Values with a Protobuf schema.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message as _;
use protox::file::File;
use serde_json::json;
use thalweg_harness::schemas::varint;

use crate::support::Setup;

const SHOP: &str = r#"
    syntax = "proto3";
    package shop;
    import "google/protobuf/any.proto";
    import "google/protobuf/timestamp.proto";
    message Order {
        uint64 order_id = 1;
        string note = 2;
        map<string, int32> counts = 3;
        google.protobuf.Timestamp at = 4;
        State state = 5;
        message Item { string sku = 1; }
        enum State { NEW = 0; PAID = 1; }
    }
    message Node { Node next = 1; google.protobuf.Any any = 2; }
"#;

/// A field with a length.
fn field(number: u8, bytes: impl AsRef<[u8]>) -> Vec<u8> {
    let bytes = bytes.as_ref();
    [&[number << 3 | 2], &varint(bytes.len() as u64)[..], bytes].concat()
}

fn order() -> Vec<u8> {
    let count = [field(1, "a"), vec![0x10, 2]].concat();
    [vec![0, 8], varint(u64::MAX), field(3, count), field(4, [8, 60])].concat()
}

#[tokio::test]
async fn message_has_its_names_digits_and_defaults() {
    let setup = Setup::new("PROTOBUF", &[SHOP]);
    let expected = concat!(
        r#"{"order_id":18446744073709551615,"note":"","counts":{"a":2},"#,
        r#""at":"1970-01-01T00:01:00Z","state":"NEW"}"#
    );
    assert_eq!(setup.json(1, &order()).await, expected);
    setup.survives_mutations(&order()).await;
}

#[tokio::test]
async fn indexes_choose_among_the_declared_types() {
    let compiled = File::from_source("a.proto", SHOP).unwrap();
    let compiled = STANDARD.encode(compiled.file_descriptor_proto().encode_to_vec());
    let setup = Setup::new("PROTOBUF", &[SHOP, &compiled]);
    let item = |index: u8| [vec![4, 0, 2 * index], field(1, "A7")].concat();
    assert_eq!(setup.json(1, &item(0)).await, r#"{"sku":"A7"}"#);
    assert_eq!(setup.json(2, &item(1)).await, r#"{"sku":"A7"}"#);
    assert_eq!(setup.json(1, &[2, 2]).await, "{}");
    for indexes in [&[][..], &[1], &[2], &[2, 4], &[4, 0, 2], &varint(u64::MAX - 1)] {
        setup.refuses(1, indexes, "name no type").await;
    }
}

#[tokio::test]
async fn imports_come_from_references_or_are_built_in() {
    let schema = r#"syntax = "proto3";
        import "a/b.proto"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
        import "google/type/date.proto"; import "google/type/timeofday.proto";
        import "google/type/money.proto"; import "google/type/latlng.proto";
        import "google/type/decimal.proto";
        message A {
            B b = 1 [(confluent.field_meta) = { params: [{ key: "k", value: "v" }] }];
            google.type.Date day = 2;
        }"#;
    let setup = Setup::new("PROTOBUF", &[schema]);
    let references = json!([{"name": "a/b.proto", "subject": "b", "version": 1}]);
    let document = json!({"schemaType": "PROTOBUF", "schema": schema, "references": references});
    setup.registry.add_document("/schemas/ids/2", &document);
    let import = json!({"schema": "syntax = 'proto3'; message B { bool on = 1; }"});
    setup.registry.add_document("/subjects/b/versions/1", &import);
    let payload = [vec![0], field(1, [8, 1]), field(2, [0x18, 9])].concat();
    let expected = r#"{"b":{"on":true},"day":{"year":0,"month":0,"day":9}}"#;
    assert_eq!(setup.json(2, &payload).await, expected);
    setup.refuses(1, &payload, "a/b.proto").await;
}

#[tokio::test]
async fn deep_values_stop_at_a_limit() {
    let setup = Setup::new("PROTOBUF", &[SHOP]);
    let any = |node| field(2, [field(1, "type.googleapis.com/shop.Node"), field(2, node)].concat());
    let chain = (0..1000).fold(Vec::new(), |node, _| field(1, node));
    setup.refuses(1, &[&[2, 2], &chain[..]].concat(), "recursion limit").await;
    let anys = (0..1000).fold(Vec::new(), |node, _| any(node));
    setup.refuses(1, &[&[2, 2], &anys[..]].concat(), "more than 64 levels").await;
    let both = (0..60).fold(chain, |node, _| any(node));
    setup.refuses(1, &[&[2, 2], &both[..]].concat(), "recursion limit").await;
}

#[tokio::test]
async fn deep_options_do_not_exhaust_the_stack() {
    let schema = |depth: usize| {
        format!(
            r#"syntax = "proto3"; import "google/protobuf/descriptor.proto";
            message N {{ N n = 1; }} extend google.protobuf.FileOptions {{ N o = 5000; }}
            option (o) = {{ {} unknown: 1 {} }};"#,
            "n {".repeat(depth),
            "}".repeat(depth)
        )
    };
    let setup = Setup::new("PROTOBUF", &[&schema(9990), &schema(100_000)]);
    setup.refuses(1, &[0], "cannot use schema 1").await;
    setup.refuses(2, &[0], "more than 10000 brackets").await;
}
