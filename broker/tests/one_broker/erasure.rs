//! Erasure on one broker: the files that it rewrites, the readers afterwards, and its refusals.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use thalweg_client::admin::{ErasureRange, LeftoverKind, StrayId};
use thalweg_client::{Admin, CommitOffset, Compression, ErrorCode, Offset, Record, TopicId};
use thalweg_cluster::{
    ErasureOrdered, FileMetadataLog, FileMetadataLogOptions, MetadataLog, Proposal,
};
use thalweg_harness::until_async;
use thalweg_protocol::erasure::ErasedRange;
use thalweg_protocol::{LeaderEpoch, PartitionIndex, TimestampMs, TopicPartition};
use thalweg_storage::fs::OsFileSystem;
use thalweg_test::internal::one_broker::{Fixture, create, read, values, within};

use crate::support::trash::put_into_trash;

const TOPIC: &str = "people";

/// The number of records, in batches of ten.
const COUNT: i64 = 100;

fn value(offset: i64) -> String {
    format!("person-{offset}-{}", ".".repeat(100))
}

/// A broker with several segments of records.
async fn filled() -> (Fixture, Admin, TopicId) {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, TOPIC, 1, &[("segment.bytes", "4096"), ("max.message.bytes", "2000")]).await;
    let builder = client.producer().compression(Compression::None).linger(Duration::from_secs(9));
    let producer = builder.build().await.unwrap();
    for offset in 0..COUNT {
        drop(producer.send(Record::to(TOPIC).partition(0).value(&value(offset))).await.unwrap());
        if offset % 10 == 9 {
            within(producer.flush()).await.unwrap();
        }
    }
    let id = client.admin().describe_topic(TOPIC).await.unwrap().id;
    (fixture, client.admin(), id)
}

fn positions(offsets: std::ops::Range<i64>) -> ErasureRange {
    ErasureRange::new(Offset::new(offsets.start)..Offset::new(offsets.end), None)
}

/// Returns when the order has ended.
async fn erase(admin: &Admin, id: TopicId, ranges: &[ErasureRange]) {
    let number = within(admin.erase_records(TOPIC, id, 0, ranges)).await.unwrap();
    await_end(admin, id, number).await;
}

