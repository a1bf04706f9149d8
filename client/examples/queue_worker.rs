//! A worker of a queue: start any number of them, and they share its jobs, whatever the number of
//! partitions.
//!
//! Up to 32 jobs run at a time. A job that fails is tried again after the queue's back-off.
//! Ctrl-C lets the running jobs end, and returns the others to the queue.
//!
//! `thalweg queue create mailers --topic mails --create-topics --ordered`
//!
//! `cargo run -p thalweg-client --example queue_worker -- 127.0.0.1:9092 mailers`

use std::io::Write;
use std::str::Utf8Error;

use thalweg_client::{Client, ConsumedRecord, HandlerError, OnFailure, shutdown_signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let broker = arguments.next().unwrap_or("127.0.0.1:9092".to_owned());
    let queue = arguments.next().unwrap_or("mailers".to_owned());

    let stop = shutdown_signal();
    let client = Client::builder().bootstrap(broker).client_name("queue-worker").build()?;
    let worker = client.worker(queue).concurrency(32).build().await?;
    let process = worker.process().until(stop).on_failure_with(|failure| {
        // No further attempt can turn the value into text.
        if failure.error.is::<Utf8Error>() { OnFailure::Reject } else { OnFailure::Retry }
    });
    Ok(process.run(send).await?)
}

/// Your service's work. It must tolerate that a job runs twice.
async fn send(mail: ConsumedRecord) -> Result<(), HandlerError> {
    let text = str::from_utf8(mail.value.as_deref().unwrap_or_default())?;
    tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    Ok(writeln!(std::io::stdout(), "sent {text}")?)
}
