//! With the default settings, the broker's log names each change with its client and the old
//! values.

use serde_json::Value;
use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, runtime};
use thalweg_protocol::kafka::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use thalweg_protocol::kafka::join_group::{JoinGroupProtocol, JoinGroupRequest};
use thalweg_protocol::kafka::leave_group::{LeaveGroupRequest, LeavingMember};
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};
use thalweg_protocol::{Offset, PartitionIndex};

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
    good(&broker, "topic alter orders --config cleanup.policy=compact --yes");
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
fn partitions_share_the_line_of_a_deletion() {
    let (_folder, broker) = broker();
    good(&broker, "topic create orders --partitions 2");
    for partition in ["0", "1"] {
        broker.run_with(&["produce", "orders", "--partition", partition], b"1\n2\n").good();
    }
    let partitions = [0, 1].map(|index| DeleteRecordsPartition {
        partition_index: PartitionIndex::new(index),
        offset: Offset::new(1),
    });
    let name = "orders".to_owned();
    let topic = DeleteRecordsTopic { name, partitions: partitions.into() };
    let request = DeleteRecordsRequest { topics: vec![topic], timeout_ms: 30_000 };
    runtime().block_on(async {
        Connection::connect(&broker.address).await.kafka(1, &request).await;
    });
    broker.log_until("of partition 1 to 1");
    let expected = ["set the log start of partition 0 to 1 (was 0), of partition 1 to 1 (was 0)"];
    assert_eq!(changes(&broker, "topic:orders")[1..], expected);
}

#[test]
#[ignore = "slow: runs many commands"]
fn only_the_deletions_of_kafka_streams_are_counted() {
    const DELETIONS: usize = 14;
    let (_folder, broker) = broker();
    for topic in ["words-repartition", "orders"] {
        good(&broker, &format!("topic create {topic} --partitions 1"));
        broker.run_with(&["produce", topic], "record\n".repeat(DELETIONS).as_bytes()).good();
        for offset in 1..=DELETIONS {
            good(&broker, &format!("topic delete-records {topic} --before {offset}"));
        }
    }
    good(&broker, "topic create last --partitions 1");
    broker.log_until("topic:last");
    assert_eq!(changes(&broker, "topic:orders")[1..].len(), DELETIONS);
    assert!((1..DELETIONS).contains(&changes(&broker, "topic:words-repartition")[1..].len()));
}

/// A reset discards the state of the jobs, also if the offset stays the same.
#[test]
fn each_reset_of_a_queue_is_logged() {
    let (_folder, broker) = broker();
    good(&broker, "topic create jobs --partitions 1");
    broker.run_with(&["produce", "jobs"], b"1\n2\n3\n").good();
    good(&broker, "queue create mail --topic jobs --from 1 --no-dead-letters");
    for old in [1, 2] {
        good(&broker, "group reset mail --to-offset 2 --execute");
        let expected = format!("set the offset of jobs:0 to 2 (was {old})");
        broker.log_until(&expected);
        assert_eq!(changes(&broker, "group:mail").last(), Some(&expected));
    }
}

#[test]
#[ignore = "slow: waits for a rebalance"]
fn removal_of_a_static_member_is_logged() {
    let (_folder, broker) = broker();
    // This waits until the group has a coordinator.
    good(&broker, "topic create orders --partitions 1");
    broker.run_with(&["produce", "orders"], b"1\n").good();
    good(&broker, "consume orders --group billing --from beginning --count 1");
    let join = JoinGroupRequest {
        group_id: "billing".to_owned(),
        session_timeout_ms: 60_000,
        rebalance_timeout_ms: 60_000,
        group_instance_id: Some("pod-1".to_owned()),
        protocol_type: "connect".to_owned(),
        protocols: vec![JoinGroupProtocol { name: "default".to_owned(), ..Default::default() }],
        ..Default::default()
    };
    let members = ["stranger", "pod-1"].map(|instance| LeavingMember {
        group_instance_id: Some(instance.to_owned()),
        ..Default::default()
    });
    let group_id = join.group_id.clone();
    let leave = LeaveGroupRequest { group_id, members: members.into(), ..Default::default() };
    runtime().block_on(async {
        let mut connection = Connection::connect(&broker.address).await;
        let joined = connection.kafka(5, &join).await;
        assert_eq!(joined.members.len(), 1, "{joined:?}");
        connection.kafka(3, &leave).await;
    });
    broker.log_until("remove the member");
    let expected = [r#"remove the member with the instance id "pod-1""#];
    assert_eq!(changes(&broker, "group:billing"), expected);
}

#[test]
fn quiet_broker_logs_what_an_undo_needs() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["log.level=warn"], &[]);
    good(&broker, "topic create orders");
    broker.run_with(&["produce", "orders"], b"record\n").good();
    good(&broker, "consume orders --group billing --from beginning");
    assert!(!broker.log().contains("INFO"), "{}", broker.log());
    good(&broker, "group delete billing --yes");
    broker.log_until("group:billing");
    let changes = changes(&broker, "group:billing");
    assert!(changes.iter().any(|detail| detail.contains("orders")), "{changes:?}");
}

fn create_orders_automatically(broker: &Broker) {
    let topic = MetadataTopic { name: Some("orders".to_owned()), ..Default::default() };
    let topics = Some(vec![topic]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
    runtime().block_on(async {
        Connection::connect(&broker.address).await.kafka(8, &request).await;
    });
    broker.log_until("create the topic automatically");
}

#[test]
fn automatic_creation_is_logged_with_its_client() {
    let (_folder, broker) = broker();
    create_orders_automatically(&broker);
    let changes = changes(&broker, "topic:orders");
    assert!(matches!(&changes[..], [only] if !only.contains("inherits")), "{changes:?}");
}

#[test]
fn only_a_creation_that_inherits_is_logged_so() {
    let (_folder, broker) = broker();
    for _ in 0..2 {
        good(&broker, "topic create orders --config cleanup.policy=compact");
        good(&broker, "topic delete orders --yes");
    }
    create_orders_automatically(&broker);
    let mut changes = changes(&broker, "topic:orders");
    changes.retain(|detail| detail.contains("inherits"));
    assert!(matches!(&changes[..], [only] if only.contains("automatically")), "{changes:?}");

    // The refusal of a record without a key gives this advice.
    good(&broker, "topic alter orders --config cleanup.policy=delete");
    broker.run_with(&["produce", "orders"], b"no key\n").good();
}
