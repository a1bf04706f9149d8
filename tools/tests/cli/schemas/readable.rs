//! Dates, times and decimals are published, found and shown as people write them.

use fastrand::Rng;
use serde_json::{Value, json};
use thalweg_harness::number;

use super::{Site, order};
use crate::cli::web::tasks::html;

const LINES: &str = "application/x-ndjson";

const PAYMENT_PROTO: &str = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto';
    import 'google/protobuf/duration.proto'; import 'google/type/date.proto';
    import 'google/type/money.proto'; import 'confluent/type/decimal.proto';
    message Payment { int64 id = 1; google.protobuf.Timestamp at = 2; google.protobuf.Duration took = 3;
        google.type.Date due = 4; google.type.Money price = 5; confluent.type.Decimal rate = 6; }";

fn time(base: &str, logical: &str) -> Value {
    json!({"type": base, "logicalType": logical})
}

/// Has the orders 1 and 2, whose keys are dates.
fn site_with_dates() -> Site {
    let site = Site::start();
    site.run("topic create orders copy -p 1").good();
    let times = json!({"type": "array", "items": time("long", "timestamp-micros")});
    let total = json!({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2});
    let fields = [
        json!({"name": "due", "type": ["null", time("int", "date")]}),
        json!({"name": "seen", "type": times}),
        json!({"name": "total", "type": total}),
    ];
    site.add("orders-value", &order(&fields)).good();
    site.add("orders-key", &time("int", "date").to_string()).good();
    let first =
        r#"{"id":1,"due":"2026-12-13","seen":["2026-12-01 13:30:00.00025+01:00"],"total":"12,50"}"#;
    let produce = "produce orders --value-schema orders-value --key-schema orders-key -k due";
    site.run_with(produce, first).good();
    let second = r#"{"id":2,"due":"1 Jan 2027","seen":[],"total":7}"#;
    let path =
        "/v1/topics/orders/records?value_schema=orders-value&key_schema=orders-key&key_field=due";
    site.http().post(path, LINES, second).good();
    site
}

/// The ids of the hits, such as `1 2`.
fn hits(site: &Site, search: &str) -> String {
    let found = site.run(&format!("find {search} --format csv --columns id")).good().stdout;
    let mut ids: Vec<_> = found.lines().skip(1).filter_map(|row| row.rsplit(',').next()).collect();
    ids.sort_unstable();
    ids.join(" ")
}

fn stored(site: &Site, topic: &str) -> String {
    site.run(&format!("consume {topic} --encoding base64 --format %k:%v")).good().stdout
}

#[test]
fn dates_of_avro_are_found_as_people_write_them() {
    let site = site_with_dates();
    for (condition, expected) in [
        ("--field due=2026-12-13", "1"),
        ("--field due=20800", "1"),
        ("--field due!=2026-12-13", "2"),
        ("--field due!=null", "1 2"),
        ("--field due>2026-12-13", "2"),
        ("--field due>=2026/12/13 --field id<2", "1"),
        ("--field seen[]=2026-12-01T12:30:00.00025Z", "1"),
        ("--field seen[]<=2026-12-01T12:30:00Z", ""),
        ("--field total=12,5", "1"),
        ("--contains 2027-01", "2"),
        ("--contains 2027", ""),
        ("--key 2026-12-13", "1"),
        ("--key 2027/01/01", "2"),
    ] {
        assert_eq!(hits(&site, &format!("orders {condition}")), expected, "{condition}");
    }
    site.run("find orders --field due=01/02/2027").failed(2, &["\"due\"", "a date such as"]);
    site.run("find orders --field due=2026-12-13T12:00").failed(2, &["more precise"]);
    let find =
        |date: &str| site.http().form(&format!("/v1/topics/orders/find?field=due={date}"), &[]);
    assert_eq!(find("2026-12-13").good().json_lines().pop().unwrap()["hits"], 1);
    find("01/02/2027").failed(400, &["a date such as"]);
}

#[test]
fn output_keeps_its_numbers_unless_it_is_readable() {
    let site = site_with_dates();
    let plain = r#"{"id":1,"due":20800,"seen":[1796128200000250],"total":12.50}"#;
    let readable =
        r#"{"id":1,"due":"2026-12-13","seen":["2026-12-01T12:30:00.000250Z"],"total":12.50}"#;
    let read =
        |query: &str| site.http().get(&format!("/v1/topics/orders/records?count=1{query}")).good();
    assert_eq!(site.json("consume orders -n 1")["value"], plain);
    assert_eq!(read("").json()["value"], plain);
    assert_eq!(read("&encoding=readable").json()["value"], readable);
    assert_eq!(site.run("consume orders -n 1 --encoding readable").good().stdout.trim(), readable);
    let export = "find orders --field id=1 --format csv --columns due --encoding readable";
    let table = site.run(export).good().stdout;
    assert!(table.ends_with(",\"2026-12-13\"\r\n"), "{table}");
    assert_eq!(read("&encoding=readable&download=csv&columns=due").text(), table);
}

