//! The backups in `tools/tests/golden/` pin the formats: every later release must restore them.

use std::path::Path;

use thalweg_harness::ask::describe;
use thalweg_harness::{Broker, run, thalweg};

use super::{files, restore};
use crate::groups::worker::{Worker, settings};

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup");
const WITH_QUEUES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/backup-queues");

#[test]
fn golden_backup_is_restored() {
    let (golden, folder) = (Path::new(GOLDEN), tempfile::tempdir().unwrap());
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
