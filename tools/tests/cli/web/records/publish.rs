//! Publishing: the forms of a body, bad input, and failures after the check.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{AWKWARD, Api, BYTES, JSON, LINES, sorted, value};
use crate::cli::access::Secured;
use crate::cli::command_line::EARTHQUAKES;

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn lines_give_the_records_of_thalweg_produce() {
    let api = Api::start(3);
    let query = "key_field=id&timestamp_field=properties.time&header=source%3Dusgs";
    let answer = api.publish(query, LINES, std::fs::read(EARTHQUAKES).unwrap()).good().json();
    api.run("topic create twin --partitions 3");
    let options = "--key-field id --timestamp-field properties.time --header source=usgs";
    let produce: Vec<_> = ["produce", "twin", "--output", "json", "--file", EARTHQUAKES]
        .into_iter()
        .chain(options.split(' '))
        .collect();
    let printed = api.broker.run(&produce).good().json();
    for (name, printed) in printed.as_object().unwrap() {
        assert!(!answer[name].is_null(), "{name} is missing in {answer}");
        assert!(!["records", "bytes"].contains(&&**name) || answer[name] == *printed, "{name}");
    }

    let stored = |topic: &str| {
        let text = api.run(&format!("consume {topic} --format json")).stdout;
        let text = text.replace(&format!("{{\"topic\":\"{topic}\","), "{");
        sorted(text.lines().map(|it| serde_json::from_str(it).unwrap()).collect())
    };
    let records = stored("events");
    assert_eq!(records.len(), 1707);
    assert_eq!(records, stored("twin"));
    let offsets = (0..3).map(|partition| {
        let count = records.iter().filter(|it| it["partition"] == partition).count();
        json!({ "partition": partition, "offset": 0, "last_offset": count - 1, "records": count })
    });
    assert_eq!(answer["offsets"], offsets.collect::<Value>());
}

#[test]
fn one_value_is_stored_byte_for_byte() {
    let api = Api::start(1);
    let every_byte: Vec<u8> = b"\xEF\xBB\xBF\r\n".iter().copied().chain(0..=255).collect();
    let pretty = b"{\n  \"id\": 18446744073709551615,\n  \"b\": 1.50, \"a\": \"<b>\"\n}\n";
    let bodies: [(&str, &str, &[u8]); 5] = [
        ("", BYTES, &every_byte),
        ("key=k", BYTES, b""),
        ("", JSON, pretty),
        ("", "application/x-www-form-urlencoded", b"a=1&b=%20\r\n"),
        ("format=bytes", JSON, b"\xEF\xBB\xBF{\r\n"),
    ];
    for (offset, (query, media_type, body)) in bodies.into_iter().enumerate() {
        let answer = api.publish(query, media_type, body).good().json();
        assert_eq!(answer["offsets"][0]["offset"], offset, "{answer}");
        assert_eq!(
            api.http.get(&format!("/v1/topics/events/records/0/{offset}")).good().body,
            body
        );
    }
    api.publish("format=key", BYTES, "k").good();
    let tombstone = api.read("last=1").json();
    assert_eq!((&tombstone["key"], &tombstone["value"]), (&json!("k"), &Value::Null));

    api.run("topic alter events -c max.message.bytes=4MiB");
    let large = vec![b'x'; 3 << 20];
    api.publish("", BYTES, &large).good();
    assert!(api.http.get("/v1/topics/events/records/0/6").good().body == large);
}

#[test]
fn line_ends_and_byte_order_marks_change_no_record() {
    let api = Api::start(1);
    let check = |query: &str, media_type: &str, clean: &str, expected: &[&str]| {
        let windows = format!("\u{FEFF}{}", clean.replace('\n', "\r\n"));
        let marked = format!("\u{FEFF}{clean}");
        for body in [clean.into(), marked.into_bytes(), utf16(&windows), windows.into_bytes()] {
            let answer = api.publish(query, media_type, &body).good().json();
            let from = format!("from={}", answer["offsets"][0]["offset"]);
            assert_eq!(api.values(&from), expected, "{query} {media_type} {body:?}");
        }
    };
    let one = r#"{"id":"größe\r\n"}"#;
    let two = r#"{"id":2}"#;
    check("", LINES, &format!("{one}\n\n \n{two}\n"), &[one, two]);
    check("key_field=id", LINES, &format!("{one}\n{two}"), &[one, two]);
    check("format=json", BYTES, "{\"value\":\"a\"}\n\n{\"value\":\"b\"}\n", &["a", "b"]);
    check("format=json", JSON, "{\n \"value\": \"a\"\n}\n", &["a"]);
    check("lines=true", "text/plain", "one\n\nthree\n", &["one", "", "three"]);
    check("", "application/json; charset=utf-8", "[\n1\n]\n", &["[\n1\n]\n"]);
    check("", "text/plain", "one\ntwo", &["one\ntwo"]);
}

