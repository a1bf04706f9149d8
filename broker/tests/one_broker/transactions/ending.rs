//! Commit, abort, drop, fencing, timeout, failed records and cancelled futures.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use thalweg_client::admin::TransactionState;
use thalweg_client::{Acks, ErrorCode, Isolation, Record, TransactionError};
use thalweg_harness::until_async;
use thalweg_test::internal::one_broker::{create, publish, read, within};

use super::setup::{
    ID, assert_aborted, assert_fenced, commit, open, producer, send, settled, start, visible,
};
use crate::support::trash::{put_into_trash, restore};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readers_wait_for_the_commit() {
    let (_broker, client) = start().await;
    let mut producer = producer(&client).await;
    let transaction = open(&mut producer, &["a", "b"]).await;
    publish(&client.producer().build().await.unwrap(), "output", 0, &["plain".to_owned()]).await;
    assert_eq!(visible(&client, Isolation::ReadCommitted).await, [""; 0]);
    assert_eq!(visible(&client, Isolation::ReadUncommitted).await, ["a", "b", "plain"]);
    within(transaction.commit()).await.unwrap();
    commit(&mut producer, &[]).await;
    commit(&mut producer, &["c", "d"]).await;
    assert_eq!(settled(&client).await, ["a", "b", "c", "d", "plain"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn aborted_records_are_skipped() {
    let (_broker, client) = start().await;
    let mut producer = producer(&client).await;
    commit(&mut producer, &["a"]).await;
    within(open(&mut producer, &["b", "c"]).await.abort()).await.unwrap();
    assert_aborted(producer.retry_commit().await);
    commit(&mut producer, &["d", "e"]).await;
    assert_eq!(settled(&client).await, ["a", "d", "e"]);
    assert_eq!(visible(&client, Isolation::ReadUncommitted).await, ["a", "b", "c", "d", "e"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dropped_transaction_aborts_before_its_timeout() {
    let (_broker, client) = start().await;
    let builder = client.producer().transaction_timeout(Duration::from_hours(1));
    let mut producer = within(builder.transactional(ID)).await.unwrap();
    drop(open(&mut producer, &["a", "b"]).await);
    assert_eq!(settled(&client).await, [""; 0]);
    let mut unsent = producer.begin().await.unwrap();
    send(&mut unsent, &["c", "d"]).await;
    drop(unsent);
    commit(&mut producer, &["e"]).await;
    assert_eq!(settled(&client).await, ["e"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_producer_fences_the_old_one() {
    let (_broker, client) = start().await;
    let mut first = producer(&client).await;
    let transaction = open(&mut first, &["a", "b"]).await;
    let mut second = producer(&client).await;
    assert_fenced(within(transaction.commit()).await);
    assert_fenced(first.begin().await.map(drop));

    // This producer learns of the next one from a refused batch.
    let mut third = producer(&client).await;
    let mut transaction = second.begin().await.unwrap();
    send(&mut transaction, &["c"]).await;
    assert_fenced(within(transaction.commit()).await);
    commit(&mut third, &["d"]).await;
    assert_eq!(settled(&client).await, ["d"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for two timeouts"]
async fn producer_continues_after_a_timeout() {
    let (_broker, client) = start().await;
    let builder = client.producer().transaction_timeout(Duration::from_secs(2));
    let mut producer = within(builder.transactional(ID)).await.unwrap();
    for late in [&[][..], &["late"]] {
        let mut transaction = open(&mut producer, &["a", "b"]).await;
        assert_eq!(settled(&client).await, [""; 0]);
        send(&mut transaction, late).await;
        assert_aborted(within(transaction.commit()).await);
    }
    commit(&mut producer, &["c"]).await;
    assert_eq!(settled(&client).await, ["c"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_batch_aborts_everything() {
    let (_broker, client) = start().await;
    create(&client, "keyed", 1, &[("cleanup.policy", "compact")]).await;
    let mut producer = producer(&client).await;
    let mut transaction = open(&mut producer, &["a"]).await;
    transaction.send(Record::to("keyed").value("no key")).await.unwrap();
    let error = within(transaction.commit()).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::InvalidRecord), "{error}");

    // The application ignores the error of a record.
    let mut transaction = open(&mut producer, &["b"]).await;
    let too_large = vec![0; 2 << 20];
    assert!(transaction.send(Record::to("output").value(&too_large)).await.is_err());
    let error = within(transaction.commit()).await.unwrap_err();
    assert!(matches!(error, TransactionError::Refused { .. }), "{error:?}");
    commit(&mut producer, &["c"]).await;
    assert_eq!(settled(&client).await, ["c"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn batches_keep_the_limit_of_their_topic() {
    let (_broker, client) = start().await;
    create(&client, "small", 1, &[("max.message.bytes", "2000")]).await;
    let mut producer = producer(&client).await;
    let mut transaction = producer.begin().await.unwrap();
    for _ in 0..50 {
        transaction.send(Record::to("small").value(&[b'x'; 200])).await.unwrap();
    }
    within(transaction.commit()).await.unwrap();
    assert_eq!(read(&client, "small", 50).await[49].offset.get(), 49);
}

/// Drops the future once it has been pending `times` times. Returns its result if it was faster.
async fn cancel_after<T>(mut times: usize, future: impl Future<Output = T>) -> Option<T> {
    let mut future = pin!(future);
    poll_fn(|context| match future.as_mut().poll(context) {
        Poll::Ready(result) => Poll::Ready(Some(result)),
        Poll::Pending if times == 0 => Poll::Ready(None),
        Poll::Pending => {
            times -= 1;
            Poll::Pending
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commit_can_be_cancelled_at_every_step() {
    let (_broker, client) = start().await;
    let mut producer = producer(&client).await;
    let mut expected = Vec::new();
    let mut aborted = 0;
    let mut unknown_outcomes = 0;
    let mut step = 0;
    for number in 0.. {
        assert!(
            number < 50,
            "cancelled {aborted} commits before the request, {unknown_outcomes} after"
        );
        let values = [format!("{number:02}a"), format!("{number:02}b")];
        let mut transaction = within(producer.begin()).await.unwrap();
        send(&mut transaction, &[&values[0], &values[1]]).await;
        if let Some(result) = within(cancel_after(step, Box::pin(transaction.commit()))).await {
            result.unwrap();
            expected.extend(values);
            if aborted > 0 && unknown_outcomes > 0 {
                break;
            }
            // A commit has fewer steps if its records are stored already, so a pass can miss one.
            step = 0;
            continue;
        }
        match within(producer.begin()).await.map(drop) {
            Ok(()) => aborted += 1,
            Err(TransactionError::Unknown { can_retry: true, .. }) => {
                within(producer.retry_commit()).await.unwrap();
                expected.extend(values);
                unknown_outcomes += 1;
            }
            Err(error) => panic!("step {step}: {error}"),
        }
        step += 1;
    }
    assert_eq!(settled(&client).await, expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_send_aborts_everything() {
    let (_broker, client) = start().await;
    let mut producer = producer(&client).await;
    let mut transaction = open(&mut producer, &["a"]).await;
    // The first record of a topic waits for the topic's settings.
    assert!(cancel_after(0, transaction.send(Record::to("input").value("b"))).await.is_none());
    assert_aborted(within(transaction.commit()).await);
    commit(&mut producer, &["c"]).await;
    assert_eq!(settled(&client).await, ["c"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_producer_confirms_no_earlier_commit() {
    let (_broker, client) = start().await;
    let mut old = producer(&client).await;
    let _uncommitted = open(&mut old, &["a"]).await;
    let mut new = producer(&client).await;
    let error = new.retry_commit().await.unwrap_err();
    assert!(matches!(error, TransactionError::Unknown { can_retry: false, .. }), "{error:?}");
    for values in [&[][..], &["b"]] {
        commit(&mut new, values).await;
        new.retry_commit().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_of_an_ended_runtime_abort_everything() {
    let (broker, client) = start().await;
    let mut producer = producer(&client).await;
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.unwrap();
    // The task that sends the batches starts with the first transaction.
    let begin = producer.begin();
    let mut transaction = tokio::task::block_in_place(|| runtime.block_on(begin)).unwrap();
    send(&mut transaction, &["a"]).await;
    within(transaction.flush()).await.unwrap();
    tokio::task::block_in_place(|| drop(runtime));
    assert_aborted(within(transaction.send(Record::to("output").value("b"))).await);
    assert_aborted(within(transaction.commit()).await);
    // Some connections of the first client have ended with the runtime.
    assert_eq!(settled(&broker.client()).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn admin_lists_describes_and_aborts() {
    let (_broker, client) = start().await;
    let admin = client.admin();
    let _idle = within(client.producer().transactional("idle")).await.unwrap();
    let mut producer = producer(&client).await;
    let transaction = open(&mut producer, &["a", "b"]).await;
    let listed = async |open_only| {
        let listing = admin.list_transactions(open_only).await.unwrap().transactions;
        listing.into_iter().map(|it| it.transactional_id).collect::<Vec<_>>()
    };
    assert_eq!(listed(false).await, [ID, "idle"]);
    assert_eq!(listed(true).await, [ID]);
    let described = admin.describe_transaction(ID).await.unwrap();
    assert_eq!((described.state, described.timeout_ms), (TransactionState::Open, 60_000));
    let topic = &described.topics[0];
    assert_eq!((topic.name.as_str(), topic.partitions.len()), ("output", 2));
    assert_eq!(admin.abort_transaction(ID).await.unwrap(), described);
    assert_fenced(within(transaction.commit()).await);
    assert_eq!(settled(&client).await, [""; 0]);
    until_async("an empty list", async || listed(true).await.is_empty()).await;
    let unknown = admin.abort_transaction("nobody").await.unwrap_err();
    assert_eq!(unknown.code(), Some(ErrorCode::UnknownTransactionalId), "{unknown}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_options_are_refused() {
    let (_broker, client) = start().await;
    for (builder, id) in [(client.producer(), ""), (client.producer().acks(Acks::Leader), ID)] {
        let error = builder.transactional(id).await.unwrap_err();
        assert!(matches!(error, TransactionError::Config(_)), "{error:?}");
    }
    let too_long = client.producer().transaction_timeout(Duration::from_hours(2));
    let error = within(too_long.transactional(ID)).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::InvalidTransactionTimeout), "{error}");
    let mut automatic = client.consumer().group("g").subscribe(["input"]).build().await.unwrap();
    let error = producer(&client).await.begin_with(&mut automatic).await.unwrap_err();
    assert!(error.to_string().contains("manual_commit"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_ends_while_its_topic_is_in_the_trash() {
    let (broker, client) = start().await;
    let mut producer = producer(&client).await;
    let transaction = open(&mut producer, &["a", "b"]).await;
    let topic = put_into_trash(&client, "output").await;
    within(transaction.commit()).await.unwrap();
    // The next instance starts only once all markers are confirmed.
    within(client.producer().transactional(ID)).await.unwrap();
    restore(&client, topic, "output").await;
    assert_eq!(visible(&broker.client(), Isolation::ReadCommitted).await, ["a", "b"]);
}
