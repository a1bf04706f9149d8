//! Starts clusters and their clients.

use std::collections::BTreeMap;
use std::sync::Arc;

use tempfile::TempDir;
use thalweg_broker::{Retirement, StartError};
use thalweg_client::admin::DescribedVoter;
use thalweg_client::{BrokerId, Client, DescribedPartition, NewTopic, Producer, Record, StartAt};
use thalweg_cluster::{Image, Voters};
use thalweg_config::{Address, BrokerConfig, Listener, Voter};
pub use thalweg_harness::within;
use thalweg_harness::{get, until_async, until_blocking};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_units::Millis;
use tokio::sync::oneshot;

use super::config::config;
use crate::clients::{build_client, client_builder};
use crate::node::{Node, loopback, start_together};

/// The brokers in this process, by the number of their folder.
pub struct Cluster {
    folder: TempDir,
    nodes: BTreeMap<u16, Node>,
    /// Whether the first broker is the only voter.
    has_sole_controller: bool,
}

impl Cluster {
    /// Starts `brokers` brokers, of which the first one forms the cluster.
    pub fn start(brokers: u16) -> Self {
        Self::start_all(brokers, false)
    }

    /// Like [`Self::start`], but the first broker remains the only controller, even if all others
    /// are down.
    pub fn start_with_sole_controller(brokers: u16) -> Self {
        Self::start_all(brokers, true)
    }

    fn start_all(brokers: u16, has_sole_controller: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut cluster = Self { folder, nodes: BTreeMap::new(), has_sole_controller };
        for number in 1..=brokers {
            cluster.start_broker(number);
        }
        // A broker's start returns before the controller has unfenced that broker.
        for number in 1..=brokers {
            until_blocking("all brokers are unfenced", || {
                let image = cluster.image(number);
                image.brokers().filter(|broker| !broker.fenced).count() == usize::from(brokers)
            });
        }
        cluster
    }

    /// The settings of a broker: its previous port, or a free one. All but the first one join.
    pub fn config(&self, number: u16) -> BrokerConfig {
        let mut config = config(self.folder.path().join(number.to_string()));
        config.http_address = None;
        if let Some(node) = self.nodes.get(&number) {
            config.listeners = vec![Listener::at(node.address())];
        }
        if number == 1 && self.has_sole_controller {
            let address = loopback(9092);
            config.voters = vec![Voter { id: BrokerId::new(1), address }];
        }
        if number > 1 {
            config.join = vec![self.address(1)];
        }
        config.groups.offsets_partitions = 2;
        config.quarantine_ms = Millis::new(0);
        config
    }

    pub fn start_broker(&mut self, number: u16) {
        let config = self.config(number);
        self.start_with(number, config);
    }

    /// Starts a broker with these settings.
    pub fn start_with(&mut self, number: u16, config: BrokerConfig) {
        self.nodes.entry(number).or_default().start(config).unwrap();
    }

    /// Starts a broker on a simulated disk.
    pub fn start_on(&mut self, number: u16, disk: &SimDisk) {
        let fs: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let config = self.config(number);
        self.nodes.entry(number).or_default().start_on(&fs, config).unwrap();
    }

    /// Starts several brokers at the same time, because none can start without the others.
    pub fn start_brokers(&mut self, numbers: &[u16]) {
        self.start_all_with(numbers.iter().map(|number| (*number, self.config(*number))).collect());
    }

    /// Like [`Self::start_brokers`], with these settings.
    pub fn start_all_with(&mut self, configs: Vec<(u16, BrokerConfig)>) {
        let mut configs = BTreeMap::from_iter(configs);
        for number in configs.keys() {
            self.nodes.entry(*number).or_default();
        }
        let nodes = self.nodes.iter_mut();
        let starting = nodes.filter_map(|(number, node)| Some((node, configs.remove(number)?)));
        start_together(starting, |(node, config)| node.start(config).unwrap());
    }

    /// Drains and stops a broker. Returns whether the shutdown was clean.
    pub fn stop_broker(&mut self, number: u16) -> bool {
        self.running(number).stop()
    }

    /// Drops a broker without a shutdown, which is the closest to a crash within one process.
    pub fn abandon_broker(&mut self, number: u16) {
        self.running(number).abandon();
    }

    fn running(&mut self, number: u16) -> &mut Node {
        let node = self.nodes.get_mut(&number).filter(|node| node.is_running());
        node.unwrap_or_else(|| panic!("broker {number} is not running"))
    }

    /// Reserves a new port for the next start of a broker. Returns its address.
    pub fn reserve(&mut self, number: u16) -> Address {
        self.nodes.entry(number).or_default().reserve_port()
    }

    /// The address of a broker, which the broker keeps after a restart.
    pub fn address(&self, number: u16) -> Address {
        self.nodes[&number].address()
    }

    /// Receives the reason when the broker must stop.
    pub fn retired(&self, number: u16) -> oneshot::Receiver<String> {
        let (sender, receiver) = oneshot::channel();
        let tell = move |retirement: &Retirement| match retirement {
            Retirement::Outdated(reason) => sender.send(reason.clone()).unwrap(),
            Retirement::Drained => panic!("the broker was drained"),
        };
        self.nodes[&number].broker().when_retired(tell);
        receiver
    }

