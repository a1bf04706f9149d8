//! The routes for topics answer as the commands do, and a refused request changes nothing.

use serde_json::{Value, json};
use thalweg_harness::Broker;
use thalweg_harness::http::Http;

use crate::cli::command_line::broker;

/// The output of a line of words.
pub fn printed(broker: &Broker, words: &str) -> Value {
    let words: Vec<&str> = words.split(' ').chain(["--output", "json"]).collect();
    broker.run(&words).good().json()
}

fn setting(topic: &Value, key: &str) -> Value {
    let found = topic["configs"].as_array().unwrap().iter().find(|it| it["key"] == key).unwrap();
    json!([found["value"], found["source"]])
}

#[test]
fn topic_is_created_changed_and_deleted() {
    let (_folder, broker) = broker();
    let http = Http::of(&broker);
    let describe = || http.get("/v1/topics/orders").good().json();
    let create = |body: Value| http.json("POST", "/v1/topics", &body);
    let alter = |body: Value| http.json("PATCH", "/v1/topics/orders", &body).good().json();

    let validated = create(json!({ "topic": "orders", "validate": true }));
    assert_eq!((validated.status, &validated.json()["created"]), (200, &json!(false)));
    http.get("/v1/topics/orders").failed(404, &["unknown_topic", "orders"]);

    let configs = json!({ "retention.bytes": i64::MAX, "retention.ms": "604800000" });
    let created = create(json!({ "topic": "orders", "partitions": 2, "configs": configs }));
    assert_eq!((created.status, &created.json()["partitions"]), (201, &json!(2)));
    assert_eq!(setting(&describe(), "retention.bytes"), json!([i64::MAX.to_string(), "topic"]));
    assert_eq!(describe(), printed(&broker, "topic describe orders"));
    assert_eq!(http.get("/v1/topics").good().json(), printed(&broker, "topic list"));

    create(json!({ "topic": "orders" })).failed(409, &["topic_exists"]);
    let kept = create(json!({ "topic": "orders", "partitions": 9, "if_not_exists": true }));
    assert_eq!((kept.status, &kept.json()["partitions"]), (200, &json!(2)));

    assert_eq!(alter(json!({ "partitions": 4, "validate": true }))["done"], "could alter");
    let change = json!({ "partitions": 3, "replication_factor": 1, "resets": ["retention.ms"] });
    assert_eq!(alter(change)["done"], "altered");
    assert_eq!(describe()["partitions"].as_array().unwrap().len(), 3);
    assert_ne!(setting(&describe(), "retention.ms")[1], "topic");
    alter(json!({ "replication_factor": "auto" }));
    assert_eq!(describe()["automatic_factor"], true);

    let deleted = http.delete("/v1/topics/orders").good().json();
    assert_eq!((&deleted["topic"], &deleted["done"]), (&json!("orders"), &json!("deleted")));
    http.delete("/v1/topics/orders").failed(404, &["unknown_topic"]);
}

#[test]
fn bad_requests_name_their_cause_and_change_nothing() {
    let (_folder, broker) = broker();
    let http = Http::of(&broker);
    printed(&broker, "topic create orders --partitions 2");
    let state = || [printed(&broker, "topic list"), printed(&broker, "topic describe orders")];
    let before = state();
    for (body, cause) in [
        (r#"{"topic":"#, "is not JSON"),
        ("{}", "missing field `topic`"),
        (r#"{"topic":"a","partitons":1}"#, "unknown field `partitons`"),
        (r#"{"topic":"a/../b"}"#, "a/../b"),
        (r#"{"topic":"a","partitions":-1}"#, "partitions is -1"),
        (r#"{"topic":"a","partitions":2147483647}"#, "partitions"),
        (r#"{"topic":"a","replication_factor":2}"#, "invalid_replication_factor"),
        (r#"{"topic":"a","configs":{"retention.mss":1}}"#, "retention.mss"),
        (r#"{"topic":"a","configs":{"retention.ms":null}}"#, "must be a text"),
    ] {
        http.post("/v1/topics", "application/json", body).failed(400, &[cause]);
    }
    for (body, cause) in [
        (json!({}), "nothing to change"),
        (json!({ "partitions": 1 }), "partitions"),
        (json!({ "partitions": 0 }), "partitions is 0"),
        (json!({ "replication_factor": "many" }), "or auto"),
        (json!({ "configs": { "retention.ms": "soon" } }), "soon"),
    ] {
        http.json("PATCH", "/v1/topics/orders", &body).failed(400, &[cause]);
    }
    http.delete("/v1/topics/orders?dry_run=true").failed(400, &["unknown parameter"]);
    assert_eq!(state(), before);
}

#[test]
fn old_records_are_deleted() {
    let (_folder, broker) = broker();
    let http = Http::of(&broker);
    printed(&broker, "topic create orders --partitions 2");
    broker.run_with(&["produce", "orders", "--partition", "0"], b"a\nb\nc\n").good();
    let delete = |query: &str| http.delete(&format!("/v1/topics/orders/records?{query}"));
    let start = |partition, log_start| json!({ "partition": partition, "log_start": log_start });

    delete("").failed(400, &["before"]);
    delete("before=-1").failed(400, &["`before`"]);
    delete("before=end&partition=").failed(400, &["`partition`"]);
    delete("before=4").failed(404, &["no offset 4", "nothing was deleted"]);
    delete("before=4&partition=0").failed(404, &["offset_out_of_range"]);
    delete("before=1&partition=2").failed(404, &["no partition 2"]);
    assert_eq!(delete("before=1&partition=0").good().json(), json!([start(0, 1)]));
    assert_eq!(delete("before=2&yes=true").good().json(), json!([start(0, 2), start(1, 0)]));
    assert_eq!(delete("before=end").good().json(), json!([start(0, 3), start(1, 0)]));
}
