//! Starts clusters and their clients.

use std::collections::BTreeMap;
use std::sync::Arc;

use tempfile::TempDir;
use thalweg_broker::base::{ByteSize, Millis};
use thalweg_broker::cluster::{Image, Voters};
use thalweg_broker::config::{Address, Balance, BrokerConfig, Listener, Voter};
use thalweg_broker::{Broker, Retirement, StartError};
use thalweg_client::{
    BrokerId, Client, DescribedPartition, DescribedVoter, NewTopic, Producer, Record, StartAt,
};
pub use thalweg_harness::within;
use thalweg_harness::{ClosedPort, get, until_async};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::fs::{FileSystem, OsFileSystem};
use tokio::sync::oneshot;

/// The brokers in this process, by the number of their folder.
pub struct Cluster {
    folder: TempDir,
    brokers: BTreeMap<u16, Broker>,
    /// The port of each broker, which it keeps after a restart.
    ports: BTreeMap<u16, u16>,
    /// Reserves the ports of stopped brokers, so that connections to them are refused.
    held: BTreeMap<u16, ClosedPort>,
    /// Whether the first broker is the only voter.
    has_sole_controller: bool,
}

impl Cluster {
    /// Starts `brokers` brokers, of which the first one forms the cluster.
    pub fn start(brokers: u16) -> Self {
        Self::start_all(brokers, false)
    }

    /// Like [`Self::start`], but the first broker remains the only controller, even if all others are down.
    pub fn start_with_sole_controller(brokers: u16) -> Self {
        Self::start_all(brokers, true)
    }

