//! Printed records keep their types when they are encoded anew, and the cells of CSV get theirs
//! from the schema.

use serde_json::{Value, json};

use super::{Site, optional_note, order, required_total};
use crate::cli::access::Secured;

fn event(name: &str) -> Value {
    json!({"type": "record", "name": name, "fields": [{"name": "id", "type": ["string", "bytes"]}]})
}

#[test]
fn keys_and_values_keep_their_types_and_branches() {
    let site = Site::start();
    site.run("topic create events copy -p 1").good();
    site.add("avro", &json!([event("Created"), event("Deleted")]).to_string()).good();
    site.write("events.proto", "syntax = 'proto3'; message Created {} message Deleted {}");
    site.run("schema add proto events.proto").good();
    let schemas = "--key-schema avro --value-schema proto";
    let key = r#"{"Deleted":{"id":{"bytes":"AAAA"}}}"#;
    site.run_with(&format!("produce events {schemas} --key {key} --message Deleted"), "{}").good();

    let printed = site.run("consume events --format json").good().stdout;
    site.run_with(&format!("produce copy --format json {schemas}"), &printed).good();
    let path = "/v1/topics/copy/records?format=json&key_schema=avro&value_schema=proto";
    let read = site.http().get("/v1/topics/events/records").good().text();
    site.http().post(path, "application/x-ndjson", &read).good();
    let stored = |topic| {
        site.run(&format!("consume {topic} --encoding base64 --format %k:%v")).good().stdout
    };
    assert_eq!(stored("copy"), stored("events").repeat(2));

    site.http()
        .post(&format!("{path}&message=Created"), "application/x-ndjson", &read)
        .failed(400, &["line 1", "the type Deleted, not Created", "`message`"]);
}

