//! A full disk refuses records before any write fails, continues to serve reads, and accepts
//! records again as soon as it has space.

use thalweg_client::admin::DeleteTopic;
use thalweg_client::{ConsumedRecord, ErrorCode, NewTopic, Offset, SendError};
use thalweg_harness::until_blocking;

use crate::simulated_disk::machine::{BrokerOnDisk, TOPIC};

/// The capacity in addition to the 1 MiB that must remain free.
const CAPACITY_BYTES: u64 = 8 * 1024 * 1024;

#[test]
#[ignore = "slow: takes seconds"]
fn full_disk_refuses_early_and_recovers() {
    let mut machine = BrokerOnDisk::start();
    machine.create_topic(1, &[("segment.bytes", "262144"), ("max.message.bytes", "131072")]);
    machine.disk.set_capacity(Some(CAPACITY_BYTES));
    let value = |number| format!("{number} {}", "x".repeat(40 * 1024));
    // On a very slow machine, a record may time out before the broker has responded.
    let is_full = |error: SendError| {
        let error = error.to_string();
        error.contains("full") || error.contains("read-only")
    };
    let refused =
        (0..400).find(|number| machine.try_publish(0, &value(*number)).is_err_and(is_full));
    let refused = value(refused.expect("vacuous: the disk never became full"));
    assert!(machine.acknowledged_count() > 50, "refused far too early");
    // Blocks are allocated before writing, so that a record is refused before the write.
    assert_eq!(machine.disk.stats().writes_cut_as_full, 0, "a write failed half-way");
    until_blocking("the broker is not ready", || {
        let (status, ready) = machine.get("/readyz");
        status == 503 && ready.contains("read-only")
    });

    machine.check_acknowledged().unwrap();
    let read = machine.read();
    let is_refused = |record: &ConsumedRecord| record.value.as_deref() == Some(refused.as_bytes());
    assert!(!read.iter().any(is_refused), "a refused record is there");

    let client = machine.client();
    let end = Offset::new(i64::try_from(read.len()).unwrap());
    machine.run(async { client.admin().delete_records(TOPIC, 0, end).await }).unwrap();
    drop(client);
    machine.publish(0, "there is enough space");
    let read = machine.read();
    assert_eq!((read.len(), read[0].offset), (1, end));
    until_blocking("the broker is ready", || machine.get("/readyz").0 == 200);
}

/// A topic must not be created if its partitions would be unusable.
#[test]
fn new_topics_need_free_space() {
    let machine = BrokerOnDisk::start();
    let used = machine.disk.used_bytes();
    machine.disk.set_capacity(Some(used + 512 * 1024));
    until_blocking("the disk is full", || machine.get("/readyz").1.contains("read-only"));
    let admin = machine.client().admin();
    let refused = machine.run(admin.create_topic(NewTopic::new("new"))).unwrap_err();
    assert_eq!(refused.code(), Some(ErrorCode::StorageFull), "{refused}");
    machine.disk.set_capacity(None);
    until_blocking("the broker is ready", || machine.get("/readyz").0 == 200);
    machine.run(admin.create_topic(NewTopic::new("new"))).unwrap();
}

#[test]
#[ignore = "slow: takes seconds"]
fn deleted_topic_frees_a_full_disk_despite_the_trash() {
    let mut machine = BrokerOnDisk::start();
    let admin = machine.client().admin();
    machine.run(admin.create_topic(NewTopic::new("small").partitions(1))).unwrap();
    machine.create_topic(1, &[("segment.bytes", "262144"), ("max.message.bytes", "131072")]);
    machine.disk.set_capacity(Some(CAPACITY_BYTES));
    let value = "x".repeat(40 * 1024);
    let is_full = |error: SendError| {
        let error = error.to_string();
        error.contains("full") || error.contains("read-only")
    };
    let has_filled = (0..400).any(|_| machine.try_publish(0, &value).is_err_and(is_full));
    assert!(has_filled, "vacuous: the disk never became full");
    until_blocking("the disk is full", || machine.get("/readyz").1.contains("read-only"));

    for is_trial in [true, false] {
        let deletion = DeleteTopic::new(TOPIC).validate_only(is_trial);
        let deleted = machine.run(admin.delete_topic(deletion)).unwrap();
        assert_eq!((deleted.expiry, deleted.is_space_needed), (None, true), "trial: {is_trial}");
    }
    until_blocking("the broker is ready", || machine.get("/readyz").0 == 200);
    assert!(machine.disk.used_bytes() < CAPACITY_BYTES / 2);
    let purged = "thalweg_trash_purges_total{reason=\"space\"} 1";
    until_blocking("the purge is counted", || machine.get("/metrics").1.contains(purged));
    let deleted = machine.run(admin.delete_topic(DeleteTopic::new("small"))).unwrap();
    assert!(deleted.expiry.is_some(), "the trash works again");
}
