//! `thalweg topic`: creates, lists, describes, alters and deletes topics, and explains refusals.

use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, until};

use super::broker;
use crate::cli::transcripts::play;

#[tokio::test]
async fn smaller_retention_frees_the_active_segment() {
    let folder = tempfile::tempdir().unwrap();
    let settings = ["storage.retention_check_interval_ms=50ms"];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    broker.run(&["topic", "create", "events", "-c", "compression.type=uncompressed"]).good();
    let mut rng = fastrand::Rng::with_seed(1);
    let line: String = (0..600_000).map(|_| rng.alphanumeric()).chain(['\n']).collect();
    broker.run_with(&["produce", "events"], line.repeat(5).as_bytes()).good();
    let log_bytes = || {
        let topic = broker.run(&["topic", "describe", "events", "--output", "json"]).good().json();
        topic["partitions"][0]["log_bytes"].as_u64().unwrap()
    };
    assert!(log_bytes() > 3_000_000, "vacuous");
    broker.run(&["topic", "alter", "events", "-c", "retention.bytes=1MiB", "--yes"]).good();
    until("the space is free", || log_bytes() < 1_300_000).await;
    assert_eq!(broker.run(&["consume", "events"]).good().stdout.lines().count(), 2);
}

#[test]
fn topics_are_created_changed_and_deleted() {
    let (_folder, broker) = broker();
    let none = broker.run(&["topic", "list"]).good();
    assert!(none.stderr.contains("there are no topics yet"), "{none:?}");
    let created =
        broker.run(&["topic", "create", "events", "-p", "3", "-c", "retention.ms=1d"]).good();
    assert_eq!(created.stdout, "created topic events with 3 partitions\n");

    let listed = broker.run(&["topic", "list", "--output", "json"]).good().json();
    assert_eq!((&listed[0]["topic"], &listed[0]["partitions"]), (&"events".into(), &3.into()));
    let table = broker.run(&["topic", "describe", "events"]).good().stdout;
    assert!(table.contains("HIGH WATERMARK") && table.contains("retention.ms"), "{table}");
    assert!(!table.contains("segment.bytes"), "only what was changed: {table}");
    assert!(
        broker
            .run(&["topic", "describe", "events", "--all"])
            .good()
            .stdout
            .contains("segment.bytes")
    );

    broker
        .run(&[
            "topic",
            "alter",
            "events",
            "-p",
            "5",
            "-c",
            "segment.bytes=2MiB",
            "--reset",
            "retention.ms",
        ])
        .good();
    let described = broker.run(&["topic", "describe", "events", "--output", "json"]).good().json();
    assert_eq!(described["partitions"].as_array().unwrap().len(), 5);
    let config = |key: &str| {
        let configs = described["configs"].as_array().unwrap();
        configs.iter().find(|it| it["key"] == key).unwrap().clone()
    };
    assert_eq!(config("segment.bytes")["source"], "topic");
    assert_eq!(config("retention.ms")["source"], "default");

    broker.run(&["topic", "delete", "events"]).failed(2, &["use --yes"]);
    broker.run(&["topic", "delete", "events", "--yes"]).good();
    broker.run(&["topic", "describe", "events"]).failed(1, &["events", "`thalweg topic list`"]);
}

#[test]
fn invalid_requests_are_explained() {
    let (_folder, broker) = broker();
    play(&broker, "topic-refusals");
}

#[test]
fn several_topics_are_created_together_or_not_at_all() {
    let (_folder, broker) = broker();
    play(&broker, "several-topics");
    let again = ["topic", "create", "b", "a", "-p", "3", "--if-not-exists", "--output", "json"];
    let told = broker.run(&again).good().json_lines();
    assert_eq!((&told[1]["topic"], &told[1]["created"]), (&"a".into(), &false.into()));
}

#[test]
fn existing_topic_must_be_as_safe_as_the_requested_one() {
    let (_folder, broker) = broker();
    let run = |line: &str| broker.run(&line.split(' ').collect::<Vec<_>>());
    for (index, setting) in [
        "retention.ms=-1",
        "cleanup.policy=compact,delete",
        "deletion.protection=true",
        "confluent.value.schema.validation=true",
    ]
    .into_iter()
    .enumerate()
    {
        run(&format!("topic create t{index}")).good();
        run(&format!("topic create t{index} --if-not-exists -c retention.ms=1d")).good();
        let create = format!("topic create t{index} --if-not-exists -c {setting}");
        let alter = format!("topic alter t{index} --config {setting}");
        run(&create).failed(1, &["exists already", &format!("`thalweg {alter}`")]);
        run(&alter).good();
        run(&create).good();
    }
    let body = json!({"topic": "t3", "if_not_exists": true, "configs": {"retention.ms": "30d"}});
    Http::of(&broker).json("POST", "/v1/topics", &body).failed(409, &["PATCH /v1/topics/t3"]);
}

#[test]
fn topic_without_disk_space_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let full = ["storage.free_bytes_min=1PiB"];
    let broker = Broker::start_set(&folder.path().join("data"), &full, &[]);
    broker.run(&["topic", "create", "events"]).failed(1, &["storage.free_bytes_min"]);
}

