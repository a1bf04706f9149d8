//! Bad input, and sources that contradict their mirrors. Each message names the cause, and other
//! topics go on.

use serde_json::json;
use thalweg_harness::until_blocking;

use super::{Pair, json, produce, records, run, with_orders};

#[test]
fn bad_options_name_the_next_step() {
    let pair = Pair::start();
    let target = &pair.target;
    run(target, "migrate --once").failed(2, &["--from"]);
    run(target, "migrate promote --all").failed(2, &["--from", "--force"]);
    run(target, &format!("migrate --from {}", target.address)).failed(1, &["source is the target"]);
    pair.migrate("--config retention.mss=1").failed(2, &["retention.ms"]);
    pair.migrate("--config mirror.source=x").failed(2, &["the copier sets"]);
    pair.migrate("--topic *").failed(2, &["regular expression"]);
    pair.migrate("--rate 20").failed(2, &["20MiB"]);
    run(target, "topic create own").good();
    run(target, "migrate status own").failed(1, &["no mirror"]);
    run(target, "migrate promote own --force --yes").failed(1, &["no mirror"]);
    run(target, "migrate promote owl --force --yes").failed(1, &["no mirror", "migrate status"]);
}

#[test]
fn pattern_without_a_topic_is_named() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1").good();
    for mode in ["--dry-run", "--once"] {
        let notes = pair.migrate(&format!("{mode} --topic order --topic order.")).good().stderr;
        assert!(notes.contains("--topic order matches no topic"), "{notes}");
        assert_eq!(notes.matches("matches no topic").count(), 1, "{notes}");
    }
}

#[test]
fn existing_topic_is_left_alone() {
    let pair = Pair::start();
    for (broker, topic) in
        [(&pair.source, "orders"), (&pair.source, "users"), (&pair.target, "users")]
    {
        run(broker, &format!("topic create {topic} -p 1")).good();
    }
    produce(&pair.source, "orders", "1\n").good();
    produce(&pair.source, "users", "2\n").good();
    pair.migrate("--once").failed(1, &["topic users is not copied", "no mirror", "--exclude"]);
    assert_eq!((pair.target.records("orders"), pair.target.records("users")), (1, 0));
    pair.migrate("verify").failed(1, &["topic users"]);
    pair.migrate("verify --exclude users").good();
}

/// Mirrors two topics, and deletes one of them in the source.
fn with_deleted_topic(versions: &str) -> Pair {
    let pair = Pair::start();
    for topic in ["orders", "users"] {
        run(&pair.source, &format!("topic create {topic} -p 1")).good();
        produce(&pair.source, topic, "1\n2\n").good();
    }
    pair.migrate(&format!("--once {versions}")).good();
    run(&pair.source, "topic delete orders --yes").good();
    produce(&pair.source, "users", "3\n").good();
    pair
}

#[track_caller]
fn assert_stops(pair: &Pair, versions: &str, state: &str, cause: &str) {
    let ran =
        pair.migrate(&format!("--once {versions}")).failed(1, &["topic orders is not copied"]);
    assert!(ran.stdout.contains(cause) && ran.stdout.contains("promote --force"), "{ran:?}");
    assert_eq!(json(&pair.target, "migrate status orders")["topics"][0]["state"], state);
    assert_eq!((pair.target.records("orders"), pair.target.records("users")), (2, 3));
}

#[test]
fn topic_that_is_gone_or_created_again_stops() {
    let pair = with_deleted_topic("");
    assert_stops(&pair, "", "gone", "no longer has this topic");
    run(&pair.source, "topic create orders -p 1").good();
    produce(&pair.source, "orders", "a\nb\nc\n").good();
    assert_stops(&pair, "", "recreated", "created again");
    pair.migrate("promote orders --yes").failed(1, &["nothing was promoted", "created again"]);
    run(&pair.target, "topic delete orders --yes").good();
    pair.migrate("--once").good();
    assert_eq!(records(&pair.target, "orders"), records(&pair.source, "orders"));
}

#[test]
fn other_history_is_found_without_topic_ids() {
    let versions = "--from-oldest-versions";
    let pair = with_deleted_topic(versions);
    run(&pair.source, "topic create orders -p 1").good();
    assert_stops(&pair, versions, "diverged", "the source ends at offset 0");
    produce(&pair.source, "orders", "a\n").good();
    produce(&pair.source, "orders", "b\nc\n").good();
    assert_stops(&pair, versions, "diverged", "another record at offset 0");
    run(&pair.source, "topic delete-records orders --before end --yes").good();
    assert_stops(&pair, versions, "diverged", "an earlier copier");
}