#[test]
fn awkward_records_survive_a_copy() {
    let api = Api::start(1);
    api.publish("format=json", LINES, AWKWARD).good();
    for encoding in ["text", "base64"] {
        let read = api.read(&format!("count=1&encoding={encoding}")).good();
        let consume = format!("consume events -n 1 --format json --encoding {encoding}");
        assert_eq!(read.text(), api.run(&consume).stdout);
        api.publish("format=json", LINES, &read.body).good();
    }
    let given: Value = serde_json::from_str(AWKWARD).unwrap();
    let records = api.read("").good().json_lines();
    assert_eq!(records.len(), 3);
    for record in records {
        for (name, expected) in given.as_object().unwrap() {
            assert_eq!(record[name], *expected, "{name}");
        }
    }
    api.publish("key=%3Cb%3E%0A%00%2F..&header=a%0D%3D%26%3D", BYTES, "v").good();
    let record = api.read("last=1").json();
    assert_eq!(record["key"], "<b>\n\0/..");
    assert_eq!(record["headers"], json!([["a", "&="]]));
}

#[test]
fn bad_bodies_name_their_cause_and_store_nothing() {
    let api = Api::start(2);
    let huge_line = format!("1\n\"{}\"\n", "x".repeat(1 << 20));
    let cases: [(&str, &str, &[u8], u16, &str); 15] = [
        ("", JSON, b"{\"a\":", 400, "the body: not valid JSON: EOF while parsing"),
        ("", JSON, b"", 400, "the body: not valid JSON"),
        ("", JSON, b"{}\n{}\n", 400, "trailing characters at line 2"),
        ("", JSON, b"\"gr\xF6\xDFe\"", 400, "WINDOWS-1252"),
        ("", LINES, b"{}\n{}\n{oops}\n{}\n", 400, "line 3: not valid JSON"),
        ("", LINES, b"[\n{},\n{}\n]\n", 400, "jq -c"),
        ("", LINES, b"{},\n{}\n", 400, "without a comma"),
        ("", LINES, b"\x1F\x8B\x08\0", 400, "gzip -d"),
        ("", LINES, huge_line.as_bytes(), 413, "line 2: the record needs a batch of 1,048,"),
        ("", "text/plain", b"a\0\x01\xFF", 400, "binary data"),
        ("key_field=id", LINES, b"{\"id\":1}\n{\"name\":2}", 400, "line 2: there is no field"),
        ("timestamp_field=t", LINES, b"{\"t\":\"soon\"}", 400, "which is no moment"),
        ("lines=true&key_separator=:", BYTES, b"a:1\nb\n", 400, "line 2: there is no"),
        ("format=json", LINES, b"{\"value\":1}\n{\"vale\":1}", 400, "unknown field `vale`"),
        ("format=key", BYTES, b"", 400, "the body: it is empty"),
    ];
    for (query, media_type, body, status, cause) in cases {
        api.publish(query, media_type, body).failed(status, &[cause]);
    }
    for (query, status, cause) in [
        ("partition=2", 404, "has no partition 2, only 0 to 1"),
        ("partition=-1", 404, "has no partition -1"),
        ("key=a&key_field=b", 400, "key and key_field exclude each other"),
        ("format=json&key=a", 400, "for lines that hold values"),
        ("format=xml", 400, "format"),
        ("header=a", 400, "write it as key=value"),
        ("key_field=a..b", 400, "key_field is"),
        ("kee=a", 400, "kee"),
    ] {
        api.publish(query, JSON, "{}").failed(status, &[cause]);
    }
    let oversized = api.http.header("Content-Length", "16777217");
    oversized.post("/v1/topics/events/records", LINES, "").failed(413, &["16777216 bytes"]);
    let inflating = format!("header=a%3D{}", "x".repeat(2_000));
    api.publish(&inflating, LINES, "1\n".repeat(70_000)).failed(413, &["several requests"]);
    api.http.post("/v1/topics/other/records", JSON, "{}").failed(404, &["unknown_topic", "other"]);
    api.http.post("/v1/topics/a%2F..%0A/records", JSON, "{}").failed(404, &["a/.."]);
    let foreign = api.http.header("Origin", "https://example.com");
    foreign.post("/v1/topics/events/records", "text/plain", "a").failed(403, &["example.com"]);
    assert_eq!(api.broker.records("events"), 0);

    api.run("topic create users -c cleanup.policy=compact");
    let refused =
        api.http.post("/v1/topics/users/records?key_field=id", LINES, "{\"id\":1}\n{\"id\":null}");
    refused.failed(400, &["line 2: the record has no key", "nothing was stored"]);
    assert_eq!(api.broker.records("users"), 0);
}

