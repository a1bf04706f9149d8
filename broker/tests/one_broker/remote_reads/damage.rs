//! Damage in the store and on the disk.

use std::path::Path;

use thalweg_client::{ConsumeError, Record, RecordFilter, StartAt};
use thalweg_harness::until_async;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{BatchHeader, HEADER_BYTES};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_test::internal::one_broker::{publish, read, values, within};

use super::setup::{OLD, RemoteFixture, committed, files};

/// Changes the file if it has these bytes.
fn flip(path: &Path, bytes: &[u8]) -> bool {
    let mut content = std::fs::read(path).unwrap();
    let Some(position) = content.windows(bytes.len()).position(|it| it == bytes) else {
        return false;
    };
    content[position] ^= 1;
    std::fs::write(path, content).unwrap();
    true
}

fn flip_on_disk(site: &RemoteFixture, bytes: &[u8]) {
    let mut segments = files(site.fixture.data());
    segments.retain(|path| path.extension().is_some_and(|it| it == "log"));
    assert!(segments.iter().any(|path| flip(path, bytes)));
}

#[tokio::test]
async fn damaged_short_and_missing_objects_can_be_skipped() {
    let mut site = RemoteFixture::with_folder(1).await;
    let producer = site.producer().await;
    for offset in 0..7 {
        publish(&producer, OLD, 0, &[format!("value-{offset}")]).await;
        site.saved(offset + 1).await;
    }
    site.evict(7).await;
    drop(producer);
    site.restart(|site| {
        let objects = site.objects();
        assert!(flip(&objects[1], b"value-1"));
        std::fs::write(&objects[3], &std::fs::read(&objects[3]).unwrap()[..30]).unwrap();
        std::fs::remove_file(&objects[5]).unwrap();
    })
    .await;
    for offset in [1, 3, 5] {
        assert_eq!(site.fetch(offset).await.error_code, ErrorCode::CORRUPT_MESSAGE);
        let consumer = site.client.consumer().topic(OLD, StartAt::Offset(offset.into()));
        let error = within(consumer.build().await.unwrap().next()).await.unwrap().unwrap_err();
        let ConsumeError::Corrupt { next_good, .. } = error else { panic!("{error}") };
        assert_eq!(committed(&site.fetch(next_good.get()).await, 0).0, [offset + 1]);
    }
    let mut search = site.client.search(OLD, RecordFilter::new()).start().await.unwrap();
    let mut hits = Vec::new();
    while let Some(page) = within(search.next()).await {
        hits.extend(page.unwrap().hits.iter().map(|hit| hit.offset.get()));
    }
    assert_eq!((hits, search.is_complete()), (vec![6, 4, 2, 0], false));
}

#[tokio::test]
async fn local_retention_waits_for_intact_objects() {
    let site = RemoteFixture::with_folder(1).await;
    let sent = ["first", "second", "third"].map(str::to_owned);
    for (value, end) in sent.chunks(1).zip(1..) {
        publish(&site.producer().await, OLD, 0, value).await;
        site.saved(end).await;
    }
    // These objects keep their sizes and trailers, and no read finds their damage.
    let objects = site.objects();
    assert!(flip(&objects[0], b"first") && flip(&objects[2], b"third"));
    site.evict(3).await;
    let verified = site.client.admin().verify_remote(OLD, 0, Offset::ZERO, true).await.unwrap();
    assert!(verified.damaged.is_empty(), "{verified:?}");
    assert_eq!(values(&read(&site.client, OLD, 3).await), sent);
}

#[tokio::test]
async fn locally_damaged_records_come_from_the_store() {
    let mut site = RemoteFixture::with_folder(1).await;
    let sent = ["first", "second", "third"].map(str::to_owned);
    for value in sent.chunks(1) {
        publish(&site.producer().await, OLD, 0, value).await;
    }
    site.saved(3).await;
    site.restart(|site| flip_on_disk(site, b"second")).await;
    assert_eq!(values(&read(&site.client, OLD, 3).await), sent);
    assert_eq!(site.list(OLD, -4).await.0, 0);
    assert!(site.metric("thalweg_store_cache_hits_total").await > 0.0);
}

/// The marker of a transaction is damaged before the upload, and the index of aborts is lost.
#[tokio::test]
async fn unknown_outcome_is_not_shown_as_committed() {
    let mut site = RemoteFixture::with_folder(1).await;
    site.set("remote.log.copy.disable", "true").await;
    let mut producer = within(site.client.producer().transactional("import")).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    transaction.send(Record::to(OLD).value("unknown")).await.unwrap();
    transaction.flush().await.unwrap();
    transaction.abort().await.unwrap();
    until_async("the marker", async || site.list(OLD, -1).await.0 == 2).await;
    publish(&site.producer().await, OLD, 0, &["later".to_owned()]).await;
    drop(producer);
    site.restart(|site| {
        let has_record =
            |path: &Path| std::fs::read(path).unwrap().windows(7).any(|it| it == b"unknown");
        let mut all = files(site.fixture.data());
        let segment =
            all.iter().find(|it| it.extension().is_some_and(|it| it == "log") && has_record(it));
        let segment = segment.unwrap().clone();
        let mut content = std::fs::read(&segment).unwrap();
        let first = BatchHeader::decode(&content).unwrap().total_bytes();
        content[first + HEADER_BYTES + 1] ^= 1;
        std::fs::write(&segment, content).unwrap();
        all.retain(|it| it.parent() == segment.parent());
        all.retain(|it| it.extension().is_some_and(|it| it == "txnindex" || it == "snapshot"));
        for path in all {
            std::fs::remove_file(path).unwrap();
        }
    })
    .await;
    // The transaction is open again, until its coordinator or the search for orphans appends a
    // marker.
    let is_refused = async || site.fetch(0).await.error_code == ErrorCode::CORRUPT_MESSAGE;
    until_async("the second marker", is_refused).await;
    site.set("remote.log.copy.disable", "false").await;
    site.evict(4).await;
    assert_eq!(site.fetch(0).await.error_code, ErrorCode::CORRUPT_MESSAGE);
    assert_eq!(committed(&site.fetch(2).await, 2).0, [2]);
}
