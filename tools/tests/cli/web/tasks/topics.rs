//! Creating, changing and deleting topics, and the lists of moves and transactions.

use super::html::{input, text};
use super::{line, run_shown, started};
use crate::transactions::OpenProduce;

#[test]
fn topic_is_created_changed_and_deleted() {
    let (_folder, broker, http) = started();
    let fields = [("name", "new"), ("partitions", "3"), ("configs", "retention.ms=2h\r\n\r\n")];
    let created = http.form("/new-topic", &fields);
    assert_eq!((created.status, created.header("location")), (303, Some("/topics/new")));
    let refused = http.form("/new-topic", &fields).failed(409, &["exists"]).text();
    assert_eq!(input(&refused, "partitions"), "3");
    http.form("/new-topic", &[("name", "<b>")]).failed(400, &["&lt;b&gt;"]);
    let partitions = http.get("/topics/new?tab=partitions").good().text();
    assert_eq!(text(&partitions, "partitions").matches("healthy").count(), 3, "{partitions}");

    let retention = || {
        let topic = line(&broker, "topic describe new --output json").good().json();
        let mut configs = topic["configs"].as_array().unwrap().iter();
        configs.find(|it| it["key"] == "retention.ms").unwrap()["source"].clone()
    };
    assert_eq!(retention(), "topic");
    let alter =
        |value| http.form("/topics/new/settings", &[("key", "retention.ms"), ("value", value)]);
    alter("long").failed(400, &["form-error", "retention.ms"]);
    alter("").good();
    assert_ne!(retention(), "topic");

    http.form("/topics/new/delete", &[("confirm", "events")]).failed(400, &["nothing was deleted"]);
    http.get("/topics/new?tab=settings").good();
    assert_eq!(http.form("/topics/new/delete", &[("confirm", "new")]).status, 303);
    http.get("/topics/new").failed(404, &["new"]);
    run_shown(&broker, &refused).good();
    assert_eq!(retention(), "topic");
}

#[test]
fn open_transaction_is_listed_and_its_record_marked() {
    let (_folder, broker, http) = started();
    http.get("/moves").failed(200, &["No replica is moving"]);
    http.get("/transactions").failed(200, &["No transaction is open"]);
    let _open = OpenProduce::start(&broker, "<i>", "pending");
    let listed = text(&http.get("/transactions").good().text(), "transactions");
    assert!(listed.contains("<i>") && listed.contains("events:0"), "{listed}");
    let record = http.get("/topics/events/0/0").good().text();
    assert!(text(&record, "uncommitted").contains("still open"));
    assert_eq!(text(&record, "record-value"), "pending");
    assert!(!http.get("/topics/events").good().text().contains("pending"));
}