#[test]
fn rows_of_csv_become_records_or_nothing_is_stored() {
    let api = Api::start(1);
    let table = "\u{FEFF}id;note\r\n7;\"a;\r\nb\"\r\n";
    api.publish("format=csv", BYTES, format!("{table}8\r\n"))
        .failed(400, &["line 4: the row has 1 cell", "`csv_separator`"]);
    api.publish("format=csv&key_field=name", BYTES, table)
        .failed(400, &["line 2: ", "only id, note"]);
    api.publish("csv_columns=a", BYTES, table).failed(400, &["need `format=csv`"]);
    let answer = api.publish("format=csv&key_field=ID", "text/csv", utf16(table)).good().json();
    assert!(answer["warnings"].is_null(), "{answer}");
    api.publish(
        "format=csv&csv_columns=id,note&csv_separator=:&csv_skip_lines=1",
        BYTES,
        "Title\n8:c",
    )
    .good();
    assert_eq!(api.values(""), [r#"{"id":"7","note":"a;\nb"}"#, r#"{"id":"8","note":"c"}"#]);
    assert_eq!(api.read("count=1").json()["key"], "7");
}

#[test]
fn several_records_in_one_are_stored_with_a_warning() {
    let api = Api::start(1);
    for (media_type, body, remedy) in [
        (
            "application/vnd.kafka.json.v2+json",
            r#"{"records":[{"value":1},{"value":2}]}"#,
            "format=json",
        ),
        ("application/ndjson", "{}\n{}\n", "`lines=true`"),
        ("text/csv", "a,b\n1,2\n", "`format=csv`"),
    ] {
        let answer = api.publish("", media_type, body).good().json();
        assert!(answer["warnings"][0].as_str().unwrap().contains(remedy), "{answer}");
        assert_eq!(api.values("last=1"), [body]);
        assert!(api.publish("format=bytes", media_type, body).good().json()["warnings"].is_null());
    }
    let answer = api.publish("lines=true", "text/plain", "a,b\n1,2\n").good().json();
    assert!(answer["warnings"][0].as_str().unwrap().contains("`format=csv`"), "{answer}");
}

#[test]
fn lines_of_keys_get_a_warning() {
    let api = Api::start(1);
    let warning = |query, body| {
        api.publish(query, "text/plain", body).good().json()["warnings"][0].to_string()
    };
    assert!(warning("format=key", "a\nb\n").contains("`lines=true`"));
    assert_eq!(
        [warning("format=key", "a\n"), warning("format=key&lines=true", "a\nb\n")],
        ["null"; 2]
    );
}

#[test]
fn misdivided_input_is_refused_before_its_first_record() {
    let api = Api::start(1);
    api.broker.run(&["topic", "create", "input"]).good();
    let produce = |options: &[&str], input: &str| {
        api.broker.run_with(&[&["produce", "input"], options].concat(), input.as_bytes())
    };
    let document = "{\n  \"a\": 1\n}\n";
    let table = "1001,Ann\n1002,Bob\n";
    produce(&[], document).failed(1, &["spans several lines", "`--format bytes`"]);
    produce(&["--format", "csv"], table).failed(1, &["line 1", "`--csv-columns`"]);
    api.publish("lines=true", "text/plain", document).failed(400, &["`format=bytes`"]);
    api.publish("format=csv", "text/csv", table).failed(400, &["`csv_columns`"]);
    assert_eq!(api.broker.records("input"), 0);

    produce(&["--format", "bytes"], document).good();
    produce(&["--format", "csv", "--csv-columns", "id,name"], table).good();
    assert_eq!(api.broker.records("input"), 5);
}

#[test]
fn copies_into_a_used_compacted_topic_need_consent() {
    const REFUSAL: &str = "override any newer values";
    const COPY: &str = r#"{"offset":0,"key":"k","value":"old"}"#;
    let api = Api::start(1);
    let produce = |arguments: &[&str], line: &str| {
        api.broker
            .run_with(&[&["produce", "--format", "json"], arguments].concat(), line.as_bytes())
    };
    api.run("topic create table -p 1 -c cleanup.policy=compact");
    produce(&["table"], COPY).good();
    produce(&["table"], r#"{"key":"k","value":"new"}"#).good();
    produce(&["table"], COPY).failed(1, &[REFUSAL, "--yes"]);
    assert_eq!(api.broker.run(&["consume", "table"]).good().stdout, "old\nnew\n");
    produce(&["table", "--yes"], COPY).good();
    produce(&["events"], COPY).good();
    produce(&["events"], COPY).good();

    api.run("topic alter events -c cleanup.policy=compact --yes");
    let answer = api.publish("format=json", LINES, COPY).json();
    assert!(answer["message"].to_string().contains(REFUSAL), "{answer}");
    api.publish("format=json&yes=true", LINES, COPY).good();
}

#[test]
fn copies_keep_their_partitions_on_request() {
    let api = Api::start(3);
    let line = |partition: i32| {
        format!("{{\"partition\":{partition},\"key\":\"k\",\"value\":\"{partition}\"}}\n")
    };
    let lines = [0, 1, 2].map(line).concat();
    let query = "format=json&keep_partitions=true";
    let produce = ["produce", "events", "--format", "json", "--keep-partitions"];
    let missing = "topic events has no partition 3, only 0 to 2";
    api.publish(query, LINES, [0, 3].map(line).concat())
        .failed(404, &["line 2: ", missing, "`keep_partitions`"]);
    api.broker.run_with(&produce, line(3).as_bytes()).failed(1, &["line 1: ", missing]);
    api.broker
        .run_with(&produce, br#"{"value":"a"}"#)
        .failed(1, &["needs the number of a partition"]);
    api.broker
        .run(&["produce", "events", "--keep-partitions"])
        .failed(2, &["needs `--format json`"]);
    api.publish(&format!("{query}&partition=0"), LINES, line(0))
        .failed(400, &["and `partition` exclude"]);

    api.publish(query, LINES, lines.clone()).good();
    api.broker.run_with(&produce, lines.as_bytes()).good();
    let stored = api.run("consume events --format %p=%v").stdout;
    let mut stored: Vec<_> = stored.lines().collect();
    stored.sort_unstable();
    assert_eq!(stored, ["0=0", "0=0", "1=1", "1=1", "2=2", "2=2"]);
}

#[test]
fn record_of_exactly_the_limit_is_stored() {
    let api = Api::start(1);
    api.run("topic alter events -c max.message.bytes=1048576");
    // The header of the batch, the lengths and deltas of the record, its key and its header.
    let fitting = (1 << 20) - 61 - 11 - 1 - 4;
    api.publish("key=k&header=a%3Db", BYTES, vec![0; fitting]).good();
    api.publish("key=k&header=a%3Db", BYTES, vec![0; fitting + 1])
        .failed(413, &["1,048,577 bytes"]);
}

#[test]
fn hints_name_requests_but_pages_name_commands() {
    let api = Api::start(1);
    let refused =
        api.http.post("/v1/topics/other/records", JSON, "{}").failed(404, &["`POST /v1/topics`"]);
    assert!(!refused.text().contains("thalweg "), "{}", refused.text());
    api.http.get("/topics/other/publish").failed(404, &["thalweg topic list"]);
}

#[test]
fn a_partial_failure_lists_exactly_the_missing_lines() {
    let api = Api::start(4);
    api.run("topic alter events -c message.timestamp.after.max.ms=1h");
    let line = |number: u64| {
        let timestamp = if number == 7 { r#""2200-01-01""# } else { "null" };
        format!("{{\"key\":{number},\"value\":{number},\"timestamp\":{timestamp}}}\n")
    };
    let reply = api.publish("format=json", LINES, (1..=20).map(line).collect::<String>());
    let answer = reply.failed(400, &["of 20 records acknowledged"]).json();
    let failed = answer["failed"].as_array().unwrap().iter();
    let failed: BTreeSet<u64> = failed
        .flat_map(|it| it["lines"].as_array().unwrap())
        .map(|it| it.as_u64().unwrap())
        .collect();
    let stored: BTreeSet<u64> = api.values("").iter().map(|it| it.parse().unwrap()).collect();
    assert!(failed.contains(&7) && !stored.is_empty(), "{answer}");
    assert_eq!(stored, (1..=20).filter(|it| !failed.contains(it)).collect());
    assert_eq!((&answer["records"], &answer["retriable"]), (&json!(stored.len()), &json!(false)));
    api.publish("", JSON, "{}").good();
}

#[test]
fn concurrent_requests_get_their_own_offsets() {
    let api = Api::start(1);
    let publish = |thread: usize| {
        let one = |index| {
            let body = format!("[{thread},{index}]");
            let answer = api.http.post("/v1/topics/events/records", JSON, &body).good().json();
            (answer["offsets"][0]["offset"].as_u64().unwrap(), body)
        };
        (0..10).map(one).collect::<Vec<_>>()
    };
    let acknowledged: BTreeSet<_> = std::thread::scope(|scope| {
        let threads = [0, 1, 2, 3].map(|thread| scope.spawn(move || publish(thread)));
        threads.into_iter().flat_map(|it| it.join().unwrap()).collect()
    });
    let records = api.read("").good().json_lines();
    let stored = records.iter().map(|it| (it["offset"].as_u64().unwrap(), value(it)));
    assert_eq!(acknowledged, stored.collect());
    assert_eq!(acknowledged.len(), 40);
}

#[test]
fn a_topic_may_grow_or_be_replaced_between_requests() {
    let api = Api::start(1);
    api.publish("", JSON, "1").good();
    api.http.get("/v1/topics/events/records/0/0").good();
    api.run("topic alter events --partitions 8");
    let keyed = (0..50).map(|it| format!("{it}:v")).collect::<Vec<_>>().join("\n");
    let answer = api.publish("lines=true&key_separator=:", BYTES, keyed).good().json();
    assert_eq!(answer["offsets"].as_array().unwrap().len(), 8, "{answer}");
    for value in ["2", "3"] {
        api.run("topic delete events --yes");
        api.run("topic create events --partitions 1");
        if value == "2" {
            api.publish("", JSON, value).good();
        } else {
            api.broker.run_with(&["produce", "events"], value.as_bytes()).good();
        }
        assert_eq!(api.http.get("/v1/topics/events/records/0/0").good().text(), value);
    }
}

#[test]
fn records_need_the_rights_of_other_clients() {
    let secured = Secured::start_with(
        &["tls.mode=required", "access.mode=enforce", "http_api=write"].map(str::to_owned),
    );
    secured.run("topic create events --partitions 1").good();
    let [writer, reader] =
        [("writer", "--write events"), ("reader", "--read events")].map(|(user, roles)| {
            secured.add(user, roles);
            let password = std::fs::read_to_string(secured.path(&format!("{user}.password")));
            secured.https().basic(user, password.unwrap().trim())
        });
    let path = "/v1/topics/events/records";
    secured.https().post(path, JSON, "0").failed(401, &[]);
    reader.post(path, JSON, "1").failed(403, &["not_authorized"]);
    writer.post(&format!("{path}?key=k"), JSON, "2").good();
    assert_eq!(value(&reader.get(path).good().json()), "2");
    for suffix in ["", "?last=1", "/0/0"] {
        writer.get(&format!("{path}{suffix}")).failed(403, &["not_authorized", "writer"]);
    }
    // On a slow machine the refusal of a followed topic arrives after the headers.
    let followed = writer.get(&format!("{path}?follow=true"));
    assert_eq!(followed.json()["error"], "not_authorized");
    writer.send("POST", "/v1/topics/events/find?key=k", b"").failed(403, &["writer"]);
}
