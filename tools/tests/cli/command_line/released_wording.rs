//! Ties each reader in `released_wording` to the sentence that it reads. A failure here means that
//! released tools no longer understand this broker: restore the sentence.
//!
//! The tests of `Failure` cover the client library's remedies for TLS and the login.

use thalweg_client::{AdminError, BrokerId, Client, NewTopic, PartitionIndex, TopicName};
use thalweg_cluster::Refusal;
use thalweg_groups::GroupError;
use thalweg_harness::{Broker, Ran};
use thalweg_operations::released_wording as wording;
use thalweg_protocol::batch::{BatchError, RefusedRecord};
use thalweg_verdicts::table::attach;
use thalweg_verdicts::{Finding, Subject};

use super::broker;
use crate::cli::access::Secured;

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split(' ').collect::<Vec<_>>())
}

/// The operation and the message of a refusal.
fn refusal<T>(result: Result<T, AdminError>) -> (String, String) {
    match result.err() {
        Some(AdminError::Refused { operation, message, .. }) => (operation, message),
        other => panic!("no refusal: {other:?}"),
    }
}

#[tokio::test]
async fn refusals_name_unknown_topics_and_queues() {
    let (_folder, broker) = broker();
    let admin = Client::builder().bootstrap(&broker.address).build().unwrap().admin();
    let (operation, message) = refusal(admin.describe_topic_metadata("orders").await);
    assert_eq!(wording::unknown_topic(&message), Some("orders"), "{message}");
    assert!(wording::names_subject_of(&message, &operation), "{operation}: {message}");
    assert!(!wording::mentions(&message, "order"));
    assert!(wording::is_about_queue(&refusal(admin.describe_queue("mails").await).1));
    assert!(!wording::is_about_queue(&refusal(admin.describe_group("mails").await).1));
    let of_coordinator = GroupError::UnknownQueue { group: "mails".to_owned() };
    assert!(wording::is_about_queue(&of_coordinator.to_string()));
}

#[test]
fn invalid_record_names_its_part_without_a_schema_id() {
    let (_folder, broker) = broker();
    for part in ["key", "value"] {
        let setting = format!("confluent.{part}.schema.validation=true");
        run(&broker, &format!("topic create {part}s --config {setting}")).good();
        let ran = broker.run_with(&["produce", &format!("{part}s"), "--key", "plain"], b"plain");
        let ran = ran.failed(1, &[&format!("hint: `--{part}-schema` encodes JSON")]);
        assert_eq!(wording::part_without_schema_id(&ran.stderr), Some(part));
    }
}

#[test]
fn incompatible_json_schema_names_the_policy() {
    let (folder, broker) = broker();
    let add = |properties: &str| {
        let file = folder.path().join("order.json");
        let schema = format!(r#"{{"type":"object","properties":{{{properties}}}}}"#);
        std::fs::write(&file, schema).unwrap();
        broker.run(&["schema", "add", "orders-value", file.to_str().unwrap()])
    };
    add(r#""id":{"type":"string"}"#).good();
    let ran = add(r#""id":{"type":"string"},"note":{"type":"string"}"#);
    assert!(wording::needs_lenient_policy(&ran.failed(1, &["--json-policy lenient"]).stderr));
}

#[tokio::test]
async fn denial_names_the_anonymous_user() {
    let settings = ["tls.mode=optional", "access.mode=enforce", "access.anonymous=true"];
    let secured = Secured::start_with(&settings.map(str::to_owned));
    let admin = Client::builder().bootstrap(&secured.broker.address).build().unwrap().admin();
    let (_, message) = refusal(admin.create_topic(NewTopic::new("orders")).await);
    assert!(wording::denies_anonymous_user(&message), "{message}");
}

#[test]
fn refused_batch_names_its_record() {
    let named = |error: BatchError| wording::refused_record(&format!("orders-0: {error}"));
    let late = BatchError::Timestamp { index: 12, found: 9, timestamp_min: 0, timestamp_max: 5 };
    assert_eq!(named(late), Some(12));
    assert_eq!(named(BatchError::KeyMissing { indexes: vec![3, 4] }), Some(3));
    assert_eq!(named(BatchError::Missing { record_count: 2, found: 1 }), None);
    assert_eq!(RefusedRecord(3).to_string(), "record 3:");
}

#[test]
fn refused_move_names_its_partition_first() {
    let name = TopicName::new("orders").unwrap();
    let reason = "broker 9 is unknown".to_owned();
    let message =
        Refusal::Placement { name, partition: PartitionIndex::new(2), reason }.to_string();
    assert_eq!(wording::without_partition(&message, "orders", 2), "broker 9 is unknown");
}

#[test]
fn letters_and_full_disks_keep_their_released_endings() {
    for note in [thalweg_queues::TOO_LARGE, thalweg_queues::DAMAGED, thalweg_queues::REMOVED] {
        assert!(wording::letter_lacks_copy(&format!("exit code 1{note}")), "{note}");
    }
    assert!(!wording::letter_lacks_copy("exit code 1"));
    assert!(wording::full_disk_serves_consumers(
        "the disk is full: 1 MiB; groups and queues go on"
    ));
    assert!(!wording::full_disk_serves_consumers("the disk is full: 1 MiB"));
}

/// Only older brokers need this reader, so their sentence is written out.
#[test]
fn problem_of_an_older_broker_begins_with_its_number() {
    assert_eq!(wording::broker_of_problem("broker 3 is fenced"), Some(BrokerId::new(3)));
    assert_eq!(wording::broker_of_problem("2 partitions have no leader"), None);
}

#[test]
fn warning_of_an_attach_shows_its_code() {
    let warning = Finding::new(attach::KEPT_ELSEWHERE, Subject::Everything).message();
    assert_eq!(wording::codes_of_attach(&warning), ["kept-elsewhere"].into());
    assert!(wording::codes_of_attach("the store lacks the objects of orders:0").is_empty());
}
