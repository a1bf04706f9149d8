//! Tests group members from outside with a fake coordinator that moves, loads, forgets or fences
//! them.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_client::{
    Client, CommitError, ConsumedRecord, Consumer, ConsumerBuilder, ErrorCode, Event, GroupEvent,
    Offset, OnOutOfRange, Record, StartAt, Work,
};
use thalweg_harness::{until, within};

use crate::support::{FakeCluster, PartitionLog};

pub(crate) async fn cluster(
    brokers: usize,
    partitions: usize,
    records: usize,
) -> (FakeCluster, Client) {
    let cluster = FakeCluster::start(brokers).await;
    cluster.create("events", partitions);
    let client = Client::builder().bootstrap(cluster.address(0)).build().unwrap();
    let producer = client.producer().build().await.unwrap();
    for number in 0..records {
        let partition = i32::try_from(number % partitions).unwrap();
        let value = number.to_string();
        let record = Record::to("events").partition(partition).value(&value);
        producer.send(record).await.unwrap().await.unwrap();
    }
    (cluster, client)
}

pub(crate) fn subscribed(client: &Client) -> ConsumerBuilder {
    client.consumer().group("g").subscribe(["events"]).auto_commit(Duration::from_millis(30))
}

async fn next(consumer: &mut Consumer) -> i64 {
    within(consumer.next()).await.unwrap().unwrap().offset.get()
}

pub(crate) fn committed(cluster: &FakeCluster) -> Vec<i64> {
    cluster.state().groups.offsets.values().map(|(offset, _, _)| *offset).collect()
}

#[tokio::test]
async fn loading_and_moved_coordinators_are_retried() {
    let (cluster, client) = cluster(2, 1, 3).await;
    cluster.state().groups.loading = 3;
    let mut consumer = subscribed(&client).build().await.unwrap();
    let id = consumer.member_id();
    assert_eq!(next(&mut consumer).await, 0);
    cluster.state().groups.coordinator = 1;
    assert_eq!([next(&mut consumer).await, next(&mut consumer).await], [1, 2]);
    until("committing at the new one", || committed(&cluster) == [2]).await;
    assert_eq!(consumer.member_id(), id, "the same membership");
    consumer.commit().await.unwrap();
    consumer.close().await.unwrap();
    assert_eq!(committed(&cluster), [3]);
    assert!(cluster.state().groups.members.is_empty(), "the member has left");
}

#[tokio::test]
async fn unfinished_record_holds_back_commits() {
    let (cluster, client) = cluster(1, 1, 4).await;
    let builder = client.consumer().group("g").subscribe(["events"]).manual_commit();
    let mut consumer = builder.build().await.unwrap();
    let committer = consumer.committer();
    let mut works = Vec::new();
    for _ in 0..4 {
        works.push(committer.begin(&within(consumer.next()).await.unwrap().unwrap()));
    }
    let [zero, one, two, three]: [Work; 4] = works.try_into().unwrap();
    // The tasks do not finish in offset order.
    for (work, expected) in [(one, None), (zero, Some(2)), (three, Some(2)), (two, Some(4))] {
        let committer = committer.clone();
        let task = tokio::spawn(async move {
            work.finish();
            committer.commit_finished().await
        });
        within(task).await.unwrap().unwrap();
        assert_eq!(committed(&cluster).first().copied(), expected);
    }
}

/// Regression: a single unavailable shard prevented the listing of all groups.
#[tokio::test]
async fn unavailable_shards_are_listed_as_missing() {
    let (cluster, client) = cluster(1, 1, 0).await;
    let listed = async |codes: &[ErrorCode]| {
        cluster.state().groups.unlisted = codes.to_vec();
        let listing = client.admin().list_groups(&[]).await.unwrap();
        assert_eq!(listing.groups[0].group, "g");
        listing.missing.first().map(|it| (it.shard.get(), it.error.code))
    };
    assert_eq!(listed(&[]).await, None);
    assert_eq!(listed(&[ErrorCode::CoordinatorLoading; 3]).await, None, "retried");
    assert_eq!(listed(&[ErrorCode::Internal]).await, Some((7, ErrorCode::Internal)));
    assert!(cluster.state().groups.unlisted.is_empty(), "requested once");
}

