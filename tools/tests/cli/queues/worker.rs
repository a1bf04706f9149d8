//! The client's `Worker` against brokers in this process.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_client::{
    AdminError, Client, ErrorCode, Job, NewQueue, NewTopic, Record, Worker, WorkerBuilder,
};
use thalweg_harness::{until_async, within};
use thalweg_test::{TestBroker, TestCluster};

const SETTINGS: &[&str] = &["groups.offsets_partitions=1"];
const LOCK: &str = "share.record.lock.duration.ms";

/// Creates the queue `mail` on the topic `jobs`.
async fn create(client: &Client, partitions: i32, settings: &[(&str, &str)]) {
    within(client.admin().create_topic(NewTopic::new("jobs").partitions(partitions)))
        .await
        .unwrap();
    let queue = NewQueue::new("mail").topic("jobs").setting("share.ordering", "key");
    let queue = settings.iter().fold(queue, |queue, (key, value)| queue.setting(*key, *value));
    within(client.admin().create_queue(queue)).await.unwrap();
}

/// Publishes `count` records for each of `keys` keys. The values of a key count from 0.
async fn send(client: &Client, topic: &str, keys: u8, count: u8) {
    let producer = client.producer().build().await.unwrap();
    for (key, value) in (0..count).flat_map(|value| (0..keys).map(move |key| ([key], [value]))) {
        drop(producer.send(Record::to(topic).key(&key).value(&value)).await.unwrap());
    }
    within(producer.close()).await.unwrap();
}

async fn start(builder: WorkerBuilder) -> Worker {
    within(builder.build()).await.unwrap()
}

async fn next(worker: &mut Worker) -> Job {
    within(worker.next()).await.unwrap().unwrap()
}

/// Waits for these numbers of members, ready records and locked records.
async fn await_state(client: &Client, expected: (usize, u64, u64)) {
    until_async(&format!("the state {expected:?}"), async || {
        let details = client.admin().describe_queue("mail").await.map_err(|it| it.to_string())?;
        let partitions = details.queue.unwrap();
        let ready: u64 = partitions.iter().map(|it| it.ready).sum();
        let locked: u64 = partitions.iter().map(|it| it.locked).sum();
        let state = (details.group.members.len(), ready, locked);
        if state == expected { Ok(()) } else { Err(format!("{state:?}")) }
    })
    .await;
}

#[tokio::test]
async fn worker_holds_its_concurrency_and_stops_in_order() {
    let broker = TestBroker::start_with(SETTINGS);
    let client = broker.client();
    create(&client, 1, &[(LOCK, "3600000")]).await;
    send(&client, "jobs", 10, 1).await;
    let mut worker = start(client.worker("mail").concurrency(4)).await;
    let dropped = next(&mut worker).await;
    let running = next(&mut worker).await;
    await_state(&client, (1, 6, 4)).await;

    let closing = tokio::spawn(worker.close());
    await_state(&client, (1, 8, 2)).await;
    drop(dropped);
    await_state(&client, (1, 9, 1)).await;
    assert!(!closing.is_finished());
    drop(running.accept());
    within(closing).await.unwrap().unwrap();
    await_state(&client, (0, 9, 0)).await;

    let mut worker = start(client.worker("mail").concurrency(4).jobs_max(1)).await;
    let again = next(&mut worker).await;
    assert_eq!((again.record().offset.get(), again.attempt()), (0, 2));
    assert!(within(worker.next()).await.is_none());
    drop(worker);
    within(again.accept()).await.unwrap();
    await_state(&client, (0, 8, 0)).await;
}

#[tokio::test]
#[ignore = "slow: waits for locks"]
async fn lock_is_renewed_up_to_the_limit() {
    let broker = TestBroker::start_with(SETTINGS);
    let client = broker.client();
    create(&client, 1, &[(LOCK, "6000")]).await;
    send(&client, "jobs", 1, 1).await;
    // The first renewal suffices, and may be late by the whole rest of the lock. Other delays only
    // add to the measured time.
    let began = tokio::time::Instant::now();
    let mut first = start(client.worker("mail").renew_for(Duration::from_secs(6))).await;
    let hanging = next(&mut first).await;
    let mut second = start(client.worker("mail")).await;
    let successor = next(&mut second).await;
    assert!(began.elapsed() > Duration::from_secs(7), "the lock was not renewed");
    within(hanging.lost()).await;
    let late = within(hanging.accept()).await.unwrap_err();
    assert_eq!((late.code(), successor.attempt()), (Some(ErrorCode::LockLost), 2));
    within(successor.accept()).await.unwrap();
}

#[tokio::test]
async fn worker_needs_a_queue_and_valid_options() {
    let broker = TestBroker::start_with(SETTINGS);
    let client = broker.client();
    let missing = within(client.worker("mail").build()).await.unwrap_err();
    assert!(missing.to_string().contains("thalweg queue create"), "{missing}");
    create(&client, 1, &[]).await;
    let builder = client.worker("mail");
    for wrong in [builder.clone().concurrency(0), builder.renew_for(Duration::MAX)] {
        assert!(matches!(wrong.build().await, Err(AdminError::Config(_))));
    }
}

#[tokio::test]
async fn worker_follows_a_replaced_topic() {
    let broker = TestBroker::start_with(SETTINGS);
    let client = broker.client();
    create(&client, 1, &[("share.heartbeat.interval.ms", "100")]).await;
    send(&client, "jobs", 1, 1).await;
    let mut worker = start(client.worker("mail")).await;
    let old = next(&mut worker).await;
    within(client.admin().delete_topic("jobs")).await.unwrap();
    within(client.admin().create_topic(NewTopic::new("jobs").partitions(2))).await.unwrap();
    send(&broker.client(), "jobs", 8, 1).await;
    assert_eq!(within(old.accept()).await.unwrap_err().code(), Some(ErrorCode::LockLost));
    for _ in 0..8 {
        within(next(&mut worker).await.accept()).await.unwrap();
    }
}

#[tokio::test]
async fn keys_stay_in_order_through_the_loss_of_a_leader() {
    const KEYS: u8 = 12;
    const COUNT: u8 = 10;
    let mut cluster = TestCluster::start_with(3, SETTINGS);
    let client = cluster.client();
    create(&client, 3, &[(LOCK, "3000"), ("share.delivery.count.limit", "0")]).await;
    send(&client, "jobs", KEYS, COUNT).await;
    let mut worker = start(client.worker("mail").concurrency(5)).await;
    let mut finished = BTreeMap::<u8, u8>::new();
    let mut is_stopped = false;
    while finished.values().sum::<u8>() < KEYS * COUNT {
        let job = next(&mut worker).await;
        let key = job.record().key.clone().unwrap();
        let value = job.record().value.clone().unwrap();
        let count = finished.entry(key[0]).or_default();
        // A slow machine may lose a lock, so the last record may come again.
        assert!(value[0] == *count || value[0] + 1 == *count, "{key:?} {value:?} after {count}");
        if value[0] == 3 && job.attempt() == 1 {
            drop(job.release_after(Duration::from_millis(5), "fails once"));
            continue;
        }
        *count = value[0] + 1;
        if value[0] == 5 && !std::mem::replace(&mut is_stopped, true) {
            let topic = within(client.admin().describe_topic("jobs")).await.unwrap();
            let partition = usize::try_from(job.record().partition.get()).unwrap();
            cluster.stop(topic.partitions[partition].leader);
        }
        if let Err(error) = within(job.accept()).await {
            assert_eq!(error.code(), Some(ErrorCode::LockLost), "{error}");
        }
    }
    assert!(is_stopped);
    within(worker.close()).await.unwrap();
}
