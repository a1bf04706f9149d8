//! Breaks one thing of a single broker, and reads every view of the list of problems.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::Path;

use serde_json::Value;
use thalweg_harness::{Broker, until_blocking};

use super::html::text;
use super::{Http, line, publish_numbers, started};
use crate::cli::access::Secured;

const MIRROR: &str = "topic create copy -c mirror.source=a/copy -c mirror.first.epoch=1";

fn find(list: &Value, code: &str) -> Option<Value> {
    list.as_array().unwrap().iter().find(|entry| entry["code"] == code).cloned()
}

/// Waits until each view shows the entry in `list`, and returns it. The entry must not keep the
/// broker from being stopped.
fn shown_everywhere(broker: &Broker, list: &str, code: &str) -> Value {
    let http = Http::of(broker);
    let json = |command: &str| line(broker, &format!("{command} --output json")).json();
    let entry =
        until_blocking("the check has the entry", || find(&json("cluster check")[list], code));
    let remedy = entry["remedy"].as_str().unwrap();
    let top = "top --once --interval 100ms";
    for view in [json("cluster status"), json(top), http.get("/v1/cluster").good().json()] {
        assert_eq!(find(&view[list], code).unwrap()["remedy"], remedy, "{view}");
    }
    for command in ["cluster check", "cluster status", top] {
        let ran = line(broker, command);
        assert!(ran.stdout.contains(remedy) && !ran.stdout.contains("is healthy"), "{ran:?}");
    }
    assert_eq!(line(broker, "cluster check").code, i32::from(list == "problems"));
    let overview = until_blocking("the first page has the entry", || {
        Some(http.get("/").good().text()).filter(|it| it.contains(&format!("data-code=\"{code}\"")))
    });
    assert!(!text(&overview, "verdict").contains("is healthy"), "{overview}");
    line(broker, "cluster check --stop 1").good();
    assert_eq!(broker.get("/can-stop").0, 200);
    entry
}

/// Damages the first batch of each log of a topic.
pub fn damage(data: &Path, topic: &str) {
    let mut damaged = 0;
    for folder in fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path()) {
        let metadata = fs::read(folder.join("partition.metadata")).unwrap_or_default();
        let log = folder.join("00000000000000000000.log");
        let has_records = fs::metadata(&log).is_ok_and(|file| file.len() > 0);
        if has_records && String::from_utf8_lossy(&metadata).contains(topic) {
            let file = OpenOptions::new().write(true).open(log).unwrap();
            file.write_all_at(b"rot", 64).unwrap();
            damaged += 1;
        }
    }
    assert!(damaged > 0, "{topic} has no log with records");
}

#[test]
#[ignore = "slow: restarts a broker"]
fn lost_records_are_listed_until_they_are_deleted() {
    let (folder, mut broker, _) = started();
    for _ in 0..3 {
        publish_numbers(&broker, 10);
    }
    assert_eq!(line(&broker, "cluster check").good().stdout, "the cluster is healthy\n");
    assert_eq!(broker.stop(), 0);
    damage(&folder.path().join("data"), "events");
    let broker = broker.restart();
    line(&broker, "consume events --from beginning").failed(1, &[]);

    let entry = shown_everywhere(&broker, "problems", "records-lost");
    assert!(entry["message"].as_str().unwrap().contains("events:0"), "{entry}");
    assert!(entry["broker"] == 1 && entry["topics"][0] == "events", "{entry}");
    let topics = text(&Http::of(&broker).get("/topics").good().text(), "topics");
    assert!(topics.contains("records lost") && !topics.contains("in sync"), "{topics}");

    line(&broker, "topic delete-records events --before 30 --yes").good();
    line(&broker, "cluster check --wait --timeout 1m").good();
}

#[test]
#[ignore = "slow: restarts a broker"]
fn shard_and_registry_that_do_not_load_are_listed() {
    let (folder, mut broker, http) = started();
    publish_numbers(&broker, 3);
    for (target, kind) in [("--to-earliest", "int"), ("--to-latest", "long")] {
        line(&broker, &format!("group reset billing --topic events {target} --execute")).good();
        let schema = serde_json::json!({ "schema": format!("\"{kind}\"") });
        http.json("POST", &format!("/registry/subjects/{kind}/versions"), &schema).good();
    }
    assert_eq!(broker.stop(), 0);
    for topic in ["__consumer_offsets", "_schemas"] {
        damage(&folder.path().join("data"), topic);
    }
    let broker = broker.restart();
    line(&broker, "schema list --timeout 2s").failed(1, &[]);
    shown_everywhere(&broker, "problems", "registry-not-loaded");
    shown_everywhere(&broker, "problems", "shard-not-loaded");
    broker.metrics_until("the alert has its figure", |now| {
        now.sum("thalweg_registry_load_failed", "") > 0.5
    });
}