#[test]
fn rescue_begins_where_the_histories_differ() {
    let pair = with_deleted_topic("--from-oldest-versions");
    run(&pair.source, "topic create orders -p 1").good();
    produce(&pair.source, "orders", "a\n").good();
    run(&pair.target, "migrate promote orders --force --yes").good();
    pair.migrate("verify --topic orders").failed(1, &["from offset 0 on", "migrate rescue orders"]);
    pair.migrate("rescue orders --yes").failed(1, &["the logs differ from offset 0"]);
    pair.migrate("rescue orders --yes --force").failed(0, &["the logs differ from offset 0"]);
    produce(&pair.source, "orders", "b\nc\n").good();
    pair.migrate("rescue orders --yes").good();
    until_blocking("each record is rescued once", || {
        run(&pair.target, "consume orders").good().stdout == "1\n2\na\nb\nc\n"
    });
    pair.migrate("verify --topic orders").good();
}

#[test]
fn verify_names_every_diverged_topic() {
    let pair = with_deleted_topic("--from-oldest-versions");
    run(&pair.source, "topic delete users --yes").good();
    for (topic, lines) in [("orders", "a\n"), ("users", "a\nb\nc\n")] {
        run(&pair.source, &format!("topic create {topic} -p 1")).good();
        produce(&pair.source, topic, lines).good();
    }
    run(&pair.target, "migrate promote --all --force --yes").good();
    let ran = pair.migrate("verify").failed(1, &["the clusters differ"]);
    assert_eq!(ran.stdout.matches("from offset 0 on").count(), 2, "{ran:?}");
}

#[test]
fn deletion_within_an_uncopied_batch_is_counted() {
    let pair = with_orders();
    pair.migrate("--once").good();
    produce(&pair.source, "orders", "3\n4\n5\n").good();
    run(&pair.source, "topic delete-records orders --before 5 --yes").good();
    let ran = pair.migrate("--once").good();
    assert!(ran.stdout.contains("deleted 2 offsets"), "{ran:?}");
}

#[test]
fn records_that_are_deleted_before_their_copy_are_counted() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1").good();
    produce(&pair.source, "orders", "0\n").good();
    pair.migrate("--once").good();
    produce(&pair.source, "orders", "1\n2\n").good();
    run(&pair.source, "topic delete-records orders --before end --yes").good();
    produce(&pair.source, "orders", "3\n").good();
    let ran = pair.migrate("--once").good();
    assert!(ran.stdout.contains("deleted 2 offsets"), "{ran:?}");
    let partition = json(&pair.target, "topic describe orders")["partitions"][0].take();
    assert_eq!((&partition["log_start"], &partition["log_end"]), (&json!(3), &json!(4)));
}

#[test]
#[ignore = "slow: waits for compaction"]
fn expired_tombstone_is_found_by_its_key() {
    let pair = Pair::start();
    let source = &pair.source;
    run(source, "topic create users -p 1 -c cleanup.policy=compact -c delete.retention.ms=1")
        .good();
    produce(source, "users --key-separator :", "ann:1\nbob:2\n").good();
    pair.migrate("--once").good();
    produce(source, "users --format key", "ann\n").good();
    until_blocking("the tombstone has expired", || {
        produce(source, "users --key-separator :", "cat:3\n").good();
        run(source, "topic compact users").good();
        !records(source, "users").concat().contains("\"ann\"")
    });
    pair.migrate("--once").failed(1, &["key \"ann\""]);
    assert_eq!(json(&pair.target, "migrate status")["topics"][0]["state"], "unverified");
    pair.migrate("verify").failed(1, &["key \"ann\" at offset 0"]);
    pair.migrate("promote users --yes").failed(1, &["nothing was promoted", "key \"ann\""]);
    pair.migrate("--once").failed(1, &["key \"ann\""]);
    let warning = ["topic users may differ", "key \"ann\""];
    run(&pair.target, "migrate promote users --force --yes").failed(0, &warning);
}

#[test]
fn copying_continues_after_a_restore_at_the_source() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1 --config trash.ms=1d").good();
    produce(&pair.source, "orders", "1\n2\n").good();
    pair.migrate("--once").good();
    run(&pair.source, "topic delete orders --yes").good();
    pair.migrate("--once").failed(1, &["topic orders is not copied"]);
    run(&pair.source, "trash restore orders").good();
    produce(&pair.source, "orders", "3\n").good();
    pair.migrate("--once").good();
    assert_eq!(records(&pair.target, "orders"), records(&pair.source, "orders"));
}
