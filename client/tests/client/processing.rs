//! Proves the order, the limits, the reactions to failures and the stop of `Consumer::process`.

use std::cell::{Cell, RefCell};
use std::future::pending;
use std::time::Duration;

use thalweg_client::{
    Client, ConsumedRecord, Consumer, OnFailure, Order, ProcessError, Record, StartAt,
};
use thalweg_harness::{until, within};
use tokio::task::yield_now;
use tokio_util::sync::CancellationToken;

use crate::groups::{cluster, committed, subscribed};

async fn publish(client: &Client, partition: i32, keys: impl IntoIterator<Item = &'static str>) {
    let producer = client.producer().build().await.unwrap();
    for key in keys {
        let record = Record::to("events").partition(partition).key(key).value(&[0; 100]);
        drop(producer.send(record).await.unwrap());
    }
    producer.close().await.unwrap();
}

async fn to_the_end(client: &Client) -> Consumer {
    subscribed(client).stop_at_end().build().await.unwrap()
}

fn key(record: &ConsumedRecord) -> &[u8] {
    record.key.as_deref().unwrap()
}

#[tokio::test]
async fn handlers_keep_their_limit_and_the_order_of_keys() {
    let (cluster, client) = cluster(1, 1, 0).await;
    publish(&client, 0, ["a", "a", "b", "c", "d", "e"].repeat(50)).await;
    let running = RefCell::new(Vec::new());
    let most = Cell::new(0);
    let seen = RefCell::new(Vec::new());
    let process = to_the_end(&client).await.process().concurrency(3).ordered_by(Order::Key);
    let run = process.run(async |record| {
        assert!(!running.borrow().contains(&record.key));
        running.borrow_mut().push(record.key.clone());
        most.set(most.get().max(running.borrow().len()));
        for _ in 0..=record.offset.get() % 4 {
            yield_now().await;
        }
        running.borrow_mut().retain(|key| *key != record.key);
        seen.borrow_mut().push((record.key, record.offset));
        Ok(())
    });
    within(run).await.unwrap();
    let mut seen = seen.into_inner();
    seen.sort_by_key(|(key, _)| key.clone());
    assert!(seen.len() == 300 && seen.is_sorted());
    assert_eq!((most.get(), committed(&cluster)), (3, vec![300]));
}

#[tokio::test]
async fn error_or_panic_ends_the_run_before_its_record() {
    let (cluster, client) = cluster(1, 1, 10).await;
    for failing in [3, 5] {
        let run =
            to_the_end(&client).await.process().run(async |record| match record.offset.get() {
                3 if failing == 3 => Err("the database is down".into()),
                5 => std::panic::resume_unwind(Box::new("a bug")),
                _ => Ok(()),
            });
        let error = within(run).await.unwrap_err();
        assert!(matches!(error, ProcessError::Handler { attempt: 1, .. }), "{error}");
        assert_eq!(committed(&cluster), [failing]);
    }
}

#[tokio::test]
async fn failed_record_is_retried_and_then_sent_on() {
    let (cluster, client) = cluster(1, 1, 3).await;
    let calls = RefCell::new(Vec::new());
    let run = async || {
        let process = to_the_end(&client).await.process();
        let run = process.retries(1).on_failure(OnFailure::send_to("failed")).run(async |record| {
            calls.borrow_mut().push(record.offset.get());
            if record.offset.get() == 1 { Err("invalid".into()) } else { Ok(()) }
        });
        within(run).await
    };
    let error = run().await.unwrap_err();
    assert!(matches!(error, ProcessError::DeadLetter { .. }), "{error}");
    assert_eq!((calls.take(), committed(&cluster)), (vec![0, 1, 1], vec![1]));
    cluster.create("failed", 1);
    run().await.unwrap();
    assert_eq!((calls.take(), committed(&cluster)), (vec![1, 1, 2], vec![3]));
    let mut letters = client.consumer().topic("failed", StartAt::Earliest).build().await.unwrap();
    let letter = within(letters.try_next()).await.unwrap().unwrap();
    assert_eq!((letter.key, letter.value.as_deref()), (None, Some(&b"1"[..])));
    assert_eq!(letter.headers.last("__dlq.errors.message"), Some(Some(&b"invalid"[..])));
}

