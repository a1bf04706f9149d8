//! Starts brokers and clients for tests.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::TempDir;
use thalweg_broker::base::ByteSize;
use thalweg_broker::config::{Address, Balance, BrokerConfig, Listener};
use thalweg_broker::{Broker, StartError};
use thalweg_client::{Client, ConsumedRecord, NewTopic, Producer, Record, StartAt};
use thalweg_harness::get;
pub use thalweg_harness::{PATIENCE, within};
use thalweg_storage::fs::{FileSystem, OsFileSystem};

/// A broker with a temporary folder.
pub struct Fixture {
    pub folder: TempDir,
    disk: Arc<dyn FileSystem>,
    broker: Option<Broker>,
}

/// The settings of a test's broker: free ports, and little free disk space.
pub fn config(folder: &Path) -> BrokerConfig {
    let mut config = BrokerConfig {
        data_dirs: vec![folder.join("data")],
        listeners: vec![Listener::at(Address::new("127.0.0.1", 0))],
        http_address: Some(Address::new("127.0.0.1", 0)),
        initial_balance: Balance::Off,
        ..BrokerConfig::default()
    };
    config.storage.free_bytes_min = ByteSize::mib(1);
    config
}

impl Fixture {
    pub fn start() -> Self {
        Self::start_with(|_| {})
    }

    pub fn start_with(change: impl FnOnce(&mut BrokerConfig)) -> Self {
        Self::start_on(Arc::new(OsFileSystem), change)
    }

    /// Starts a broker on a disk that may be simulated.
    pub fn start_on(disk: Arc<dyn FileSystem>, change: impl FnOnce(&mut BrokerConfig)) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut fixture = Self { folder, disk, broker: None };
        fixture.restart_with(change);
        fixture
    }

    /// Starts the stopped broker again with the same folder.
    pub fn restart_with(&mut self, change: impl FnOnce(&mut BrokerConfig)) {
        assert!(self.broker.is_none(), "the broker is running");
        self.broker = Some(self.try_start(change).unwrap());
    }

    pub fn try_start(&self, change: impl FnOnce(&mut BrokerConfig)) -> Result<Broker, StartError> {
        let mut config = config(self.folder.path());
        change(&mut config);
        // Use a new thread, because starting blocks.
        std::thread::scope(|scope| {
            scope.spawn(|| Broker::start_on(&self.disk, config)).join().unwrap()
        })
    }

    pub fn broker(&self) -> &Broker {
        self.broker.as_ref().unwrap()
    }

    pub fn address(&self) -> String {
        self.broker().addresses()[0].to_string()
    }

    /// An HTTP request to the broker; returns the status and the body.
    pub async fn get(&self, path: &str) -> (u16, String) {
        get(self.broker().http_address().unwrap(), path).await
    }

    pub fn client(&self) -> Client {
        Client::builder().bootstrap(self.address()).client_name("test").build().unwrap()
    }

    pub fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// Drains and stops the broker. Returns whether the shutdown was clean.
    pub fn stop(&mut self) -> bool {
        let broker = self.broker.take().unwrap();
        std::thread::scope(|scope| scope.spawn(|| broker.stop()).join().unwrap())
    }

    /// Drops the broker without draining it or marking the stop as clean.
    pub fn abandon(&mut self) {
        let broker = self.broker.take();
        std::thread::scope(|scope| scope.spawn(|| drop(broker)).join().unwrap());
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        if self.broker.is_some() {
            self.abandon();
        }
    }
}

pub async fn create(client: &Client, name: &str, partitions: i32, configs: &[(&str, &str)]) {
    let mut topic = NewTopic::new(name).partitions(partitions);
    for (key, value) in configs {
        topic = topic.config(*key, *value);
    }
    client.admin().create_topic(topic).await.unwrap();
}

/// Produces these values to one partition, and waits for all of them.
pub async fn publish(producer: &Producer, topic: &str, partition: i32, values: &[String]) {
    let mut receipts = Vec::new();
    for value in values {
        let record = Record::to(topic).partition(partition).value(value);
        receipts.push(producer.send(record).await.unwrap());
    }
    for receipt in receipts {
        within(receipt).await.unwrap();
    }
}

/// Reads `count` records of a topic from the beginning.
pub async fn read(client: &Client, topic: &str, count: usize) -> Vec<ConsumedRecord> {
    let mut consumer = client.consumer().topic(topic, StartAt::Earliest).build().await.unwrap();
    let mut records = Vec::with_capacity(count);
    while records.len() < count {
        records.push(within(consumer.next()).await.unwrap().unwrap());
    }
    records
}

/// The values of records as text.
pub fn values(records: &[ConsumedRecord]) -> Vec<String> {
    let text = |record: &ConsumedRecord| {
        String::from_utf8(record.value.as_ref().unwrap().to_vec()).unwrap()
    };
    records.iter().map(text).collect()
}

/// The values `<prefix><number>`.
pub fn numbered(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}{number}")).collect()
}
