//! The commands that change, show and compare the defaults for topics.

use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, runtime, until_blocking};
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};

use super::moves::good;

/// The value and the source in the row of a setting.
fn row(output: &str, name: &str) -> String {
    let rows = output.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let row = rows.into_iter().find(|row| row.first() == Some(&name));
    row.map_or_default(|row| row[1..].join(" "))
}

#[test]
fn topic_shows_where_its_default_comes_from() {
    let folder = tempfile::tempdir().unwrap();
    let broker =
        Broker::start_set(&folder.path().join("data"), &["topic_defaults.retention.ms=1d"], &[]);
    good(&broker, "topic create events");
    let name = "topic_defaults.retention.ms";
    for (change, listed, described) in [
        (format!("{name}=1h"), "3600000 cluster", "3600000 cluster"),
        (format!("--reset {name}"), "- broker", "86400000 broker"),
    ] {
        assert_eq!(row(&good(&broker, &format!("cluster set {change}")), name), listed);
        assert_eq!(row(&good(&broker, "topic describe events"), "retention.ms"), described);
    }
    assert_eq!(row(&good(&broker, "cluster broker 1"), name), "broker 1d");
    good(&broker, &format!("cluster set {name}=2h"));
    assert_eq!(row(&good(&broker, "cluster broker 1"), name), "cluster 2h");
    assert_eq!(row(&good(&broker, "cluster broker 1"), "tls.key_password"), "");
    assert_eq!(row(&good(&broker, "cluster broker 1 --all"), "tls.key_password"), "default");
    broker.run(&["cluster", "broker", "9"]).failed(1, &["no broker 9; the brokers are 1"]);
    assert_eq!(row(&good(&broker, "cluster set"), "auto_create_topics"), "true default");
}

#[test]
fn start_without_a_retention_keeps_it_until_the_command() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut broker = Broker::start_set(&data, &["topic_defaults.retention.ms=-1"], &[]);
    good(&broker, "topic create ledger");
    assert_eq!(broker.stop(), 0);

    let broker = Broker::start_set(&data, &[], &[]);
    let retention = || row(&good(&broker, "topic describe ledger"), "retention.ms");
    assert_eq!(retention(), "-1 cluster");
    let command = "cluster set --reset topic_defaults.retention.ms";
    broker.log_until(command);
    let checked = good(&broker, "cluster check --wait");
    assert!(checked.contains(r#"stays "-1" instead of "604800000""#), "{checked}");
    for expected in [command, "also for new topics", "--delete-config log.retention.ms"] {
        assert!(checked.contains(expected), "{checked}");
    }
    good(&broker, command);
    assert!(!retention().contains("-1"));
    assert!(!good(&broker, "cluster check").contains("topic_defaults"));
}

#[test]
fn automatic_creation_inherits_from_the_trash() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut broker = Broker::start_set(&data, &[], &[]);
    for name in ["used", "wanted", "asked"] {
        good(&broker, &format!("topic create {name} -c cleanup.policy=compact -c retention.ms=-1"));
        good(&broker, &format!("topic delete {name} --yes"));
    }
    assert_eq!(broker.stop(), 0);

    let broker = Broker::start_set(&data, &["create_topics=wanted:1"], &[]);
    let topics = Some(vec![MetadataTopic { name: Some("used".to_owned()), ..Default::default() }]);
    let request = MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
    runtime().block_on(async {
        Connection::connect(&broker.address).await.kafka(8, &request).await;
    });
    good(&broker, "topic create asked");
    broker.log_until("created a topic of `create_topics`");
    for (name, inherits) in [("used", true), ("wanted", true), ("asked", false)] {
        let described = good(&broker, &format!("topic describe {name}"));
        let rows = ["cleanup.policy", "retention.ms"].map(|key| row(&described, key));
        assert_eq!(rows == ["compact topic", "-1 topic"], inherits, "{described}");
    }
}

#[test]
fn topics_of_a_queue_inherit_from_the_trash() {
    let (_folder, broker) = super::broker();
    good(&broker, "topic create jobs dlq.mail -c retention.ms=-1");
    good(&broker, "topic delete jobs --yes");
    good(&broker, "topic delete dlq.mail --yes");
    good(&broker, "queue create mail --topic jobs --create-topics");
    for name in ["jobs", "dlq.mail"] {
        let described = good(&broker, &format!("topic describe {name}"));
        assert_eq!(row(&described, "retention.ms"), "-1 topic");
    }
}

#[test]
fn check_and_status_name_brokers_that_differ() {
    let folder = tempfile::tempdir().unwrap();
    let first = Broker::start(&folder.path().join("first"));
    good(&first, "topic create events");
    let settings = [&format!("join={}", first.address), "topic_defaults.retention.ms=2s"];
    let _second = Broker::start_set(&folder.path().join("second"), &settings, &[]);
    let difference = "topic_defaults.retention.ms: \"2000\" on broker 2; \"604800000\" on broker 1";
    for command in ["cluster check --wait", "cluster status", "cluster status --output json"] {
        until_blocking("the difference is named", || {
            let output = good(&first, command).replace("\\\"", "\"");
            (output.contains(difference) && output.contains("All brokers use"))
                .then_some(())
                .ok_or(output)
        });
    }
}
