//! A change that deletes records needs consent on every path, and a harmless change needs none.

use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran};

use super::{broker, topic_state};
use crate::cli::access::Secured;

fn run(broker: &Broker, line: &str) -> Ran {
    feed(broker, line, "")
}

fn feed(broker: &Broker, line: &str, input: &str) -> Ran {
    let words: Vec<_> = line.split(' ').chain(["--timeout", "1m"]).collect();
    broker.run_with(&words, input.as_bytes())
}

fn create(broker: &Broker, topic: &str, options: &str) {
    run(broker, &format!("topic create {topic} {options}")).good();
    feed(broker, &format!("produce {topic} --key-separator :"), "a:1\nb:2\nc:3\n").good();
}

/// A record whose timestamp is of the year 2018.
const OLD_RECORD: &str = r#"{"key":"k","value":"v","timestamp":1517443200000}"#;

#[test]
fn script_needs_yes_to_keep_less() {
    let (_folder, broker) = broker();
    create(&broker, "orders", "-p 1");
    create(&broker, "archive", "-p 1 -c retention.ms=-1");
    create(&broker, "users", "-p 1 -c cleanup.policy=compact");
    let state = || ["orders", "archive", "users"].map(|topic| topic_state(&broker, topic));
    let before = state();
    for (line, loss) in [
        ("topic alter orders -c retention.ms=5s", "loses up to 3 records soon"),
        ("topic alter orders -c retention.bytes=1", "keeps only 1B in each partition"),
        ("topic alter orders -c cleanup.policy=compact", "all records but the last of each key"),
        ("topic alter archive --reset retention.ms", "keeps records for only 7d"),
        ("topic alter users -c cleanup.policy=delete", "keeps records for only 7d"),
        ("topic alter users --partitions 2", "many keys move to other partitions"),
        ("cluster set topic_defaults.retention.ms=5s", "Topic orders, with 3 records"),
    ] {
        run(&broker, line).failed(2, &["--yes", loss]);
    }
    let file = "[[topic]]\nname = \"users\"\npartitions = 2\n";
    feed(&broker, "topic apply -", file).failed(2, &["--yes", "many keys move"]);
    let tried = run(&broker, "topic alter users --partitions 2 --dry-run").good();
    assert!(tried.stderr.contains("many keys move"), "{tried:?}");
    assert_eq!(state(), before);

    let done = run(&broker, "topic alter users --partitions 2 --yes").good();
    assert!(done.stderr.contains("after this change: Topic users"), "{done:?}");
    run(&broker, "cluster set topic_defaults.retention.ms=30d").good();
    let reset = run(&broker, "cluster set --reset topic_defaults.retention.ms");
    reset.failed(2, &["Topic orders, with 3 records, keeps records for only 7d"]);
}

#[test]
fn change_that_loses_nothing_asks_nothing() {
    let (_folder, broker) = broker();
    create(&broker, "orders", "-p 1");
    run(&broker, "topic create empty -p 1").good();
    run(&broker, "topic create imported -p 1").good();
    feed(&broker, "produce imported --format json", OLD_RECORD).good();
    for line in [
        "topic alter orders -c retention.ms=1d -c retention.bytes=1GiB",
        "topic alter orders --reset retention.ms --partitions 2 --replication-factor 1",
        "topic alter empty -c cleanup.policy=compact,delete -c retention.ms=1s --partitions 2",
        "topic alter imported -c retention.ms=30d",
        "cluster set --reset topic_defaults.retention.ms",
        "cluster set topic_defaults.retention.ms=2d",
        "cluster set --reset topic_defaults.retention.ms",
    ] {
        let ran = run(&broker, line).good();
        assert!(!ran.stderr.contains("warning"), "{line}: {ran:?}");
    }
    run(&broker, "topic alter imported -c retention.ms=20d").failed(2, &["up to 1 record"]);
}

#[test]
fn releasing_old_dead_letters_needs_yes() {
    let (_folder, broker) = broker();
    run(&broker, "topic create letters").good();
    run(&broker, "queue create mail --topic jobs --create-topics --dead-letter-topic letters")
        .good();
    feed(&broker, "produce letters --format json", OLD_RECORD).good();
    for option in ["--no-dead-letters", "--dead-letter-topic other"] {
        run(&broker, &format!("queue alter mail {option}")).failed(2, &["Topic letters", "--yes"]);
    }
    let file = "[[queue]]\nname = \"mail\"\ntopics = [\"jobs\"]\ndead_letter_topic = \"other\"\n";
    feed(&broker, "topic apply -", file).failed(2, &["Topic letters", "--yes"]);
    run(&broker, "queue alter mail --dead-letter-topic letters --attempts 3").good();
    run(&broker, "queue alter mail --dead-letter-topic other --yes").good();
    run(&broker, "queue alter mail --no-dead-letters").good();
}

#[test]
fn longer_retention_that_ends_a_hold_needs_yes() {
    let (_folder, broker) = broker();
    run(&broker, "queue create mail --topic jobs --create-topics").good();
    feed(&broker, "produce jobs --format json", OLD_RECORD).good();
    run(&broker, "topic alter jobs -c retention.ms=30d").failed(2, &["unfinished jobs"]);
    run(&broker, "topic alter jobs -c retention.ms=-1").good();
}

#[test]
fn hidden_topics_are_no_permission() {
    let secured = Secured::start();
    secured.run("topic create secret -p 1").good();
    secured.run("produce secret").good();
    secured.add("ops", "--admin");
    secured.run("acl add ops all --topic secret --deny").good();
    let line = "cluster set topic_defaults.retention.ms=5s";
    secured.run_as("ops", line).failed(2, &["--yes", "1 topic that you may not describe"]);
}

