//! The writers and readers of a mirror, before and after its promotion.

use std::time::Duration;

use thalweg_client::admin::{BatchPosition, MirrorError, StoredBatches};
use thalweg_client::{
    Acknowledgement, AlterTopic, Client, NewQueue, OffsetQuery, Record, RecordFilter, StartAt,
    Verdict,
};
use thalweg_config::Text;
use thalweg_harness::until_async;
use thalweg_protocol::batch::control::{self, Marker};
use thalweg_protocol::{ErrorCode, Offset, PartitionIndex, ProducerId};
use thalweg_test::internal::one_broker::{
    Fixture, create, numbered, publish, read, values, within,
};
use thalweg_units::Millis;

use crate::support::copier::{Copier, SOURCE_EPOCH, at, in_transaction, marker, mirror, record};
use crate::support::trash::{put_into_trash, restore};

const PRODUCER: ProducerId = ProducerId::new(77);

async fn start() -> (Fixture, Copier) {
    let fixture = Fixture::start_with(|config| config.groups.offsets_partitions = 1);
    let copier = Copier::create(fixture.client(), mirror()).await;
    (fixture, copier)
}

/// The first offsets that a new queue delivers.
async fn work_off(client: &Client, count: usize) -> Vec<i64> {
    let queue = NewQueue::new("q").topic("t").start_at(StartAt::Earliest);
    let queue = queue.setting("share.isolation.level", "read_committed");
    within(client.admin().create_queue(queue)).await.unwrap();
    let queue = client.queue("q");
    let mut offsets = Vec::new();
    while offsets.len() < count {
        let received = within(queue.receive(100, Duration::from_secs(20))).await.unwrap();
        offsets.extend(received.iter().map(|it| it.record.offset.get()));
        let accepted = received.iter().map(|it| Acknowledgement::new(&it.receipt, Verdict::Accept));
        assert!(within(queue.acknowledge(accepted)).await.iter().all(Result::is_ok));
    }
    offsets
}

async fn consumed(client: &Client, count: usize) -> Vec<i64> {
    read(client, "t", count).await.iter().map(|record| record.offset.get()).collect()
}

#[tokio::test]
async fn only_the_expected_end_is_extended() {
    let (_fixture, copier) = start().await;
    let append = copier.append(0, &[record(0, "a"), record(1, "b")]);
    assert_eq!(copier.send(append.clone()).await.unwrap().high_watermark, Offset::new(2));
    let unexpected = Err(MirrorError::UnexpectedEnd { log_end: Offset::new(2) });
    assert_eq!(copier.send(append).await, unexpected);
    assert_eq!(copier.send(copier.append(3, &[record(3, "c")])).await, unexpected);
    for bad in [record(1, "c"), record(2, "c").slice(..70), vec![0xff; 100].into()] {
        assert!(matches!(copier.send(copier.append(2, &[bad])).await, Err(MirrorError::Failed(_))));
    }
    assert_eq!(copier.ends().await.log_end, Offset::new(2));
}

#[tokio::test]
async fn producers_and_copiers_take_turns() {
    let (_fixture, copier) = start().await;
    let producer = copier.client.producer().build().await.unwrap();
    let sent = producer.send(Record::to("t").value("early")).await.unwrap();
    let refusal = within(sent).await.unwrap_err();
    assert_eq!(refusal.code(), Some(ErrorCode::ReadOnlyMirror), "{refusal}");
    copier.copy(0, &[record(0, "copied")]).await;
    assert_eq!(copier.ends().await.needs_seal, Some(false));
    copier.promote().await;
    copier.promote().await;
    assert_eq!(
        copier.send(copier.append(1, &[record(1, "late")])).await,
        Err(MirrorError::NotMirror)
    );
    publish(&producer, "t", 0, &numbered("own", 1)).await;
    assert_eq!(values(&read(&copier.client, "t", 2).await), ["copied", "own0"]);
    // A source without producer ids needs no seal, so the offsets continue without a gap.
    assert_eq!(consumed(&copier.client, 2).await, [0, 1]);
}

#[tokio::test]
async fn all_readers_pass_gaps_and_seals() {
    let (_fixture, copier) = start().await;
    let client = &copier.client;
    let batches = [
        record(3, "a"),
        at(4, &control::seal()),
        record(9, "b"),
        in_transaction(10, PRODUCER, "open"),
    ];
    copier.send(copier.append(0, &batches).fill_to(Offset::new(20))).await.unwrap();
    assert_eq!(copier.ends().await.needs_seal, Some(true));
    copier.promote().await;
    publish(&client.producer().build().await.unwrap(), "t", 0, &numbered("own", 1)).await;
    let expected = [3, 9, 22];
    assert_eq!(consumed(client, 3).await, expected);
    assert_eq!(work_off(client, 3).await, expected);
    let mut search = within(client.search("t", RecordFilter::new()).start()).await.unwrap();
    let mut found = Vec::new();
    while let Some(page) = within(search.next()).await {
        found.extend(page.unwrap().hits.iter().map(|hit| hit.offset.get()));
    }
    found.sort_unstable();
    assert_eq!((&found[..], search.is_complete()), (&expected[..], true));
}

#[tokio::test]
async fn mirror_may_begin_at_a_high_offset() {
    const START: i64 = 1_000_000_000_000;
    let (mut fixture, copier) = start().await;
    copier.copy(0, &[record(START, "a")]).await;
    assert_eq!(consumed(&copier.client, 1).await, [START]);
    copier.client.admin().delete_records("t", 0, START).await.unwrap();
    fixture.abandon();
    fixture.restart_with(|_| {});
    assert_eq!(consumed(&fixture.client(), 1).await, [START]);
}

