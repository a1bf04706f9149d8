//! Tests group members with a slow, silent or faulty coordinator: the last commit precedes leaving,
//! waiting calls end, and no commit is made for a later membership.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_client::{
    Client, CommitError, CommitOffset, ConsumeError, Consumer, ConsumerBuilder, ErrorCode,
    GroupEvent, Offset, Record, StartAt,
};
use thalweg_harness::{number, until};
use tokio::sync::Semaphore;

use crate::support::FakeCluster;
use crate::support::chaos::Chaos;

const MS: Duration = Duration::from_millis(1);

async fn publish(client: &Client, partitions: usize, records: usize) {
    let producer = client.producer().build().await.unwrap();
    for number in 0..records {
        let partition = i32::try_from(number % partitions).unwrap();
        let value = number.to_string();
        let record = Record::to("events").partition(partition).value(&value);
        producer.send(record).await.unwrap().await.unwrap();
    }
}

async fn cluster(partitions: usize, records: usize) -> (FakeCluster, Client) {
    let cluster = FakeCluster::start(1).await;
    cluster.create("events", partitions);
    let client = cluster.client();
    publish(&client, partitions, records).await;
    (cluster, client)
}

fn subscribed(client: &Client) -> ConsumerBuilder {
    client.consumer().group("g").subscribe(["events"])
}

async fn next(consumer: &mut Consumer) -> (i32, i64) {
    let next = tokio::time::timeout(Duration::from_secs(20), consumer.next());
    let record = next.await.unwrap().unwrap().unwrap();
    (record.partition.get(), record.offset.get())
}

fn committed(cluster: &FakeCluster) -> Vec<i64> {
    cluster.state().groups.offsets.values().map(|(offset, _, _)| *offset).collect()
}

/// Delays commits until permits are added.
fn hold_commits(cluster: &FakeCluster) -> Arc<Semaphore> {
    let gate = Arc::new(Semaphore::new(0));
    cluster.state().groups.commit_gate = Some(gate.clone());
    gate
}

fn heartbeats(cluster: &FakeCluster) -> usize {
    cluster.state().groups.heartbeats.len()
}

/// Waits for `count` more heartbeats, which gives a member time to send other requests.
async fn heartbeats_more(cluster: &FakeCluster, count: usize) {
    let before = heartbeats(cluster);
    until("heartbeats", || heartbeats(cluster) >= before + count).await;
}

#[tokio::test]
async fn close_waits_for_last_commit() {
    let (cluster, client) = cluster(1, 3).await;
    let mut consumer = subscribed(&client).build().await.unwrap();
    next(&mut consumer).await;
    next(&mut consumer).await;
    let gate = hold_commits(&cluster);
    let closing = tokio::spawn(consumer.close());
    heartbeats_more(&cluster, 3).await;
    assert_eq!(cluster.state().groups.members.len(), 1, "still a member");
    gate.add_permits(1);
    closing.await.unwrap().unwrap();
    assert_eq!(
        (committed(&cluster), cluster.state().groups.log.clone()),
        (vec![1], vec!["commit", "leave"])
    );
}

/// Regression: without a response to the commit, the member never left, and its partitions waited
/// for the session timeout.
#[tokio::test]
async fn member_leaves_although_last_commit_has_no_response() {
    let (cluster, client) = cluster(1, 3).await;
    let mut consumer = subscribed(&client).close_timeout(800 * MS).build().await.unwrap();
    next(&mut consumer).await;
    hold_commits(&cluster);
    let closed = tokio::time::timeout(Duration::from_secs(20), consumer.close()).await.unwrap();
    let error = closed.unwrap_err().to_string();
    assert!(error.contains("not committed within") && error.contains("CommitOffsets"), "{error}");
    until("leaving", || cluster.state().groups.members.is_empty()).await;
}

