//! A terminal gets readable records. A pipe gets their bytes, and its user a note about that.

use std::path::Path;

use serde_json::json;
use thalweg_harness::{built, program};

use super::{Site, order};
use crate::cli::screen::terminal::Terminal;

const PLACED_MS: &str = "1517443200000";

fn site_with_an_order() -> Site {
    let site = Site::start();
    site.run("topic create orders plain -p 1 -c retention.ms=7d").good();
    let placed =
        json!({"name": "placed", "type": {"type": "long", "logicalType": "timestamp-millis"}});
    site.add("orders-value", &order(&[placed])).good();
    let record = format!(r#"{{"id":4711,"placed":{PLACED_MS}}}"#);
    site.run_with("produce orders --value-schema orders-value --key k", &record).good();
    site.run_with("produce plain", "text").good();
    site
}

/// The text on a terminal after a shell's line that begins with the program.
fn on_terminal(site: &Site, line: &str) -> String {
    let mut shell = program(Path::new("sh"));
    shell.args(["-c", &format!("\"$0\" {line}")]).arg(built("thalweg"));
    Terminal::start(shell.env("THALWEG_BROKER", &site.broker.address)).lines().join(" ")
}

#[test]
fn bytes_in_a_pipe_get_one_note() {
    let site = site_with_an_order();
    site.run_with("produce orders --value-schema orders-value", r#"{"id":1,"placed":0}"#).good();
    for (line, notes) in [
        ("consume orders", 1),
        ("consume orders --group billing", 1),
        ("find orders --key k --format '%o %v'", 1),
        ("consume plain", 0),
        ("consume orders --format json", 0),
        ("consume orders --format %k", 0),
        ("consume orders --encoding base64", 0),
        ("consume orders --schema-registry off", 0),
    ] {
        let shown = on_terminal(&site, &format!("{line} | wc -c"));
        assert_eq!(shown.matches("have a schema").count(), notes, "{line}: {shown}");
    }
    let advised = on_terminal(&site, "consume orders --schema-registry cluster | grep 4711");
    assert!(advised.contains(PLACED_MS) && !advised.contains("note"), "{advised}");
    assert!(!site.run("consume orders").good().stderr.contains("have a schema"));
}

#[test]
fn bytes_for_the_command_of_a_worker_get_one_note() {
    let site = site_with_an_order();
    site.run_with("produce orders --value-schema orders-value", r#"{"id":1,"placed":0}"#).good();
    for (queue, topic, options, notes) in [
        ("bytes", "orders", "--count 2 --jobs 2", 1),
        ("json", "orders", "--count 1 --schema-registry cluster", 0),
        ("quiet", "orders", "--count 1 --schema-registry off", 0),
        ("text", "plain", "--count 1", 0),
    ] {
        site.run(&format!("queue create {queue} --topic {topic}")).good();
        let shown = on_terminal(&site, &format!("work {queue} {options} -- true"));
        assert!(shown.contains(" accepted, 0 failed"), "{queue}: {shown}");
        assert_eq!(shown.matches("have a schema").count(), notes, "{queue}: {shown}");
    }
}

#[test]
fn times_are_readable_only_for_people() {
    let site = site_with_an_order();
    for line in ["consume orders", "find orders --key k"] {
        let shown = on_terminal(&site, line);
        assert!(shown.contains("2018-02-01T") && !shown.contains(PLACED_MS), "{line}: {shown}");
    }
    for line in [
        "consume orders --format json",
        "consume orders --encoding text",
        "find orders --key k --output json",
        "find orders --key k | cat",
    ] {
        assert!(on_terminal(&site, line).contains(PLACED_MS), "{line}");
    }
    assert!(on_terminal(&site, "topic describe orders").contains(" 7d "));
    assert!(site.run("topic describe orders").good().stdout.contains(" 604800000 "));
}

#[test]
fn indented_json_for_a_schema_gets_the_hint_about_jq() {
    let site = Site::with_orders();
    for input in ["{\n  \"id\": 1\n}\n", "[\n  {\"id\": 1}\n]\n"] {
        site.run_with("produce orders --value-schema orders-value", input).failed(1, &["jq -c"]);
    }
}

#[test]
fn records_do_not_command_the_terminal() {
    const VALUE: &str = "\u{1b}[2J\u{9b}2J\rpaid";
    let site = Site::start();
    site.run("topic create plain -p 1").good();
    let record = json!({"key": VALUE, "value": VALUE, "headers": [[VALUE, VALUE]]});
    site.run_with("produce plain --format json", &record.to_string()).good();
    for (line, escape) in [
        ("consume plain", r"\u{1b}[2J\u{9b}2J\rpaid"),
        ("consume plain --group billing", r"\u{1b}[2J\u{9b}2J\rpaid"),
        ("consume plain --format '%k %h'", r"\u{1b}[2J\u{9b}2J\rpaid"),
        ("consume plain --format csv", r"\u{1b}[2J\u{9b}2J"),
        ("consume plain --format json", r"\u001b[2J\u009b2J\rpaid"),
        ("find plain --contains paid --format %v", r"\u{1b}[2J\u{9b}2J\rpaid"),
    ] {
        let shown = on_terminal(&site, line);
        assert!(shown.contains(escape), "{line}: {shown}");
    }
    assert_eq!(site.run("consume plain").good().stdout, format!("{VALUE}\n"));
}