#[tokio::test]
async fn slow_key_delays_no_other_and_its_memory_is_bounded() {
    let (cluster, client) = cluster(1, 2, 0).await;
    publish(&client, 0, ["slow", "quick"].repeat(2000)).await;
    let builder = subscribed(&client).prefetch_bytes_max(64 * 1024);
    let consumer = builder.build().await.unwrap();
    let metrics = consumer.metrics();
    let gate = CancellationToken::new();
    let quick = Cell::new(0);
    let stop = CancellationToken::new();
    let process = consumer.process().concurrency(2).ordered_by(Order::Key).until(stop.cancelled());
    let run = process.run(async |record| {
        match key(&record) {
            b"slow" => gate.cancelled().await,
            _ => quick.set(quick.get() + 1),
        }
        Ok(())
    });
    let steps = async {
        until("the other key", || quick.get() > 100).await;
        publish(&client, 1, ["other"; 50]).await;
        until("the other partition", || committed(&cluster) == [0, 50]).await;
        assert!(metrics.stats().unfinished < 64 * 1024 / 100, "{:?}", metrics.stats());
        assert!(metrics.lag().iter().any(|lag| lag.records == Some(4000)));
        gate.cancel();
        until("all records", || committed(&cluster) == [4000, 50]).await;
        stop.cancel();
    };
    within(Box::pin(async { tokio::join!(run, steps) })).await.0.unwrap();
    assert_eq!(quick.get(), 2050);
    assert!(metrics.is_closed());
}

#[tokio::test]
async fn stop_leaves_no_finished_record_uncommitted() {
    let (cluster, client) = cluster(1, 1, 0).await;
    publish(&client, 0, ["a", "a", "a", "b", "a", "a"]).await;
    let stop = CancellationToken::new();
    let finished = Cell::new(0);
    let consumer = subscribed(&client).build().await.unwrap();
    let process = consumer.process().concurrency(2).ordered_by(Order::Key).until(stop.cancelled());
    let run = process.run(async |record| {
        match key(&record) {
            b"a" => stop.cancelled().await,
            _ => stop.cancel(),
        }
        finished.set(finished.get() + 1);
        Ok(())
    });
    within(run).await.unwrap();
    assert_eq!((finished.get(), committed(&cluster)), (4, vec![4]));
}

#[tokio::test]
async fn handler_that_outlasts_the_stop_is_not_committed() {
    let (cluster, client) = cluster(1, 1, 5).await;
    let stop = CancellationToken::new();
    let builder = subscribed(&client).drain_timeout(Duration::from_millis(50));
    let process = builder.build().await.unwrap().process().until(stop.clone().cancelled_owned());
    let run = process.run(move |record| {
        let stop = stop.clone();
        async move {
            if record.offset.get() == 2 {
                stop.cancel();
                pending::<()>().await;
            }
            Ok(())
        }
    });
    within(tokio::spawn(run)).await.unwrap().unwrap();
    assert_eq!(committed(&cluster), [2]);
}

#[tokio::test]
async fn revocation_waits_for_the_running_handlers() {
    let (cluster, client) = cluster(1, 2, 2).await;
    let gate = CancellationToken::new();
    let stop = CancellationToken::new();
    let consumer = subscribed(&client).build().await.unwrap();
    let metrics = consumer.metrics();
    let run = consumer.process().concurrency(2).until(stop.cancelled()).run(async |_| {
        gate.cancelled().await;
        Ok(())
    });
    let steps = async {
        until("both handlers", || metrics.stats().unfinished == 2).await;
        let second = subscribed(&client).build().await.unwrap();
        until("the revocation", || metrics.lag().len() == 1).await;
        assert_eq!(metrics.stats().unfinished, 2);
        gate.cancel();
        until("sharing", || second.assignment().len() == 1).await;
        assert_eq!(second.lag()[0].position.get(), 1);
        stop.cancel();
    };
    within(Box::pin(async { tokio::join!(run, steps) })).await.0.unwrap();
    assert_eq!(committed(&cluster), [1, 1]);
}

#[tokio::test]
async fn run_fails_when_its_instance_name_is_taken() {
    let (cluster, client) = cluster(1, 1, 0).await;
    let builder = subscribed(&client).instance("one").session_timeout(Duration::from_millis(500));
    let consumer = builder.build().await.unwrap();
    cluster.state().groups.instances_in_use = true;
    let error = within(consumer.process().run(async |_| Ok(()))).await.unwrap_err();
    let ProcessError::Consume(cause) = &error else { panic!("{error}") };
    assert_eq!(cause.code(), Some(thalweg_client::ErrorCode::InstanceInUse));
}

#[tokio::test]
async fn record_above_a_mebibyte_becomes_a_dead_letter() {
    let (cluster, client) = cluster(1, 1, 0).await;
    cluster.create("failed", 1);
    let value = vec![0_u8; 1_100_000];
    let producer = client.producer().record_bytes_max(2 * value.len()).build().await.unwrap();
    let receipt = producer.send(Record::to("events").value(&value)).await.unwrap();
    within(receipt).await.unwrap();
    let consumer = to_the_end(&client).await;
    let metrics = consumer.metrics();
    let process = consumer.process().on_failure(OnFailure::send_to("failed"));
    within(process.run(async |_| Err("invalid".into()))).await.unwrap();
    assert_eq!((metrics.stats().dead_letters, committed(&cluster)), (1, vec![1]));
}