#[test]
fn team_learns_the_effect_of_a_reset() {
    let secured = Secured::start();
    secured.add("ada", "--manage team.*");
    for (topic, retention) in [("team.short", "1d"), ("team.long", "30d")] {
        secured.run(&format!("topic create {topic} -p 1 -c retention.ms={retention}")).good();
        secured.run(&format!("produce {topic}")).good();
    }
    let reset = |topic| secured.run_as("ada", &format!("topic alter {topic} --reset retention.ms"));
    reset("team.short").good();
    reset("team.long").failed(2, &["keeps records for only 7d"]);
}

#[test]
fn http_and_console_need_consent() {
    let (_folder, broker) = broker();
    create(&broker, "users", "-p 1 -c cleanup.policy=compact");
    let http = Http::of(&broker);
    let before = topic_state(&broker, "users");
    let growth = json!({ "partitions": 2 });
    for change in [&growth, &json!({ "resets": ["cleanup.policy"] })] {
        let refused = http.json("PATCH", "/v1/topics/users", change);
        refused.failed(409, &["consent_required", "yes=true", "Topic users"]);
    }
    let page = "/topics/users/add-partitions";
    http.form(page, &[("partitions", "2")]).failed(409, &["many keys move", "partitions-consent"]);
    assert_eq!(topic_state(&broker, "users"), before);

    http.json("PATCH", "/v1/topics/users?yes=true", &growth).good();
    assert_eq!(http.form(page, &[("partitions", "3"), ("yes", "on")]).status, 303);
}

#[test]
fn one_offset_in_several_partitions_needs_consent() {
    let (_folder, broker) = broker();
    run(&broker, "topic create orders -p 2").good();
    for partition in 0..2 {
        feed(&broker, &format!("produce orders -p {partition}"), "1\n2\n3\n4\n").good();
    }
    let http = Http::of(&broker);
    let count = || run(&broker, "consume orders").good().stdout.lines().count();
    let line = "topic delete-records orders --before 1";
    run(&broker, line).failed(2, &["--yes", "loses 2 records", "--partition"]);
    http.delete("/v1/topics/orders/records?before=1").failed(409, &["consent_required"]);
    assert_eq!(count(), 8);

    run(&broker, &format!("{line} --partition 0")).good();
    run(&broker, &format!("{line} --yes")).good();
    run(&broker, line).good();
    http.delete("/v1/topics/orders/records?before=2&yes=true").good();
    assert_eq!(count(), 4);
}

#[test]
fn bare_number_that_looks_like_seconds_is_refused() {
    let (_folder, broker) = broker();
    run(&broker, "queue create mail --topic jobs --create-topics").good();
    let both = ["30d if you mean seconds", "2592000ms"];
    for line in [
        "topic create orders -c retention.ms=2592000",
        "topic alter jobs --yes -c retention.ms=2592000",
        "cluster set --yes topic_defaults.retention.ms=2592000",
        "cluster set retention.ms.max.a*=2592000",
        "queue alter mail --config share.retry.backoff.max.ms=2592000",
    ] {
        run(&broker, line).failed(2, &both);
    }
    run(&broker, "topic create orders -c retention.ms=315360000").failed(2, &["3650d if you mean"]);
    let file = |value| format!("[[topic]]\nname = \"orders\"\nconfig.retention.ms = {value}\n");
    let refused = feed(&broker, "topic apply - --yes", &file("2592000"));
    assert!(refused.stderr.contains("line 3") && refused.stderr.contains(both[0]), "{refused:?}");
    let http = Http::of(&broker);
    let configs = json!({ "retention.ms": 2_592_000 });
    let creation = json!({ "topic": "orders", "configs": configs });
    http.json("POST", "/v1/topics", &creation).failed(400, &both);
    let change = json!({ "configs": configs });
    http.json("PATCH", "/v1/topics/jobs?yes=true", &change).failed(400, &both);

    feed(&broker, "topic apply - --yes", &file("\"2592000ms\"")).good();
    // The values of Strimzi's examples and Kafka's tutorials, and a setting that takes no unit.
    let usual = "-c retention.ms=7200000 -c segment.ms=100 -c delete.retention.ms=100";
    run(&broker, &format!("topic create usual {usual} -c segment.jitter.ms=3600")).good();
}

#[test]
fn merge_names_dropped_settings_and_asks_about_losses() {
    let (_folder, broker) = broker();
    for (topic, older) in [("small", "retention.bytes=1MiB"), ("large", "retention.bytes=2GiB")] {
        create(&broker, topic, &format!("-p 1 -c {older}"));
        run(&broker, &format!("topic delete {topic} --yes")).good();
        create(&broker, topic, "-p 1 -c retention.bytes=1GiB -c max.message.bytes=2MiB");
    }
    let count = |topic| run(&broker, &format!("consume {topic}")).good().stdout.lines().count();
    let dropped = "the merge drops max.message.bytes=2MiB of the newer topic";
    let loss = "keeps only 1MiB in each partition";
    run(&broker, "trash restore small --merge").failed(2, &["--yes", dropped, loss]);
    let tried = run(&broker, "trash restore small --merge --dry-run").good();
    assert!(tried.stderr.contains(loss), "{tried:?}");
    assert_eq!(count("small"), 3);

    run(&broker, "trash restore small --merge --yes").good();
    let harmless = run(&broker, "trash restore large --merge").good();
    assert!(harmless.stderr.contains(dropped), "{harmless:?}");
    assert_eq!([count("small"), count("large")], [6, 6]);
}
