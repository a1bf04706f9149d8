//! A worker of a queue: start any number of them, and they share its jobs, whatever the number of
//! partitions.
//!
//! Each job runs in a task of its own. A job that fails is tried again after the queue's back-off.
//! Ctrl-C lets the running jobs end, and returns the others to the queue.
//!
//! `thalweg queue create mailers --topic mails --create-topics --ordered`
//!
//! `cargo run -p thalweg-client --example queue_worker -- 127.0.0.1:9092 mailers`

use std::io::Write;

use thalweg_client::{Client, Job};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let broker = arguments.next().unwrap_or("127.0.0.1:9092".to_owned());
    let queue = arguments.next().unwrap_or("mailers".to_owned());

    let mut interrupts = signal(SignalKind::interrupt())?;
    let client = Client::builder().bootstrap(broker).client_name("queue-worker").build()?;
    let mut worker = client.worker(queue).concurrency(32).build().await?;
    loop {
        let job = tokio::select! {
            _ = interrupts.recv() => break,
            job = worker.next() => job,
        };
        let Some(job) = job.transpose()? else { break };
        tokio::spawn(run(job));
    }
    worker.close().await?;
    Ok(())
}

async fn run(job: Job) {
    let Ok(text) = str::from_utf8(job.record().value.as_deref().unwrap_or_default()) else {
        // No further attempt can help.
        return report(job.reject("the value is not text").await);
    };
    let sent = tokio::select! {
        sent = send(text) => sent,
        () = job.lost() => return,
    };
    report(match sent {
        Ok(()) => job.accept().await,
        Err(error) => job.release(error).await,
    });
}

/// Your service's work. It must tolerate that a job runs twice.
async fn send(text: &str) -> std::io::Result<()> {
    tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    writeln!(std::io::stdout(), "sent {text}")
}

/// The worker goes on: at worst the job runs again.
fn report(result: Result<(), thalweg_client::AdminError>) {
    if let Err(error) = result {
        eprintln!("{error}");
    }
}
