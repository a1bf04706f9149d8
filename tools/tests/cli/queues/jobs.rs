//! `queue list`, `describe`, `delete`, `jobs`, `retry`, `skip`, `pause` and `resume`.

use serde_json::{Value, json};
use thalweg_harness::{Broker, until_blocking};

use super::{await_lag, broker, json_of, receive, run, started, take, work};
use crate::cli::access::Secured;
use crate::cli::command_line::json_output::check_fields;

/// A time of delivery after the year 9999. In any smaller unit than milliseconds, it has passed.
const FAR: &str = "thalweg.deliver.at=1000000000000000";

/// An ordered queue in which the job at offset 0 blocks two further jobs of key `a`, and the job of
/// key `b` is due in an hour.
pub(super) fn stuck() -> (tempfile::TempDir, Broker) {
    let (folder, broker) = started("--ordered --lock 1h", "");
    let produce = |options: &[&str], lines: &str| {
        let arguments = [&["produce", "jobs", "--key-separator", ":"], options].concat();
        broker.run_with(&arguments, lines.as_bytes()).good();
    };
    produce(&["--header", FAR], "a:a1\n");
    produce(&[], "a:a2\na:a3\n");
    produce(&["--delay", "1h"], "b:b1\n");
    until_blocking("the blocked jobs", || {
        let listing = json_of(&broker, "queue jobs mail");
        listing["unscanned"] == 0 && listing["jobs"][0]["blocked"] == 2
    });
    (folder, broker)
}

/// Each listed job as `POSITION KEY STATE`.
fn listed(broker: &Broker, options: &str) -> Vec<String> {
    let listing = json_of(broker, &format!("queue jobs mail {options}"));
    let describe = |job: &Value| {
        ["job", "key", "state"].map(|field| job[field].as_str().unwrap_or("-")).join(" ")
    };
    listing["jobs"].as_array().unwrap().iter().map(describe).collect()
}

#[test]
fn commands_for_queues_leave_consumer_groups_alone() {
    let (_folder, broker) = started("", "a:1\n");
    run(&broker, "consume jobs --group readers").good();
    let queues = json_of(&broker, "queue list");
    assert_eq!((queues.as_array().unwrap().len(), &queues[0]["group"]), (1, &json!("mail")));
    assert_eq!(json_of(&broker, "queue describe mail")["kind"], "queue");
    for line in [
        "describe NAME",
        "delete NAME --yes",
        "jobs NAME",
        "retry NAME 0/0",
        "skip NAME 0/0",
        "pause NAME",
        "resume NAME",
        "letters NAME",
        "redrive NAME --all",
    ] {
        let refused = |name| run(&broker, &format!("queue {}", line.replace("NAME", name)));
        refused("readers").failed(1, &["readers is a consumer group"]);
        refused("typo").failed(1, &["no queue \"typo\"", "thalweg queue list"]);
    }
    run(&broker, "queue delete mail").failed(2, &["--yes"]);
    assert_eq!(run(&broker, "queue delete mail --yes").good().stdout, "deleted queue mail\n");
    assert!(run(&broker, "queue list").good().stderr.contains("no queues yet"));
    assert_eq!(json_of(&broker, "group list")[0]["group"], "readers");
}

#[test]
fn description_has_attempts_and_lock_also_by_default() {
    let (_folder, broker) = started("", "");
    let described = || run(&broker, "queue describe mail").good().stdout;
    assert!(described().contains("\nattempts 5   lock 30s\n"), "{}", described());
    run(&broker, "queue alter mail --attempts 0 --lock 1h").good();
    assert!(described().contains("\nattempts unlimited   lock 1h\n"), "{}", described());
}