#[tokio::test]
async fn incomplete_list_is_returned_at_deadline() {
    let cluster = FakeCluster::start(1).await;
    cluster.state().groups.unlisted = vec![ErrorCode::CoordinatorLoading; 10_000];
    let client =
        Client::builder().bootstrap(cluster.address(0)).api_timeout(Duration::from_secs(1));
    let listing = client.build().unwrap().admin().list_groups(&[]).await.unwrap();
    assert_eq!(listing.groups[0].group, "g");
    assert_eq!(listing.missing[0].error.code, ErrorCode::CoordinatorLoading);
    assert!(cluster.state().groups.unlisted.len() < 9_999, "retried until the deadline");
}

#[tokio::test]
async fn fenced_member_reports_loss_and_rejoins() {
    let (cluster, client) = cluster(1, 1, 3).await;
    let events: Arc<Mutex<Vec<GroupEvent>>> = Arc::default();
    let tells = events.clone();
    let builder = subscribed(&client).manual_commit();
    let builder = builder.on_group_event(move |event| tells.lock().unwrap().push(event.clone()));
    let mut consumer = builder.build().await.unwrap();
    assert_eq!(next(&mut consumer).await, 0);
    let id = consumer.member_id().unwrap();
    cluster.state().groups.fence(&id);
    let lost = |event: &GroupEvent| matches!(event, GroupEvent::Lost { .. });
    until("reporting the loss", || events.lock().unwrap().iter().any(lost)).await;
    assert_eq!(next(&mut consumer).await, 0, "nothing was committed");
    assert_eq!(consumer.member_id().unwrap(), id);
    consumer.commit().await.unwrap();
    assert_eq!(committed(&cluster), [1]);
}

/// Reads one record, and loses the partition. Another member commits offset 3, and the consumer
/// gets the partition back while the application does not read.
async fn reassigned() -> (FakeCluster, Consumer, ConsumedRecord) {
    let (cluster, client) = cluster(1, 1, 4).await;
    let assignments = Arc::new(AtomicUsize::new(0));
    let counter = assignments.clone();
    let builder = subscribed(&client).manual_commit().on_group_event(move |event| {
        if matches!(event, GroupEvent::Assigned { .. }) {
            counter.fetch_add(1, Ordering::SeqCst);
        }
    });
    let mut consumer = builder.build().await.unwrap();
    let record = within(consumer.next()).await.unwrap().unwrap();
    consumer.commit().await.unwrap();
    {
        let groups = &mut cluster.state().groups;
        groups.fence(&consumer.member_id().unwrap());
        groups.offsets.values_mut().for_each(|(offset, _, _)| *offset = 3);
    }
    until("the second assignment", || assignments.load(Ordering::SeqCst) == 2).await;
    (cluster, consumer, record)
}

/// Regression: the new membership committed the old offset, which moved the group back.
#[tokio::test]
async fn offset_read_before_an_unread_loss_is_refused() {
    let (cluster, mut consumer, record) = reassigned().await;
    let refused = within(consumer.commit_records([&record])).await;
    assert!(matches!(refused, Err(CommitError::NotMember { .. })), "{refused:?}");
    assert_eq!(committed(&cluster), [3]);
    let record = within(consumer.next()).await.unwrap().unwrap();
    within(consumer.commit_records([&record])).await.unwrap();
    assert_eq!(committed(&cluster), [4]);
}

