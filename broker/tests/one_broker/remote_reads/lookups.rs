//! Offsets by time, searches and the lag of groups.

use thalweg_client::{CommitOffset, Producer, Record, RecordFilter, TimestampMs};
use thalweg_harness::until_async;
use thalweg_protocol::Offset;
use thalweg_test::internal::one_broker::{create, within};

use super::setup::{OLD, RemoteFixture, fetch, size, topic};

async fn send(producer: &Producer, topic: &str, records: &[(&str, i64)]) {
    let mut receipts = Vec::new();
    for (key, time) in records {
        let record = Record::to(topic).key(*key).value("v").timestamp(TimestampMs::new(*time));
        receipts.push(producer.send(record).await.unwrap());
    }
    for receipt in receipts {
        within(receipt).await.unwrap();
    }
}

#[tokio::test]
async fn every_time_has_the_offset_of_a_topic_without_tiering() {
    let site = RemoteFixture::with_folder(1).await;
    create(&site.client, "plain", 1, &[]).await;
    let producer = site.producer().await;
    let parts = [[3, 1, 25], [4, 9, 6], [12, 10, 20], [11, 20, 15], [22, 18, 21]];
    for (end, times) in (3..).step_by(3).zip(parts) {
        for topic in [OLD, "plain"] {
            send(&producer, topic, &times.map(|time| ("key", time))).await;
        }
        match end {
            ..9 => site.saved(end).await,
            9 => site.evict(end).await,
            _ => {}
        }
    }
    for (query, offset) in [(-4, [9, 0]), (-5, [8, -1]), (-6, [9, -1])] {
        assert_eq!([site.list(OLD, query).await.0, site.list("plain", query).await.0], offset);
    }
    for log_start in [0, 1, 3, 8, 9, 11] {
        for topic in [OLD, "plain"] {
            site.client.admin().delete_records(topic, 0, log_start).await.unwrap();
        }
        for time in -3..27 {
            let expected = site.list("plain", time).await;
            assert_eq!(site.list(OLD, time).await, expected, "{time} from {log_start}");
        }
    }
}

#[tokio::test]
async fn search_continues_below_the_local_start() {
    let site = RemoteFixture::with_folder(1).await;
    let producer = site.producer().await;
    for (end, keys) in [(2, ["a", "b"]), (4, ["c", "c"]), (6, ["b", "a"])] {
        send(&producer, OLD, &keys.map(|key| (key, 1))).await;
        site.saved(end).await;
    }
    site.evict(6).await;
    send(&producer, OLD, &[("a", 1)]).await;
    let find = async |filter| {
        let mut search = site.client.search(OLD, filter).start().await.unwrap();
        let mut hits = Vec::new();
        while let Some(page) = within(search.next()).await {
            hits.extend(page.unwrap().hits.iter().map(|hit| hit.offset.get()));
        }
        assert!(search.is_complete(), "{:?}", search.gaps());
        hits
    };
    assert_eq!(find(RecordFilter::new()).await, [6, 5, 4, 3, 2, 1, 0]);
    assert_eq!(find(RecordFilter::new().key("a")).await, [6, 5, 0]);
    assert!(site.metric("thalweg_search_skipped_offsets_total").await >= 2.0);
    site.client.admin().delete_records(OLD, 0, 1).await.unwrap();
    assert_eq!(find(RecordFilter::new().key("a")).await, [6, 5]);
}

#[tokio::test]
async fn lag_counts_remote_records_but_no_trailing_marker() {
    let site = RemoteFixture::with_folder(1).await;
    let mut producer = within(site.client.producer().transactional("import")).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    for _ in 0..3 {
        transaction.send(Record::to(OLD).value("v")).await.unwrap();
    }
    transaction.commit().await.unwrap();
    site.evict(4).await;
    let admin = site.client.admin();
    for (committed, lag) in [(0, 3), (3, 0)] {
        let commit = CommitOffset::new(OLD, 0, Offset::new(committed));
        admin.commit_group_offsets("audit", [commit]).await.unwrap();
        until_async("the lag is known", async || {
            let described = admin.describe_group("audit").await.unwrap().group;
            let found = &described.offsets[0].partitions[0];
            let is_right = found.lag_records == lag && found.lag_ms >= 0;
            if is_right { Ok(()) } else { Err(format!("{found:?}")) }
        })
        .await;
    }
}

#[tokio::test]
async fn truncation_below_the_local_start_is_reported() {
    let mut site = RemoteFixture::with_folder(1).await;
    send(&site.producer().await, OLD, &[("old", 1); 2]).await;
    site.saved(2).await;
    let epoch = site.client.admin().describe_tiers(OLD).await.unwrap()[0].leader_epoch;
    site.replace_cluster().await;
    send(&site.producer().await, OLD, &[("new", 1); 3]).await;
    site.evict(5).await;

    // Only the first consumer has read no record that the former cluster has taken with it.
    for (position, resume) in [(2, -1), (3, 2), (5, 2), (9, 2)] {
        let mut request = fetch(vec![topic(OLD, [(0, position)])], 1 << 20);
        request.topics[0].partitions[0].last_fetched_epoch = epoch;
        let end = until_async("the fetch has a result", async || {
            let response = within(site.connect().await.try_kafka(12, &request)).await;
            let fetched = response.unwrap().responses.remove(0).partitions.remove(0);
            let end = fetched.diverging_epoch.end_offset.get();
            (size(&fetched) > 0 || end >= 0).then_some(end)
        })
        .await;
        assert_eq!(end, resume, "position {position}");
    }
    let found = site.client.admin().epoch_end(OLD, 0, epoch).await.unwrap().unwrap();
    assert_eq!(found.end.get(), 2);
}