#[test]
fn console_shows_dates_and_copies_their_bytes() {
    let site = site_with_dates();
    let http = site.http();
    let hits = http.form("/topics/orders/search", &[("by", "field"), ("q", "due<2027-01-01")]);
    for page in [http.get("/topics/orders"), http.get("/topics/orders/0/0"), hits] {
        let page = page.good().text();
        assert!(page.contains("2026-12-13") && !page.contains(">20800<"), "{page}");
    }
    let line = site.json("consume orders -n 1 --encoding readable");
    let origins =
        html::input(&http.get("/topics/orders/publish?copy=0/0").good().text(), "origins");
    let fields = [
        ("key", "2026-12-13"),
        ("key_schema", "orders-key"),
        ("value", line["value"].as_str().unwrap()),
        ("value_schema", "orders-value"),
        ("origins", origins.as_str()),
    ];
    let quoted_key = [&[("key", "\"2026-12-13\"")], &fields[1..]].concat();
    assert_eq!(http.form("/topics/orders/publish", &quoted_key).status, 303);
    assert_eq!(http.form("/topics/orders/publish", &fields[..4]).status, 303);
    let stored = stored(&site, "orders");
    let records: Vec<_> = stored.lines().collect();
    assert_eq!(records[2..], [records[0]; 2]);
}

#[test]
fn types_of_protobuf_are_published_and_found() {
    let site = Site::start();
    site.run("topic create payments -p 1").good();
    site.write("payment.PROTO", PAYMENT_PROTO);
    site.run("schema add payments-value payment.PROTO").good();
    let payments = concat!(
        r#"{"id":1,"at":"2026-12-13 12:00:00.5","took":"100s","due":"2026-12-13","price":"12.50 EUR","rate":0.19}"#,
        "\n",
        r#"{"id":2,"at":"2026-12-13T12:00:00Z","took":"1.5min","price":"3 USD","rate":"1.5"}"#,
    );
    site.run_with("produce payments --value-schema payments-value", payments).good();
    for (condition, expected) in [
        ("at>2026-12-13T13:00+01:00", "1"),
        ("at>=2026-12", "1 2"),
        ("took>90s", "1"),
        ("due=2026-12-13", "1"),
        ("due.year=2026", "1"),
        ("price<10", "2"),
        ("rate=0.190", "1"),
    ] {
        assert_eq!(hits(&site, &format!("payments --field {condition}")), expected, "{condition}");
    }
    let shown = site.run("consume payments -n 1 --encoding readable").good().stdout;
    assert!(shown.contains(r#""due":"2026-12-13","price":"12.50 EUR","rate":0.19}"#), "{shown}");
}

/// `SEED` chooses other values.
#[test]
fn readable_output_is_published_as_the_same_bytes() {
    let site = Site::start();
    site.run("topic create times values lines exact -p 1").good();
    let mut types = vec![("int", "date".to_owned()), ("int", "time-millis".to_owned())];
    types.push(("long", "time-micros".to_owned()));
    for unit in ["millis", "micros", "nanos"] {
        types.push(("long", format!("timestamp-{unit}")));
        types.push(("long", format!("local-timestamp-{unit}")));
    }
    let field = |(base, name): &(&str, String)| json!({"name": name.replace('-', "_"), "type": time(base, name)});
    site.add("all", &order(&types.iter().map(field).collect::<Vec<_>>())).good();
    let mut rng = Rng::with_seed(number("SEED").unwrap_or(1));
    let mut values = Vec::new();
    for id in 0..300 {
        let mut value = json!({"id": id});
        for (base, name) in &types {
            let shift = rng.u32(if *base == "int" { 32..64 } else { 0..64 });
            value[name.replace('-', "_")] = json!(rng.i64(..) >> shift);
        }
        values.push(value.to_string());
    }
    site.run_with("produce times --value-schema all", &values.join("\n")).good();
    let original = stored(&site, "times");
    for (topic, format, schema) in [
        ("values", "value", "--value-schema all"),
        ("lines", "json", "--value-schema all"),
        ("exact", "json", ""),
    ] {
        let read = site.run(&format!("consume times --encoding readable --format {format}")).good();
        assert!(read.stdout.contains("1970-01-01T"), "{read:?}");
        let produce = format!("produce {topic} --format {format} {schema}");
        let published = site.run_with(&produce, &read.stdout).good();
        assert!(!published.stderr.contains("warning"), "{published:?}");
        assert_eq!(stored(&site, topic), original, "{topic}");
    }
}
