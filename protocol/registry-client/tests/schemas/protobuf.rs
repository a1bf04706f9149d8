//! Values with a Protobuf schema.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use protox::file::File;
use serde_json::json;
use thalweg_harness::schemas::varint;

use crate::support::DecoderSetup;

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
    let setup = DecoderSetup::new("PROTOBUF", &[SHOP]);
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
    let setup = DecoderSetup::new("PROTOBUF", &[SHOP, &compiled]);
    let item = |index: u8| [vec![4, 0, 2 * index], field(1, "A7")].concat();
    assert_eq!(setup.json(1, &item(0)).await, r#"{"sku":"A7"}"#);
    assert_eq!(setup.json(2, &item(1)).await, r#"{"sku":"A7"}"#);
    assert_eq!(setup.json(1, &[2, 2]).await, "{}");
    for indexes in [&[][..], &[1], &[2], &[2, 4], &[4, 0, 4], &varint(u64::MAX - 1)] {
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
    let setup = DecoderSetup::new("PROTOBUF", &[schema]);
    let references = json!([{"name": "a/b.proto", "subject": "b", "version": 1}]);
    let document = json!({"schemaType": "PROTOBUF", "schema": schema, "references": references});
    setup.registry.add_document("/schemas/ids/2", &document);
    let import = json!({"schema": "syntax = 'proto3'; message B { bool on = 1; }"});
    setup.add_version("b", 1, &import);
    let payload = [vec![0], field(1, [8, 1]), field(2, [0x18, 9])].concat();
    let expected = r#"{"b":{"on":true},"day":{"year":0,"month":0,"day":9}}"#;
    assert_eq!(setup.json(2, &payload).await, expected);
    assert_eq!(setup.json(1, &payload).await, expected.replace(r#"{"on":true}"#, r#""CAE=""#));
    assert_eq!(setup.annotations(1, &payload).await.raw_fields, [".b"]);
}

#[tokio::test]
async fn deep_values_stop_at_a_limit() {
    let setup = DecoderSetup::new("PROTOBUF", &[SHOP]);
    let any = |node| field(2, [field(1, "type.googleapis.com/shop.Node"), field(2, node)].concat());
    let chain = (0..1000).fold(Vec::new(), |node, _| field(1, node));
    setup.refuses(1, &[&[2, 2], &chain[..]].concat(), "more than 128 levels").await;
    let anys = (0..1000).fold(Vec::new(), |node, _| any(node));
    setup.refuses(1, &[&[2, 2], &anys[..]].concat(), "more than 128 levels").await;
    let both = (0..60).fold(chain, |node, _| any(node));
    setup.refuses(1, &[&[2, 2], &both[..]].concat(), "more than 128 levels").await;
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
    let setup = DecoderSetup::new("PROTOBUF", &[&schema(9990), &schema(100_000)]);
    assert_eq!(setup.json(1, &[0]).await, "{}");
    setup.refuses(2, &[0], "more than 10000 brackets").await;
}

#[tokio::test]
async fn schemas_that_protoc_refuses_are_accepted() {
    let schemas = [
        r#"message V { int32 id = 1 [(confluent.field_meta) = { params: [{ key: "a" }] }]; }"#,
        r#"import "validate/validate.proto"; option (a.b) = 1; message V { int32 id = 1; }"#,
        "message V { int32 id = 1; optional int32 i_d = 2; optional int32 iD = 3; reserved 2; }",
        "message V { int32 id = 1; enum A { NONE = 0; OFF = 0; } enum B { NONE = 0; } }",
        "message V { int32 id = 1; google.protobuf.Timestamp without_import = 2; }",
    ]
    .map(|declarations| format!("syntax = 'proto3'; package shop; {declarations}"));
    let setup = DecoderSetup::new("PROTOBUF", &schemas.each_ref().map(String::as_str));
    for (id, schema) in (1..).zip(&schemas) {
        assert_eq!(setup.json(id, &[0, 8, 7]).await, r#"{"id":7}"#, "{schema}");
    }
}

#[tokio::test]
async fn declared_map_entries_count_and_are_maps() {
    let schema = "syntax = 'proto3'; message V { repeated E counts = 1;
        message E { option map_entry = true; string key = 1; int32 value = 2; } message N {} }";
    let setup = DecoderSetup::new("PROTOBUF", &[schema]);
    let payload = [vec![0], field(1, field(1, "a"))].concat();
    assert_eq!(setup.json(1, &payload).await, r#"{"counts":{"a":0}}"#);
    assert_eq!(setup.annotations(1, &[4, 0, 2]).await.type_name.unwrap(), "V.N");
}

#[tokio::test]
async fn public_import_stands_for_an_empty_file() {
    let setup = DecoderSetup::new("PROTOBUF", &[]);
    let references = json!([{"name": "shop.proto", "subject": "shop", "version": 1}]);
    let schema = "syntax = 'proto3'; import public 'shop.proto';";
    let document = json!({"schemaType": "PROTOBUF", "schema": schema, "references": references});
    setup.registry.add_document("/schemas/ids/1", &document);
    setup.add_version("shop", 1, &json!({"schema": SHOP}));
    assert_eq!(setup.annotations(1, &[2, 2]).await.type_name.unwrap(), "shop.Node");
}

#[tokio::test]
async fn prefixes_of_apicurio_name_the_type() {
    let single = "syntax = 'proto3'; message Item { string sku = 1; }";
    let setup = DecoderSetup::new("PROTOBUF", &[SHOP, single]);
    let name = |name: &str| [varint(name.len() as u64 + 2), field(1, name)].concat();
    let indexes = vec![4, 0, 0];
    let prefixes = [
        (1, name("Item")),
        (1, name("shop.Order.Item")),
        (1, [name("Item"), indexes.clone()].concat()),
        (1, [indexes, name("Item")].concat()),
        (2, Vec::new()),
    ];
    for (id, prefix) in prefixes {
        let payload = [prefix, field(1, "A7")].concat();
        assert_eq!(setup.json(id, &payload).await, r#"{"sku":"A7"}"#, "{payload:?}");
    }
    assert_eq!(setup.annotations(1, &name("Node")).await.type_name.unwrap(), "shop.Node");
    setup.refuses(2, &name("Missing"), r#"no message "Missing""#).await;
}

#[tokio::test]
async fn odd_fields_are_raw_and_spoil_nothing() {
    let schema = "syntax = 'proto3'; import 'google/protobuf/any.proto';
        import 'google/protobuf/timestamp.proto';
        message V { string name = 1; google.protobuf.Timestamp at = 2; google.protobuf.Any any = 3;
            V broken = 4; int32 count = 5; int32 id = 6; }";
    let setup = DecoderSetup::new("PROTOBUF", &[schema]);
    let payload = [
        vec![0],
        field(1, b"Zo\xeb"),
        field(2, [vec![8], varint(1_517_443_200_000)].concat()),
        field(3, [field(1, "x/a.B"), field(2, [8, 1])].concat()),
        field(4, [0xff]),
        field(5, "x"),
        vec![0x30, 7, 0x38, 1, 0x38, 2],
    ]
    .concat();
    let expected = concat!(
        r#"{"name":"Zo\\xeb","at":{"seconds":1517443200000,"nanos":0},"#,
        r#""any":{"@type":"x/a.B","value":"CAE="},"broken":"/w==","count":"eA==","id":7,"7":[1,2]}"#
    );
    assert_eq!(setup.json(1, &payload).await, expected);
    let raw_fields = setup.annotations(1, &payload).await.raw_fields;
    assert_eq!(raw_fields, [".name", ".at", ".any.value", ".broken", ".count", ".7[0]", ".7[1]"]);
}

#[tokio::test]
async fn nanos_out_of_range_are_raw() {
    let schema = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto';
        import 'google/protobuf/duration.proto';
        message V { optional google.protobuf.Timestamp at = 1; optional google.protobuf.Duration took = 2; }";
    let setup = DecoderSetup::new("PROTOBUF", &[schema]);
    for (number, path, nanos) in [(1, ".at", 1_000_000_000_i64), (1, ".at", -1), (2, ".took", -1)] {
        let time = [vec![8, 1, 16], varint(nanos.cast_unsigned())].concat();
        let payload = [vec![0], field(number, time)].concat();
        let json = setup.json(1, &payload).await;
        assert!(json.contains(&format!(r#"{{"seconds":1,"nanos":{nanos}}}"#)), "{json}");
        assert_eq!(setup.annotations(1, &payload).await.raw_fields, [path]);
    }
}
