//! The backups in `tools/tests/golden/` pin the formats: every later release must restore them.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use serde_json::Value;
use thalweg_harness::ask::describe;
use thalweg_harness::{Broker, run, thalweg};

use super::{files, restore, values};
use crate::cli::groups::worker::{Worker, settings};

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup");
const WITH_QUEUES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup-queues");
const WITH_JOBS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup-jobs");
const WITH_EARLIER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup-earlier");
const WITH_CUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup-cut");
const WITH_ERASURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup-erased");

/// The objects of a backup `--without-remote`, whose second run was interrupted.
const IN_BUCKET: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup-bucket");

#[test]
fn golden_backup_is_restored() {
    let golden = Path::new(GOLDEN);
    let folder = tempfile::tempdir().unwrap();
    let before = files(golden);
    let verified = run(thalweg().args(["backup", "verify", GOLDEN]), b"").good().stdout;
    assert!(verified.contains("1 group, 1 user, 1 ACL, 1 quota"), "{verified}");
    let data = folder.path().join("data");
    restore(golden, &data).good();
    assert_eq!(files(golden), before);

    let broker = Broker::start_set(&data, &["access.mode=open"], &[]);
    let read = |arguments: &[&str]| {
        broker.run(&[&["consume", "events", "--format", "%o %v"], arguments].concat()).good().stdout
    };
    assert_eq!(read(&[]), "1 two\n2 three\n");
    assert_eq!(read(&["--group", "readers"]), "2 three\n");
    assert!(broker.run(&["cluster", "set"]).good().stdout.contains("90s"));
}

#[test]
fn golden_backup_with_a_queue_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    restore(Path::new(WITH_QUEUES), &data).good();

    let broker = Broker::start(&data);
    assert_eq!(describe(&broker, "readers")["kind"], "consumer");
    let expected = ["share.delivery.count.limit=9", "share.ordering=key"];
    assert_eq!(settings(&describe(&broker, "mail")), expected);
    Worker::of(&broker, "mail").take(&["three"]);
}

/// Of the jobs `a1`, `b1`, `c1` and `a2`, the first is scheduled for the year 2200, and the second
/// is finished.
#[test]
fn golden_backup_with_unfinished_jobs_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    restore(Path::new(WITH_JOBS), &data).good();

    let broker = Broker::start(&data);
    let worker = Worker::of(&broker, "mail");
    assert_eq!(worker.take(&["c1"])[0].attempt, 2);
    broker.run(&["queue", "skip", "mail", "0/0", "--no-dead-letter"]).good();
    worker.take(&["a2"]);
}

/// Only an update drops a state, so this state is restored however long ago it has expired.
#[test]
fn golden_backup_with_an_earlier_state_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    for (state, expected) in [("1", "one\ntwo\n"), ("2", "three\n")] {
        let data = folder.path().join(state);
        let restore = ["backup", "restore", WITH_EARLIER, "--state", state, "--data-dir"];
        run(thalweg().args(restore).arg(&data), b"").good();
        assert_eq!(values(&Broker::start(&data), "events"), expected);
    }
}

/// The second of two committed transactions is beyond the cut.
#[test]
fn golden_backup_with_a_later_commit_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    restore(Path::new(WITH_CUT), &data).good();
    assert_eq!(values(&Broker::start(&data), "events"), "one\nthree\n");
}

/// The second of three records in one batch is erased, and so is the last batch.
#[test]
fn golden_backup_after_an_erasure_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    restore(Path::new(WITH_ERASURE), &data).good();
    let broker = Broker::start(&data);
    assert_eq!(values(&broker, "events"), "one\nthree\n");
    broker.run(&["erase", "events", "0/0", "--yes", "--accept", "large-share"]).good();
    assert_eq!(values(&broker, "events"), "three\n");
}

#[test]
fn golden_backup_in_a_bucket_is_restored() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("file://{IN_BUCKET}");
    for backup in [&url, IN_BUCKET] {
        let verified = run(thalweg().args(["backup", "verify", backup]), b"").good().stdout;
        assert!(verified.contains("at 2 offsets in 1 tiered topic: events"), "{verified}");
    }
    let data = folder.path().join("data");
    let arguments = ["--without-tiering", "--data-dir"];
    run(thalweg().args(["backup", "restore", &url]).args(arguments).arg(&data), b"").good();
    assert_eq!(values(&Broker::start(&data), "events"), "three\n");
}

/// Asserts that the claim and the journal of an interrupted run have the forms of the golden files.
pub fn assert_is_like_golden(objects: &BTreeMap<String, Bytes>) {
    let golden = files(Path::new(IN_BUCKET)).into_iter().map(|path| {
        let key = path.strip_prefix(IN_BUCKET).unwrap().to_str().unwrap().to_owned();
        (key, std::fs::read(path).unwrap().into())
    });
    assert_eq!(forms(objects), forms(&golden.collect()));
}

/// The key of the first line of the journal, that line, and the claim, all without their numbers
/// and ids.
fn forms(objects: &BTreeMap<String, Bytes>) -> [String; 3] {
    let (key, line) = objects.iter().find(|(key, _)| key.starts_with("journal/")).unwrap();
    let manifest: Value = serde_json::from_slice(&objects["manifest.json"]).unwrap();
    let mut line: Value = serde_json::from_slice(line).unwrap();
    let topic = line["topic"].take();
    let cluster = line["cluster"].take();
    assert!(cluster.is_string());
    [key.replace(topic.as_str().unwrap(), ""), line.to_string(), manifest["claim"].to_string()]
        .map(|text| text.replace(|it: char| it.is_ascii_digit(), ""))
}
