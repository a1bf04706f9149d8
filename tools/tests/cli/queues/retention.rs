//! Jobs and dead letters under retention and compaction, on a broker whose days pass.

use std::fs::File;

use serde_json::json;
use tempfile::TempDir;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, until_blocking};

use super::{acknowledge, await_lag, json_of, letters, run, take, work};

/// A broker on a staged machine, with the topic `jobs` and its queue `mail`.
struct Days {
    broker: Broker,
    folder: TempDir,
    passed: u64,
}

impl Days {
    fn start(topic_options: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let broker = Self::start_broker(&folder);
        run(&broker, "topic create witness --partitions 1").good();
        run(&broker, &format!("topic create jobs --partitions 1 {topic_options}")).good();
        run(&broker, "queue create mail --topic jobs").good();
        Self { broker, folder, passed: 0 }
    }

    fn start_broker(folder: &TempDir) -> Broker {
        Self::start_broker_with(folder, &[])
    }

    fn start_broker_with(folder: &TempDir, more: &[&str]) -> Broker {
        let settings = ["groups.offsets_partitions=2", "storage.retention_check_interval_ms=100"];
        let settings = [&settings, more].concat();
        let machine = [("STAGED_MACHINE", folder.path().to_str().unwrap())];
        Broker::start_set(&folder.path().join("data"), &settings, &machine)
    }

    fn publish(&self, options: &str, lines: &str) {
        let line = format!("produce jobs --key-separator : {options}");
        self.broker.run_with(&line.split_whitespace().collect::<Vec<_>>(), lines.as_bytes()).good();
    }

    fn skip(&mut self, days: u64) {
        self.passed += days;
        let mut clock = File::options();
        let clock =
            clock.create(true).append(true).open(self.folder.path().join("skipped-seconds"));
        clock.unwrap().set_len(self.passed * 24 * 60 * 60).unwrap();
    }

    /// Skips eight days, and waits for a whole round of the default retention.
    fn pass_retention(&mut self) {
        // The second record goes in a later round than the first.
        for _ in 0..2 {
            self.broker.run_with(&["produce", "witness"], b"old\n").good();
            self.skip(8);
            self.await_records("witness", "");
        }
    }

    fn records(&self, topic: &str) -> String {
        run(&self.broker, &format!("consume {topic}")).good().stdout
    }

    fn await_records(&self, topic: &str, expected: &str) {
        until_blocking(&format!("{expected:?} in {topic}"), || self.records(topic) == expected);
    }

    fn await_metric(&self, start: &str) {
        until_blocking(start, || self.broker.get("/metrics").1.contains(start));
    }
}

