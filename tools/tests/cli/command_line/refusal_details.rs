//! The details of refusals reach programs as fields, and users as hints.

use thalweg_client::{AlterTopic, Client, RefusalDetail};
use thalweg_harness::{Broker, Ran};
use thalweg_operations::queues::NOT_COPIED;

use super::broker;
use crate::cli::access::Secured;

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split(' ').collect::<Vec<_>>())
}

#[tokio::test]
async fn refusals_name_unknown_topics_and_queues() {
    let (_folder, broker) = broker();
    let admin = Client::builder().bootstrap(&broker.address).build().unwrap().admin();
    let (described, altered, deleted) = tokio::join!(
        admin.describe_topic("orders"),
        admin.alter_topic(AlterTopic::new("orders").partitions(2)),
        admin.delete_topic("orders"),
    );
    for error in [described.unwrap_err(), altered.unwrap_err(), deleted.unwrap_err()] {
        let expected = RefusalDetail::UnknownTopic("orders".to_owned());
        assert_eq!(error.detail(), Some(expected), "{error}");
    }
    let of_queue = admin.describe_queue("mails").await.unwrap_err();
    assert_eq!(of_queue.detail(), Some(RefusalDetail::UnknownQueue));
    assert_eq!(admin.describe_group("mails").await.unwrap_err().detail(), None);
}

#[test]
fn invalid_record_names_its_part_without_a_schema_id() {
    let (_folder, broker) = broker();
    for part in ["key", "value"] {
        let setting = format!("confluent.{part}.schema.validation=true");
        run(&broker, &format!("topic create {part}s --config {setting}")).good();
        let ran = broker.run_with(&["produce", &format!("{part}s"), "--key", "plain"], b"plain");
        ran.failed(1, &[&format!("hint: `--{part}-schema` encodes JSON")]);
    }
}

#[test]
fn denial_without_a_login_says_how_to_log_in() {
    let settings = ["tls.mode=optional", "access.mode=enforce", "access.anonymous=true"];
    let secured = Secured::start_with(&settings.map(str::to_owned));
    run(&secured.broker, "topic create orders").failed(1, &["lacks the right", "add --user NAME"]);
}

#[test]
fn notes_of_stored_dead_letters_stay_the_same() {
    let notes = [thalweg_queues::TOO_LARGE, thalweg_queues::REMOVED, thalweg_queues::DAMAGED];
    assert_eq!(notes.map(str::trim_start), NOT_COPIED);
}
