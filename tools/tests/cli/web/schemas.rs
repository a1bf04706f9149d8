//! Records with a schema appear as JSON in `consume`, `find`, the API and the console, with a
//! stand-in for the registry.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_harness::http::Http;
use thalweg_harness::member::MemberProcess;
use thalweg_harness::schemas::{MockRegistry, avro_bytes, avro_long, framed};
use thalweg_harness::{Broker, Ran};

use crate::cli::command_line::json_output::check_fields;

const ORDER: &str = r#"{"type": "record", "name": "Order", "fields": [
    {"name": "id", "type": "long"}, {"name": "note", "type": "string"}]}"#;

/// No `f64` has this value.
const LARGE: i64 = (1 << 53) + 1;

struct Setup {
    _folder: TempDir,
    broker: Broker,
    registry: MockRegistry,
}

fn order(id: i64, note: &str) -> Vec<u8> {
    framed(1, &[avro_long(id), avro_bytes(note)].concat())
}

impl Setup {
    /// The topic `orders` has these values in one partition, each with the Avro key `"k"`.
    fn new(values: &[Vec<u8>]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let registry = MockRegistry::start();
        registry.add(1, "AVRO", ORDER);
        registry.add(2, "AVRO", r#""string""#);
        let setting = format!("schema_registry.url={}", registry.url());
        let broker = Broker::start_set(&folder.path().join("data"), &[&setting], &[]);
        let key = STANDARD.encode(framed(2, &avro_bytes("k")));
        let line =
            |value| json!({"key": key, "value": STANDARD.encode(value), "encoding": "base64"});
        let lines: Vec<_> = values.iter().map(|value| line(value).to_string()).collect();
        let setup = Self { _folder: folder, broker, registry };
        setup.publish("orders", &lines.join("\n"));
        setup
    }

    fn publish(&self, topic: &str, lines: &str) {
        self.plain(&format!("topic create {topic} --partitions 1")).good();
        self.broker.run_with(&["produce", topic, "--format", "json"], lines.as_bytes()).good();
    }

    fn plain(&self, words: &str) -> Ran {
        self.broker.run(&words.split(' ').collect::<Vec<_>>())
    }

    fn decoding(&self, words: &str) -> Ran {
        self.plain(&format!("{words} --schema-registry {}", self.registry.url()))
    }
}

/// The offsets of the hits, and the end of a search.
fn result(mut lines: Vec<Value>) -> (Vec<i64>, Value) {
    let end = lines.pop().unwrap();
    (lines.iter().filter_map(|line| line["offset"].as_i64()).collect(), end)
}

#[test]
fn consume_prints_json_and_keeps_the_bytes() {
    let setup =
        Setup::new(&[order(LARGE, "é\n"), b"plain".to_vec(), framed(9, b"a"), framed(9, b"b")]);
    let first = format!(r#"{{"id":{LARGE},"note":"é\n"}}"#);
    let ran =
        setup.decoding("consume orders --format %k=%v").failed(1, &["2 values could not be read"]);
    let expected = format!("\"k\"={first}\n\"k\"=plain\n\"k\"=\0\0\0\0\ta\n\"k\"=\0\0\0\0\tb\n");
    assert_eq!(ran.stdout, expected);
    assert_eq!(ran.stderr.matches("warning").count(), 1, "{ran:?}");
    assert!(ran.stderr.contains("orders:0 offset 2") && ran.stderr.contains("schema 9"), "{ran:?}");

    let ran = setup.decoding("consume orders --format json").good();
    let records = ran.json_lines();
    assert_eq!(records[0]["value"], first);
    let crc = 2_167_647_317_u32;
    let schema =
        json!({"id": 1, "format": "avro", "error": null, "type": "Order", "text_crc": crc});
    assert_eq!(records[0]["value_schema"], schema);
    let schema = json!({"id": 2, "format": "avro", "error": null, "text_crc": 2_548_152_340_u32});
    assert_eq!(records[0]["key_schema"], schema);
    assert!(records[2]["value_schema"]["error"].as_str().unwrap().contains("404"));
    assert_eq!(Http::of(&setup.broker).get("/v1/topics/orders/records").json_lines(), records);

    setup.publish("copy", &ran.stdout);
    let bytes = "--encoding base64 --format %k=%v";
    let original = setup.plain(&format!("consume orders {bytes}")).good().stdout;
    assert_eq!(setup.decoding(&format!("consume copy {bytes}")).good().stdout, original);
}

#[test]
fn member_skips_no_record_when_the_registry_fails() {
    let setup = Setup::new(&[order(1, "a"), framed(3, &avro_long(2))]);
    setup.registry.respond("/schemas/ids/3", 503, "");
    let consume = "consume orders --group billing";
    let ran = setup.decoding(consume).failed(1, &["cannot ask the schema registry", "503"]);
    assert_eq!(ran.stdout.lines().count(), 1);
    setup.registry.add(3, "AVRO", r#""long""#);
    assert_eq!(setup.decoding(consume).good().stdout.lines().last(), Some("2"));
    setup.plain("consume orders --schema-registry registry.test").failed(2, &["such as http://"]);
}

#[test]
fn find_tests_decoded_values_and_resumes_exactly() {
    let mut values: Vec<_> = (0..30).map(|it| order(LARGE + it % 3, "<b>")).collect();
    values.push(format!(r#"{{"id":{LARGE}}}"#).into_bytes());
    let setup = Setup::new(&values);
    let expected: Vec<i64> = (0..=30).rev().filter(|offset| offset % 3 == 0).collect();
    let find = format!("find orders --field id={LARGE} --output json");

    let (mut hits, end) = result(setup.decoding(&format!("{find} --count 4")).good().json_lines());
    assert_eq!((hits.len(), &end["complete"]), (4, &json!(false)));
    let resume = format!("{find} --resume {}", end["cursor"].as_str().unwrap());
    let (rest, end) = result(setup.decoding(&resume).good().json_lines());
    hits.extend(rest);
    assert_eq!((&hits, &end["complete"]), (&expected, &json!(true)));
    assert_eq!(result(setup.plain(&find).failed(1, &["schema"]).json_lines()).0, [30]);

    // The name of a field is in the schema, not in the bytes.
    let text = setup.decoding("find orders --contains note --count 1").good().stdout;
    assert!(text.contains(&format!(r#"value  {{"id":{},"note":"<b>"}}"#, LARGE + 2)), "{text}");

    let http = Http::of(&setup.broker);
    let found = http.send("POST", &format!("/v1/topics/orders/find?field=id%3D{LARGE}"), b"");
    assert_eq!(result(found.good().json_lines()).0, expected);
    let fields = [("by", "field"), ("q", "note=<b>")];
    let page = http.form("/topics/orders/search", &fields).good().text();
    assert!(page.contains("30 hits") && page.contains("&lt;b&gt;"), "{page}");
    let page = http.get("/topics/orders/0/0").good().text();
    assert!(page.contains(&LARGE.to_string()) && page.contains("Avro, schema 1"), "{page}");
}

#[test]
fn search_with_undecoded_values_is_incomplete() {
    let setup = Setup::new(&[order(1, "x"), framed(9, b"y"), framed(1, b""), framed(9, b"x")]);
    let find = "find orders --contains x --output json";
    let ran = setup.decoding(find).failed(1, &["2 values could not be decoded"]);
    let (hits, end) = result(ran.json_lines());
    assert_eq!((hits, &end["complete"]), (vec![3, 0], &json!(false)));
    assert_eq!(end["undecoded"]["count"], 2);
    check_fields("find", &end);
    let fields = [("by", "contains"), ("q", "x")];
    let page = Http::of(&setup.broker).form("/topics/orders/search", &fields).good().text();
    assert!(page.contains("Incomplete") && page.contains("2 values could not"), "{page}");
}

#[test]
fn types_and_raw_fields_are_named_by_every_tool() {
    let event = |name: &str| json!({"type": "record", "name": name, "fields": [{"name": "by", "type": "string"}]});
    let fields = json!([{"name": "event", "type": [event("Created"), event("Deleted")]}]);
    let envelope = json!({"type": "record", "name": "shop.Envelope", "fields": fields});
    let setup = Setup::new(&[framed(3, &[vec![2], avro_bytes(b"Zo\xeb")].concat())]);
    setup.registry.add(3, "AVRO", &envelope.to_string());

    let ran = setup.decoding("consume orders --format %y%v").good();
    assert_eq!(ran.stdout.trim_end(), r#"shop.Envelope{"event":{"by":"Zo\\xeb"}}"#);
    assert!(ran.stderr.contains(".event.by does not fit schema 3"), "{ran:?}");
    let records = setup.decoding("consume orders --format json").good().json_lines();
    let schema = &records[0]["value_schema"];
    assert_eq!(schema["branches"], json!({".event": "shop.Deleted"}));
    assert_eq!(schema["raw_fields"], json!([".event.by"]));
    assert_eq!(schema["type"], "shop.Envelope");
    check_fields("consume", &records[0]);
    let hit = setup.decoding("find orders --contains Zo").good().stdout;
    assert!(hit.contains("type   shop.Deleted at .event"), "{hit}");

    let http = Http::of(&setup.broker);
    let page = http.get("/topics/orders/0/0").good().text();
    assert!(page.contains("shop.Deleted") && page.contains("are shown raw"), "{page}");
    let rows = http.get("/topics/orders").good().text();
    assert!(rows.contains(r#"<span class="type-name">Deleted "#), "{rows}");
}

#[test]
fn other_reading_of_a_decimal_is_named_by_every_tool() {
    let setup = Setup::new(&[framed(3, &[4, 2, 5])]);
    let decimal = r#"{"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}"#;
    setup.registry.add(3, "AVRO", decimal);
    let ran = setup.decoding("consume orders --format json").good();
    assert!(ran.stderr.contains("is printed as 2626.61, but means 5.17"), "{ran:?}");
    assert_eq!(ran.json_lines()[0]["value_schema"]["other_reading"], "5.17");
    for path in ["/topics/orders", "/topics/orders/0/0"] {
        let page = Http::of(&setup.broker).get(path).good().text();
        assert!(page.contains("5.17") && page.contains("Apicurio"), "{page}");
    }
}

#[test]
fn key_with_a_schema_is_found_among_integer_keys() {
    let setup = Setup::new(&[order(1, "a")]);
    setup.registry.add(100, "AVRO", r#""string""#);
    let integers = |ids: std::ops::Range<u32>| ids.map(|id| framed(id, b"abc"));
    let keys = integers(101..110).chain([framed(100, &avro_bytes("de"))]).chain(integers(110..119));
    let line = |key| json!({"key_base64": STANDARD.encode(key), "value": "plain"}).to_string();
    setup.publish("mixed", &keys.map(line).collect::<Vec<_>>().join("\n"));
    let (hits, end) =
        result(setup.decoding("find mixed --key de --output json").good().json_lines());
    assert_eq!((hits, &end["complete"]), (vec![9], &json!(true)));
}

#[test]
fn parts_that_are_not_printed_are_not_decoded() {
    let setup = Setup::new(&[order(1, "a")]);
    setup.registry.respond("/schemas/ids/2", 503, "");
    for command in
        ["consume orders", "consume orders --format %v", "find orders --contains a --format %v"]
    {
        assert_eq!(setup.decoding(command).good().stdout, "{\"id\":1,\"note\":\"a\"}\n");
    }
    let requests = setup.registry.requests();
    setup.decoding("consume orders --format %o").good();
    assert_eq!(setup.registry.requests(), requests);
    setup.decoding("consume orders --format %k").failed(1, &["503"]);
}

#[test]
fn integer_keys_and_headers_are_numbers_for_people() {
    let setup = Setup::new(&[order(1, "a")]);
    let key = 1_000_000_000_000_i64.to_be_bytes();
    let [key_base64, value, retries] =
        [&key[..], &order(1, "a"), &3_i32.to_be_bytes()].map(|bytes| STANDARD.encode(bytes));
    let headers = [["retries", retries.as_str()]];
    let line = json!({"key": key_base64, "value": value, "headers": headers, "encoding": "base64"});
    setup.publish("longs", &line.to_string());

    let key = "1000000000000 (int64, hex 00 00 00 e8 d4 a5 10 00)";
    let header = "retries=3 (int32, hex 00 00 00 03)";
    let ran = setup.decoding("consume longs --format %#k;%#h").good();
    assert_eq!((ran.stdout, ran.stderr), (format!("{key};{header}\n"), String::new()));
    let hit = setup.decoding("find longs --contains note").good().stdout;
    assert!(hit.contains(key) && hit.contains(header), "{hit}");
    let record = &setup.decoding("consume longs --format json").good().json_lines()[0];
    assert_eq!((record.get("key_schema"), &record["key_base64"]), (None, &json!(key_base64)));
    let page = Http::of(&setup.broker).get("/topics/longs/0/0").good().text();
    assert!(page.contains(">1000000000000<") && page.contains("int32"), "{page}");
}

#[test]
fn local_console_uses_its_own_registry() {
    let setup = Setup::new(&[framed(7, b"true")]);
    let other = MockRegistry::start();
    other.add(7, "JSON", "{}");
    let options = ["console", "--listen", "127.0.0.1:0", "--output", "json"];
    let mut command = setup.broker.command(&options);
    let console = MemberProcess::spawn(command.env("THALWEG_SCHEMA_REGISTRY__URL", other.url()));
    console.wait_for("link", |output| !output.out.is_empty());
    let ready: Value = serde_json::from_str(&console.output().out[0]).unwrap();
    let bearer = format!("Bearer {}", ready["token"].as_str().unwrap());
    let http = Http::at(ready["address"].as_str().unwrap()).header("Authorization", &bearer);
    assert_eq!(http.get("/v1/topics/orders/records").good().json()["value"], "true");
}

#[test]
fn shown_commands_name_the_registry() {
    let setup = Setup::new(&[order(1, "a")]);
    let page = Http::of(&setup.broker).get("/topics/orders/0/0").good().text();
    assert!(page.contains(&format!("--schema-registry {}", setup.registry.url())), "{page}");
}

#[test]
fn key_index_hides_no_old_key_with_a_schema() {
    let folder = tempfile::tempdir().unwrap();
    let registry = MockRegistry::start();
    registry.add(2, "AVRO", r#""string""#);
    let broker = Broker::start_set(
        &folder.path().join("data"),
        &["storage.key_index_interval_ms=20ms"],
        &[],
    );
    let setup = Setup { _folder: folder, broker, registry };
    setup
        .plain("topic create orders -p 1 -c segment.bytes=150000 -c max.message.bytes=100000")
        .good();
    let old = json!({"key": STANDARD.encode(framed(2, &avro_bytes("order-17"))), "value": "", "encoding": "base64"});
    setup
        .broker
        .run_with(&["produce", "orders", "--format", "json"], old.to_string().as_bytes())
        .good();
    let plain: Vec<_> = (0..1_000).map(|key| format!("{key}:{}", "x".repeat(500))).collect();
    let produce = ["produce", "orders", "--key-separator", ":", "--batch-bytes", "16KiB"];
    setup.broker.run_with(&produce, plain.join("\n").as_bytes()).good();
    let search = "find orders --key order-17 --no-groups --output json";
    let end = thalweg_harness::until_blocking("the index spares reads", || {
        let end = result(setup.plain(search).failed(1, &["schema"]).json_lines()).1;
        (end["read_bytes"].as_u64() < Some(400_000)).then_some(end)
    });
    assert_eq!(end["complete"], false, "{end}");
    assert_eq!(result(setup.decoding(search).good().json_lines()).0, [0]);
}
