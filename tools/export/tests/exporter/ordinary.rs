//! Runs that end, and `status`.

use serde_json::json;

use crate::lake::{Lake, texts};

#[test]
fn next_run_continues() {
    let lake = Lake::start(3);
    assert_eq!(lake.export("run orders").good().stdout, "orders: added 0 rows\n");
    lake.produce("orders", 0..1200);
    assert_eq!(lake.export("run orders").good().stdout, "orders: added 1,200 rows\n");
    lake.thalweg("topic alter orders -p 4 --yes");
    lake.produce("orders", 1200..1300);
    assert_eq!(lake.export("status --output json").good().json()["lag"], 100);
    let added = lake.export("run orders --output json").good().json();
    assert_eq!(added, json!({ "topic": "orders", "rows": 100, "undecoded": 0, "gaps": [] }));
    assert_eq!(lake.texts("orders"), texts(0..1300));
    assert_eq!(lake.export("verify orders").good().stdout, "orders: 1,300 rows match the topic\n");

    let status = lake.export("status orders --output json").good().json();
    assert_eq!([&status["rows"], &status["files"], &status["lag"]], [1300, 2, 0]);
    lake.export("run orders").good();
    assert_eq!(lake.export("status --output json").json(), status, "an idle run has committed");
    assert!(lake.export("status").good().stdout.contains(status["metadata"].as_str().unwrap()));
    let group = lake.thalweg("group describe export.lake --output json").json();
    assert_eq!(group["lag_records"], 0);
    assert_eq!(group["partitions"].as_array().unwrap().len(), 4);
}

#[test]
fn start_applies_only_to_a_new_table() {
    let lake = Lake::start(1);
    lake.thalweg("topic create orders.late -p 1");
    for topic in ["orders", "orders.late"] {
        lake.produce(topic, 0..10);
    }
    lake.export("run orders --from 4").good();
    lake.export("run orders.late --from end").good();
    for topic in ["orders", "orders.late"] {
        lake.produce(topic, 10..12);
    }
    lake.export("run --pattern orders.* --from end --name both").good();
    assert_eq!(lake.texts("orders"), texts(4..12));
    assert_eq!(lake.texts("orders.late"), texts(10..12));
    assert_eq!(lake.export("verify --output json").good().json_lines().len(), 2);
    lake.thalweg("group describe export.both");

    lake.export("run orders --from beginning").failed(0, &["--from does not apply"]);
    lake.thalweg("topic create orders.new -p 1");
    lake.produce("orders.new", 0..3);
    lake.export("run --pattern orders.* --from end").good();
    assert_eq!(lake.texts("orders.new"), texts(0..3));
}

#[test]
fn table_remembers_its_value_schema() {
    let lake = Lake::start(1);
    let schema = br#"{"type": "object", "properties": {"total": {"type": "integer"}}}"#;
    lake.broker.run_with(&["schema", "add", "order", "-", "--format", "json"], schema).good();
    let produce = || lake.broker.run_with(&["produce", "orders"], b"{\"total\": 7}\nrubbish\n");
    produce().good();
    lake.export("run orders --value-schema misspelt").failed(2, &["no such schema"]);
    let expected = "orders: added 2 rows, 1 of them undecoded\n";
    assert_eq!(lake.export("run orders --value-schema order").good().stdout, expected);
    produce().good();
    assert_eq!(lake.export("run orders").good().stdout, expected);
    assert_eq!(lake.export("verify --output json").good().json()["matching"], 4);

    let schema = br#"{"type": "object", "properties": {"total": {"type": "number"}}}"#;
    lake.broker.run_with(&["schema", "add", "order", "-", "--format", "json"], schema).good();
    produce().good();
    assert_eq!(lake.export("run orders").good().stdout, expected);
    assert_eq!(lake.export("verify --output json").good().json()["matching"], 6);
    lake.thalweg("schema delete order --yes");
    produce().good();
    lake.export("run orders").failed(1, &["the table remembers", "--value-schema off"]);
    assert_eq!(lake.export("verify --output json").good().json()["matching"], 6);
    let unset = lake.export("run orders --value-schema off").good();
    assert_eq!(unset.stdout, "orders: added 2 rows\n");
}

#[test]
fn mistakes_are_named() {
    let lake = Lake::start(1);
    lake.export("run").failed(2, &["thalweg export run"]);
    lake.export("run orders --new-history").failed(2, &["--from"]);
    lake.export("run orders --interval 5").failed(2, &["--interval"]);
    lake.export("run orders --store-region here").failed(2, &["need a URL"]);
    lake.export("run --pattern none").failed(1, &["selects no topic"]);
    lake.export("run typo --follow").failed(1, &["typo"]);
    lake.export("status").failed(1, &["has no table"]);
    lake.export("verify orders").failed(1, &["has no table orders"]);
    lake.produce("orders", 0..3);
    lake.export("run typo orders").failed(1, &["the export of typo is incomplete"]);
    assert_eq!(lake.texts("orders"), texts(0..3));
}
