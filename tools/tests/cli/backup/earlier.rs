//! The earlier states of a backup: an update keeps the state before a deletion, but not before an
//! expiry.

use std::fs;

use serde_json::{Value, json};
use thalweg_harness::{Broker, until_blocking};
use thalweg_operations::clock::wall_clock;

use super::store::BackupTestBucket;
use super::{Site, describe, values};

fn update(site: &Site, at: &str) -> Value {
    site.run(&format!("backup create {at} --output json")).good().json()
}

/// The losses of each state, by its number.
fn states(site: &Site, at: &str) -> Value {
    let listed = site.run(&format!("backup list {at} --output json")).good().json();
    let states = listed.as_array().unwrap().iter();
    states.map(|state| (state["state"].to_string(), state["losses"].clone())).collect()
}

fn restored(site: &Site, at: &str, state: u32) -> Broker {
    site.run(&format!("backup restore {at} --state {state} --data-dir state-{state}")).good();
    Broker::start(&site.path(&format!("state-{state}")))
}

fn deleted_records_outlive_updates(site: &Site, at: &str) {
    site.run("topic create events").good();
    site.produce("events", "one\ntwo\n");
    update(site, at);
    site.run("topic delete-records events --before end --yes").good();
    let note = site.run(&format!("backup create {at}")).good().stderr;
    assert!(note.contains("--state 1") && note.contains("records of events"), "{note}");
    site.produce("events", "three\n");
    assert_eq!(update(site, at)["kept_state"], Value::Null);

    assert_eq!(states(site, at), json!({ "1": ["records of events"], "3": [] }));
    site.run(&format!("backup verify {at} --state 1")).good();
    site.run(&format!("backup verify {at} --state 2")).failed(1, &["no state 2, only 1, 3"]);
    assert_eq!(values(&restored(site, at, 1), "events"), "one\ntwo\n");
    let current = site.run(&format!("backup restore {at} --data-dir current")).good();
    assert!(current.stderr.contains("states from before deletions"), "{current:?}");
    update(site, &format!("{at} --drop-earlier"));
    assert_eq!(states(site, at), json!({ "4": [] }));
}

#[test]
fn deleted_records_outlive_updates_of_a_folder() {
    let site = Site::start();
    deleted_records_outlive_updates(&site, "backup");
    assert_eq!(site.segments().len(), 1);
    assert_eq!(site.manifest().get("earlier"), None);
}

#[test]
fn deleted_records_outlive_updates_of_a_bucket() {
    let bucket = BackupTestBucket::mocked();
    deleted_records_outlive_updates(&Site::start(), &bucket.at("backup"));
    let objects = bucket.objects("backup");
    assert!(!objects.keys().any(|key| key.starts_with("run-000001")), "{:?}", objects.keys());
}

#[test]
fn each_kind_of_mistake_keeps_a_state() {
    let site = Site::backed_up();
    site.run("consume events --group readers --count 1").good();
    update(&site, "backup");
    for (mistake, kept) in [
        ("group delete readers --yes", 2),
        ("topic alter events --config retention.ms=1h --yes", 3),
        ("topic delete events --yes", 4),
    ] {
        site.run(mistake).good();
        assert_eq!(update(&site, "backup --prune")["kept_state"], kept, "{mistake}");
    }
    let expected = json!({
        "2": ["group readers"], "3": ["retention of events"], "4": ["topic events"], "5": [],
    });
    assert_eq!(states(&site, "backup"), expected);
    let copy = restored(&site, "backup", 2);
    assert_eq!(copy.run(&["consume", "events", "--group", "readers"]).good().stdout, "two\n");
}

#[test]
fn newest_deletion_always_keeps_a_state() {
    let site = Site::start();
    site.run("topic create seats-repartition --config retention.ms=-1").good();
    for round in 1..=5 {
        site.produce("seats-repartition", &format!("{round}\n"));
        update(&site, "backup");
        site.run("topic delete-records seats-repartition --before end --yes").good();
        assert_eq!(update(&site, "backup")["kept_state"], 2 * round - 1);
    }
    assert_eq!(states(&site, "backup").as_object().unwrap().len(), 5);
    assert_eq!(values(&restored(&site, "backup", 9), "seats-repartition"), "5\n");
}

