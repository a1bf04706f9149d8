//! The routes for the trash answer as the commands do.

use serde_json::{Value, json};
use thalweg_harness::http::Http;

use super::topics::printed;
use crate::cli::command_line::broker;

#[test]
fn deleted_topic_is_listed_restored_and_purged() {
    let (_folder, broker) = broker();
    let http = Http::of(&broker);
    let trash = || http.get("/v1/trash").good().json();
    let restore = |body: Value| http.json("POST", "/v1/trash/orders/restore", &body);
    printed(&broker, "topic create orders --partitions 1");
    broker.run_with(&["produce", "orders"], b"kept\n").good();

    let tried = http.delete("/v1/topics/orders?validate=true").good().json();
    assert_eq!((&tried["done"], trash()), (&json!("could delete"), json!([])));
    let deleted = http.delete("/v1/topics/orders").good().json();
    assert!(deleted["expires_at"].is_i64(), "{deleted}");
    assert_eq!(trash()[0]["expires_at"], deleted["expires_at"]);
    assert_eq!(trash(), printed(&broker, "trash list"));

    printed(&broker, "topic create orders --partitions 1");
    let refused = restore(json!({})).failed(409, &["topic_exists", "`displace`"]).text();
    assert!(!refused.contains("--"), "{refused}");
    restore(json!({ "name": "old" })).failed(400, &["unknown field `name`"]);
    assert_eq!(restore(json!({ "displace": "newer" })).good().json()["displaced"], "newer");
    assert_eq!(broker.run(&["consume", "orders"]).good().stdout, "kept\n");
    restore(json!({})).failed(404, &["GET /v1/trash"]);

    assert!(http.delete("/v1/topics/newer?purge").good().json()["expires_at"].is_null());
    assert_eq!(trash(), json!([]));
    http.delete("/v1/topics/orders").good();
    let path = format!("/v1/trash/{}", trash()[0]["topic_id"].as_str().unwrap());
    http.delete(&format!("{path}?validate=true")).failed(400, &["unknown parameter"]);
    assert_eq!(http.delete(&path).good().json()["topic"], "orders");
    http.delete(&path).failed(404, &["not_found"]);
}
