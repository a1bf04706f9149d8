//! Producing through a schema, and decoding without an option.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use thalweg_harness::schemas::{avro_bytes, avro_long, framed};
use uuid::Uuid;

use super::{CUSTOMER_PROTO, ORDER_PROTO, Site, optional_note, order};
use crate::cli::access::Secured;
use crate::cli::screen::terminal::Terminal;

fn stored(site: &Site, topic: &str) -> String {
    site.run(&format!("consume {topic} --encoding base64 --format %k:%v:%h")).good().stdout
}

/// A line with the value of a file's second Protobuf message, whose indexes move to a header with
/// the guid of this version.
fn with_guid(version: &Value, value: &[u8]) -> String {
    let (indexes, payload) = value[5..].split_at(2);
    let guid: Uuid = version["guid"].as_str().unwrap().parse().unwrap();
    let header = STANDARD.encode([&[1], &guid.as_bytes()[..], indexes].concat());
    let headers = [["__value_schema_id", &header]];
    json!({"encoding": "base64", "value": STANDARD.encode(payload), "headers": headers}).to_string()
}

#[test]
fn programs_get_bytes_and_people_get_json() {
    let site = Site::with_orders();
    site.add("orders-key", r#""string""#).good();
    let produce =
        "produce orders --value-schema orders-value --key-schema orders-key --key-field id";
    site.run_with(produce, "{\"id\":7}\n\n").good();
    let key = framed(2, &avro_bytes("7"));
    let value = framed(1, &avro_long(7));

    for (options, expected) in [
        ("--format value", [&value[..], b"\n"].concat()),
        ("--format %k=%v", [&key[..], b"=", &value, b"\n"].concat()),
        ("--format %#k=%#v", b"\"7\"={\"id\":7}\n".to_vec()),
        ("--format %y=%v", b"Order={\"id\":7}\n".to_vec()),
        ("--format value --schema-registry cluster", b"{\"id\":7}\n".to_vec()),
    ] {
        for command in ["consume orders", "find orders --field id=7"] {
            let ran = site.run(&format!("{command} {options}")).good();
            assert_eq!(ran.stdout.as_bytes(), expected, "{command} {options}");
        }
    }
    let lines = Terminal::start(&mut site.broker.command(&["consume", "orders"])).lines();
    assert!(lines.iter().any(|line| line.trim() == r#"{"id":7}"#), "{lines:?}");

    let printed = site.run("consume orders --format json").good();
    assert_eq!(printed.json()["value"], r#"{"id":7}"#);
    assert_eq!(site.http().get("/v1/topics/orders/records").json(), printed.json());
    assert_eq!(site.json("consume orders --schema-registry off").get("value_schema"), None);

    site.run("topic create copy newer -p 1").good();
    site.run_with("produce copy --format json", &printed.stdout).good();
    assert_eq!(stored(&site, "copy"), stored(&site, "orders"));
    site.add("orders-value", &order(&[optional_note()])).good();
    site.run_with("produce newer --format json --value-schema orders-value@2", &printed.stdout)
        .good();
    assert_eq!(site.values("newer"), "{\"id\":7,\"note\":null}\n");
}

#[test]
fn columns_include_the_fields_that_no_record_fills() {
    let site = Site::start();
    let proto = "syntax = \"proto3\"; message M { int32 id = 1; optional string note = 2; }";
    let json = r#"{"type":"object","properties":{"id":{"type":"integer"},"note":{}}}"#;
    for (topic, file, schema) in [("p", "m.proto", proto), ("j", "m.json", json)] {
        site.run(&format!("topic create {topic} -p 1")).good();
        site.write(file, schema);
        site.run(&format!("schema add {topic}-value {file}")).good();
        site.run_with(&format!("produce {topic} --value-schema {topic}-value"), r#"{"id":7}"#)
            .good();
        let export =
            |columns| site.run(&format!("consume {topic} --format csv --columns {columns}"));
        for columns in ["all", "id,note"] {
            let csv = export(columns).good().stdout;
            assert!(csv.lines().next().unwrap().ends_with(r#""key","id","note""#), "{csv}");
        }
        export("id,notes").failed(2, &["no record has the column notes"]);
    }
}

#[test]
fn mismatch_names_its_line_and_field() {
    let site = Site::with_orders();
    let lines = "{\"id\":1}\n{\"id\":true}\n";
    let publish = |query: &str, body| {
        site.http().post(
            &format!("/v1/topics/orders/records?{query}"),
            "application/x-ndjson",
            body,
        )
    };
    publish("value_schema=orders-value", lines)
        .failed(400, &["line 2", ".id", "nothing was stored"]);
    publish("value_schema=orders-value@9", lines).failed(404, &["orders-value"]);
    publish("value_schema=other", lines).failed(404, &["GET /registry/subjects"]);
    publish("message=Order", lines).failed(400, &["`value_schema`"]);
    publish("value_schema=orders-value", "{\"id\":0}").good();
    site.run_with("produce orders --value-schema orders-value", lines)
        .failed(1, &["line 2", "does not fit orders-value@1", ".id"]);
    assert_eq!(site.values("orders"), "{\"id\":0}\n{\"id\":1}\n");
    assert_eq!(site.json("schema list").as_array().unwrap().len(), 1);
}

#[test]
fn guid_in_a_header_names_a_protobuf_schema() {
    let site = Site::start();
    site.run("topic create orders -p 1").good();
    site.write("shop/customer.proto", CUSTOMER_PROTO);
    site.write("order.proto", ORDER_PROTO);
    site.run("schema add orders-value order.proto").good();
    let value = r#"{"id":7,"customer":{"name":"Zoë"}}"#;
    let produce = "produce orders --value-schema orders-value --message";
    site.run_with(&format!("{produce} Bill"), value).failed(1, &["Bill", "shop.Order"]);
    site.run_with(&format!("{produce} Order"), value).good();

    let bytes =
        STANDARD.decode(site.json("consume orders")["value_base64"].as_str().unwrap()).unwrap();
    let shown = site.json("schema show orders-value");
    let guid = shown["guid"].as_str().unwrap();
    site.run_with("produce orders --format json", &with_guid(&shown, &bytes)).good();

    assert_eq!(site.values("orders"), format!("{value}\n{value}\n"));
    assert_eq!(
        site.run("find orders --field customer.name=Zoë --format %o").good().stdout,
        "1\n0\n"
    );
    let record = site.json("consume orders --from 1");
    assert_eq!(record["value_schema"]["guid"], shown["guid"]);
    assert_eq!(site.json(&format!("schema show --id {guid}")), shown);
    site.run_with(&format!("{produce} Order --format json"), &record.to_string()).good();
    assert_eq!(site.json("consume orders --from 2")["headers"], json!([]));
}

#[test]
fn references_stay_in_the_context_of_their_schema() {
    let site = Site::start();
    site.run("topic create orders -p 1").good();
    site.write("order.proto", ORDER_PROTO);
    for (context, field) in [("", "name"), (":.eu:", "nom")] {
        site.write("shop/customer.proto", &CUSTOMER_PROTO.replace("name", field));
        site.run(&format!("schema check {context}orders-value order.proto")).good();
        site.run(&format!("schema add {context}orders-value order.proto")).good();
    }
    assert_eq!(site.json("schema show shop/customer.proto")["versions"], json!([1]));
    let value = r#"{"id":7,"customer":{"nom":"Zoë"}}"#;
    site.run_with("produce orders --value-schema :.eu:orders-value --message Order", value).good();

    // A guid also tells readers the context.
    let bytes = site.json("consume orders")["value_base64"]
        .as_str()
        .map(|it| STANDARD.decode(it).unwrap())
        .unwrap();
    let shown = site.json("schema show :.eu:orders-value");
    site.run_with("produce orders --format json", &with_guid(&shown, &bytes)).good();
    assert_eq!(site.json("consume orders --from 1")["value"], value);
    assert_eq!(site.json(&format!("schema show --id {}", shown["guid"].as_str().unwrap())), shown);
}

#[test]
fn subjects_of_a_topic_tell_the_context_of_an_id() {
    let site = Site::with_orders();
    site.run("topic create bills -p 1").good();
    site.add(":.asia:bills-values", r#""int""#).good();
    site.add(":.eu:order", &order(&[optional_note()])).good();
    site.add(":.eu:bills-key", r#""string""#).good();
    let bill =
        json!({"type": "record", "name": "Bill", "fields": [{"name": "of", "type": "Order"}]});
    site.add(":.eu:bills-value --reference Order=order", &bill.to_string()).good();
    // The default context has other schemas with the same ids.
    site.import("second", 4, r#""int""#);
    site.import("third", 5, r#""long""#);
    let value = r#"{"of":{"id":7,"note":null}}"#;
    site.run_with("produce bills --value-schema :.eu:bills-value", value).good();
    site.run_with("produce orders --value-schema third", "3").good();

    assert_eq!(site.values("bills"), format!("{value}\n"));
    assert_eq!(site.run("find bills --field of.id=7 --format %o").good().stdout, "0\n");
    // The console has one cache for all topics.
    let http = site.http();
    let shown = |topic| http.get(&format!("/v1/topics/{topic}/records")).json()["value"].take();
    assert_eq!([shown("orders"), shown("bills")], ["3", value]);
    let link = http.get("/schemas?id=5&topic=bills");
    assert!(link.header("location").unwrap().contains("bills-value"));
}

#[test]
fn namesake_in_another_context_changes_no_record() {
    let site = Site::start();
    site.run("topic create bills -p 1").good();
    site.add(":.us:bills-value", r#""long""#).good();
    site.run_with("produce bills --value-schema :.us:bills-value", "7").good();
    site.add(":.copy:bills-value", r#""long""#).good();
    assert_eq!(site.values("bills"), "7\n");
    site.add(":.dev:bills-value", &order(&[])).good();
    assert_eq!(site.values("bills"), "7\n");
}

#[test]
fn records_of_another_registry_stay_as_they_were() {
    let site = Site::start();
    site.run("topic create orders -p 1").good();
    let line =
        |value: &[u8]| json!({"value": "", "value_base64": STANDARD.encode(value)}).to_string();
    let lines = [line(&framed(9, b"a")), line(&(1_i64 << 24).to_be_bytes())].join("\n");
    site.run_with("produce orders --format json", &lines).good();
    let without = site.run("consume orders --format json --schema-registry off").good().stdout;
    let check = |site: &Site| {
        let ran = site.run("consume orders --format json").good();
        assert_eq!((&ran.stdout, &*ran.stderr), (&without, ""));
        let ran =
            site.run("find orders --field id=1 --until 1").failed(1, &["hits may be missing"]);
        assert!(
            ran.stderr.starts_with("incomplete") && ran.stderr.contains("--schema-registry"),
            "{ran:?}"
        );
    };
    check(&site);
    site.run("topic create _schemas -p 1 -c cleanup.policy=compact").good();
    check(&site);
    site.run("schema list").failed(1, &["schema.registry"]);
    site.run("topic alter _schemas -c schema.registry=true").good();
    site.add("other", &order(&[])).good();
    check(&site);
}

#[test]
fn each_caller_decodes_with_its_own_rights() {
    let secured = Secured::start();
    secured.write("order.avsc", order(&[]));
    secured.write("orders.jsonl", "{\"id\":7}");
    secured.run("topic create orders letters -p 1").good();
    secured.add("ada", "--write orders --read orders --read letters");
    secured.add("bob", "--read letters");
    secured.run_as("ada", "schema add orders-value order.avsc").good();
    secured.run_as("ada", "schema add payments-value order.avsc").failed(1, &["payments"]);
    secured.run("produce letters --file orders.jsonl --value-schema orders-value").good();

    let record = |user: &str| -> Value {
        let password = std::fs::read_to_string(secured.path(&format!("{user}.password"))).unwrap();
        secured.https().basic(user, password.trim()).get("/v1/topics/letters/records").good().json()
    };
    assert_eq!(record("ada")["value"], r#"{"id":7}"#);
    assert_eq!(record("bob")["value"].as_str().unwrap().as_bytes(), framed(1, &avro_long(7)));

    let backup = "backup create backup --topic orders --without-users --accept uncounted-groups";
    let ran = secured.run_as("ada", &format!("{backup} --accept hidden-schemas")).good();
    assert!(ran.stderr.contains("may not read topic _schemas"), "{ran:?}");
    secured.run("user grant ada --read _schemas --monitor").good();
    let ran = secured.run_as("ada", &format!("{backup} --output json")).good();
    assert_eq!(ran.json()["topics"], 2);
    assert!(ran.stderr.starts_with("note: the backup now has format 2"), "{ran:?}");
    assert_eq!(ran.stderr.lines().count(), 1, "{ran:?}");
}
