//! A machine with a simulated disk, a broker, and clients over loopback.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use thalweg_broker::Broker;
use thalweg_client::{Client, ConsumedRecord, Delivered, NewTopic, Record, SendError, StartAt};
use thalweg_config::{Address, BrokerConfig, Listener};
use thalweg_harness::{Metrics, STEP_TIMEOUT, get_blocking, has_defect, until_blocking, within};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::{Crash, SimDisk};
use thalweg_units::{ByteSize, Millis};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::simulated_disk::verdict::{DiskCheckResult, demand};

/// The topic of all scenarios.
pub const TOPIC: &str = "events";

/// The timeout of a record that should be refused.
const REFUSED_AFTER: Duration = Duration::from_secs(3);

/// The number of attempts for such a record. On a stalled machine, an attempt may time out without
/// a response.
const TRIES_MAX: usize = 8;

/// The time to wait for a response that may never arrive. A planted defect does respond, so a slow
/// machine gets more time for it.
pub fn answered_after() -> Duration {
    if has_defect() { STEP_TIMEOUT / 2 } else { REFUSED_AFTER }
}

pub struct BrokerOnDisk {
    pub disk: SimDisk,
    broker: Option<Broker>,
    runtime: Runtime,
    /// The value and position of every acknowledged record.
    acknowledged: Vec<(String, Delivered)>,
}

impl BrokerOnDisk {
    pub fn start() -> Self {
        Self::start_with(|_| {})
    }

    pub fn start_with(change: impl FnOnce(&mut BrokerConfig)) -> Self {
        let mut machine = Self {
            disk: SimDisk::new(1),
            broker: None,
            runtime: Runtime::new().unwrap(),
            acknowledged: Vec::new(),
        };
        machine.start_broker_with(change);
        machine
    }

    pub fn start_broker(&mut self) {
        self.start_broker_with(|_| {});
    }

    pub fn start_broker_with(&mut self, change: impl FnOnce(&mut BrokerConfig)) {
        assert!(self.broker.is_none(), "the broker is running");
        let mut config = BrokerConfig {
            data_dirs: vec![PathBuf::from("/data")],
            listeners: vec![Listener::at(Address::new("127.0.0.1", 0))],
            http_address: Some(Address::new("127.0.0.1", 0)),
            ..BrokerConfig::default()
        };
        config.storage.free_bytes_min = Some(ByteSize::mib(1));
        // The sync of a checkpoint must not trigger a fault that is planned for a log.
        config.storage.checkpoint_interval_ms = Millis::new(3_600_000);
        // Nor must the background syncs of the journal. `journal.rs` switches it on.
        config.storage.journal_bytes_max = ByteSize::new(0);
        change(&mut config);
        let fs: Arc<dyn FileSystem> = Arc::new(self.disk.clone());
        self.broker = Some(Broker::start_on(&fs, config).unwrap());
    }

    pub fn broker(&self) -> &Broker {
        self.broker.as_ref().unwrap()
    }

    /// Shuts down the broker, which marks the stop as clean.
    pub fn stop_broker(&mut self) {
        assert!(self.broker.take().unwrap().stop(), "the stop was not clean");
    }

    /// Waits until all logs are synced. With a planted defect, an acknowledgement may precede its
    /// sync, which would then trigger the fault that is planned for the next record.
    pub fn wait_for_syncs(&self) {
        let queue = r#"thalweg_sync_queue_logs{directory="/data"}"#;
        until_blocking("all logs are synced", || self.metric(queue) == Some(0.0));
    }

    /// Cuts the power: the disk no longer responds, the broker ends, and `crash` determines the
    /// remaining data.
    pub fn lose_power(&mut self, crash: Crash) {
        self.disk.crash_at_sync(1);
        self.disk.crash_at_write(1);
        drop(self.broker.take());
        self.disk.crash(crash);
    }

    pub fn client(&self) -> Client {
        let address = self.broker().addresses()[0].to_string();
        Client::builder().bootstrap(address).client_name("defects").build().unwrap()
    }

