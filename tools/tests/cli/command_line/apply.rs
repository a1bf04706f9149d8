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
