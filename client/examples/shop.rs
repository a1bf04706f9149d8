//! A service to deploy. `billing` bills each order, and publishes a mail for it. `mailer` works on
//! the queue of those mails. The manual's page "A service to deploy" has the variables.
//!
//! `cargo run -p thalweg-client --example shop -- billing`

use std::env;
use std::error::Error;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use thalweg_client::{
    Client, ConsumedRecord, HandlerError, OnFailure, Record, SendError, Tls, shutdown_signal,
};
use tokio::time::sleep;

/// No further attempt can help. Any other error may pass, so its work is tried again.
#[derive(Debug)]
struct InvalidRecord;

impl fmt::Display for InvalidRecord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the value is no duration")
    }
}

impl Error for InvalidRecord {}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let stop = shutdown_signal();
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

async fn billing(client: &Client, stop: impl Future + Send) -> Result<(), Box<dyn Error>> {
    // The producer is idempotent by default.
    let producer = client.producer().build().await?;
    let consumer = client.consumer().group("billing").subscribe(["orders"]);
    // After a crash, the orders since the last commit are billed again.
    let consumer = consumer.auto_commit(Duration::from_millis(10)).build().await?;
    let process = consumer.process().until(stop).on_failure_with(|failure| {
        eprintln!("cannot bill {}: {}", text(failure.record.key.as_deref()), failure.error);
        match failure.error {
            error if error.is::<InvalidRecord>() => OnFailure::send_to("invalid-orders"),
            error if error.is::<SendError>() => OnFailure::Stop,
            _ => OnFailure::Retry,
        }
    });
    let billed = process.run(async |order| {
        bill(&order).await?;
        producer.send(Record::copy_of(&order).to("mails")).await?.await?;
        Ok(())
    });
    billed.await?;
    Ok(producer.close().await?)
}

/// Stands for your work, which must be safe to repeat.
async fn bill(order: &ConsumedRecord) -> Result<(), HandlerError> {
    pretend_to_work(order).await?;
    eprintln!("billed {}", text(order.key.as_deref()));
    Ok(())
}

async fn mailer(client: &Client, stop: impl Future + Send) -> Result<(), Box<dyn Error>> {
    // The worker renews the lock of its job.
    let worker = client.worker("mailers").build().await?;
    let process = worker.process().until(stop).drain_timeout(Duration::from_hours(1));
    let process = process.on_failure_with(|failure| {
        if failure.error.is::<InvalidRecord>() { OnFailure::Reject } else { OnFailure::Retry }
    });
    Ok(process.run(send).await?)
}

/// Stands for your work, which must be safe to repeat.
async fn send(mail: ConsumedRecord) -> Result<(), HandlerError> {
    let key = text(mail.key.as_deref());
    eprintln!("sending {key}");
    pretend_to_work(&mail).await?;
    eprintln!("sent {key}");
    Ok(())
}

/// Takes as many seconds as the value says, and fails while the file `outage` exists.
async fn pretend_to_work(record: &ConsumedRecord) -> Result<(), HandlerError> {
    let seconds = text(record.value.as_deref()).parse().or(Err(InvalidRecord))?;
    let duration = Duration::try_from_secs_f64(seconds).or(Err(InvalidRecord))?;
    if Path::new("outage").exists() {
        return Err("the other service has sent an error page".into());
    }
    sleep(duration).await;
    Ok(())
}

fn text(bytes: Option<&[u8]>) -> String {
    String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned()
}