/// Regression: the member left before the response to the commit, and rejoined at once although the
/// application was idle.
#[tokio::test]
async fn idle_application_leaves_after_commit() {
    let (cluster, client) = cluster(1, 4).await;
    let events: Arc<Mutex<Vec<GroupEvent>>> = Arc::default();
    let tells = events.clone();
    let builder = subscribed(&client).max_poll_interval(1000 * MS);
    let builder = builder.on_group_event(move |event| tells.lock().unwrap().push(event.clone()));
    let mut consumer = builder.build().await.unwrap();
    assert_eq!([next(&mut consumer).await, next(&mut consumer).await], [(0, 0), (0, 1)]);
    let gate = hold_commits(&cluster);
    let overdue = |event: &GroupEvent| matches!(event, GroupEvent::PollOverdue { .. });
    until("the guard", || events.lock().unwrap().iter().any(overdue)).await;
    heartbeats_more(&cluster, 2).await;
    assert_eq!(cluster.state().groups.members.len(), 1, "waiting for the commit");
    gate.add_permits(1);
    until("leaving", || cluster.state().groups.members.is_empty()).await;
    let log = cluster.state().groups.log.clone();
    assert_eq!((committed(&cluster), &log[..]), (vec![1], &["commit", "leave"][..]));

    // A commit of an idle member fails at once and does not make it rejoin.
    let late = consumer.commit_offsets([CommitOffset::new("events", 0, 2)]).await;
    assert!(matches!(late, Err(CommitError::NotMember { .. })), "{late:?}");
    let back = tokio::time::timeout(300 * MS, async {
        until("rejoining", || !cluster.state().groups.members.is_empty()).await;
    });
    assert!(back.await.is_err(), "the application is idle");
    assert_eq!(next(&mut consumer).await, (0, 1), "the unfinished record comes again");
}

/// Regression: a queued commit was sent after the member had rejoined, and moved the offset back.
#[tokio::test]
async fn queued_commit_ends_with_membership() {
    let (cluster, client) = cluster(1, 4).await;
    let mut consumer = subscribed(&client).manual_commit().build().await.unwrap();
    next(&mut consumer).await;
    let gate = hold_commits(&cluster);
    let offset = |offset| [CommitOffset::new("events", 0, Offset::new(offset))];
    let first = consumer.commit_offsets(offset(1));
    let second = consumer.commit_offsets(offset(2));
    let id = consumer.member_id().unwrap();
    let disturb = async {
        heartbeats_more(&cluster, 2).await;
        cluster.state().groups.fence(&id);
        until("joining", || !cluster.state().groups.members.is_empty()).await;
        gate.add_permits(10);
    };
    let (first, second, ()) = tokio::join!(first, second, disturb);
    for outcome in [first, second] {
        assert!(matches!(outcome, Err(CommitError::NotMember { .. })), "{outcome:?}");
    }
    assert_eq!(committed(&cluster), Vec::<i64>::new());
}

/// Regression: records written to a new partition before the member learned of it were skipped.
#[tokio::test]
async fn partition_added_after_subscription_is_read_from_start() {
    let (cluster, client) = cluster(1, 5).await;
    let builder = subscribed(&client).start_at(StartAt::Latest);
    let mut consumer = builder.build().await.unwrap();
    until("a start offset", || consumer.position("events", 0) == Some(Offset::new(5))).await;
    // From now on, the coordinator is unavailable.
    cluster.state().groups.loading = usize::MAX;
    let more = thalweg_client::AlterTopic::new("events").partitions(2);
    client.admin().alter_topic(more).await.unwrap();
    publish(&client, 2, 4).await;
    cluster.state().groups.loading = 0;
    let mut read = Vec::new();
    while read.len() < 4 {
        read.push(next(&mut consumer).await);
    }
    read.sort_unstable();
    assert_eq!(read, [(0, 5), (0, 6), (1, 0), (1, 1)]);
}

/// Regression: pausing counted as the next call, so a record was committed although its processing
/// could still fail.
#[tokio::test]
async fn pause_does_not_finish_current_record() {
    let (cluster, client) = cluster(1, 3).await;
    let mut consumer = subscribed(&client).auto_commit(10 * MS).build().await.unwrap();
    assert_eq!([next(&mut consumer).await, next(&mut consumer).await], [(0, 0), (0, 1)]);
    consumer.pause("events", 0).unwrap();
    until("committing finished records", || committed(&cluster) == [1]).await;
    heartbeats_more(&cluster, 5).await;
    consumer.resume("events", 0).unwrap();
    heartbeats_more(&cluster, 5).await;
    assert_eq!(committed(&cluster), [1], "the second record is in progress");
    assert_eq!(next(&mut consumer).await, (0, 2));
    until("committing the second", || committed(&cluster) == [2]).await;
}

