//! With the default settings, the broker's log names each change with its client and the old
//! values.

use serde_json::Value;
use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, runtime};
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};

use super::broker;

fn good(broker: &Broker, line: &str) {
    broker.run(&line.split(' ').collect::<Vec<_>>()).good();
}

/// The details of the logged changes of a resource.
fn changes(broker: &Broker, resource: &str) -> Vec<String> {
    let log = broker.log();
    let objects = log.lines().filter_map(|line| line.get(line.find(r#"{"time""#)?..));
    let events = objects.map(|object| serde_json::from_str::<Value>(object).unwrap());
    events
        .filter(|event| event["resource"] == resource && event["outcome"] == "changed")
        .inspect(|event| assert!(event["address"].is_string() && event["client_id"].is_string()))
        .map(|event| event["detail"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn changes_of_a_topic_are_logged_without_security() {
    let (_folder, broker) = broker();
    good(&broker, "topic create orders --partitions 1 --config retention.ms=30d");
    broker.run_with(&["produce", "orders"], b"1\n2\n3\n").good();
    good(&broker, "topic delete-records orders --before 2");
    good(&broker, "topic alter orders --config cleanup.policy=compact");
    good(&broker, "topic compact orders");
    good(&broker, "topic delete orders --yes");
    broker.log_until("delete the topic");
    let changes = changes(&broker, "topic:orders");
    let expected = [
        "set the log start of partition 0 to 2 (was 0)",
        r#"set cleanup.policy to "compact" (was the default "delete")"#,
        "compact partition 0 now",
    ];
    assert_eq!(changes[1..4], expected);
    assert!(changes[4].contains(r#"retention.ms="2592000000""#), "{changes:?}");
}

#[test]
fn old_offsets_are_logged_but_no_commit_of_a_member() {
    let (_folder, broker) = broker();
    good(&broker, "topic create orders --partitions 1");
    broker.run_with(&["produce", "orders"], "record\n".repeat(10).as_bytes()).good();
    good(&broker, "consume orders --group billing --from beginning --count 9");
    // More resets than a program would get lines for.
    let mut expected = Vec::new();
    for offset in (2..9).rev() {
        good(&broker, &format!("group reset billing --to-offset {offset} --execute"));
        expected.push(format!("set the offset of orders:0 to {offset} (was {})", offset + 1));
    }
    good(&broker, "group delete billing --yes");
    expected.push("delete the group with its offsets (was orders:0 at 2)".to_owned());
    broker.log_until("delete the group");
    assert_eq!(changes(&broker, "group:billing"), expected);
}

#[test]
fn automatic_creation_is_logged_with_its_client() {
    let (_folder, broker) = broker();
    let topic = MetadataTopic { name: Some("orders".to_owned()), ..Default::default() };
    let topics = Some(vec![topic]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
    runtime().block_on(async {
        Connection::connect(&broker.address).await.kafka(8, &request).await;
    });
    broker.log_until("create the topic automatically");
    assert_eq!(changes(&broker, "topic:orders").len(), 1);
}
