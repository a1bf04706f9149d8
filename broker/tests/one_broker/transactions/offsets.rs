//! A consumer's offsets take effect with the transaction, and only while it owns their partitions.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use thalweg_client::{
    Client, Consumer, GroupEvent, Offset, OnOutOfRange, StartAt, TransactionalProducer,
};
use thalweg_harness::until;
use thalweg_test::internal::one_broker::{numbered, publish, within};

use super::setup::{assert_aborted, member, next, open, producer, send, settled, start};

pub async fn fill_input(client: &Client) {
    publish(&client.producer().build().await.unwrap(), "input", 0, &numbered("v", 5)).await;
}

pub async fn committed(consumer: &Consumer) -> Option<i64> {
    within(consumer.committed("input", 0)).await.unwrap().map(|it| it.offset.get())
}

async fn copy_one(producer: &mut TransactionalProducer, consumer: &mut Consumer) {
    let mut transaction = producer.begin_with(consumer).await.unwrap();
    let value = next(transaction.consumer()).await;
    send(&mut transaction, &[&value]).await;
    within(transaction.commit()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn abort_rewinds_and_commit_advances() {
    let (_broker, client) = start().await;
    fill_input(&client).await;
    let mut producer = producer(&client).await;
    let assigned = client.consumer().group("h").topic("input", StartAt::Earliest).manual_commit();
    for mut consumer in [member(&client).await, assigned.build().await.unwrap()] {
        assert_eq!(next(&mut consumer).await, "v0");
        drop(producer.begin_with(&mut consumer).await.unwrap());
        assert_eq!(committed(&consumer).await, None);
        copy_one(&mut producer, &mut consumer).await;
        assert_eq!(committed(&consumer).await, Some(1));

        let mut transaction = producer.begin_with(&mut consumer).await.unwrap();
        let values = [next(transaction.consumer()).await, next(transaction.consumer()).await];
        send(&mut transaction, &[&values[0], &values[1]]).await;
        within(transaction.flush()).await.unwrap();
        within(transaction.abort()).await.unwrap();
        copy_one(&mut producer, &mut consumer).await;

        // A record without output is committed, too.
        assert_eq!(next(&mut consumer).await, "v2");
        within(producer.begin_with(&mut consumer).await.unwrap().commit()).await.unwrap();
        assert_eq!(committed(&consumer).await, Some(3));
    }
    assert_eq!(settled(&client).await, ["v0", "v0", "v1", "v1"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn seek_lasts_only_with_a_commit() {
    let (_broker, client) = start().await;
    fill_input(&client).await;
    let mut producer = producer(&client).await;
    let mut consumer = member(&client).await;
    copy_one(&mut producer, &mut consumer).await;
    for (commits, expected) in [(false, "v1"), (true, "v3")] {
        consumer.seek("input", 0, StartAt::Offset(Offset::new(3))).await.unwrap();
        if commits {
            within(producer.begin_with(&mut consumer).await.unwrap().commit()).await.unwrap();
        }
        drop(producer.begin_with(&mut consumer).await.unwrap());
        assert_eq!(next(&mut consumer).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_transaction_does_not_lower_a_start_offset() {
    let (_broker, client) = start().await;
    let mut producer = producer(&client).await;
    let transaction = open(&mut producer, &["a"]).await;
    publish(&client.producer().build().await.unwrap(), "output", 0, &numbered("v", 2)).await;
    let builder = client.consumer().group("g").subscribe(["output"]);
    let builder = builder.start_at(StartAt::Offset(Offset::new(2)));
    let mut consumer = builder.on_out_of_range(OnOutOfRange::Nearest).build().await.unwrap();
    until("the assignment", || consumer.position("output", 0).is_some()).await;
    within(transaction.commit()).await.unwrap();
    assert_eq!(next(&mut consumer).await, "v1");
}

/// The member leaves because its application is slow, another member copies its record, and the
/// first member gets the partition back. With `reads_on`, it also reads from the new assignment.
async fn commit_after_loss(reads_on: bool) {
    let (_broker, client) = start().await;
    fill_input(&client).await;
    let losses = Arc::new(AtomicUsize::new(0));
    let assignments = Arc::new(AtomicUsize::new(0));
    let counters = (losses.clone(), assignments.clone());
    let builder = client.consumer().group("g").subscribe(["input"]).manual_commit();
    let builder = builder.max_poll_interval(Duration::from_millis(700));
    let builder = builder.on_group_event(move |event| {
        counters.0.fetch_add(matches!(event, GroupEvent::Lost { .. }).into(), Ordering::SeqCst);
        counters.1.fetch_add(matches!(event, GroupEvent::Assigned { .. }).into(), Ordering::SeqCst);
    });
    let mut slow_producer = producer(&client).await;
    let mut other_producer = within(client.producer().transactional("other")).await.unwrap();
    let mut slow = builder.build().await.unwrap();
    let mut transaction = slow_producer.begin_with(&mut slow).await.unwrap();
    let value = next(transaction.consumer()).await;
    send(&mut transaction, &[&value]).await;
    until("the loss", || losses.load(Ordering::SeqCst) > 0).await;

    let mut other = member(&client).await;
    copy_one(&mut other_producer, &mut other).await;
    copy_one(&mut other_producer, &mut other).await;
    within(other.close()).await.unwrap();
    if reads_on {
        assert_eq!(next(transaction.consumer()).await, "v2");
    } else {
        // A call that returns nothing makes the member join again.
        assert!(futures_util::poll!(Box::pin(transaction.consumer().next())).is_pending());
        until("the next assignment", || assignments.load(Ordering::SeqCst) > 1).await;
    }
    assert_aborted(within(transaction.commit()).await);
    assert_eq!(committed(&slow).await, Some(2));
    assert_eq!(next(&mut slow).await, "v2");
    assert_eq!(settled(&client).await, ["v0", "v1"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_loss_of_a_partition_aborts() {
    commit_after_loss(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn loss_aborts_although_reading_has_resumed() {
    commit_after_loss(true).await;
}