/// Neither the age of the records nor their missing coordinator may change the copy.
#[tokio::test]
async fn retention_and_search_for_orphans_spare_a_mirror() {
    let fixture = Fixture::start_with(|config| {
        config.transactions.orphan_check_interval_ms = Millis::new(100);
        config.storage.retention_check_interval_ms = Millis::new(100);
    });
    let copier = Copier::create(fixture.client(), mirror().config("retention.ms", "1")).await;
    let client = &copier.client;
    copier.copy(0, &[record(0, "old"), in_transaction(1, PRODUCER, "slow")]).await;
    let is_empty = async |topic: &str, end: i64| {
        client
            .admin()
            .list_offset(topic, 0, OffsetQuery::Earliest)
            .await
            .is_ok_and(|it| it.offset.get() == end)
    };
    // Each deletion in the other topic shows that an interval has passed.
    create(client, "clock", 1, &[("retention.ms", "1")]).await;
    let producer = client.producer().build().await.unwrap();
    for end in 1..=6 {
        publish(&producer, "clock", 0, &numbered("tick", 1)).await;
        until_async("retention runs", async || is_empty("clock", end).await).await;
    }
    let ends = copier.copy(2, &[marker(2, PRODUCER, Marker::Commit)]).await;
    assert_eq!((ends.log_start, ends.last_stable), (Offset::ZERO, Offset::new(3)));
    assert_eq!(values(&read(client, "t", 2).await), ["old", "slow"]);
    copier.promote().await;
    until_async("retention begins", async || is_empty("t", 4).await).await;
}

#[tokio::test]
async fn epoch_of_the_source_is_no_truncation() {
    let (_fixture, copier) = start().await;
    copier.copy(0, &[record(0, "a"), record(1, "b")]).await;
    let topic = copier.empty.topic_id;
    let partition = PartitionIndex::new(0);
    let from = BatchPosition { topic, partition, offset: Offset::new(1), last_epoch: SOURCE_EPOCH };
    let read = copier.client.admin().read_batches("t", from, 1_000).await.unwrap();
    assert!(matches!(read, StoredBatches::Read(_)), "{read:?}");
}

#[tokio::test]
async fn late_deletion_spares_the_next_topic_of_the_name() {
    let (_fixture, former) = start().await;
    let admin = former.client.admin();
    let empty = &former.empty;
    within(admin.delete_topic("t")).await.unwrap();
    let next = Copier::create(former.client.clone(), mirror()).await;
    next.copy(0, &[record(0, "a")]).await;
    let delete =
        |id| within(admin.delete_mirrored(&empty.topic, id, empty.partition, Offset::new(1)));
    assert_eq!(delete(empty.topic_id).await.unwrap_err().code(), Some(ErrorCode::UnknownTopic));
    assert_eq!(next.ends().await.log_start, Offset::ZERO);
    assert_eq!(delete(next.empty.topic_id).await.unwrap(), Offset::new(1));
}

#[tokio::test]
async fn settings_cannot_end_a_mirror() {
    let (_fixture, copier) = start().await;
    let refusal =
        copier.client.admin().alter_topic(AlterTopic::new("t").reset("mirror.source")).await;
    assert!(refusal.unwrap_err().to_string().contains("thalweg migrate promote"));
    copier.ends().await;
}

#[tokio::test]
async fn queue_reads_a_promoted_mirror_from_the_store() {
    let store = tempfile::tempdir().unwrap();
    let fixture = Fixture::start_with(|config| {
        config.tiering.url = Some(Text(format!("file://{}", store.path().display())));
        config.tiering.interval_ms = Millis::new(100);
        config.tiering.upload_delay_ms = Millis::new(100);
        config.storage.retention_check_interval_ms = Millis::new(100);
        config.groups.offsets_partitions = 1;
    });
    let tiered =
        mirror().config("remote.storage.enable", "true").config("local.retention.bytes", "1");
    let tiered = tiered.config("segment.bytes", "16384").config("max.message.bytes", "8192");
    let copier = Copier::create(fixture.client(), tiered).await;
    let client = &copier.client;
    let value = "x".repeat(4_000);
    let mut batches =
        vec![in_transaction(5, PRODUCER, "aborted"), marker(6, PRODUCER, Marker::Abort)];
    batches.extend((1..=10).map(|number| record(10 * number, &value)));
    assert!(copier.copy(0, &batches).await.unsaved_bytes > 0);
    until_async("the copy is saved", async || copier.ends().await.unsaved_bytes == 0).await;
    copier.copy(101, &[in_transaction(101, PRODUCER, "open")]).await;
    copier.promote().await;
    let producer =
        client.producer().compression(thalweg_client::Compression::None).batch_bytes(5_000);
    publish(&producer.build().await.unwrap(), "t", 0, &numbered(&value, 10)).await;
    let has_left = async || {
        let tiers = client.admin().describe_tiers("t").await.unwrap();
        tiers.first().is_some_and(|it| it.local_start.get() > 103)
    };
    until_async("the seal has left the disk", has_left).await;
    let expected: Vec<_> = (1..=10).map(|number| 10 * number).chain(104..114).collect();
    assert_eq!(consumed(client, 20).await, expected);
    assert_eq!(work_off(client, 20).await, expected);
}

#[tokio::test]
async fn copier_continues_in_a_restored_mirror() {
    let (_fixture, copier) = start().await;
    copier.copy(0, &[record(0, "a")]).await;
    let topic = put_into_trash(&copier.client, "t").await;
    restore(&copier.client, topic, "t").await;
    assert_eq!(copier.ends().await.log_end, Offset::new(1));
    copier.copy(1, &[record(1, "b")]).await;
    assert_eq!(values(&read(&copier.client, "t", 2).await), ["a", "b"]);
}
