//! A service to deploy. `billing` bills each order, and publishes a mail for it. `mailer` works on
//! the queue of those mails. The manual's page "A service to deploy" has the variables.
//!
//! `cargo run -p thalweg-client --example shop -- billing`

use std::env;
use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

use thalweg_client::{Client, ConsumedRecord, Job, Record, StartAt, Tls};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut terminations = signal(SignalKind::terminate())?;
    let mut interrupts = signal(SignalKind::interrupt())?;
    let stop = std::pin::pin!(async {
        tokio::select! {
            _ = terminations.recv() => {}
            _ = interrupts.recv() => {}
        }
    });
    match env::args().nth(1).as_deref() {
        Some("billing") => billing(&connect()?, stop).await,
        Some("mailer") => mailer(&connect()?, stop).await,
        _ => Err("usage: shop billing|mailer".into()),
    }
}

fn connect() -> Result<Client, Box<dyn Error>> {
    let brokers = env::var("BROKERS").unwrap_or("127.0.0.1:9092".to_owned());
    let mut builder = Client::builder().bootstrap(brokers).client_name("shop");
    if let Ok(user) = env::var("BROKER_USER") {
        let password = env::var("BROKER_PASSWORD").or(Err("BROKER_PASSWORD is not set"))?;
        let tls = env::var("BROKER_CA_FILE").map_or(Tls::new(), |file| Tls::new().ca_file(file));
        builder = builder.tls(tls).password(user, password);
    }
    Ok(builder.build()?)
}

async fn billing(client: &Client, mut stop: impl Future + Unpin) -> Result<(), Box<dyn Error>> {
    // The producer is idempotent by default.
    let producer = client.producer().build().await?;
    let consumer = client.consumer().group("billing").subscribe(["orders"]);
    let mut consumer = consumer.start_at(StartAt::Earliest).build().await?;
    loop {
        // The next call marks the previous order as done, and the consumer commits every 5 s.
        let order = tokio::select! {
            biased;
            _ = &mut stop => break,
            order = consumer.next() => order,
        };
        let Some(order) = order.transpose()? else { break };
        bill(&order).await;
        let key = order.key.as_deref().unwrap_or_default();
        let value = order.value.as_deref().unwrap_or_default();
        producer.send(Record::to("mails").key(key).value(value)).await?.await?;
    }
    consumer.close().await?;
    Ok(producer.close().await?)
}

/// Stands for your work, which must be safe to repeat.
async fn bill(order: &ConsumedRecord) {
    sleep(Duration::from_millis(20)).await;
    eprintln!("billed {}", text(order.key.as_deref()));
}

async fn mailer(client: &Client, mut stop: impl Future + Unpin) -> Result<(), Box<dyn Error>> {
    // The worker renews the lock of its job.
    let mut worker = client.worker("mailers").build().await?;
    loop {
        let job = tokio::select! {
            biased;
            _ = &mut stop => break,
            job = worker.next() => job,
        };
        let Some(job) = job.transpose()? else { break };
        tokio::spawn(work(job));
    }
    // Waits for the job that is under way.
    Ok(worker.close().await?)
}

async fn work(job: Job) {
    let sent = tokio::select! {
        sent = send(job.record()) => sent,
        () = job.lost() => return eprintln!("a job has lost its lock, and will run again"),
    };
    let confirmation = match sent {
        Ok(()) => job.accept(),
        // No further attempt can help.
        Err(error) if error.kind() == ErrorKind::InvalidData => job.reject(error),
        Err(error) => job.release(error),
    };
    if let Err(error) = confirmation.await {
        eprintln!("a job may run again: {error}");
    }
}

/// Stands for your work, which must be safe to repeat. Here the value is its duration.
async fn send(mail: &ConsumedRecord) -> io::Result<()> {
    let key = text(mail.key.as_deref());
    let value = text(mail.value.as_deref());
    eprintln!("sending {key}");
    if value == "busy" {
        return Err(io::Error::other("the mail server is busy"));
    }
    let duration = value.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    sleep(duration.ok_or(ErrorKind::InvalidData)?).await;
    eprintln!("sent {key}");
    Ok(())
}

fn text(bytes: Option<&[u8]>) -> String {
    String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned()
}