#[test]
fn deletion_of_imported_records_keeps_a_state() {
    let site = Site::start();
    site.run("topic create quakes").good();
    let of_2018 = "{\"time\":1517443200000}\n";
    site.produce("quakes --timestamp-field time", of_2018);
    site.produce("quakes --timestamp-field time", of_2018);
    update(&site, "backup");
    for (before, state) in [("1", 1), ("end", 2)] {
        site.run(&format!("topic delete-records quakes --before {before} --yes")).good();
        assert_eq!(update(&site, "backup")["kept_state"], state);
    }
    assert_eq!(states(&site, "backup")["1"], json!(["records of quakes"]));
    assert_eq!(values(&restored(&site, "backup", 1), "quakes"), of_2018.repeat(2));
}

#[test]
fn pruned_empty_topic_keeps_no_state() {
    let site = Site::backed_up();
    site.run("topic create scratch").good();
    update(&site, "backup");
    site.run("topic delete scratch --yes").good();
    let pruned = update(&site, "backup --prune");
    assert_eq!((&pruned["topics"], &pruned["kept_state"]), (&1.into(), &Value::Null));
}

#[test]
#[ignore = "slow: waits for retention"]
fn retention_keeps_no_state() {
    let site = Site::start_set(&["storage.retention_check_interval_ms=100ms"]);
    let line = "x".repeat(1_000) + "\n";
    site.run("topic create aged --config retention.ms=-1").good();
    site.run("topic create sized --config retention.bytes=100KiB --config segment.bytes=64KiB")
        .good();
    site.produce("sized", &line.repeat(10));
    let log_start = |topic| describe(&site.broker, topic)["partitions"][0]["log_start"].clone();
    // A slow machine may take longer for the first run than the record lives.
    let mut retention_ms = 0;
    for seconds in [2, 8, 32, 128] {
        retention_ms = seconds * 1_000;
        site.run(&format!("topic alter aged --config retention.ms={seconds}s --yes")).good();
        site.produce("aged", "one\n");
        update(&site, "backup --drop-earlier");
        let copied = &site.manifest()["backup"]["topics"][0]["partitions"][0];
        if copied["log_start"] != copied["log_end"] {
            break;
        }
    }
    let end = site.manifest()["backup"]["topics"][0]["partitions"][0]["log_end"].clone();
    // The backup knows only that the record was appended before its copy.
    let copied = wall_clock();
    until_blocking("the copy is due", || wall_clock().since(copied) >= retention_ms);
    until_blocking("both topics have lost records", || {
        site.produce("sized", &line.repeat(20));
        log_start("aged") == end && log_start("sized") != 0
    });
    let note = site.run("backup create backup").good().stderr;
    assert!(note.contains("dropped records that the cluster no longer has, in 2"), "{note}");
    assert_eq!(site.manifest().get("earlier"), None, "{note}");
}

#[test]
fn expired_state_makes_space_even_for_a_run_that_fails() {
    let site = Site::backed_up();
    site.run("topic delete-records events --before end --yes").good();
    assert_eq!(update(&site, "backup --keep-earlier 30d")["kept_state"], 1);
    site.produce("events", "three\n");
    // The next run cannot create its folder.
    fs::create_dir(site.path("backup/run-000003")).unwrap();
    let id = describe(&site.broker, "events")["topic_id"].as_str().unwrap().to_owned();
    let blocker = site.path(&format!("backup/run-000003/{id}-0"));
    std::os::unix::fs::symlink("nowhere", &blocker).unwrap();
    site.run("backup create backup --keep-earlier 1ms").failed(1, &["cannot create"]);
    fs::remove_file(blocker).unwrap();
    assert_eq!((states(&site, "backup"), site.segments().len()), (json!({ "2": [] }), 0));
    site.run("backup verify backup").good();
}

#[test]
fn damage_in_an_earlier_state_is_noticed() {
    let site = Site::backed_up();
    site.run("topic delete-records events --before end --yes").good();
    update(&site, "backup");
    fs::write(&site.segments()[0], "short").unwrap();
    site.run("backup verify backup").good();
    site.run("backup verify backup --state 1").failed(1, &[".log is damaged"]);
    let path = site.path("backup/manifest.json");
    let edited = fs::read_to_string(&path).unwrap().replace("records of", "parts of");
    fs::write(path, edited).unwrap();
    site.run("backup list backup").failed(1, &["checksum does not match"]);
}
