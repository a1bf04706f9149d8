//! Proves that no commit covers an unfinished record or moves a group back, however a program
//! reads, and that sequential programs still commit.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use thalweg_client::{
    CommitError, CommitOffset, ConfigError, ConsumeError, ConsumedRecord, Consumer, GroupEvent,
    Offset, Record, StartAt, Work,
};
use thalweg_harness::{until, within};

use crate::groups::{cluster, committed, subscribed};
use crate::support::FakeCluster;

async fn read(consumer: &mut Consumer, count: usize) -> Vec<ConsumedRecord> {
    let mut records = Vec::new();
    for _ in 0..count {
        records.push(within(consumer.next()).await.unwrap().unwrap());
    }
    records
}

async fn begin(consumer: &mut Consumer, count: usize) -> Vec<Work> {
    let committer = consumer.committer();
    let mut works = Vec::new();
    for _ in 0..count {
        works.push(committer.begin(&within(consumer.next()).await.unwrap().unwrap()));
    }
    works
}

/// Keeps asking for records, as a service does.
fn keep_reading(mut consumer: Consumer) -> tokio::task::JoinHandle<()> {
    tokio::spawn(async move { while consumer.next().await.is_some() {} })
}

async fn until_all_have_left(cluster: &FakeCluster) {
    until("leaving", || cluster.state().groups.members.is_empty()).await;
}

#[tokio::test]
async fn concurrent_combinator_commits_no_unfinished_record() {
    let (cluster, client) = cluster(1, 1, 20).await;
    let started = AtomicUsize::new(0);
    let consumer = subscribed(&client).build().await.unwrap();
    let run = consumer.for_each_concurrent(16, |_| {
        started.fetch_add(1, Ordering::SeqCst);
        pending()
    });
    tokio::select! {
        () = run => panic!("the stream has ended"),
        () = until("16 calls", || started.load(Ordering::SeqCst) == 16) => {}
    }
    until_all_have_left(&cluster).await;
    assert_eq!(committed(&cluster), [0]);
}

#[tokio::test]
async fn stream_commits_the_records_that_are_marked() {
    let (cluster, client) = cluster(1, 1, 10).await;
    let consumer = subscribed(&client).build().await.unwrap();
    let committer = consumer.committer();
    let mut chunks = consumer.map(Result::unwrap).chunks(5);
    let first = within(chunks.next()).await.unwrap();
    let second = within(chunks.next()).await.unwrap();
    within(committer.commit_records(&first)).await.unwrap();
    for index in [4, 1, 0] {
        committer.begin(&second[index]).finish();
    }
    drop(chunks);
    until_all_have_left(&cluster).await;
    assert_eq!(committed(&cluster), [7]);
}

#[tokio::test]
async fn stream_still_commits_after_a_commit_ahead() {
    let (cluster, client) = cluster(1, 1, 5).await;
    let consumer = subscribed(&client).build().await.unwrap();
    let committer = consumer.committer();
    let mut records = consumer.map(Result::unwrap);
    committer.begin(&within(records.next()).await.unwrap()).finish();
    within(committer.commit_offsets([CommitOffset::new("events", 0, 3)])).await.unwrap();
    for _ in 1..5 {
        committer.begin(&within(records.next()).await.unwrap()).finish();
    }
    until("committing", || committed(&cluster) == [5]).await;
}

#[tokio::test]
async fn lag_shows_the_unmarked_record_of_a_stream() {
    let (_cluster, client) = cluster(1, 1, 5).await;
    let consumer = subscribed(&client).build().await.unwrap();
    let committer = consumer.committer();
    let metrics = consumer.metrics();
    let mut chunks = consumer.map(Result::unwrap).chunks(5);
    let records = within(chunks.next()).await.unwrap();
    for index in [0, 2, 3, 4] {
        committer.begin(&records[index]).finish();
    }
    until("the lag", || metrics.lag()[0].records == Some(4)).await;
}

#[tokio::test]
async fn every_commit_stops_at_open_work() {
    let (cluster, client) = cluster(1, 1, 6).await;
    // This task holds the work, so `close` waits for its whole timeout.
    let builder = subscribed(&client).close_timeout(Duration::from_secs(2));
    let mut consumer = builder.build().await.unwrap();
    read(&mut consumer, 2).await;
    let _open = begin(&mut consumer, 1).await;
    let later = read(&mut consumer, 3).await;
    within(consumer.commit_records(&later)).await.unwrap();
    within(consumer.commit()).await.unwrap();
    within(consumer.close()).await.unwrap();
    assert_eq!(committed(&cluster), [2]);
}

