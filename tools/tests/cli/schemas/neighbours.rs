//! Schemas where transactions, queues and compaction meet them.

use serde_json::json;
use thalweg_harness::Broker;

use super::{Site, optional_note, order};

#[test]
fn transaction_encodes_records_but_cannot_write_schemas() {
    let site = Site::with_orders();
    let produce = "produce orders --value-schema orders-value --transaction shop";
    site.run_with(produce, "{\"id\":1}\n{\"id\":\"x\"}").failed(1, &["nothing was committed"]);
    site.run_with(produce, "{\"id\":2}").good();
    assert_eq!(site.values("orders"), "{\"id\":2}\n");
    let listed = site.run("topic list").good().stdout;
    assert!(listed.contains('≤'), "markers count as records: {listed}");

    site.run_with("produce _schemas --key-separator : --transaction shop", "a:b")
        .failed(1, &["schema.registry=true", "use `thalweg schema`"]);
    site.add("orders-value", &order(&[optional_note()])).good();
}

#[test]
fn worker_gets_bytes_and_dead_letter_keeps_its_schema() {
    let site = Site::with_orders();
    site.run("queue create billing --topic orders --dead-letter-topic _schemas")
        .failed(2, &["cannot take dead letters"]);
    site.run("queue create billing --topic orders --attempts 1").good();
    site.run_with("produce orders --value-schema orders-value", "{\"id\":1}").good();
    let worked = site.broker.run(&["work", "billing", "-n", "1", "--", "sh", "-c", "cat; exit 1"]);
    assert_eq!(worked.stdout, "\0\0\0\0\u{1}\u{2}", "{worked:?}");
    assert_eq!(site.values("dlq.billing --follow --count 1"), "{\"id\":1}\n");
}

#[test]
fn compaction_keeps_all_versions_and_frees_no_id() {
    let mut site = Site::with_orders();
    site.add("orders-value", &order(&[optional_note()])).good();
    site.add("deleted-value", r#""string""#).good();
    site.run("schema delete deleted-value --permanent --yes").good();
    site.run("topic compact _schemas --timeout 1m").good();
    let values = site.run("consume _schemas").good().stdout;
    assert!(!values.contains(r#""id":3"#), "{values}");

    assert_eq!(site.broker.stop(), 0);
    site.broker = Broker::start(&site.path("data"));
    for version in [1, 2] {
        assert_eq!(site.json(&format!("schema show orders-value@{version}"))["id"], version);
    }
    assert_eq!(site.add("new-value --output json", r#""long""#).good().json()["id"], 4);
}

#[test]
fn integer_key_gets_no_schema_of_another_topic() {
    // Schema 1 with the number 8,192, and also the 64-bit integer 25,198,593.
    const KEY: &str = "AAAAAAGAgAE=";
    // Schema 2 with the order 1.
    const ORDER: &str = "\0\0\0\0\x02\x02";
    let site = Site::start();
    site.run("topic create orders counts copies -p 1").good();
    site.add("orders-key", r#""long""#).good();
    site.add("orders-value", &order(&[])).good();
    for (topic, value, is_decoded) in
        [("orders", "x", true), ("counts", "x", false), ("copies", ORDER, true)]
    {
        let record = json!({"key_base64": KEY, "value": value});
        site.run_with(&format!("produce {topic} --format json --yes"), &record.to_string()).good();
        let read = site.run(&format!("consume {topic} --format json")).good().json();
        assert_eq!(read["key"] == "8192", is_decoded, "{topic}: {read}");
    }
}