/// Regression: the start offset was committed only after the commit interval.
#[tokio::test]
async fn start_at_log_end_is_committed_at_once() {
    let (cluster, client) = cluster(2, 6).await;
    let builder = subscribed(&client).start_at(StartAt::Latest);
    let consumer = builder.auto_commit(Duration::from_hours(1)).build().await.unwrap();
    until("committing", || committed(&cluster) == [3, 3]).await;
    drop(consumer);
}

/// Regression: unknown offsets were requested again without a delay.
#[tokio::test]
async fn offset_requests_have_delays() {
    let (cluster, client) = cluster(1, 1).await;
    cluster.state().groups.offsets_unknown = usize::MAX;
    let mut consumer = subscribed(&client).build().await.unwrap();
    heartbeats_more(&cluster, 10).await;
    until("asking again", || cluster.state().groups.asked > 1).await;
    let said = heartbeats(&cluster);
    let asked = cluster.state().groups.asked;
    assert!(asked < 10 * said, "{asked} requests within {said} heartbeats");
    cluster.state().groups.offsets_unknown = 0;
    assert_eq!(next(&mut consumer).await, (0, 0));
}

/// Regression: the error said that the partition had no leader.
#[tokio::test]
async fn join_timeout_names_cause() {
    let cluster = FakeCluster::start_with_events().await;
    cluster.state().groups.instances_in_use = true;
    let client = Client::builder().bootstrap(cluster.address(0)).api_timeout(1000 * MS);
    let refused = subscribed(&client.build().unwrap()).instance("one").build().await.unwrap_err();
    let ConsumeError::Refused { operation, code, .. } = &refused else { panic!("{refused}") };
    assert_eq!((operation.as_str(), *code), ("join group g", ErrorCode::InstanceInUse));
}

/// How often each record was returned.
type Read = Arc<Mutex<BTreeMap<(i32, i64), usize>>>;

/// Reads and commits records, and sometimes leaves and rejoins, until the test ends.
async fn live(client: Client, seed: u64, read: Read, end: Arc<Semaphore>) {
    let mut random = fastrand::Rng::with_seed(seed);
    loop {
        let builder = subscribed(&client).auto_commit(20 * MS).session_timeout(400 * MS);
        let builder = builder.drain_timeout(200 * MS).close_timeout(400 * MS);
        let Ok(mut consumer) = builder.build().await else { continue };
        for _ in 0..random.usize(1..60) {
            let record = tokio::select! {
                _ = end.acquire() => return,
                record = consumer.next() => record.unwrap(),
            };
            // Errors of partitions do not end the stream.
            let Ok(record) = record else { continue };
            *read
                .lock()
                .unwrap()
                .entry((record.partition.get(), record.offset.get()))
                .or_default() += 1;
            if random.u8(0..8) == 0 {
                tokio::time::sleep(random.u32(1..20) * MS).await;
            }
        }
        if random.bool() {
            drop(consumer.close().await);
        }
    }
}

#[tokio::test]
#[ignore = "slow: tries many cases"]
async fn random_faults_lose_no_record_and_no_progress() {
    let first = number("SEED").unwrap_or(1);
    let runs = number("N").unwrap_or(2);
    for seed in first..first + runs {
        let (cluster, client) = cluster(5, 200).await;
        cluster.state().groups.chaos = Chaos::seeded(seed, 6);
        let read = Read::default();
        let end = Arc::new(Semaphore::new(0));
        let lives: Vec<_> = (0..3)
            .map(|one| {
                let seed = 10 * seed + one;
                tokio::spawn(live(cluster.client(), seed, read.clone(), end.clone()))
            })
            .collect();
        until("faults of all kinds", || cluster.state().groups.chaos.happened.len() == 8).await;
        publish(&client, 5, 200).await;
        cluster.state().groups.chaos.one_in = 0;
        until("reading and committing all", || committed(&cluster) == [80; 5]).await;
        end.close();
        for life in lives {
            life.await.unwrap();
        }
        let all = read.lock().unwrap().len();
        assert_eq!((all, cluster.state().groups.went_back), (400, 0), "seed {seed}");
    }
}