#[tokio::test]
async fn seek_after_an_unread_loss_reads_and_commits() {
    let (cluster, mut consumer, _) = reassigned().await;
    consumer.seek("events", 0, StartAt::Offset(Offset::new(1))).await.unwrap();
    assert_eq!(next(&mut consumer).await, 1);
    within(consumer.commit()).await.unwrap();
    assert_eq!(committed(&cluster), [2]);
}

#[tokio::test]
async fn commit_of_fenced_member_fails() {
    let (cluster, client) = cluster(1, 1, 1).await;
    let mut consumer = subscribed(&client).manual_commit().build().await.unwrap();
    next(&mut consumer).await;
    let id = consumer.member_id().unwrap();
    cluster.state().groups.fence(&id);
    // Either the heartbeat or the commit is fenced first; in both cases nothing is committed.
    match consumer.commit().await {
        Err(CommitError::NotMember { .. }) => {}
        Ok(()) => assert_eq!(committed(&cluster), Vec::<i64>::new(), "nothing to commit"),
        Err(error) => panic!("{error}"),
    }
}

#[tokio::test]
async fn rebalance_repeats_no_finished_record() {
    let (cluster, client) = cluster(1, 4, 40).await;
    let mut one = subscribed(&client).build().await.unwrap();
    let mut read = 0;
    while read < 40 {
        next(&mut one).await;
        read += 1;
    }
    let two = subscribed(&client).build().await.unwrap();
    // This call marks the last record as done, and there is no next one.
    let reading = tokio::spawn(async move { one.next().await });
    until("sharing", || two.assignment().len() == 2).await;
    let positions: Vec<_> = two
        .assignment()
        .iter()
        .map(|at| two.position(at.topic.as_str(), at.partition).unwrap().get())
        .collect();
    assert_eq!(positions, [10, 10], "moved partitions were committed before");
    until("committing the kept partitions", || committed(&cluster) == [10; 4]).await;
    assert!(!reading.is_finished(), "a record was read twice, or reading failed");
    reading.abort();
}

#[tokio::test]
async fn dropped_consumer_leaves_group_and_ends_tasks() {
    let (cluster, client) = cluster(1, 1, 2).await;
    let before = tokio::runtime::Handle::current().metrics().num_alive_tasks();
    let mut consumer = subscribed(&client).build().await.unwrap();
    next(&mut consumer).await;
    next(&mut consumer).await;
    drop(consumer);
    until("leaving", || cluster.state().groups.members.is_empty()).await;
    assert_eq!(committed(&cluster), [1], "the last record was not finished");
    until("ending", || {
        drop(client.clone());
        let now = tokio::runtime::Handle::current().metrics().num_alive_tasks();
        // The client's connections remain: two tasks at the broker, two here.
        now <= before + 8
    })
    .await;
}

#[tokio::test]
async fn close_without_brokers_ends_in_time() {
    let (cluster, client) = cluster(1, 1, 1).await;
    let mut consumer =
        subscribed(&client).close_timeout(Duration::from_millis(300)).build().await.unwrap();
    next(&mut consumer).await;
    cluster.kill(0);
    let closed = tokio::time::timeout(Duration::from_secs(20), consumer.close()).await.unwrap();
    assert!(closed.is_err(), "{closed:?}");
}

/// Regression: the start offset was committed for partitions that end before it, which brokers
/// refuse.
#[tokio::test]
async fn start_offset_is_limited_by_each_log_end() {
    let (cluster, client) = cluster(1, 2, 3).await;
    let builder = subscribed(&client).start_at(StartAt::Offset(Offset::new(2)));
    let mut consumer = builder.stop_at_end().build().await.unwrap();
    assert!(within(consumer.next()).await.is_none());
    consumer.close().await.unwrap();
    assert_eq!(committed(&cluster), [2, 1]);
}