#[test]
fn default_retention_waits_for_jobs_and_dead_letters() {
    let mut days = Days::start("");
    days.publish("", "a:dead\n");
    acknowledge(&days.broker, "reject", &take(&days.broker, 1));
    assert_eq!(letters(&days.broker, 1).len(), 1);
    days.publish("--delay 10d", "b:late\n");
    run(&days.broker, "queue create idle --topic jobs --from end").good();
    days.publish("", "c:last\n");
    days.pass_retention();
    days.await_records("jobs", "late\nlast\n");
    assert_eq!(days.records("dlq.mail"), "dead\n");
    days.await_metric(r#"thalweg_queue_held_bytes{group="mail"}"#);

    assert_eq!(work(&days.broker, 2), "latelast");
    days.await_records("jobs", "last\n");
    run(&days.broker, "queue delete idle --yes").good();
    days.await_records("jobs", "");
}

#[test]
fn protecting_a_topic_deletes_no_job() {
    let mut days = Days::start("--config deletion.protection=true");
    days.publish("", "a:waiting\n");
    days.pass_retention();
    assert_eq!(days.records("jobs"), "waiting\n");
}

#[test]
fn restart_deletes_no_job() {
    let mut days = Days::start("");
    days.publish("", "a:waiting\n");
    days.pass_retention();
    days.broker.kill();
    days.broker = Days::start_broker(&days.folder);
    days.pass_retention();
    assert_eq!(work(&days.broker, 1), "waiting");
}

#[test]
fn start_with_a_longer_retention_deletes_no_job() {
    let mut days = Days::start("");
    days.publish("", "a:waiting\n");
    days.pass_retention();
    assert_eq!(days.broker.stop(), 0);
    days.broker = Days::start_broker_with(&days.folder, &["topic_defaults.retention.ms=8d"]);
    days.broker.run_with(&["produce", "witness"], b"old\n").good();
    days.skip(12);
    days.await_records("witness", "");
    assert_eq!(days.records("jobs"), "waiting\n");
    let described = run(&days.broker, "topic describe witness").good().stdout;
    assert!(described.contains("691200000"), "the longer retention applies: {described}");
}

#[test]
fn abandoned_queue_of_a_client_is_announced_and_released() {
    let mut days = Days::start("");
    run(&days.broker, "queue alter mail --config share.auto.created=true").good();
    days.publish("", "a:waiting\n");
    days.skip(5);
    days.await_metric(r#"thalweg_queue_hold_ends_seconds{group="mail"}"#);
    let check = run(&days.broker, "cluster check --output json").stdout;
    assert!(check.contains("queue-hold-ends"), "{check}");
    assert_eq!(days.records("jobs"), "waiting\n");
    days.skip(3);
    days.await_records("jobs", "");
}

#[test]
fn creation_takes_over_the_queue_of_a_client() {
    let mut days = Days::start("");
    run(&days.broker, "queue alter mail --config share.auto.created=true").good();
    days.publish("", "a:waiting\n");
    let created = json_of(&days.broker, "queue create mail --topic jobs --ordered --if-not-exists");
    assert_eq!(created["ordered"], true);
    days.pass_retention();
    assert_eq!(work(&days.broker, 1), "waiting");
}

#[test]
fn retention_that_was_set_applies_and_refuses_longer_delays() {
    let mut days = Days::start("--config retention.ms=2d");
    let produce = |options: &[&str]| {
        days.broker.run_with(&[&["produce", "jobs"], options].concat(), b"never\n")
    };
    let header = ["--header", "thalweg.deliver.at=2100-01-01T00:00:00Z", "--compression", "zstd"];
    for options in [&["--delay", "2d"][..], &header] {
        produce(options).failed(1, &["delay is too long", "retention.ms"]);
    }
    let http = Http::of(&days.broker);
    let published = http.send("POST", "/v1/topics/jobs/records?delay=3d", b"never").text();
    assert!(published.contains("delay is too long"), "{published}");

    days.publish("", "a:first\n");
    days.publish("--delay 47h", "b:second\n");
    let receipts = json!({ "receipts": [take(&days.broker, 1)[0]["receipt"]] });
    let released = http.json("POST", "/v1/queues/mail/release?delay=3d", &receipts).text();
    assert!(released.contains("would delete the job"), "{released}");
    assert_eq!(days.records("jobs"), "first\nsecond\n");
    days.skip(3);
    days.await_records("jobs", "");
}

#[test]
fn compaction_spares_unfinished_jobs() {
    let days = Days::start("");
    days.publish("", "a:1\na:2\na:3\n");
    run(&days.broker, "topic alter jobs --config cleanup.policy=compact --yes").good();
    run(&days.broker, "topic compact jobs").failed(1, &[r#"queue "mail" from offset 0"#]);
    assert_eq!(days.records("jobs"), "1\n2\n3\n");
    assert_eq!(work(&days.broker, 3), "123");
    run(&days.broker, "topic compact jobs").good();
    assert_eq!(days.records("jobs"), "3\n");
}

#[test]
fn compaction_names_the_queue_that_holds_it_back() {
    let days = Days::start("--config cleanup.policy=compact");
    let status = || run(&days.broker, "topic compact jobs --status --output json").good().json();
    days.publish("", "a:1\na:2\n");
    assert_eq!(work(&days.broker, 2), "12");
    days.publish("", "a:3\n");
    run(&days.broker, "queue create ahead --topic jobs --from end").good();
    let hold = r#"held by queue "mail" from offset 2; finish its jobs, or delete that queue"#;
    run(&days.broker, "topic compact jobs").failed(1, &["partition 0", hold]);
    assert_eq!(status()[0]["hold"], hold);
    let table = run(&days.broker, "topic compact jobs --status").good().stdout;
    assert!(table.contains(hold), "{table}");

    run(&days.broker, "queue delete mail --yes").good();
    run(&days.broker, "topic compact jobs").good();
    assert_eq!(days.records("jobs"), "3\n");
    // Jobs that are compacted already leave no work undone.
    run(&days.broker, "queue create late --topic jobs").good();
    run(&days.broker, "topic compact jobs").good();
    assert!(status()[0]["hold"].is_null());
}

#[test]
fn key_advances_when_compaction_removes_its_failed_record() {
    let mut days = Days::start("--config cleanup.policy=compact");
    run(&days.broker, "queue alter mail --ordered --config share.auto.created=true").good();
    days.publish("", "a:1\na:2\na:3\n");
    acknowledge(&days.broker, "release", &take(&days.broker, 1));
    days.skip(8);
    run(&days.broker, "topic compact jobs").good();
    // The leader may still have the removed records in its memory.
    assert_eq!(days.broker.stop(), 0);
    days.broker = Days::start_broker(&days.folder);
    assert_eq!(work(&days.broker, 1), "3");
    await_lag(&days.broker, 0);
}