#[test]
fn jobs_are_listed_with_their_keys_and_times() {
    let (_folder, broker) = stuck();
    broker
        .run_with(&["produce", "jobs", "--format", "json"], br#"{"key_base64":"/w==","value":""}"#)
        .good();
    take(&broker, 1);
    let all = ["jobs:0/0 a delayed", "jobs:0/3 b delayed", "jobs:0/4 \u{fffd} locked"];
    assert_eq!(listed(&broker, ""), all);
    assert_eq!(listed(&broker, "--blocking --topic jobs --partition 0"), all[..1]);
    assert_eq!(listed(&broker, "--key b"), all[1..2]);
    assert_eq!(listed(&broker, "--state locked"), all[2..]);
    let listing = json_of(&broker, "queue jobs mail");
    assert_eq!(listing["jobs"][0]["due_at"], 1_000_000_000_000_000_i64);
    assert_eq!(
        (&listing["jobs"][2]["key_base64"], &listing["jobs"][2]["attempts"]),
        (&json!("/w=="), &json!(1))
    );
    check_fields("queue jobs", &listing);

    let table = run(&broker, "queue jobs mail --limit 2").good();
    assert!(table.stdout.contains(" years") && table.stdout.contains("due in 59 min"), "{table:?}");
    assert!(table.stderr.contains("leaves out 1 further job;"), "{table:?}");
    assert!(table.stderr.contains("takes milliseconds"), "{table:?}");
    run(&broker, "queue jobs mail --topic other").failed(1, &["has no topic \"other\""]);
    run(&broker, "queue jobs mail --partition 1").failed(1, &["has no partition 1"]);
    run(&broker, "queue jobs mail --limit 0").failed(2, &["1 to 10,000"]);
}

#[test]
fn keys_are_found_in_small_and_large_batches() {
    let (_folder, broker) = started("", "");
    let delayed = ["produce", "jobs", "--key-separator", ":", "--delay", "1h"];
    let filler = format!("ready:{}\n", "x".repeat(1_000)).repeat(300);
    let long = "k".repeat(2_000);
    broker.run_with(&delayed, b"a:1\nb:2\n").good();
    broker.run_with(&delayed[..4], filler.as_bytes()).good();
    broker.run_with(&delayed, format!("a:3\n{long}:4\n").as_bytes()).good();
    until_blocking("all delayed jobs", || listed(&broker, "").len() == 4);
    // Without key order, only the log has the keys.
    assert_eq!(listed(&broker, "--key a"), ["jobs:0/0 a delayed", "jobs:0/302 a delayed"]);
    let shortened = &json_of(&broker, &format!("queue jobs mail --key {long}"))["jobs"];
    assert_eq!(shortened[0]["key_note"], "the key is shortened from 2,000 bytes");
    assert!(listed(&broker, &format!("--key {long}k")).is_empty());
    run(&broker, "queue skip mail --key a").failed(1, &["may mean jobs:0/0, jobs:0/302"]);
    assert_eq!(listed(&broker, "").len(), 4);
}

#[test]
#[ignore = "slow: restarts a broker"]
fn damaged_job_is_listed_without_its_key() {
    let (folder, broker) = started("--ordered", "");
    let produce =
        ["produce", "jobs", "--key-separator", ":", "--delay", "1h", "--compression", "none"];
    for line in ["a:first\n", "b:to be damaged\n", "c:third\n"] {
        broker.run_with(&produce, line.as_bytes()).good();
    }
    until_blocking("all delayed jobs", || listed(&broker, "").len() == 3);
    // A change saves the entries.
    run(&broker, "queue retry mail 0/0").good();
    let broker = super::with_damage(&folder, broker, "to be damaged");
    assert_eq!(listed(&broker, "--state delayed"), ["jobs:0/1 - delayed", "jobs:0/2 c delayed"]);
    assert!(run(&broker, "queue jobs mail").good().stdout.contains("the record is damaged"));
    run(&broker, "queue skip mail --key b").failed(1, &["may mean jobs:0/1"]);
}

#[test]
fn retry_runs_a_delayed_job_now() {
    let (_folder, broker) = stuck();
    run(&broker, "queue retry mail jobs:0/1").failed(1, &["jobs:0/1 waits for an earlier job"]);
    let retried = run(&broker, "queue retry mail --key a").good().stdout;
    assert_eq!(retried, "job jobs:0/0 is ready now\n");
    assert_eq!(work(&broker, 3), "a1a2a3");
    let partly = run(&broker, "queue retry mail 0/0 0/3 --output json");
    let partly = partly.failed(1, &["jobs:0/0 is finished", "thalweg queue redrive mail"]).json();
    assert_eq!(
        (&partly["fulfilled"], &partly["jobs"][1]["outcome"]),
        (&json!(false), &json!("changed"))
    );
    check_fields("queue retry", &partly);
    assert!(run(&broker, "queue retry mail 0/3").good().stdout.contains("is not delayed"));
    assert_eq!(work(&broker, 1), "b1");
}

#[test]
fn skip_frees_a_key_and_leaves_a_letter() {
    let (_folder, broker) = stuck();
    let skipped = run(&broker, "queue skip mail --key a").good().stdout;
    assert_eq!(skipped, "job jobs:0/0 is skipped, and its dead letter goes to topic dlq.mail\n");
    assert_eq!(take(&broker, 1)[0]["value"], "a2");
    assert!(run(&broker, "queue skip mail 0/0").good().stdout.contains("finished already"));
    run(&broker, "queue skip mail 0/1").failed(1, &["jobs:0/1 is running", "--force"]);
    let dropped = run(&broker, "queue skip mail 0/1 --force --no-dead-letter").good().stdout;
    assert!(dropped.contains("dropped without a dead letter"), "{dropped}");
    assert_eq!(work(&broker, 1), "a3");
    assert_eq!(broker.records("dlq.mail"), 1);

    // The time of delivery does not hold the job back again.
    run(&broker, "queue redrive mail --all").good();
    assert_eq!(work(&broker, 1), "a1");
}

#[test]
fn wrong_skip_changes_no_job() {
    let (_folder, broker) = stuck();
    for (line, code, text) in [
        ("", 2, "<JOB>"),
        ("0/0 --key a", 2, "cannot be used with"),
        ("0/0 17", 2, "such as mails:0/17"),
        ("0/0 other:0/0", 1, "has no topic \"other\""),
        ("0/0 1/0", 1, "has no partition 1 in topic jobs"),
        ("0/99", 1, "jobs:0/99 is not in the log"),
        ("0/9223372036854775807", 1, "is not in the log"),
        ("--key c", 1, "no locked, delayed or blocking job with key \"c\""),
    ] {
        run(&broker, &format!("queue skip mail {line}")).failed(code, &[text]);
    }
    run(&broker, "queue alter mail --no-dead-letters --topic more --create-topics").good();
    run(&broker, "queue skip mail jobs:0/0").failed(1, &["would be dropped", "--no-dead-letter"]);
    run(&broker, "queue skip mail 0/0 --no-dead-letter").failed(2, &["expected a topic"]);
    assert_eq!(listed(&broker, ""), ["jobs:0/0 a delayed", "jobs:0/3 b delayed"]);
    run(&broker, "queue skip mail 0/0 --topic jobs --no-dead-letter").good();
    assert_eq!(work(&broker, 2), "a2a3");
}

#[test]
fn end_of_key_order_frees_a_blocked_key() {
    let (_folder, broker) = stuck();
    run(&broker, "queue alter mail --unordered").good();
    broker.run_with(&["produce", "jobs", "--key", "a"], b"a4\n").good();
    let mut values: Vec<_> = take(&broker, 3).iter().map(|job| job["value"].to_string()).collect();
    values.sort();
    assert_eq!(values, [r#""a2""#, r#""a3""#, r#""a4""#]);
}

#[test]
fn paused_queue_delivers_nothing_until_it_is_resumed() {
    let (_folder, broker) = started("--lock 1h", "a:1\n");
    let running = take(&broker, 1);
    let paused = json_of(&broker, "queue pause mail");
    assert_eq!(paused, json!({ "group": "mail", "paused": true }));
    check_fields("queue pause", &paused);
    broker.run_with(&["produce", "jobs"], b"2\n").good();
    assert_eq!(receive(&broker, "wait=200ms"), [] as [Value; 0]);
    super::acknowledge(&broker, "accept", &running);
    await_lag(&broker, 1);
    assert!(run(&broker, "queue jobs mail").good().stderr.contains("the queue is paused"));
    let altered = run(&broker, "queue alter mail --attempts 2").good().stdout;
    assert!(altered.ends_with("paused        until `thalweg queue resume mail`\n"), "{altered}");
    for _ in 0..2 {
        assert_eq!(run(&broker, "queue resume mail").good().stdout, "resumed queue mail\n");
    }
    assert_eq!(work(&broker, 1), "2");
}

#[test]
#[ignore = "slow: waits for a broker that is down"]
fn partitions_without_an_answer_are_named() {
    let (folder, first) = broker();
    run(&first, "queue create mail --topic jobs --create-topics").good();
    let join = format!("join={}", first.address);
    let mut second = Broker::start_set(&folder.path().join("second"), &[&join], &[]);
    run(&first, "topic create far --partitions 1 --replication-factor 1").good();
    run(&first, "cluster move far --to 2 --wait").good();
    run(&first, "queue alter mail --topic far").good();
    first.run_with(&["produce", "jobs", "--partition", "0", "--delay", "1h"], b"1\n").good();
    run(&first, "queue pause mail").good();
    second.kill();
    let listing = run(&first, "queue jobs mail --timeout 3s").failed(1, &["jobs in far:0"]);
    assert!(listing.stdout.contains("jobs:0/0"), "{listing:?}");
    run(&first, "queue resume mail --timeout 3s").failed(1, &["is resumed, but", "far:0"]);
}

#[test]
fn daily_work_needs_rights_and_names_hidden_topics() {
    let secured = Secured::start();
    secured.run("queue create mail --topic jobs --topic secret --create-topics").good();
    secured.run("produce jobs --partition 0 --key a --delay 1h").good();
    secured.add("worker", "--read jobs --group mail");
    secured.add("reader", "--read jobs");
    let listing = secured.run_as("worker", "queue jobs mail").good();
    assert!(listing.stdout.contains("jobs:0/0"), "{listing:?}");
    assert!(listing.stderr.contains("leaves out 1 topic"), "{listing:?}");
    for line in ["jobs mail", "retry mail jobs:0/0", "skip mail jobs:0/0", "redrive mail --all"] {
        secured.run_as("reader", &format!("queue {line}")).failed(1, &["lacks the right"]);
    }
    secured.run_as("worker", "queue pause mail").failed(1, &["lacks the right"]);
    let retried = secured.run_as("worker", "queue retry mail --key a").good();
    assert!(retried.stderr.contains("leaves out 1 topic"), "{retried:?}");
}
