//! Copies a topic exactly once, with its values in upper case.
//!
//! Each transaction commits the output together with the offsets of its input. So the process and
//! the brokers may be killed at any time: no record is lost or copied twice. The id names the
//! group, its static member and the transactions, so a new process replaces the old one within
//! seconds.
//!
//! `cargo run -p thalweg-client --example copy_exactly_once -- 127.0.0.1:9092 input output copier`

use std::error::Error;
use std::time::Duration;

use thalweg_client::{
    Client, ConsumeError, ConsumedRecord, Consumer, ErrorCode, Record, TransactionError,
    TransactionalProducer,
};
use tokio::time::{Instant, timeout_at};

/// How long a transaction collects records. Readers of the output wait that long, too.
const COMMIT_INTERVAL: Duration = Duration::from_millis(100);

/// After a crash, the group keeps the partitions of the old process for this long.
const SESSION_TIMEOUT: Duration = Duration::from_secs(4);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [bootstrap, input, output, id] = arguments.as_slice() else {
        return Err("usage: copy_exactly_once BOOTSTRAP INPUT_TOPIC OUTPUT_TOPIC ID".into());
    };
    let client = Client::builder().bootstrap(bootstrap.as_str()).client_name(id).build()?;
    // The producer comes first: it aborts the old process's transaction, for which readers wait.
    let mut producer = start_producer(&client, id).await?;
    let mut consumer = start_consumer(&client, input, id).await?;
    while let Some(next) = consumer.next().await {
        let mut failure = next.as_ref().err().cloned();
        let mut outcome = match next {
            Ok(first) => copy(&mut producer, &mut consumer, first, output, &mut failure).await,
            Err(_) => Ok(()),
        };
        while let Err(error @ TransactionError::Unknown { can_retry: true, .. }) = &outcome {
            eprintln!("{error}");
            outcome = producer.retry_commit().await;
        }
        match outcome {
            // The consumer has gone back, and returns the transaction's records again.
            Err(error @ TransactionError::Aborted { .. }) => eprintln!("{error}"),
            outcome => outcome?,
        }
        match failure {
            // After an outage, the consumer continues by itself.
            Some(error @ ConsumeError::Unreachable { .. }) => eprintln!("{error}"),
            Some(error) => return Err(error.into()),
            None => {}
        }
    }
    Ok(())
}

/// Copies `first` and the records that follow within the interval, in one transaction. An error of
/// the consumer ends the transaction early, and is stored in `failure`.
async fn copy(
    producer: &mut TransactionalProducer,
    consumer: &mut Consumer,
    first: ConsumedRecord,
    output: &str,
    failure: &mut Option<ConsumeError>,
) -> Result<(), TransactionError> {
    let mut transaction = producer.begin_with(consumer).await?;
    let deadline = Instant::now() + COMMIT_INTERVAL;
    let mut input = first;
    loop {
        let value = input.value.as_deref().map(<[u8]>::to_ascii_uppercase);
        let mut record = Record::to(output);
        if let Some(key) = &input.key {
            record = record.key(key);
        }
        if let Some(value) = &value {
            record = record.value(value);
        }
        transaction.send(record).await?;
        // A timeout alone would not end the loop while records are always ready.
        if Instant::now() >= deadline {
            break;
        }
        match timeout_at(deadline, transaction.consumer().next()).await {
            Ok(Some(Ok(next))) => input = next,
            Ok(Some(Err(error))) => {
                *failure = Some(error);
                break;
            }
            Ok(None) | Err(_) => break,
        }
    }
    transaction.commit().await
}

async fn start_producer(
    client: &Client,
    id: &str,
) -> Result<TransactionalProducer, TransactionError> {
    loop {
        match client.producer().transactional(id).await {
            Err(error @ TransactionError::Aborted { .. }) => eprintln!("{error}"),
            started => return started,
        }
    }
}

async fn start_consumer(client: &Client, topic: &str, id: &str) -> Result<Consumer, ConsumeError> {
    let builder = client.consumer().group(id).instance(id).subscribe([topic]).manual_commit();
    let builder = builder.session_timeout(SESSION_TIMEOUT);
    loop {
        match builder.clone().build().await {
            // A new coordinator starts the session of the old process again.
            Err(error) if error.code() == Some(ErrorCode::InstanceInUse) => eprintln!("{error}"),
            Err(error @ ConsumeError::Unreachable { .. }) => eprintln!("{error}"),
            started => return started,
        }
    }
}