#[test]
fn key_with_a_schema_never_becomes_a_string() {
    let site = Site::with_orders();
    site.add("text", r#""string""#).good();
    site.run_with("produce orders --format key --key-schema orders-value", r#"{"id":7}"#).good();
    for (options, cause) in [
        ("", "cannot be kept"),
        ("--schema-registry off", "have a schema already"),
        ("--encoding base64", "have a schema already"),
    ] {
        let printed = site.run(&format!("consume orders --format json {options}")).good().stdout;
        site.run_with("produce orders --format json --key-schema text", &printed)
            .failed(1, &["line 1", cause]);
    }
}

#[test]
fn cells_of_a_spreadsheet_get_the_types_of_their_fields() {
    let site = Site::start();
    site.run("topic create orders -p 1").good();
    let due = json!({"name": "due", "type": ["null", {"type": "int", "logicalType": "date"}]});
    let paid = json!({"name": "paid", "type": "boolean", "default": false});
    site.add("orders-value", &order(&[required_total(), due, paid])).good();
    site.add("orders-key", r#""long""#).good();
    let produce =
        "produce orders --format csv --value-schema orders-value --key-schema orders-key -k id";
    site.run_with(produce, "id,total,due,paid\n17,1.250,,\n").good();

    let table = "\u{feff}ID;Total;Due;Paid\r\n018;12,5;1970-02-01;WAHR\r\n19;1.250;;FALSCH\r\n";
    site.write("orders.csv", table);
    site.run(&format!("{produce} --file orders.csv"))
        .failed(1, &["line 3", "Total", "--csv-decimal-mark"]);
    let path = "/v1/topics/orders/records?format=csv&value_schema=orders-value&key_schema=orders-key&key_field=id";
    site.http().post(path, "text/csv", table).failed(400, &["line 3", "`csv_decimal_mark`"]);
    site.http().post(&format!("{path}&csv_decimal_mark=comma"), "text/csv", table).good();
    site.run_with(&format!("{produce} --csv-decimal-mark point"), "id;total;due\n2,000;1.250;\n")
        .good();
    let stored = site.run("consume orders --format %#k=%#v").good().stdout;
    let expected = [
        r#"17={"id":17,"total":1.25,"due":null,"paid":false}"#,
        r#"18={"id":18,"total":12.5,"due":31,"paid":true}"#,
        r#"19={"id":19,"total":1250.0,"due":null,"paid":false}"#,
        r#"2000={"id":2000,"total":1.25,"due":null,"paid":false}"#,
    ];
    assert_eq!(stored.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn decimal_comma_makes_the_points_of_a_table_ambiguous() {
    let site = Site::start();
    site.run("topic create orders -p 1").good();
    site.add("row", &order(&[required_total()])).good();
    site.add("number", r#""double""#).good();
    for options in ["--value-schema row", "--key-schema number -k total"] {
        for rows in ["1,\"1.234,50\"\n2,2.500\n", "1,2.500\n2,\"1,5\"\n"] {
            let table = format!("id,total\n{rows}");
            site.run_with(&format!("produce orders --format csv {options}"), &table)
                .failed(1, &["line 3", "2.500", "--csv-decimal-mark"]);
        }
    }
}

#[test]
fn copy_neither_drops_an_edit_nor_changes_a_time() {
    let site = Site::start();
    site.run("topic create orders copy -p 1").good();
    for unit in ["millis", "micros"] {
        let time = json!({"type": "long", "logicalType": format!("timestamp-{unit}")});
        site.add(unit, &order(&[json!({"name": "at", "type": time})])).good();
    }
    site.run_with("produce orders --value-schema millis", r#"{"id":1,"at":5}"#).good();
    let mut line = site.json("consume orders");
    let encode = "produce copy --format json --value-schema micros";
    site.run_with(encode, &line.to_string()).failed(1, &["a timestamp-millis would be read as"]);

    line["value"] = json!(r#"{"id":1,"at":5000}"#);
    line["value_schema"]["times"][".at"] = json!("timestamp-micros");
    site.run("topic create exact -p 1").good();
    site.run_with("produce exact --format json", &line.to_string())
        .failed(1, &["line 1", "was edited", "`--value-schema`"]);
    site.http()
        .post("/v1/topics/exact/records?format=json", "application/x-ndjson", line.to_string())
        .failed(400, &["was edited", "nothing was stored"]);
    assert_eq!(site.broker.records("exact"), 0);
    site.run_with(encode, &line.to_string()).good();
    assert_eq!(site.json("consume copy")["value"], line["value"]);
}

#[test]
fn copy_whose_id_names_another_schema_needs_consent() {
    let site = Site::with_orders();
    site.run("topic create weights -p 1").good();
    site.import(":.eu:weights-value", 1, r#""long""#);
    site.run_with("produce weights --value-schema :.eu:weights-value", "7").good();
    let printed = site.run("consume weights --format json").good().stdout;
    let produce = |to: &str| site.run_with(&format!("produce {to} --format json"), &printed);
    let republish = |to: &str| site.run(&format!("republish weights 0/0 --to {to}"));
    let post = |topic: &str, query: &str| {
        let path = format!("/v1/topics/{topic}/records?format=json{query}");
        site.http().post(&path, "application/x-ndjson", &printed)
    };
    let fields = [("record", "0/0"), ("to", "orders"), ("yes", "true")];
    let form = |fields| site.http().form("/topics/weights/republish", fields);
    produce("orders").failed(1, &["another meaning", "--yes"]);
    republish("orders").failed(1, &["another meaning", "--yes"]);
    post("orders", "").failed(409, &["another meaning", "yes=true"]);
    form(&fields[..2]).failed(409, &["another meaning", "republish-yes"]);
    assert_eq!(site.broker.records("orders"), 0);

    for to in ["orders --yes", "weights"] {
        for ran in [produce(to), republish(to)] {
            assert!(!ran.good().stderr.contains("warning"), "{to}");
        }
    }
    post("weights", "").good();
    post("orders", "&yes=true").good();
    form(&fields).good();
    assert_eq!(site.broker.records("orders"), 4);
}

#[test]
fn key_from_a_field_keeps_its_quotation_marks() {
    let site = Site::with_orders();
    site.add("orders-key", r#""string""#).good();
    site.run_with("produce orders --key-schema orders-key -k id --yes", r#"{"id":"\"q\""}"#).good();
    assert_eq!(site.json("consume orders")["key"], r#""\"q\"""#);
}

#[test]
fn tombstone_in_another_encoding_needs_yes() {
    const WARNING: &str = "the tombstone deletes nothing";
    let site = Site::start();
    let http = site.http();
    site.run("topic create table -p 1 -c cleanup.policy=compact").good();
    site.add("table-key", &order(&[])).good();
    let key = r#"{"id":1}"#;
    let erase =
        |options: &str| site.run_with(&format!("produce table --format key {options}"), key);
    let warns = |options: &str| erase(options).good().stderr.contains(WARNING);
    site.run_with(&format!("produce table --key-schema table-key --key {key}"), "x").good();
    erase("").failed(1, &[WARNING, "another encoding", "key_base64", "--yes"]);
    assert!(warns("--yes"));
    assert!(!warns("--key-schema table-key"));
    site.run_with(&format!("produce table --key-schema table-key --key {key}"), "x").good();

    site.add("table-key", &order(&[optional_note()])).good();
    assert!(warns("--key-schema table-key --yes"));
    // The useless tombstone makes the next no better.
    erase("--key-schema table-key").failed(1, &[WARNING]);
    let path = "/v1/topics/table/records?format=key&key_schema=table-key";
    http.post(path, "text/plain", key).failed(409, &[WARNING, "yes=true"]);
    let fields =
        [("key", key), ("key_schema", "table-key"), ("tombstone", "on"), ("key_confirmed", "on")];
    http.form("/topics/table/publish", &fields[..3]).failed(409, &[WARNING, "key_confirmed"]);
    assert_eq!(http.form("/topics/table/publish", &fields).status, 303);
    assert!(!warns("--key-schema table-key@1"));
}

#[test]
fn live_keys_in_another_encoding_are_named() {
    const WARNING: &str = "in another encoding";
    let site = Site::start();
    site.run("topic create table -p 1 -c cleanup.policy=compact").good();
    site.add("table-key", r#""long""#).good();
    let produce =
        |options: &str| site.run_with(&format!("produce table {options}"), "1").good().stderr;
    produce("--key 1 --key-schema table-key");
    assert!(produce("--key 1 --yes").contains(WARNING));
    let path = "/v1/topics/table/records?format=key&key_schema=table-key";
    assert!(site.http().post(path, "text/plain", "1").good().text().contains(WARNING));
    // A plain tombstone still gets the suggestion of its subject.
    let is_other = |line: &str| line.contains("warning") && !line.contains("subject table-key");
    assert!(!produce("--key 1 --yes").lines().any(is_other));
    assert!(!produce("--format key").lines().any(is_other));
    assert!(produce("--format key").contains("deleted already"));
}

#[test]
fn oldest_keys_of_another_partitioner_are_named() {
    const WARNING: &str = "in other partitions";
    let site = Site::start();
    site.run("topic create table -p 2 -c cleanup.policy=compact").good();
    let produce = |options: &str, lines: &str| {
        site.run_with(&format!("produce table {options}"), lines).good().stderr
    };
    produce("--key a --partition 0", "x");
    produce("--key a --partition 1", "x");
    produce("--key b", &"x\n".repeat(300));
    assert!(produce("--key b", "x").contains(WARNING));
    site.http()
        .form("/topics/table/publish", &[("key", "a"), ("value", "x")])
        .failed(409, &[WARNING]);

    let options = "--format json --partition 0";
    let tombstone = json!({"offset": 0, "key": "a", "value": null}).to_string();
    let said = produce(options, &tombstone);
    assert!(said.contains("misses the key in table:1") && !said.contains("override"), "{said}");
    let value = json!({"offset": 1, "key": "a", "value": "x"});
    site.run_with("produce table --format json --partition 1", &format!("{tombstone}\n{value}"))
        .failed(1, &["copies would override"]);
}

#[test]
fn writer_is_told_that_keys_were_not_sampled() {
    let secured = Secured::start();
    secured.write("key.avsc", order(&[]));
    secured.write("line", r#"{"key":"{\"id\":7}","value":"x"}"#);
    secured.run("topic create table -p 1 -c cleanup.policy=compact").good();
    secured.add("ada", "--write table --write plain");
    secured.run("schema add table-key key.avsc").good();
    let plain = "produce table --file line --format json --yes";
    let encoded = format!("{plain} --key-schema table-key");
    secured.run(&encoded).good();
    assert!(secured.run_as("ada", plain).good().stderr.contains("not checked how topic table"));
    assert!(secured.run_as("ada", &encoded).good().stderr.contains("not checked how topic table"));

    secured.run("topic create plain -p 1 -c cleanup.policy=compact").good();
    secured.run("produce plain --key a").good();
    let password = std::fs::read_to_string(secured.path("ada.password")).unwrap();
    let http = secured.https().basic("ada", password.trim());
    for (topic, warns) in [("table", true), ("plain", false)] {
        let path = format!("/v1/topics/{topic}/records?key=a&yes=true");
        let text = http.post(&path, "text/plain", "x").good().text();
        assert_eq!(text.contains("not checked how topic"), warns, "{text}");
    }
}

#[test]
fn partial_sample_is_named_once_if_keys_have_schemas() {
    let site = Site::start();
    site.run("topic create table plain -p 1 -c cleanup.policy=compact").good();
    site.add("number", r#""long""#).good();
    let warnings = |options: &str| {
        let ran = site.run_with(&format!("produce {options} --key 1 --yes"), &"x\n".repeat(150));
        ran.good().stderr.matches("only the oldest and newest keys").count()
    };
    for expected in [0, 0, 1] {
        assert_eq!(warnings("table --key-schema number"), expected);
        assert_eq!(warnings("plain"), 0);
    }
    site.add("plain-key", r#""long""#).good();
    assert_eq!(warnings("plain"), 1);
    site.run("topic alter _schemas --config schema.registry=false").good();
    assert_eq!(warnings("plain"), 0);
}

#[test]
fn deleted_keys_stand_for_unsampled_keys() {
    let site = Site::start();
    site.run("topic create table plain -p 1 -c cleanup.policy=compact").good();
    // The first key has schema 1, and the second is the text `b`.
    for (topic, key, warns) in [("table", "AAAAAAEC", true), ("plain", "Yg==", false)] {
        let tombstone = json!({"key_base64": key, "value": null});
        let lines = format!("{tombstone}\n").repeat(300);
        site.run_with(&format!("produce {topic} --format json"), &lines).good();
        let stderr = site.run_with(&format!("produce {topic} --key a"), "x").good().stderr;
        assert_eq!(stderr.contains("in another encoding"), warns, "{stderr}");
    }
}

#[test]
fn added_default_and_lost_time_are_named() {
    const LOST: &str = "at .due: a date becomes a plain number";
    let site = Site::start();
    site.run("topic create orders -p 1").good();
    let due = |kind: Value| json!({"name": "due", "type": ["null", kind]});
    site.add("old", &order(&[due(json!({"type": "int", "logicalType": "date"}))])).good();
    site.add("new", &order(&[due(json!("int")), optional_note()])).good();
    site.run_with("produce orders --value-schema old", r#"{"id":1,"due":5}"#).good();
    let mut line = site.json("consume orders");
    for (day, is_lost) in [("5", true), ("6", true), ("null", false)] {
        line["value"] = json!(format!(r#"{{"id":1,"due":{day}}}"#));
        let copy = |subject: &str| {
            let produce = format!("produce orders --format json --value-schema {subject}");
            site.run_with(&produce, &line.to_string()).good().stderr
        };
        assert!(!copy("old").contains("encoding changes"));
        let stderr = copy("new");
        assert!(stderr.contains("at .note: the schema adds null"), "{stderr}");
        assert_eq!(stderr.contains(LOST), is_lost, "{stderr}");
    }
}

#[test]
fn untouched_key_keeps_its_bytes_or_is_named() {
    // Schema 1, and the entries b=1 and a=1 in this order.
    const KEY: &str = "AAAAAAEEAmICAmECAA==";
    let site = Site::start();
    site.run("topic create maps -p 1").good();
    for kind in ["int", "long"] {
        site.add(kind, &json!({"type": "map", "values": kind}).to_string()).good();
    }
    let produce = "produce maps --format json";
    site.run_with(produce, &json!({"key_base64": KEY, "value": "x"}).to_string()).good();
    let line = site.json("consume maps").to_string();
    let warns = |subject: &str| {
        let ran = site.run_with(&format!("{produce} --key-schema {subject}"), &line);
        ran.good().stderr.contains("gets other bytes")
    };
    assert!(!warns("int"));
    assert_eq!(site.json("consume maps --from 1")["key_base64"], KEY);
    assert!(warns("long"));
}

#[test]
fn untouched_field_that_changes_is_named() {
    let site = Site::start();
    site.run("topic create orders -p 1").good();
    for kind in ["double", "float"] {
        site.add(kind, &order(&[json!({"name": "total", "type": kind})])).good();
    }
    let value = |id: u8| format!(r#"{{"id":{id},"total":0.123456789012}}"#);
    site.run_with("produce orders --value-schema double", &value(1)).good();
    let mut line = site.json("consume orders");
    for (id, subject, warns) in [(1, "float", true), (2, "float", true), (2, "double", false)] {
        line["value"] = json!(value(id));
        let produce = format!("produce orders --format json --value-schema {subject}");
        let stderr = site.run_with(&produce, &line.to_string()).good().stderr;
        assert_eq!(stderr.contains("changes the value: at .total"), warns, "{stderr}");
    }
}

#[test]
fn renamed_time_with_another_unit_is_named() {
    let site = Site::start();
    site.run("topic create events -p 1").good();
    for (name, unit) in [("old", "millis"), ("same", "millis"), ("other", "micros")] {
        let kind = json!({"type": "long", "logicalType": format!("timestamp-{unit}")});
        let fields = json!([{"name": name, "type": kind}]);
        site.add(name, &json!({"type": "record", "name": "R", "fields": fields}).to_string())
            .good();
    }
    site.run_with("produce events --value-schema old", r#"{"old":1}"#).good();
    let mut line = site.json("consume events");
    for (name, warns) in [("same", false), ("other", true)] {
        line["value"] = json!(format!(r#"{{"{name}":1}}"#));
        let produce = format!("produce events --format json --value-schema {name}");
        let stderr = site.run_with(&produce, &line.to_string()).good().stderr;
        assert_eq!(stderr.contains(".old was a timestamp-millis"), warns, "{stderr}");
    }
}

#[test]
fn keys_are_looked_up_in_their_partition() {
    let site = Site::start();
    site.run("topic create table -p 2 -c cleanup.policy=compact").good();
    let produce = |options: &str, lines: &str| {
        site.run_with(&format!("produce table {options}"), lines).good().stderr
    };
    let lines = |value: Value| {
        let line = |key: u8| json!({"key": key, "value": value}).to_string();
        (0..21).map(line).collect::<Vec<_>>().join("\n")
    };
    produce("--format json --partition 0", &lines(json!("x")));
    assert!(produce("--format key --partition 1", "99").contains("deletes nothing: partition 1"));

    site.add("table-key", r#""long""#).good();
    let missed = produce("--format key --partition 0 --key-schema table-key --yes", "1");
    assert!(missed.contains("deletes nothing") && missed.contains("key_base64"), "{missed}");
    assert!(produce("--key 1 --key-schema table-key", "x").contains("does not replace"));
    assert!(produce("--key 1 --key-schema table-key", "y").contains("does not replace"));

    let many = produce("--format json --partition 0", &lines(Value::Null));
    assert!(many.contains("it was not checked whether"), "{many}");
    let both = [lines(json!("x")), lines(Value::Null)].join("\n");
    assert!(!produce("--format json --yes", &both).contains("not checked"));
}

#[test]
fn null_is_an_empty_cell_in_both_directions() {
    let site = Site::start();
    site.run("topic create notes -p 1").good();
    let schema = json!({"type": "record", "name": "Note", "fields": [optional_note()]});
    site.add("notes-value", &schema.to_string()).good();
    let produce = "produce notes --format csv --value-schema notes-value";
    let warned = site.run_with(produce, "note\nnull\n,\n\"\"\n").good().stderr;
    assert!(warned.contains("line 3 has only empty cells"), "{warned}");
    assert_eq!(site.values("notes"), "{\"note\":\"null\"}\n{\"note\":null}\n");
    let table = site.http().get("/v1/topics/notes/records?download=csv&columns=note").good().text();
    let cells: Vec<_> = table.lines().filter_map(|row| row.rsplit(',').next()).collect();
    assert_eq!(cells, [r#""note""#, r#""null""#, r#""""#]);
}