#[tokio::test]
async fn stop_at_end_works_in_a_group() {
    let (_cluster, client) = cluster(1, 3, 9).await;
    let mut consumer = subscribed(&client).stop_at_end().build().await.unwrap();
    let mut read = 0;
    while let Some(record) =
        tokio::time::timeout(Duration::from_secs(20), consumer.next()).await.unwrap()
    {
        record.unwrap();
        read += 1;
    }
    assert_eq!(read, 9);
    consumer.close().await.unwrap();
    let mut again = subscribed(&client).stop_at_end().build().await.unwrap();
    let ended = tokio::time::timeout(Duration::from_secs(20), again.next()).await.unwrap();
    assert!(ended.is_none(), "{ended:?}");
}

#[tokio::test]
async fn seek_pause_and_resume_work_in_a_group() {
    let (_cluster, client) = cluster(1, 1, 5).await;
    let mut consumer = subscribed(&client).build().await.unwrap();
    for expected in 0..3 {
        assert_eq!(next(&mut consumer).await, expected);
    }
    consumer.seek("events", 0, StartAt::Offset(Offset::new(1))).await.unwrap();
    assert_eq!(next(&mut consumer).await, 1);
    consumer.pause("events", 0).unwrap();
    let nothing = tokio::time::timeout(Duration::from_millis(50), consumer.next()).await;
    assert!(nothing.is_err(), "{nothing:?}");
    consumer.resume("events", 0).unwrap();
    assert_eq!(next(&mut consumer).await, 2);
    assert_eq!(consumer.lag()[0].records, Some(2));
}

/// Returns the next offset and the events of a group whose committed offset 4 is not in the log any
/// more.
async fn back_to_changed_log(change: impl FnOnce(&mut PartitionLog)) -> (i64, Vec<Event>) {
    let (cluster, client) = cluster(1, 1, 4).await;
    let mut consumer = subscribed(&client).stop_at_end().build().await.unwrap();
    while within(consumer.next()).await.is_some() {}
    consumer.close().await.unwrap();
    assert_eq!(committed(&cluster), [4]);
    let producer = client.producer().build().await.unwrap();
    let publish = || async { producer.send(Record::to("events").value("v")).await.unwrap().await };
    for _ in 0..4 {
        publish().await.unwrap();
    }
    change(&mut cluster.state().topics.get_mut("events").unwrap().partitions[0]);
    let mut consumer = subscribed(&client).build().await.unwrap();
    let mut events = Vec::new();
    loop {
        match within(consumer.next_event()).await.unwrap().unwrap() {
            Event::Record(record) => return (record.offset.get(), events),
            event @ Event::Group(GroupEvent::OffsetOutOfRange { .. }) => {
                events.push(event);
                publish().await.unwrap();
            }
            Event::Group(_) => {}
        }
    }
}

fn is_moved(events: &[Event], to: i64) -> bool {
    matches!(events, [Event::Group(GroupEvent::OffsetOutOfRange { wanted, next, .. })]
        if (wanted.get(), next.get()) == (4, to))
}

#[tokio::test]
async fn group_continues_after_deleted_records() {
    let (first, events) = back_to_changed_log(|log| log.log_start = 6).await;
    assert!(first == 6 && is_moved(&events, 6), "{first} {events:?}");
}

#[tokio::test]
async fn group_continues_at_end_of_common_history() {
    let (first, events) = back_to_changed_log(|log| log.diverging = Some((0, 3))).await;
    assert!(first == 3 && is_moved(&events, 3), "{first} {events:?}");
}

/// With the policy for applications that handle this themselves.
#[tokio::test]
async fn group_can_fail_out_of_range() {
    let (cluster, client) = cluster(1, 1, 4).await;
    let mut consumer = subscribed(&client).stop_at_end().build().await.unwrap();
    while within(consumer.next()).await.is_some() {}
    consumer.close().await.unwrap();
    cluster.state().topics.get_mut("events").unwrap().partitions[0].log_start = 6;
    let builder = subscribed(&client).on_out_of_range(OnOutOfRange::Fail);
    let error = within(builder.build().await.unwrap().next()).await.unwrap().unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::OffsetOutOfRange), "{error}");
}
