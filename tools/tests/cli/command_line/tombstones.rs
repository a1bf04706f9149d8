//! A tombstone reaches every partition that has its key, or its command fails.

use std::collections::BTreeMap;
use std::ops::Range;

use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran};

use super::broker;
use crate::cli::access::Secured;

fn feed(broker: &Broker, line: &str, input: &str) -> Ran {
    let words: Vec<_> = line.split(' ').chain(["--timeout", "1m"]).collect();
    broker.run_with(&words, input.as_bytes())
}

fn lines(keys: Range<usize>, suffix: &str) -> String {
    keys.map(|key| format!("user-{key}{suffix}\n")).collect::<Vec<_>>().concat()
}

/// A table of four partitions, of which the first two have all keys.
fn create(broker: &Broker, keys: usize) {
    feed(broker, "topic create users -p 4 -c cleanup.policy=compact", "").good();
    for partition in 0..2 {
        let produce = format!("produce users --key-separator : --partition {partition}");
        feed(broker, &produce, &lines(0..keys, ":private")).good();
    }
}

/// Each partition and key whose last record has a value, as `0/user-1`.
fn live(broker: &Broker) -> Vec<String> {
    let records = feed(broker, "consume users --format %p/%k=%v", "").good().stdout;
    let last: BTreeMap<_, _> = records.lines().filter_map(|line| line.split_once('=')).collect();
    last.into_iter().filter(|(_, value)| !value.is_empty()).map(|(key, _)| key.into()).collect()
}

#[test]
fn tombstones_of_all_tools_reach_all_partitions() {
    let (_folder, broker) = broker();
    create(&broker, 11);
    let http = Http::of(&broker);
    let ran = feed(&broker, "produce users --format key", &lines(0..3, "")).good();
    assert!(!ran.stderr.contains("warning"), "{ran:?}");
    feed(&broker, "produce users --format key --transaction erase", &lines(3..6, "")).good();
    feed(&broker, "produce users --format json", r#"{"key":"user-6","value":null}"#).good();
    let path = "/v1/topics/users/records?format=key&lines=true";
    http.post(path, "text/plain", lines(7..9, "")).good();
    let form = http.form("/topics/users/publish", &[("key", "user-9"), ("tombstone", "on")]);
    assert_eq!(form.status, 303);
    assert_eq!(live(&broker), ["0/user-10", "1/user-10"]);
}

/// Searching for each of these keys would take minutes. They fill several chunks of the input.
#[test]
fn many_tombstones_read_the_topic_once() {
    const KEYS: usize = 30_000;
    let (_folder, broker) = broker();
    create(&broker, KEYS);
    feed(&broker, "produce users --format key", &lines(1..KEYS, "")).good();
    assert_eq!(live(&broker), ["0/user-0", "1/user-0"]);
    let untouched = feed(&broker, "consume users --partition 3", "").good().stdout;
    assert!(untouched.lines().count() < KEYS / 3, "tombstones went to needless partitions");
}

#[test]
fn named_partition_is_the_only_one_and_must_have_the_key() {
    let (_folder, broker) = broker();
    create(&broker, 1);
    let erase = |partition| {
        feed(&broker, &format!("produce users --format key --partition {partition}"), "user-0")
    };
    erase(2).failed(1, &["misses the key in users:0, users:1"]);
    let unknown_first = lines(1..30, "") + "user-0";
    feed(&broker, "produce users --format key --partition 2", &unknown_first)
        .failed(1, &["line 30", "misses the key in users:0, users:1"]);
    assert!(erase(0).good().stderr.contains("misses the key in users:1"));
    assert_eq!(live(&broker), ["1/user-0"]);
}

#[test]
fn tombstone_fails_if_its_key_cannot_be_looked_up() {
    let secured = Secured::start();
    secured.run("topic create users -p 2 -c cleanup.policy=compact").good();
    secured.run("topic create plain -p 2").good();
    secured.run("produce users --key user-0").good();
    secured.add("ada", "--write users --write plain");
    secured.write("keys", "user-0\n");
    let erase =
        |target| secured.run_as("ada", &format!("produce {target} --format key --file keys"));
    erase("users").failed(1, &["cannot find the key", "right to read", "nothing was sent"]);
    erase("users --partition 0").good();
    erase("plain").good();
    // This user may not even describe the settings.
    secured.run("acl add ada describe-configs --topic plain --deny").good();
    erase("plain").good();
}

#[test]
fn tombstones_reach_all_partitions_without_compaction() {
    let (_folder, broker) = broker();
    feed(&broker, "topic create users -p 4", "").good();
    feed(&broker, "produce users --key-separator : --partition 0", &lines(0..9, ":private")).good();
    feed(&broker, "produce users --format key", &lines(0..9, "")).good();
    assert_eq!(live(&broker), [""; 0]);
}

#[test]
fn value_that_would_leave_the_old_value_needs_yes() {
    let (_folder, broker) = broker();
    create(&broker, 3);
    let produce = "produce users --key-separator :";
    feed(&broker, produce, "new:1\nnew:2\n").good();
    feed(&broker, produce, "user-0:new").failed(1, &["old value", "send a tombstone", "--yes"]);
    feed(&broker, &format!("{produce} --yes"), "user-0:new").good();
    feed(&broker, &format!("{produce} --partition 0"), "user-1:new").good();
    let moved = "{\"key\":\"user-2\",\"value\":null}\n{\"key\":\"user-2\",\"value\":\"new\"}";
    feed(&broker, "produce users --format json", moved).good();
    assert_eq!(live(&broker).iter().filter(|key| key.ends_with("user-2")).count(), 1);
    feed(&broker, produce, "user-2:newer").good();
}

#[test]
fn republished_tombstone_reaches_its_key_and_a_value_needs_yes() {
    let (_folder, broker) = broker();
    create(&broker, 1);
    feed(&broker, "topic create erasures -p 4", "").good();
    feed(&broker, "produce erasures --format key --partition 3", "user-0").good();
    feed(&broker, "republish erasures 3/0 --to users", "").good();
    assert_eq!(live(&broker), [""; 0]);

    feed(&broker, "republish users 0/0 --to users", "").failed(1, &["would override", "--yes"]);
    assert_eq!(live(&broker), [""; 0]);
    feed(&broker, "republish users 0/0 --to users --yes", "").good();
    assert_eq!(live(&broker), ["0/user-0"]);
}
