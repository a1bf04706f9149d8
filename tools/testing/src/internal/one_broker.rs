//! Starts one broker with typed settings, and publishes and reads records.

use std::path::PathBuf;
use std::sync::Arc;

use tempfile::TempDir;
use thalweg_broker::{Broker, StartError};
use thalweg_client::{Client, ConsumedRecord, NewTopic, Producer, Record, StartAt};
use thalweg_config::BrokerConfig;
use thalweg_harness::get;
pub use thalweg_harness::{STEP_TIMEOUT, within};
use thalweg_storage::fs::{FileSystem, OsFileSystem};

use super::config::config;
use crate::clients::{build_client, client_builder};
use crate::node::Node;

/// A broker with a temporary folder.
pub struct Fixture {
    /// Dropped before its folder.
    node: Node,
    pub folder: TempDir,
    disk: Arc<dyn FileSystem>,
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
        let mut fixture = Self { node: Node::default(), folder, disk };
        fixture.restart_with(change);
        fixture
    }

    /// Starts the stopped broker again with the same folder, on a new port.
    pub fn restart_with(&mut self, change: impl FnOnce(&mut BrokerConfig)) {
        let config = self.config(change);
        self.node.start_on(&self.disk, config).unwrap();
    }

    /// Starts another broker with the same folder.
    pub fn try_start(&self, change: impl FnOnce(&mut BrokerConfig)) -> Result<Node, StartError> {
        let mut node = Node::default();
        node.start_on(&self.disk, self.config(change))?;
        Ok(node)
    }

    fn config(&self, change: impl FnOnce(&mut BrokerConfig)) -> BrokerConfig {
        let mut config = config(self.data());
        change(&mut config);
        config
    }

    pub fn broker(&self) -> &Broker {
        self.node.broker()
    }

    pub fn address(&self) -> String {
        self.broker().addresses()[0].to_string()
    }

    /// An HTTP request to the broker; returns the status and the body.
    pub async fn get(&self, path: &str) -> (u16, String) {
        get(self.broker().http_address().unwrap(), path).await
    }

    pub fn client(&self) -> Client {
        build_client(client_builder(&self.address()))
    }

    pub fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// Drains and stops the broker. Returns whether the shutdown was clean.
    pub fn stop(&mut self) -> bool {
        self.node.stop()
    }

    /// Drops the broker without draining it or marking the stop as clean.
    pub fn abandon(&mut self) {
        self.node.abandon();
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