#[test]
#[ignore = "slow: reads every view"]
fn faults_of_a_taken_over_registry_are_listed_without_a_call() {
    let (_folder, broker, _) = started();
    line(&broker, "topic create _schemas --partitions 1 -c cleanup.policy=compact").good();
    // The id 2 has two spellings of one schema, which is no fault.
    let schemas = [(1, r#""int""#), (1, r#""long""#), (2, r#""int""#), (2, r#"{"type":"int"}"#)];
    for (version, (id, schema)) in (1..).zip(schemas) {
        let key = serde_json::json!({ "keytype": "SCHEMA", "subject": "s", "version": version });
        let value = serde_json::json!({ "id": id, "schema": schema }).to_string();
        broker
            .run_with(&["produce", "_schemas", "--key", &key.to_string()], value.as_bytes())
            .good();
    }
    line(&broker, "topic alter _schemas --config schema.registry=true").good();
    let entry = shown_everywhere(&broker, "warnings", "registry-faults");
    assert!(entry["message"].as_str().unwrap().contains("1 fault"), "{entry}");
    broker.metrics_until("the alert has its figure", |now| {
        now.sum("thalweg_registry_faults", "") > 0.5
    });
}

#[test]
#[ignore = "slow: restarts a broker"]
fn failing_compaction_is_listed() {
    let (folder, mut broker, _) = started();
    line(&broker, "topic create prices --partitions 1 -c cleanup.policy=compact").good();
    for _ in 0..3 {
        broker.run_with(&["produce", "prices", "--key", "apple"], b"1\n").good();
    }
    assert_eq!(broker.stop(), 0);
    damage(&folder.path().join("data"), "prices");
    let broker = broker.restart();
    line(&broker, "topic compact prices").failed(1, &[]);
    let checked = line(&broker, "cluster check --output json").json();
    assert_eq!(find(&checked["warnings"], "compaction-fails").unwrap()["topics"][0], "prices");
}

#[test]
#[ignore = "slow: waits for the check of the store"]
fn missing_store_is_listed_and_marks_its_topics() {
    let folder = tempfile::tempdir().unwrap();
    let store = folder.path().join("store");
    fs::create_dir(&store).unwrap();
    let url = format!("tiering.url=file://{}", store.display());
    let settings = [&url, "tiering.upload_delay_ms=100ms", "tiering.interval_ms=100ms"];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    line(&broker, "topic create events --partitions 1 -c remote.storage.enable=true").good();
    publish_numbers(&broker, 3);
    until_blocking("the records are in the store", || {
        let topic = line(&broker, "topic describe events --output json").good().json();
        topic["partitions"][0]["saved_end"] == 3
    });
    fs::rename(&store, folder.path().join("unmounted")).unwrap();
    publish_numbers(&broker, 3);

    shown_everywhere(&broker, "warnings", "store-unusable");
    let http = Http::of(&broker);
    let topics = text(&http.get("/topics").good().text(), "topics");
    assert!(topics.contains("tiered") && topics.contains("store unusable"), "{topics}");
    let topic = http.get("/topics/events?tab=settings").good().text();
    assert!(text(&topic, "topic-problems").contains("cannot upload"), "{topic}");
}

#[test]
#[ignore = "slow: runs a dozen commands"]
fn mirror_without_a_copier_is_listed_and_marked() {
    let (_folder, broker, http) = started();
    line(&broker, MIRROR).good();
    assert_eq!(shown_everywhere(&broker, "warnings", "mirror-unattended")["topics"][0], "copy");
    let topics = text(&http.get("/topics?q=copy").good().text(), "topics");
    assert!(topics.contains("mirror unattended") && !topics.contains("in sync"), "{topics}");
}

#[test]
fn user_who_may_not_see_a_mirror_is_not_told_healthy() {
    let secured = Secured::start();
    secured.run(MIRROR).good();
    secured.add("watcher", "--read events");
    secured.run("acl add watcher describe --cluster").good();
    let checked = secured.run_as("watcher", "cluster check").good().stdout;
    assert!(checked.contains("cannot check 1 mirror that you may not see"), "{checked}");
    assert!(!checked.contains("healthy") && !checked.contains("copy"), "{checked}");
}

#[test]
#[ignore = "slow: sends refused records for a minute"]
fn lasting_refusals_of_records_are_listed() {
    let (_folder, broker, _) = started();
    line(&broker, "topic alter events --config max.message.bytes=200").good();
    line(&broker, "topic create prices --partitions 1 -c cleanup.policy=compact").good();
    let large = "x".repeat(500);
    let publish = |topic: &str| broker.run_with(&["produce", topic], large.as_bytes());
    until_blocking("the refusals have lasted", || {
        publish("prices").failed(1, &["no key"]);
        publish("events").failed(1, &["max.message.bytes"]);
        line(&broker, "cluster check").good().stdout.contains("keeps refusing")
    });

    let entry = shown_everywhere(&broker, "warnings", "writes-refused");
    let message = entry["message"].as_str().unwrap();
    for fact in ["events:0", "prices:0", "\"thalweg-cli\"", "at most 200", "max.message.bytes"] {
        assert!(message.contains(fact), "{message}");
    }
    line(&broker, "topic alter events --reset max.message.bytes").good();
    publish("events").good();
}