#[test]
fn validating_changes_nothing() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events", "--validate"]).good();
    broker.run(&["topic", "create", "events", "--dry-run"]).good();
    assert_eq!(
        broker.run(&["topic", "list", "--output", "json"]).good().json(),
        serde_json::json!([])
    );
}

#[test]
fn records_below_an_offset_are_deleted() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    broker.run_with(&["produce", "events"], b"a\nb\nc\nd\n").good();
    let args = ["topic", "delete-records", "events", "--before", "2", "--output", "json"];
    let starts = broker.run(&args).good().json();
    assert_eq!(starts, serde_json::json!([{"partition": 0, "log_start": 2}]));
    play(&broker, "deleted-records");
}

#[test]
fn a_compacted_topic_keeps_the_last_record_of_each_key() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "keys", "-c", "cleanup.policy=compact"]).good();
    let lines = b"{\"k\":\"a\",\"n\":1}\n{\"k\":\"b\",\"n\":2}\n{\"k\":\"a\",\"n\":3}\n";
    broker.run_with(&["produce", "keys", "--key-field", "k"], lines).good();
    let args = ["topic", "compact", "keys", "--output", "json"];
    let rows = broker.run(&args).good().json();
    let row = &rows[0];
    assert_eq!((&row["runs"], &row["waits"]), (&1.into(), &false.into()), "{rows}");
    assert_eq!((&row["cleaned_end"], &row["failure"]), (&3.into(), &serde_json::Value::Null));
    let left = broker.run(&["consume", "keys"]).good().stdout;
    assert_eq!(left, "{\"k\":\"b\",\"n\":2}\n{\"k\":\"a\",\"n\":3}\n");
    let table = broker.run(&["topic", "compact", "keys", "--status"]).good().stdout;
    assert!(table.contains("CLEANED TO"), "{table}");
    broker.run_with(&["produce", "keys", "--format", "key"], b"a\n\n").good();
    broker.run(&["topic", "compact", "keys"]).good();
    // Later readers still see that the key was deleted.
    let left = broker.run(&["consume", "keys", "--format", "%k=%v"]).good().stdout;
    assert_eq!(left, "b={\"k\":\"b\",\"n\":2}\na=\n");
    broker.run(&["topic", "create", "plain"]).good();
    broker.run(&["topic", "compact", "plain"]).failed(1, &["cleanup.policy"]);
    broker.run(&["topic", "compact", "nope"]).failed(1, &["nope"]);
}

#[test]
fn list_marks_internal_topics() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    broker.run(&["consume", "events", "--group", "readers"]).good();
    let listed = broker.run(&["topic", "list", "--output", "json"]).good().json();
    assert!(
        listed[0]["topic"] == "__consumer_offsets" && listed[0]["internal"] == true,
        "{listed}"
    );
    assert_eq!(listed[1]["internal"], false);
    let table = broker.run(&["topic", "list"]).good().stdout;
    let marks: Vec<bool> = table.lines().skip(1).map(|row| row.contains("internal")).collect();
    assert_eq!(marks, [true, false], "{table}");
}

#[test]
fn pattern_selects_topics_by_their_prefix() {
    let (_folder, broker) = broker();
    let line = |line: &str| broker.run(&line.split(' ').collect::<Vec<_>>());
    line("topic create team.a team.b teams --partitions 1").good();
    line("topic alter team.b --partitions 3").good();
    broker.run_with(&["produce", "team.a"], b"1\n").good();
    line("topic alter team.* --partitions 2").failed(1, &["team.b"]);
    let described = line("topic describe team.a --output json").good().json();
    assert_eq!(described["partitions"].as_array().unwrap().len(), 1);

    let altered = line("topic alter team.* -c retention.ms=1h --yes").good();
    assert_eq!(altered.stdout, "altered topic team.a\naltered topic team.b\n");
    assert!(altered.stderr.contains("Topic team.a, with 1 record, keeps"), "{altered:?}");
    line("topic alter t*m -c retention.ms=1h").failed(2, &["final *"]);
    line("topic delete .* --yes").failed(1, &["no topic begins with \".\""]);
    line("topic delete team.*").failed(2, &["use --yes", "topic team.a with 1 record"]);
    assert_eq!(line("topic delete team.* --yes --output json").good().json_lines().len(), 2);
    assert_eq!(line("topic delete * --yes").good().stdout, "deleted topic teams\n");
}

#[test]
fn list_has_records_and_sizes_after_the_released_columns() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events", "--partitions", "2"]).good();
    broker.run(&["topic", "create", "users", "-c", "cleanup.policy=compact"]).good();
    for topic in ["events", "users"] {
        broker.run_with(&["produce", topic, "--key", "k"], b"a\nb\nc\n").good();
    }
    let table = broker.run(&["topic", "list"]).good().stdout;
    let rows: Vec<Vec<_>> = table.lines().map(|row| row.split_whitespace().collect()).collect();
    assert_eq!(rows[0], ["TOPIC", "PARTITIONS", "REPLICAS", "ID", "RECORDS", "SIZE"]);
    assert_eq!([rows[1][4], rows[2][4]], ["3", "≤3"], "{table}");
    assert!(rows[1][5].parse::<u32>().unwrap() > 3 && rows[1][6] == "B", "{table}");
}
