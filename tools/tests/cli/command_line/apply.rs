//! `thalweg topic apply` shows the differences, applies them, and never deletes anything.

use serde_json::{Value, json};

use super::broker;

const FILE: &str = r#"
[[topic]]
name = "orders"
partitions = 4
config.retention.ms = "7d"

[[topic]]
name = "events"
partitions = 2
config."cleanup.policy" = "compact"
"#;

#[test]
fn apply_changes_topics_to_match_the_file() {
    let (folder, broker) = broker();
    let path = folder.path().join("topics.toml");
    let file = path.to_str().unwrap();
    // With a byte-order mark and CR LF, as an editor on Windows saves it.
    let text = format!("\u{FEFF}{}", FILE.replace('\n', "\r\n"));
    std::fs::write(&path, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())
        .unwrap();
    broker.run(&["topic", "create", "events", "other", "-c", "segment.bytes=2MiB"]).good();

    let apply = |more: &[&str]| broker.run(&[&["topic", "apply", file], more].concat());
    let planned = apply(&["--dry-run"]).good();
    assert_eq!(apply(&["--validate"]).good().stdout, planned.stdout);
    assert!(planned.stdout.contains("1 to create, 1 to change, 0 as"), "{planned:?}");
    for text in ["nothing was changed", "new records of a key in topic events may go to another"] {
        assert!(planned.stderr.contains(text), "{planned:?}");
    }
    assert!(!planned.stderr.contains("topic orders"), "{planned:?}");
    apply(&[]).failed(2, &["use --yes"]);
    broker.run(&["topic", "describe", "orders"]).failed(1, &["orders"]);

    let made = apply(&["--yes", "--output", "json"]).good().json();
    assert_eq!(made["applied"], true);
    let first = json!([
        {"key": "partitions", "before": null, "after": "4"},
        {"key": "retention.ms", "before": null, "after": "604800000"},
    ]);
    assert_eq!((&made["topics"][0]["new"], &made["topics"][0]["settings"]), (&true.into(), &first));
    let events = broker.run(&["topic", "describe", "events", "--output", "json"]).good().json();
    let setting = |key: &str| -> Value {
        let configs = events["configs"].as_array().unwrap();
        configs.iter().find(|it| it["key"] == key).unwrap()["value"].clone()
    };
    assert_eq!(events["partitions"].as_array().unwrap().len(), 2);
    assert_eq!(setting("cleanup.policy"), "compact");
    assert_eq!(setting("segment.bytes"), "2097152", "the file does not name it");
    assert!(apply(&[]).good().stdout.contains("nothing to change"));

    std::fs::write(&path, FILE.replace("= 4", "= 8").replace("= 2", "= 1")).unwrap();
    apply(&["--yes"]).failed(1, &["events has 2 partitions", "says 1", "nothing was changed"]);
    let orders = broker.run(&["topic", "describe", "orders", "--output", "json"]).good().json();
    assert_eq!(orders["partitions"].as_array().unwrap().len(), 4, "one refusal is for all");
}

const QUEUES: &str = r#"
[[topic]]
name = "mails"

[[queue]]
name = "mailers"
topics = ["mails"]
from = "end"
ordered = true
lock = "2min"
config.share.retry.backoff.max.ms = "1h"
"#;

#[test]
fn apply_creates_and_changes_queues() {
    let (_folder, broker) = broker();
    let apply = |file: &str, option: &str| {
        broker.run_with(&["topic", "apply", "-", option], file.as_bytes())
    };
    let described = || broker.run(&["queue", "describe", "mailers"]);
    let planned = apply(QUEUES, "--dry-run").good().stdout;
    assert!(planned.contains("1 queue to create") && planned.contains("dlq.mailers"), "{planned}");
    described().failed(1, &["no queue"]);

    for (impossible, cause) in [
        (QUEUES.replace("[\"mails\"]", "[\"males\"]"), "males"),
        (format!("{QUEUES}dead_letter_topic = \"mails\""), "it is a topic of the queue"),
        (
            format!(
                "{QUEUES}[[topic]]\nname = \"dlq.mailers\"\nconfig.cleanup.policy = \"compact\""
            ),
            "compacted",
        ),
    ] {
        apply(&impossible, "--yes").failed(1, &["queue mailers: ", cause, "nothing was changed"]);
    }
    broker.run(&["topic", "describe", "mails"]).failed(1, &["mails"]);

    assert!(apply(QUEUES, "--yes").good().stdout.contains("created queue mailers"));
    assert!(described().good().stdout.contains("lock 2min"));
    assert!(apply(QUEUES, "--yes").good().stdout.contains("nothing to change"));

    // The start applies only to an added topic, so the job in the first topic stays.
    broker.run_with(&["produce", "mails"], b"welcome\n").good();
    let changed = QUEUES.replace("2min", "5min").replace("mails", "letters");
    let applied = apply(&changed, "--yes").good();
    assert!(applied.stderr.contains("also reads topic mails"), "{applied:?}");
    assert!(described().good().stdout.contains("lock 5min"));
    let queue = broker.run(&["queue", "describe", "mailers", "--output", "json"]).good().json();
    assert_eq!(queue["lag_records"], 1, "{queue}");
    assert!(apply(&changed, "--yes").good().stdout.contains("nothing to change"));
}