#[tokio::test]
async fn close_waits_for_open_work_and_commits_it() {
    let (cluster, client) = cluster(1, 1, 3).await;
    let builder = subscribed(&client).close_timeout(Duration::from_hours(1));
    let mut consumer = builder.build().await.unwrap();
    let works = begin(&mut consumer, 3).await;
    let mut closing = Box::pin(consumer.close());
    let early = tokio::time::timeout(Duration::from_millis(200), &mut closing).await;
    assert!(early.is_err(), "{early:?}");
    assert_eq!(cluster.state().groups.members.len(), 1);
    works.into_iter().for_each(Work::finish);
    within(closing).await.unwrap();
    assert_eq!(committed(&cluster), [3]);
}

#[tokio::test]
async fn close_leaves_out_the_record_that_failed() {
    let (cluster, client) = cluster(1, 1, 10).await;
    let mut consumer = subscribed(&client).build().await.unwrap();
    read(&mut consumer, 4).await;
    within(consumer.close()).await.unwrap();
    assert_eq!(committed(&cluster), [3]);
}

#[tokio::test]
async fn kept_records_delay_no_commit_and_no_rebalance() {
    let (cluster, client) = cluster(1, 2, 10).await;
    let builder = subscribed(&client).drain_timeout(Duration::from_hours(1));
    let mut first = builder.build().await.unwrap();
    let _kept = read(&mut first, 10).await;
    let reading = keep_reading(first);
    let second = subscribed(&client).build().await.unwrap();
    until("sharing", || second.assignment().len() == 1).await;
    until("committing", || committed(&cluster) == [5, 5]).await;
    reading.abort();
}

#[tokio::test]
async fn work_of_a_lost_partition_never_moves_the_group_back() {
    let (cluster, client) = cluster(1, 1, 10).await;
    let mut consumer = subscribed(&client).manual_commit().build().await.unwrap();
    let committer = consumer.committer();
    let old = read(&mut consumer, 1).await;
    within(consumer.commit()).await.unwrap();
    let works = begin(&mut consumer, 2).await;
    {
        let groups = &mut cluster.state().groups;
        groups.fence(&consumer.member_id().unwrap());
        groups.offsets.values_mut().for_each(|(offset, _, _)| *offset = 8);
    }
    until("the new assignment", || consumer.position("events", 0) == Some(Offset::new(8))).await;
    assert_eq!(read(&mut consumer, 1).await[0].offset.get(), 8);
    works.into_iter().for_each(Work::finish);
    committer.begin(&old[0]).finish();
    within(committer.commit_finished()).await.unwrap();
    within(committer.commit_records(&old)).await.unwrap();
    assert_eq!(committed(&cluster), [8]);
}

#[tokio::test]
async fn only_a_seek_moves_the_group_back() {
    let (cluster, client) = cluster(1, 1, 5).await;
    let mut consumer = subscribed(&client).manual_commit().build().await.unwrap();
    let records = read(&mut consumer, 5).await;
    for record in records.iter().rev() {
        within(consumer.commit_records([record])).await.unwrap();
    }
    assert_eq!(committed(&cluster), [5]);
    let refused = within(consumer.commit_offsets([CommitOffset::new("events", 0, 1)])).await;
    assert!(matches!(refused, Err(CommitError::MovesBack { .. })), "{refused:?}");
    consumer.seek("events", 0, StartAt::Earliest).await.unwrap();
    let again = read(&mut consumer, 5).await;
    within(consumer.commit_records([&again[1]])).await.unwrap();
    assert_eq!(committed(&cluster), [2]);
}