    pub fn run<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(within(future))
    }

    pub fn create_topic(&self, partitions: i32, configs: &[(&str, &str)]) {
        let mut topic = NewTopic::new(TOPIC).partitions(partitions);
        for (key, value) in configs {
            topic = topic.config(*key, *value);
        }
        let client = self.client();
        self.run(async { client.admin().create_topic(topic).await }).unwrap();
    }

    /// Produces with `acks=all`, as a new producer, and remembers the position.
    pub fn publish(&mut self, partition: i32, value: &str) {
        self.publish_within(partition, value, STEP_TIMEOUT).unwrap();
    }

    /// Like [`publish`](Self::publish), for a record that may be refused.
    pub fn try_publish(&mut self, partition: i32, value: &str) -> Result<Delivered, SendError> {
        self.publish_within(partition, value, REFUSED_AFTER)
    }

    fn publish_within(
        &mut self,
        partition: i32,
        value: &str,
        timeout: Duration,
    ) -> Result<Delivered, SendError> {
        let client = self.client();
        let delivered = self.run(async {
            let producer = client.producer().delivery_timeout(timeout).build().await?;
            let record = Record::to(TOPIC).partition(partition).value(value);
            producer.send(record).await?.await
        });
        if let Ok(at) = &delivered {
            self.acknowledged.push((value.to_owned(), *at));
        }
        delivered
    }

    /// Produces a record that must be refused, until the error contains one of these reasons.
    /// Returns the error.
    pub fn refused(&mut self, partition: i32, value: &str, reasons: &[&str]) -> String {
        let mut told = Vec::new();
        for _ in 0..TRIES_MAX {
            let error = self.try_publish(partition, value).unwrap_err().to_string();
            if reasons.iter().any(|reason| error.contains(reason)) {
                return error;
            }
            told.push(error);
        }
        panic!("expected one of {reasons:?}, got {told:?}");
    }

    /// Produces a record during a fault, and waits until the fault has happened. An acknowledgement
    /// must be correct even then.
    pub fn publish_into(&mut self, partition: i32, value: &str, fault: impl Fn(&SimDisk) -> bool) {
        let client = self.client();
        let record = value.to_owned();
        let mut publishing = self.spawn(async move {
            let producer = client.producer().delivery_timeout(STEP_TIMEOUT).build().await?;
            let record = Record::to(TOPIC).partition(partition).value(&record);
            producer.send(record).await?.await
        });
        until_blocking("the fault happens", || fault(&self.disk));
        let answer = self.run(async { timeout(answered_after(), &mut publishing).await });
        publishing.abort();
        if let Ok(answered) = answer
            && let Ok(at) = answered.unwrap()
        {
            self.acknowledged.push((value.to_owned(), at));
        }
    }

    /// Runs a future concurrently with the test.
    pub fn spawn<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> tokio::task::JoinHandle<T> {
        self.runtime.spawn(future)
    }

    /// All records that can be read now.
    pub fn read(&self) -> Vec<ConsumedRecord> {
        let client = self.client();
        self.run(async {
            let builder = client.consumer().topic(TOPIC, StartAt::Earliest).stop_at_end();
            let mut consumer = builder.build().await.unwrap();
            let mut records = Vec::new();
            while let Some(record) = consumer.next().await {
                records.push(record.unwrap());
            }
            records
        })
    }

    pub fn acknowledged_count(&self) -> usize {
        self.acknowledged.len()
    }

    /// Checks that every acknowledged record exists at its position, and nowhere else.
    pub fn check_acknowledged(&self) -> DiskCheckResult {
        let read = self.read();
        for (value, at) in &self.acknowledged {
            let same =
                read.iter().filter(|record| record.value.as_deref() == Some(value.as_bytes()));
            let places: Vec<_> = same.map(|record| (record.partition, record.offset)).collect();
            let name: String = value.chars().take(20).collect();
            demand(
                places == [(at.partition, at.offset)],
                format!("{name:?} was acknowledged at {at:?} and is at {places:?}"),
            )?;
        }
        Ok(())
    }

    /// The folder of a partition.
    pub fn folder(&self, partition: i32) -> PathBuf {
        let ending = format!("-{partition}");
        let mut folders = self.disk.list(Path::new("/data")).unwrap();
        // A topic id has 36 characters.
        folders.retain(|path| {
            let name = path.file_name().unwrap().to_string_lossy();
            name.len() == 36 + ending.len() && name.ends_with(&ending)
        });
        folders.pop().expect("the partition has a folder")
    }

    /// The value of a series in `/metrics`, if it exists.
    pub fn metric(&self, series: &str) -> Option<f64> {
        Metrics::parse(&self.get("/metrics").1).get(series)
    }

    /// An HTTP request to the broker; returns the status and the body.
    pub fn get(&self, path: &str) -> (u16, String) {
        get_blocking(self.broker().http_address().unwrap(), path)
    }
}