    fn start_all(brokers: u16, has_sole_controller: bool) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (started, ports, held) = Default::default();
        let mut cluster = Self { folder, brokers: started, ports, held, has_sole_controller };
        for number in 1..=brokers {
            cluster.start_broker(number);
        }
        cluster
    }

    /// The settings of a broker: its previous port, or a free one. All but the first one join.
    pub fn config(&self, number: u16) -> BrokerConfig {
        let port = self.ports.get(&number).copied().unwrap_or(0);
        let mut config = BrokerConfig {
            data_dirs: vec![self.folder.path().join(number.to_string())],
            listeners: vec![Listener::at(Address::new("127.0.0.1", port))],
            http_address: None,
            // Replicas and leaders stay where a test expects them. Moves and drains still work.
            initial_balance: Balance::Off,
            ..BrokerConfig::default()
        };
        if number == 1 && self.has_sole_controller {
            let address = Address::new("127.0.0.1", 9092);
            config.voters = vec![Voter { id: BrokerId::new(1), address }];
        }
        if number > 1 {
            config.join = vec![Address::new("127.0.0.1", self.ports[&1])];
        }
        config.storage.free_bytes_min = ByteSize::mib(1);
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
        let fs: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
        self.start_in(number, config, &fs);
    }

    /// Starts a broker on a simulated disk.
    pub fn start_on(&mut self, number: u16, disk: &SimDisk) {
        let fs: Arc<dyn FileSystem> = Arc::new(disk.clone());
        self.start_in(number, self.config(number), &fs);
    }

    fn start_in(&mut self, number: u16, config: BrokerConfig, fs: &Arc<dyn FileSystem>) {
        self.held.remove(&number);
        let start = || Broker::start_on(fs, config).unwrap();
        let broker = std::thread::scope(|scope| scope.spawn(start).join().unwrap());
        self.ports.insert(number, broker.addresses()[0].port());
        self.brokers.insert(number, broker);
    }

    /// Starts several brokers at the same time, because none can start without the others.
    pub fn start_brokers(&mut self, numbers: &[u16]) {
        self.start_all_with(numbers.iter().map(|number| (*number, self.config(*number))).collect());
    }

    /// Like [`Self::start_brokers`], with these settings.
    pub fn start_all_with(&mut self, configs: Vec<(u16, BrokerConfig)>) {
        self.held.retain(|held, _| configs.iter().all(|(number, _)| number != held));
        let started: Vec<_> = std::thread::scope(|scope| {
            let start = |(number, config)| (number, scope.spawn(|| Broker::start(config).unwrap()));
            let starting: Vec<_> = configs.into_iter().map(start).collect();
            starting.into_iter().map(|(number, it)| (number, it.join().unwrap())).collect()
        });
        self.brokers.extend(started);
    }

    /// Drains and stops a broker. Returns whether the shutdown was clean.
    pub fn stop_broker(&mut self, number: u16) -> bool {
        let broker = self.brokers.remove(&number).unwrap();
        let clean = std::thread::scope(|scope| scope.spawn(|| broker.stop()).join().unwrap());
        self.hold_port(number);
        clean
    }

    /// Drops a broker without a shutdown, which is the closest to a crash within one process.
    pub fn abandon_broker(&mut self, number: u16) {
        let broker = self.brokers.remove(&number).unwrap();
        std::thread::scope(|scope| scope.spawn(|| drop(broker)).join().unwrap());
        self.hold_port(number);
    }

    /// Reserves a port for a broker that was never started. Returns its address.
    pub fn reserve(&mut self, number: u16) -> Address {
        self.ports.insert(number, 0);
        self.hold_port(number);
        self.ports.insert(number, self.held[&number].socket_address().port());
        self.address(number)
    }

    fn hold_port(&mut self, number: u16) {
        self.held.insert(number, ClosedPort::bind(self.ports[&number]).unwrap());
    }

    /// The address of a running broker.
    pub fn address(&self, number: u16) -> Address {
        Address::new("127.0.0.1", self.ports[&number])
    }

    /// Receives the reason when the broker must stop.
    pub fn retired(&self, number: u16) -> oneshot::Receiver<String> {
        let (sender, receiver) = oneshot::channel();
        let tell = move |retirement: &Retirement| match retirement {
            Retirement::Outdated(reason) => sender.send(reason.clone()).unwrap(),
            Retirement::Drained => panic!("the broker was drained"),
        };
        self.brokers[&number].when_retired(tell);
        receiver
    }

    /// The metadata, as far as this broker knows.
    pub fn image(&self, number: u16) -> Arc<Image> {
        self.brokers[&number].cluster().unwrap().1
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
        Address::new("127.0.0.1", self.brokers[&number].http_address().unwrap().port())
    }

    /// A client that knows the addresses of all running brokers.
    pub fn client(&self) -> Client {
        let addresses = self.brokers.values().map(|broker| broker.addresses()[0].to_string());
        connect(addresses.collect::<Vec<_>>().join(","))
    }

    /// A client that must discover the other brokers through one.
    pub fn client_of(&self, number: u16) -> Client {
        connect(self.brokers[&number].addresses()[0].to_string())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Stop the controller last, because the others send it a request when they stop.
        while let Some((_, broker)) = self.brokers.pop_last() {
            std::thread::scope(|scope| scope.spawn(|| drop(broker)).join().unwrap());
        }
    }
}

fn connect(bootstrap: String) -> Client {
    Client::builder().bootstrap(bootstrap).client_name("test").build().unwrap()
}

/// Starts a broker on a new thread, because starting blocks.
pub fn start(config: BrokerConfig) -> Result<Broker, StartError> {
    std::thread::scope(|scope| scope.spawn(|| Broker::start(config)).join().unwrap())
}

/// Creates a topic with replicas on exactly these brokers. Placement spreads topics, so one of several attempts
/// succeeds.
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
        match described.map(|it| it.partitions.into_iter().next()) {
            Ok(Some(partition)) if holds(&partition) => Ok(partition),
            other => Err(other),
        }
    })
    .await
}

/// Waits until this number of voters is online.
pub async fn voters_until(client: &Client, count: usize) {
    let votes = |it: &&DescribedVoter| it.state == "online" && it.role != "learner";
    until_async(&format!("{count} voters"), async || match client.admin().voters().await {
        Ok(found) if found.voters.iter().filter(votes).count() == count => Ok(()),
        other => Err(other),
    })
    .await;
}

/// Waits until this number of replicas of the topic "events" is in sync, and one of them leads.
pub async fn in_sync(client: &Client, count: usize) -> DescribedPartition {
    let holds = |it: &DescribedPartition| it.isr.len() == count && it.leader.get() > 0;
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