#[tokio::test]
async fn revocation_waits_for_open_work_and_its_commit() {
    let (cluster, client) = cluster(1, 2, 4).await;
    let (sender, mut events) = tokio::sync::mpsc::unbounded_channel();
    let builder = subscribed(&client).manual_commit();
    let builder = builder.on_group_event(move |event| drop(sender.send(event.clone())));
    let mut first = builder.build().await.unwrap();
    let committer = first.committer();
    let works = begin(&mut first, 4).await;
    let reading = keep_reading(first);
    let second = subscribed(&client).manual_commit().build().await.unwrap();
    while !matches!(within(events.recv()).await.unwrap(), GroupEvent::Revoking { .. }) {}
    let early = tokio::time::timeout(Duration::from_millis(200), events.recv()).await;
    assert!(early.is_err(), "{early:?}");
    works.into_iter().for_each(Work::finish);
    within(committer.commit_finished()).await.unwrap();
    until("sharing", || second.assignment().len() == 1).await;
    assert_eq!(committed(&cluster), [2, 2]);
    assert_eq!(second.lag()[0].position.get(), 2);
    reading.abort();
}

#[tokio::test]
async fn commit_after_the_drain_timeout_is_a_lost_partition() {
    let (_cluster, client) = cluster(1, 2, 4).await;
    let builder = subscribed(&client).manual_commit().drain_timeout(Duration::from_millis(50));
    let mut first = builder.build().await.unwrap();
    let records = read(&mut first, 4).await;
    let second = subscribed(&client).manual_commit().build().await.unwrap();
    until("sharing", || second.assignment().len() == 1).await;
    let error = within(first.commit_records(&records)).await.unwrap_err();
    assert!(matches!(error, CommitError::NotMember { .. }), "{error:?}");
    assert!(error.is_partition_lost() && error.is_temporary());
}

#[tokio::test]
async fn dropped_work_is_reported_until_it_is_repeated() {
    let (cluster, client) = cluster(1, 1, 5).await;
    let mut consumer = subscribed(&client).manual_commit().build().await.unwrap();
    let committer = consumer.committer();
    let mut works = begin(&mut consumer, 5).await;
    drop(works.remove(3));
    works.into_iter().for_each(Work::finish);
    let error = within(committer.commit_finished()).await.unwrap_err();
    assert!(matches!(error, CommitError::Abandoned { offset, .. } if offset.get() == 3), "{error}");
    assert_eq!(committed(&cluster), [3]);
    assert_eq!(consumer.lag()[0].records, Some(2));
    consumer.seek("events", 0, StartAt::Offset(Offset::new(3))).await.unwrap();
    begin(&mut consumer, 2).await.into_iter().for_each(Work::finish);
    within(committer.commit_finished()).await.unwrap();
    assert_eq!(committed(&cluster), [5]);
}

#[tokio::test]
async fn automatic_commit_reports_dropped_work() {
    let (_cluster, client) = cluster(1, 1, 1).await;
    let reports = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&reports);
    let builder = subscribed(&client).on_group_event(move |event| {
        if let GroupEvent::CommitFailed { error: CommitError::Abandoned { .. } } = event {
            counter.fetch_add(1, Ordering::SeqCst);
        }
    });
    let mut consumer = builder.build().await.unwrap();
    drop(begin(&mut consumer, 1).await);
    until("the report", || reports.load(Ordering::SeqCst) > 0).await;
    assert_eq!(consumer.metrics().stats().abandoned, 1);
}

#[tokio::test]
async fn paused_partition_has_its_true_lag() {
    let (_cluster, client) = cluster(1, 1, 1).await;
    let mut consumer = subscribed(&client).build().await.unwrap();
    read(&mut consumer, 1).await;
    consumer.pause("events", 0).unwrap();
    let producer = client.producer().build().await.unwrap();
    for _ in 0..3 {
        producer.send(Record::to("events").value("v")).await.unwrap().await.unwrap();
    }
    until("the lag", || consumer.lag()[0].records == Some(3)).await;
}

#[tokio::test]
async fn builder_refuses_options_that_it_would_ignore() {
    let (_cluster, client) = cluster(1, 1, 0).await;
    let topic = || client.consumer().topic("events", StartAt::Earliest);
    for (builder, expected) in [
        (topic().start_at(StartAt::Latest), "start_at"),
        (topic().group("g").assignor("range"), "assignor"),
        (topic().auto_commit(Duration::from_secs(1)), "auto_commit"),
        (topic().group("g"), "group"),
    ] {
        let error = within(builder.build()).await.unwrap_err();
        let ConsumeError::Config(ConfigError::Ignored { option, .. }) = error else {
            panic!("{error}");
        };
        assert_eq!(option, expected);
    }
}
