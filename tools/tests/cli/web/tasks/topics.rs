//! Creating, changing and deleting topics, and the lists of moves and transactions.

use thalweg_harness::until_blocking;

use super::html::{input, text};
use super::{line, publish_numbers, run_shown, started};
use crate::cli::command_line::topic_state;
use crate::cli::transactions::OpenProduce;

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
    http.form("/topics/new/delete", &[("confirm", "new")]).failed(200, &["The topic is deleted"]);
    http.get("/topics/new").failed(404, &["new"]);
    run_shown(&broker, &refused).good();
    assert_eq!(retention(), "topic");
}

#[test]
fn form_protects_a_topic_which_then_offers_no_deletion() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 2);
    let tab = || http.get("/topics/events?tab=settings").good().text();
    let set = |key: &str, value: &str| {
        assert_eq!(text(&tab(), "alter-key").matches(key).count(), 1, "{key}");
        http.form("/topics/events/settings", &[("key", key), ("value", value)]).good();
    };
    set("confluent.key.schema.validation", "true");
    set("confluent.value.schema.validation", "true");
    set("schema.validation.action", "count");
    set("deletion.protection", "true");
    let protected = tab();
    assert!(text(&protected, "protection").contains("is protected"), "{protected}");
    assert!(!protected.contains("delete-form"), "{protected}");
    let preview = http.get("/topics/events/delete-records?before=1").text();
    assert!(text(&preview, "form-error").contains("is protected"), "{preview}");
    assert!(!preview.contains("delete-form"), "{preview}");

    set("deletion.protection", "false");
    assert!(tab().contains("delete-form"));
}

#[test]
fn setting_needs_its_unit_and_asks_before_it_deletes() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 3);
    let tab = http.get("/topics/events?tab=settings").good().text();
    assert_eq!(input(&tab, "value"), "7d");
    assert!(!text(&tab, "settings").contains("9223372036854775807"), "{tab}");
    let described = || topic_state(&broker, "events");
    let before = described();
    let path = "/topics/events/settings";
    for (key, value) in [("retention.ms", "7"), ("retention.bytes", "10"), ("segment.ms", "6m")] {
        http.form(path, &[("key", key), ("value", value)]).failed(400, &["with its unit"]);
    }
    let created = http.form("/new-topic", &[("name", "new"), ("configs", "retention.ms=7")]);
    created.failed(400, &["the unit is missing", "retention.ms=VALUE"]);
    let shorter = [("key", "retention.ms"), ("value", "2 hours")];
    let question = text(&http.form(path, &shorter).good().text(), "losses");
    assert!(question.contains("with 3 records, keeps records for only 2h"), "{question}");
    let answer = |name| http.form(path, &[&shorter[..], &[("confirm", name)]].concat());
    answer("").failed(400, &["type the name"]);
    assert_eq!(described(), before);
    answer("events").good();
    assert!(described().contains("7200000"));
    let longer = http.form(path, &[("key", "retention.ms"), ("value", "unlimited")]).good().text();
    assert_eq!(text(&longer, "done"), "retention.ms is changed.");
}

#[test]
fn offsets_of_a_compacted_topic_are_no_record_count() {
    let (_folder, broker, http) = started();
    line(&broker, "topic alter events -c cleanup.policy=compact --yes").good();
    publish_numbers(&broker, 3);
    let tab = || http.get("/topics/events?tab=settings").good().text();
    assert!(text(&tab(), "delete-form").contains("with up to 3 records"));
    until_blocking("the head has the count", || {
        text(&tab(), "summary").contains("up to 3 records")
    });
}

#[test]
fn previewed_records_are_deleted_and_partitions_added() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 3);
    let path = "/topics/events/delete-records";
    for query in ["before=4", "before=4&partition=0"] {
        http.get(&format!("{path}?{query}")).failed(404, &["nothing was deleted"]);
    }
    http.get(&format!("{path}?before=soon")).failed(400, &["such as 4711"]);
    let preview = http.get(&format!("{path}?before=end")).good().text();
    assert!(text(&preview, "losses").contains("3 records"), "{preview}");
    publish_numbers(&broker, 1);
    let starts = input(&preview, "starts");
    http.form(path, &[("starts", &starts)]).failed(400, &["nothing was deleted"]);
    http.form(path, &[("starts", "0:-1"), ("confirm", "events")]).failed(400, &["preview"]);
    http.form(path, &[("starts", &starts), ("confirm", "events")]).good();
    assert_eq!(line(&broker, "consume events").good().stdout, "0\n");

    let add = |count| http.form("/topics/events/add-partitions", &[("partitions", count)]);
    assert_eq!(add("3").status, 303);
    add("2").failed(400, &["form-error", "has 3 partitions"]);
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