async fn await_end(admin: &Admin, id: TopicId, number: u64) {
    within(async {
        while admin.erasure_status(&[id]).await.unwrap().partitions[0].ended < number {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// The offsets whose values are in any file of the broker.
fn stored(fixture: &Fixture) -> Vec<i64> {
    let read = |path| std::fs::read(path).unwrap_or_default();
    let mut bytes: Vec<u8> = files(&fixture.data()).into_iter().flat_map(read).collect();
    bytes.retain(u8::is_ascii_graphic);
    let text = String::from_utf8(bytes).unwrap();
    (0..COUNT).filter(|offset| text.contains(&format!("person-{offset}-"))).collect()
}

/// The inode of each segment of the topic.
fn segments(fixture: &Fixture, id: TopicId) -> BTreeMap<PathBuf, u64> {
    let mut paths = files(&fixture.data().join(format!("{id}-0")));
    paths.retain(|path| path.extension().is_some_and(|it| it == "log"));
    paths.into_iter().map(|path| (path.clone(), path.metadata().unwrap().ino())).collect()
}

#[tokio::test]
async fn only_the_named_records_and_their_files_change() {
    let (mut fixture, _, id) = filled().await;
    let before = segments(&fixture, id);
    // The restart begins a leader epoch that has no records.
    assert!(fixture.stop());
    fixture.restart_with(|_| {});
    let admin = fixture.client().admin();
    let current = admin.describe_topic(TOPIC).await.unwrap().partitions[0].leader_epoch;
    let other_epoch = ErasureRange::new(Offset::new(45)..Offset::new(46), Some(current));
    erase(&admin, id, &[positions(3..5), other_epoch, positions(90..COUNT)]).await;

    let kept: Vec<i64> = (0..3).chain(5..90).collect();
    assert_eq!(stored(&fixture), kept);
    let after = segments(&fixture, id);
    let rewritten = before.iter().filter(|(path, inode)| after[*path] != **inode);
    assert_eq!((rewritten.count(), before.len()), (2, 4));
    for _ in 0..2 {
        let records = read(&fixture.client(), TOPIC, kept.len()).await;
        assert!(records.iter().map(|it| it.offset.get()).eq(kept.iter().copied()));
        assert_eq!(values(&records), kept.iter().copied().map(value).collect::<Vec<_>>());
        assert!(fixture.stop());
        fixture.restart_with(|_| {});
    }
}

#[tokio::test]
async fn order_without_ranges_removes_deleted_records() {
    let (fixture, admin, id) = filled().await;
    admin.delete_records(TOPIC, 0, Offset::new(35)).await.unwrap();
    assert!(stored(&fixture).contains(&34));
    erase(&admin, id, &[]).await;
    assert_eq!(stored(&fixture), (35..COUNT).collect::<Vec<_>>());
    assert_eq!(admin.erasures(&[id]).await.unwrap()[0].ended_with_records, 0);
    let ended = admin.erasures(&[id]).await.unwrap();
    assert_eq!(admin.erase_records(TOPIC, id, 0, &[]).await.unwrap(), ended[0].ended);
    assert_eq!(admin.erasures(&[id]).await.unwrap(), ended, "the repetition is a new order");
}

#[tokio::test]
async fn erased_last_batch_is_no_lag() {
    let (_fixture, admin, id) = filled().await;
    erase(&admin, id, &[positions(90..COUNT)]).await;
    let commit = CommitOffset::new(TOPIC, 0, Offset::new(90));
    admin.commit_group_offsets("billing", [commit]).await.unwrap();
    until_async("the lag is known", async || {
        let described = admin.describe_group("billing").await.unwrap().group;
        let found = &described.offsets[0].partitions[0];
        if found.lag_records == 0 { Ok(()) } else { Err(format!("{found:?}")) }
    })
    .await;
}

#[tokio::test]
async fn refused_and_validated_requests_order_nothing() {
    let (_fixture, admin, id) = filled().await;
    for (range, code) in [
        (positions(99..101), ErrorCode::OffsetOutOfRange),
        (positions(5..5), ErrorCode::InvalidRequest),
        (positions(-1..5), ErrorCode::InvalidRequest),
    ] {
        let refused = admin.erase_records(TOPIC, id, 0, &[range]).await.unwrap_err();
        assert_eq!(refused.code(), Some(code), "{refused}");
    }
    admin.validate_erasure(TOPIC, id, 0, &[positions(0..COUNT)]).await.unwrap();
    assert_eq!(admin.erasures(&[id]).await.unwrap(), []);
}

#[tokio::test]
async fn kept_files_are_leftovers_until_they_are_removed() {
    let (fixture, admin, id) = filled().await;
    std::fs::write(fixture.data().join(format!("{id}-0/{:020}.cut", 7)), value(7)).unwrap();
    std::fs::create_dir(fixture.data().join("journal.damaged")).unwrap();
    let status = admin.erasure_status(&[id]).await.unwrap();
    let kinds: Vec<_> = status.leftovers.iter().map(|it| it.kind).collect();
    assert_eq!(kinds, [LeftoverKind::TruncatedTail, LeftoverKind::DamagedJournal]);
    assert_eq!(status.silent_brokers, []);

    let listed = admin.stray_replicas().await.unwrap().remove(0).1.unwrap();
    let ids = listed.iter().map(|it| StrayId { topic: it.topic, partition: it.partition });
    let removed = admin.remove_stray_replicas(ids.collect()).await.unwrap();
    assert_eq!(removed.iter().filter(|(_, stray)| stray.removed).count(), 2);
    assert_eq!(admin.erasure_status(&[id]).await.unwrap().leftovers, []);
    assert_eq!(stored(&fixture), (0..COUNT).collect::<Vec<_>>());
}

#[tokio::test]
async fn purged_topic_is_a_leftover_until_its_bytes_are_gone() {
    let (fixture, admin, id) = filled().await;
    admin.purge_topic(put_into_trash(&fixture.client(), TOPIC).await).await.unwrap();
    let leftovers = async || admin.erasure_status(&[]).await.unwrap().leftovers;
    until_async("nothing is left", async || leftovers().await.is_empty()).await;
    assert!(stored(&fixture).is_empty());

    // A deletion of the files has failed.
    std::fs::create_dir(fixture.data().join(format!("{id}-0"))).unwrap();
    let found: Vec<_> = leftovers().await.into_iter().map(|it| (it.kind, it.former_name)).collect();
    assert_eq!(found, [(LeftoverKind::FormerReplica, Some(TOPIC.to_owned()))]);
}

/// Adds an order of the year 1970 to the metadata of a stopped broker.
fn order_long_ago(fixture: &Fixture, id: TopicId, offset: Offset) {
    let folder = fixture.data().join("metadata");
    let options = FileMetadataLogOptions { folder, snapshot_log_bytes: 1 << 20 };
    let mut log = FileMetadataLog::open(Arc::new(OsFileSystem), options).unwrap();
    let range = ErasedRange {
        start: offset,
        end: offset.plus(1),
        leader_epoch: LeaderEpoch::FIRST,
        includes_earlier_epochs: false,
    };
    let time = TimestampMs::new(1);
    let order = ErasureOrdered {
        partition: TopicPartition::new(id, PartitionIndex::new(0)),
        number: 1,
        ordered: time,
        ranges: vec![range],
        names_records: true,
    };
    let planned_on = log.image().changed();
    log.propose(Proposal { planned_on, time, records: &[order.into()] }).unwrap();
}

#[tokio::test]
async fn damage_delays_an_order_until_it_is_deleted() {
    let (mut fixture, _, id) = filled().await;
    assert!(fixture.stop());
    let (first, _) = segments(&fixture, id).pop_first().unwrap();
    let mut bytes = std::fs::read(&first).unwrap();
    bytes[600] ^= 1;
    std::fs::write(first, bytes).unwrap();
    order_long_ago(&fixture, id, Offset::new(1));
    fixture.restart_with(|_| {});
    let admin = fixture.client().admin();
    until_async("the order is a problem", async || {
        let problems = admin.overview().await.unwrap().problems(None).await.unwrap().problems;
        let found = problems.iter().find(|problem| problem.code == "erasure-waits");
        let has_cause = found.is_some_and(|it| it.message.contains("0 to 9 are damaged"));
        if has_cause { Ok(()) } else { Err(format!("{problems:?}")) }
    })
    .await;

    admin.delete_records(TOPIC, 0, Offset::new(10)).await.unwrap();
    await_end(&admin, id, 1).await;
    assert_eq!(stored(&fixture), (10..COUNT).collect::<Vec<_>>());
}
