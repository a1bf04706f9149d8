//! A service to deploy. `billing` bills each order, and publishes a mail for it. `mailer` works on
//! the queue of those mails. The manual's page "A service to deploy" has the variables.
//!
//! `cargo run -p thalweg-client --example shop -- billing`

use std::env;
use std::error::Error;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use thalweg_client::{Client, ConsumedRecord, Job, Record, StartAt, Tls};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

type WorkError = Box<dyn Error + Send + Sync>;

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
    // The work on one order must fit into this time.
    let limit_ms = env::var("MAX_POLL_INTERVAL_MS").map_or(Ok(300_000), |text| text.parse())?;
    let consumer = client.consumer().group("billing").subscribe(["orders"]).manual_commit();
    let consumer = consumer.max_poll_interval(Duration::from_millis(limit_ms));
    let mut consumer = consumer.start_at(StartAt::Earliest).build().await?;
    loop {
        let order = tokio::select! {
            biased;
            _ = &mut stop => break,
            order = consumer.next() => order,
        };
        let Some(order) = order.transpose()? else { break };
        let key = order.key.as_deref().unwrap_or_default();
        let topic = match bill(&order).await {
            Ok(()) => "mails",
            Err(error) if error.is::<InvalidRecord>() => {
                eprintln!("setting aside {}: {error}", text(Some(key)));
                "invalid-orders"
            }
            Err(error) => {
                eprintln!("cannot bill {}: {error}", text(Some(key)));
                // The next call returns the order again, and keeps this consumer in its group.
                consumer.seek("orders", order.partition, StartAt::Offset(order.offset)).await?;
                sleep(Duration::from_secs(1)).await;
                continue;
            }
        };
        let value = order.value.as_deref().unwrap_or_default();
        producer.send(Record::to(topic).key(key).value(value)).await?.await?;
        if let Err(error) = consumer.commit_records([&order]).await {
            eprintln!("this order may be billed again: {error}");
        }
    }
    consumer.close().await?;
    Ok(producer.close().await?)
}

/// Stands for your work, which must be safe to repeat.
async fn bill(order: &ConsumedRecord) -> Result<(), WorkError> {
    pretend_to_work(order).await?;
    eprintln!("billed {}", text(order.key.as_deref()));
    Ok(())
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
        Err(error) if error.is::<InvalidRecord>() => job.reject(error),
        Err(error) => job.release(error),
    };
    if let Err(error) = confirmation.await {
        eprintln!("a job may run again: {error}");
    }
}

/// Stands for your work, which must be safe to repeat.
async fn send(mail: &ConsumedRecord) -> Result<(), WorkError> {
    let key = text(mail.key.as_deref());
    eprintln!("sending {key}");
    pretend_to_work(mail).await?;
    eprintln!("sent {key}");
    Ok(())
}

/// Takes as many seconds as the value says, and fails while the file `outage` exists.
async fn pretend_to_work(record: &ConsumedRecord) -> Result<(), WorkError> {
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
