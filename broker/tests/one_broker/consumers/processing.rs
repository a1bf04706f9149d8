//! Handlers of queue workers and transforms, and the waits of a member for its partitions.

use std::cell::Cell;
use std::time::Duration;

use thalweg_client::{
    Client, ErrorCode, NewQueue, OnFailure, Order, ProcessError, Record, StartAt,
};
use thalweg_harness::{until, within};
use thalweg_test::internal::one_broker::{create, numbered, publish};
use tokio_util::sync::CancellationToken;

use super::members::{MemberTask, broker, subscribed};

/// Waits for `count` values, and returns them in order.
async fn values(client: &Client, topic: &str, count: usize) -> Vec<String> {
    let mut consumer = client.consumer().topic(topic, StartAt::Earliest).build().await.unwrap();
    let mut values = Vec::new();
    while values.len() < count {
        let record = within(consumer.try_next()).await.unwrap().unwrap();
        values.push(String::from_utf8(record.value.unwrap().to_vec()).unwrap());
    }
    values
}

async fn filled(client: &Client, topic: &str, count: usize) -> Vec<String> {
    create(client, topic, 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    let values: Vec<_> = (0..count).map(|number| number.to_string()).collect();
    for value in &values {
        drop(producer.send(Record::to(topic).value(value)).await.unwrap());
    }
    producer.close().await.unwrap();
    values
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stop_at_end_ends_without_a_topic_or_a_partition() {
    let broker = broker();
    let client = broker.client();
    let error = within(subscribed(&client, &["typo"]).stop_at_end().build()).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::UnknownTopic), "{error}");
    filled(&client, "events", 1).await;
    let first = MemberTask::start(subscribed(&client, &["events"])).await;
    until("reading", || first.count() == 1).await;
    let mut second = subscribed(&client, &["events"]).stop_at_end().build().await.unwrap();
    assert!(within(second.next()).await.is_none());
    assert_eq!(within(second.assigned()).await, []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn seek_all_replays_a_group() {
    let broker = broker();
    let client = broker.client();
    create(&client, "events", 2, &[]).await;
    let producer = client.producer().build().await.unwrap();
    for partition in 0..2 {
        publish(&producer, "events", partition, &numbered("v", 5)).await;
    }
    for (replays, expected) in [(false, 10), (false, 0), (true, 10)] {
        let mut consumer = subscribed(&client, &["events"]).stop_at_end().build().await.unwrap();
        if replays {
            within(consumer.seek_all(StartAt::Earliest)).await.unwrap();
        }
        let metrics = consumer.metrics();
        within(consumer.process().run(async |_| Ok(()))).await.unwrap();
        assert_eq!(metrics.stats().records, expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn worker_accepts_releases_rejects_and_sends_on() {
    let broker = broker();
    let client = broker.client();
    filled(&client, "jobs", 5).await;
    create(&client, "failed", 1, &[]).await;
    let queue = NewQueue::new("workers").topic("jobs").start_at(StartAt::Earliest);
    within(client.admin().create_queue(queue)).await.unwrap();
    let worker = client.worker("workers").concurrency(4).build().await.unwrap();
    let metrics = worker.metrics();
    let stop = CancellationToken::new();
    let process = worker.process().until(stop.cancelled()).drain_timeout(Duration::from_millis(50));
    let process = process.on_failure_with(|failure| match failure.record.offset.get() {
        1 if failure.is_panic => OnFailure::Reject,
        2 => OnFailure::send_to("failed"),
        _ => OnFailure::Retry,
    });
    let has_failed = Cell::new(false);
    let run = process.run(async |job| match job.offset.get() {
        1 => std::panic::resume_unwind(Box::new("a bug")),
        2 => Err("invalid".into()),
        3 if !has_failed.replace(true) => Err("an outage".into()),
        4 => std::future::pending().await,
        _ => Ok(()),
    });
    let steps = async {
        until("three accepted jobs", || metrics.stats().accepted == 3).await;
        stop.cancel();
    };
    within(async { tokio::join!(run, steps) }).await.0.unwrap();
    let stats = metrics.stats();
    assert_eq!((stats.rejected, stats.released, stats.held), (1, 2, 0));
    assert_eq!(values(&client, "failed", 1).await, ["2"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transform_publishes_each_output_once_despite_failures() {
    let broker = broker();
    let client = broker.client();
    let input = filled(&client, "input", 200).await;
    create(&client, "output", 1, &[]).await;
    let failures = Cell::new(0);
    let run = async |reaction: OnFailure, timeout: Duration| {
        let producer = client.producer().transaction_timeout(timeout).transactional("copier");
        let consumer = subscribed(&client, &["input"]).manual_commit().stop_at_end();
        let process = producer.await.unwrap().transform(consumer.build().await.unwrap());
        let process = process.concurrency(8).ordered_by(Order::Partition);
        let process = process.every(Duration::from_millis(5)).on_failure(reaction);
        let run = process.run(async |record, output| {
            output.send(Record::copy_of(&record).to("output"));
            tokio::task::yield_now().await;
            if record.offset.get() != 150 {
                return Ok(());
            }
            match failures.replace(failures.get() + 1) {
                0 | 1 => Err("an outage".into()),
                // The transaction times out, and is repeated.
                2 => std::future::pending().await,
                _ => Ok(()),
            }
        });
        within(run).await
    };
    let error = run(OnFailure::Stop, Duration::from_mins(1)).await.unwrap_err();
    assert!(matches!(error, ProcessError::Handler { .. }), "{error}");
    run(OnFailure::Retry, Duration::from_secs(1)).await.unwrap();
    assert!(failures.get() > 3);
    assert_eq!(values(&client, "output", 200).await, input);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transform_counts_attempts_across_aborts() {
    let broker = broker();
    let client = broker.client();
    filled(&client, "input", 1).await;
    let producer = client.producer().transaction_timeout(Duration::from_secs(1));
    let producer = producer.transactional("copier").await.unwrap();
    let consumer = subscribed(&client, &["input"]).manual_commit().build().await.unwrap();
    // The five pauses need more than two seconds.
    let process = producer.transform(consumer).retries(5);
    let error = within(process.run(async |_, _| Err("invalid".into()))).await.unwrap_err();
    assert!(matches!(error, ProcessError::Handler { attempt: 6, .. }), "{error}");
}
