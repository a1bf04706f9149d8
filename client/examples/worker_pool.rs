//! A worker of a pool: start any number of them, and they share the topic's records.
//!
//! Each record is processed at least once: its offset is committed afterwards, so if a worker dies
//! in between, another one takes over. Ctrl-C finishes the running records, and releases the
//! partitions.
//!
//! `cargo run -p thalweg-client --example worker_pool -- 127.0.0.1:9092 events pool`

use std::io::Write;
use std::time::Duration;

use thalweg_client::{Client, ConsumedRecord, HandlerError, Order, shutdown_signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let broker = arguments.next().unwrap_or("127.0.0.1:9092".to_owned());
    let topic = arguments.next().unwrap_or("events".to_owned());
    let group = arguments.next().unwrap_or("pool".to_owned());

    let stop = shutdown_signal();
    let client = Client::builder().bootstrap(broker).client_name("worker-pool").build()?;
    let consumer = client.consumer().group(group).subscribe([&topic]);
    // After a crash, the work since the last commit is repeated.
    let consumer = consumer.auto_commit(Duration::from_millis(100)).build().await?;
    let process = consumer.process().concurrency(32).ordered_by(Order::Key);
    Ok(process.retries(3).until(stop).run(work_on).await?)
}

/// Your service's work. It must tolerate that a record is processed twice.
async fn work_on(record: ConsumedRecord) -> Result<(), HandlerError> {
    tokio::time::sleep(Duration::from_millis(10)).await;
    let value = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default());
    Ok(writeln!(std::io::stdout(), "{}/{} {value}", record.partition, record.offset)?)
}
