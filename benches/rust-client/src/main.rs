//! One round of `benches/rust-client.sh` for one client.
//!
//! `thalweg-rust-client produce|consume thalweg|rdkafka BROKER TOPIC RECORDS`
//!
//! Prints the records a second, and the CPU time of the process for each record in nanoseconds. A
//! producer is measured after its first acknowledgement, and a consumer after its first record, so
//! that connecting and joining do not count. A consumer's group has the name of its client.

use std::cell::Cell;
use std::collections::VecDeque;
use std::error::Error;
use std::time::Instant;

use rdkafka::ClientConfig;
use rdkafka::consumer::{Consumer as _, StreamConsumer};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rustix::time::{ClockId, clock_gettime};
use thalweg_client::{Client, Order, Record};
use tokio::sync::Notify;

type Outcome = Result<(), Box<dyn Error + Send + Sync>>;

const VALUE: [u8; 100] = [b'x'; 100];
const KEYS: u32 = 10_000;

/// The most sends whose acknowledgements are outstanding.
const IN_FLIGHT_MAX: usize = 50_000;

/// Counts records, and reads the clocks at the first and the last.
struct Meter {
    expected: u32,
    count: Cell<u32>,
    first: Cell<Option<(Instant, f64)>>,
    last: Cell<Option<(Instant, f64)>>,
}

impl Meter {
    /// Returns whether this was the last record.
    fn count(&self) -> bool {
        let count = self.count.get() + 1;
        self.count.set(count);
        if count == 1 {
            self.first.set(Some(clocks()));
        } else if count == self.expected {
            self.last.set(Some(clocks()));
        }
        count == self.expected
    }

    fn report(&self) -> Outcome {
        let count = self.count.get();
        let times = self.first.get().zip(self.last.get()).filter(|_| count == self.expected);
        let (first, last) =
            times.ok_or_else(|| format!("counted {count} records, not {}", self.expected))?;
        let records = f64::from(count - 1);
        let rate = records / (last.0 - first.0).as_secs_f64();
        println!("{rate:.0} {:.1}", (last.1 - first.1) / records);
        Ok(())
    }
}

/// The time, and the CPU time of all threads in nanoseconds.
fn clocks() -> (Instant, f64) {
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    (Instant::now(), cpu.tv_sec as f64 * 1e9 + cpu.tv_nsec as f64)
}

#[tokio::main]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [work, client, broker, topic, records] = &arguments[..] else {
        return Err("usage: produce|consume thalweg|rdkafka BROKER TOPIC RECORDS".into());
    };
    let meter = Meter {
        expected: records.parse()?,
        count: Cell::default(),
        first: Cell::default(),
        last: Cell::default(),
    };
    match (work.as_str(), client.as_str()) {
        ("produce", "thalweg") => produce_with_thalweg(broker, topic, &meter).await?,
        ("produce", "rdkafka") => produce_with_rdkafka(broker, topic, &meter).await?,
        ("consume", "thalweg") => consume_with_thalweg(broker, topic, &meter).await?,
        ("consume", "rdkafka") => consume_with_rdkafka(broker, topic, &meter).await?,
        _ => return Err(format!("cannot {work} with {client}").into()),
    }
    meter.report()
}

/// Sends all records, and checks each acknowledgement. The first record is awaited alone.
async fn produce<R>(
    meter: &Meter,
    send: impl AsyncFn(&[u8]) -> Result<R, Box<dyn Error + Send + Sync>>,
    confirm: impl AsyncFn(R) -> Outcome,
) -> Outcome {
    let mut in_flight = VecDeque::with_capacity(IN_FLIGHT_MAX + 1);
    for number in 0..meter.expected {
        in_flight.push_back(send(&(number % KEYS).to_be_bytes()).await?);
        let kept = if number == 0 || number + 1 == meter.expected { 0 } else { IN_FLIGHT_MAX };
        while in_flight.len() > kept
            && let Some(receipt) = in_flight.pop_front()
        {
            confirm(receipt).await?;
            meter.count();
        }
    }
    Ok(())
}

/// The defaults are idempotent, and wait for all replicas.
async fn produce_with_thalweg(broker: &str, topic: &str, meter: &Meter) -> Outcome {
    let producer = Client::builder().bootstrap(broker).build()?.producer().build().await?;
    produce(
        meter,
        async |key| Ok(producer.send(Record::to(topic).key(key).value(&VALUE)).await?),
        async |receipt| Ok(receipt.await.map(drop)?),
    )
    .await?;
    Ok(producer.close().await?)
}

async fn produce_with_rdkafka(broker: &str, topic: &str, meter: &Meter) -> Outcome {
    let producer: FutureProducer = ClientConfig::new()
        .set("bootstrap.servers", broker)
        .set("enable.idempotence", "true")
        .set("acks", "all")
        .set("linger.ms", "10")
        .set("partitioner", "murmur2_random")
        .create()?;
    produce(
        meter,
        async |key| {
            let record = FutureRecord::to(topic).key(key).payload(&VALUE[..]);
            Ok(producer.send_result(record).map_err(|(error, _)| error)?)
        },
        async |delivery| Ok(delivery.await?.map(drop).map_err(|(error, _)| error)?),
    )
    .await
}

async fn consume_with_thalweg(broker: &str, topic: &str, meter: &Meter) -> Outcome {
    let client = Client::builder().bootstrap(broker).build()?;
    let consumer = client.consumer().group("thalweg").subscribe([topic]).build().await?;
    let done = Notify::new();
    let process = consumer.process().concurrency(32).ordered_by(Order::Key);
    let run = process.until(done.notified()).run(|record| {
        let is_whole = record.value.is_some_and(|value| value.len() == VALUE.len());
        if meter.count() {
            done.notify_one();
        }
        async move { if is_whole { Ok(()) } else { Err("a value has another size".into()) } }
    });
    Ok(run.await?)
}

/// Dropping the consumer commits the stored offsets.
async fn consume_with_rdkafka(broker: &str, topic: &str, meter: &Meter) -> Outcome {
    let consumer: StreamConsumer = ClientConfig::new()
        .set("bootstrap.servers", broker)
        .set("group.id", "rdkafka")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.offset.store", "false")
        // With the default, the consumer idles for a second whenever its queue was full.
        .set("fetch.queue.backoff.ms", "10")
        .create()?;
    consumer.subscribe(&[topic])?;
    loop {
        let message = consumer.recv().await?;
        if message.payload_len() != VALUE.len() {
            return Err("a value has another size".into());
        }
        consumer.store_offset_from_message(&message)?;
        if meter.count() {
            return Ok(());
        }
    }
}