    /// The metadata, as far as this broker knows.
    pub fn image(&self, number: u16) -> Arc<Image> {
        self.nodes[&number].image()
    }

    /// The voters, as far as this broker knows.
    pub fn voters(&self, number: u16) -> Voters {
        self.image(number).voters().clone()
    }

    /// How many producer ids are reserved in the cluster, as far as this broker knows.
    pub fn producer_ids(&self, number: u16) -> i64 {
        self.image(number).producer_next().get()
    }

    /// An HTTP request to a broker; returns the status and the body.
    pub async fn get(&self, number: u16, path: &str) -> (u16, String) {
        get(self.http_address(number), path).await
    }

    pub fn http_address(&self, number: u16) -> Address {
        loopback(self.nodes[&number].broker().http_address().unwrap().port())
    }

    /// A client that knows the addresses of all running brokers.
    pub fn client(&self) -> Client {
        let running = self.nodes.values().filter(|node| node.is_running());
        let addresses: Vec<_> = running.map(|node| node.address().to_string()).collect();
        build_client(client_builder(&addresses.join(",")))
    }

    /// A client that must discover the other brokers through one.
    pub fn client_of(&self, number: u16) -> Client {
        build_client(client_builder(&self.address(number).to_string()))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Stop the controller last, because the others send it a request when they stop.
        self.nodes.values_mut().rev().for_each(Node::abandon);
    }
}

/// Starts a broker that no [`Cluster`] owns.
pub fn start(config: BrokerConfig) -> Result<Node, StartError> {
    let mut node = Node::default();
    node.start(config)?;
    Ok(node)
}

/// Creates a topic with replicas on exactly these brokers. Placement spreads topics, so one of
/// several attempts succeeds.
pub async fn topic_on(client: &Client, brokers: &[u16], configs: &[(&str, &str)]) -> String {
    for attempt in 0..12 {
        let name = format!("events-{attempt}");
        let factor = i16::try_from(brokers.len()).unwrap();
        let mut topic = NewTopic::new(&name).partitions(1).replication_factor(factor);
        for (key, value) in configs {
            topic = topic.config(*key, *value);
        }
        within(client.admin().create_topic(topic)).await.unwrap();
        let led = partition_until(client, &name, "led", |it| it.leader.get() > 0).await;
        let mut found: Vec<u16> = led.replicas.iter().copied().map(number).collect();
        found.sort_unstable();
        if found == brokers {
            return name;
        }
    }
    panic!("no topic is on {brokers:?}");
}

/// Waits until the topic's first partition satisfies the condition.
pub async fn partition_until(
    client: &Client,
    topic: &str,
    what: &str,
    holds: impl Fn(&DescribedPartition) -> bool,
) -> DescribedPartition {
    until_async(&format!("{topic}: {what}"), async || {
        let described = client.admin().describe_topic(topic).await;
        match described.map(|found| found.partitions.into_iter().next()) {
            Ok(Some(partition)) if holds(&partition) => Ok(partition),
            other => Err(other),
        }
    })
    .await
}

/// Waits until this number of voters is online.
pub async fn voters_until(client: &Client, count: usize) {
    let votes = |voter: &&DescribedVoter| voter.state == "online" && voter.role != "learner";
    until_async(&format!("{count} voters"), async || match client.admin().voters().await {
        Ok(found) if found.voters.iter().filter(votes).count() == count => Ok(()),
        other => Err(other),
    })
    .await;
}

/// Waits until this number of replicas of the topic "events" is in sync, and one of them leads.
pub async fn in_sync(client: &Client, count: usize) -> DescribedPartition {
    let holds =
        |partition: &DescribedPartition| partition.isr.len() == count && partition.leader.get() > 0;
    partition_until(client, "events", "in sync", holds).await
}

/// Publishes these numbers to the topic "events", each once the one before is acknowledged.
pub async fn publish(producer: &Producer, numbers: std::ops::Range<usize>) {
    for number in numbers {
        let value = number.to_string();
        within(producer.send(Record::to("events").value(&value)).await.unwrap()).await.unwrap();
    }
}

/// Publishes one value with a new producer, and waits until it is acknowledged.
pub async fn publish_value(client: &Client, topic: &str, value: &str) {
    let producer = client.producer().build().await.unwrap();
    within(producer.send(Record::to(topic).value(value)).await.unwrap()).await.unwrap();
}

/// Reads the values of the first records of a topic.
pub async fn read_values(client: &Client, topic: &str, count: usize) -> Vec<String> {
    let consumer = client.consumer().topic(topic, StartAt::Earliest).build();
    let mut consumer = within(consumer).await.unwrap();
    let mut values = Vec::new();
    while values.len() < count {
        let record = within(consumer.next()).await.unwrap().unwrap();
        values.push(String::from_utf8(record.value.unwrap().to_vec()).unwrap());
    }
    values
}

/// Reads the first records of the topic "events", whose values are numbers.
pub async fn read(client: &Client, count: usize) -> Vec<usize> {
    read_values(client, "events", count).await.iter().map(|value| value.parse().unwrap()).collect()
}

/// The number of a broker's folder. Brokers get their ids in the order in which they join.
pub fn number(broker: BrokerId) -> u16 {
    u16::try_from(broker.get()).unwrap()
}
