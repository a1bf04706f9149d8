//! Several brokers for a user's test.

use std::time::Duration;

use thalweg_client::{BrokerId, Client, ClientBuilder};
use thalweg_cluster::Image;
use thalweg_launcher::poll;

use crate::broker::TestBroker;
use crate::clients::{build_client, client_builder};
use crate::node::{in_thread, start_together};

/// Defaults that differ from those of a single broker. A busy machine keeps no broker in
/// quarantine, and the first group does not wait for fifty replicated partitions.
const DEFAULTS: [&str; 2] = ["quarantine_ms=0", "groups.offsets_partitions=3"];

/// The number of brokers from which a quorum of voters keeps the metadata.
const QUORUM_BROKERS_MIN: usize = 3;

/// The longest wait for the brokers to find each other, long enough for a very busy machine.
const WAIT_MAX: Duration = Duration::from_mins(4);

/// A running cluster, whose brokers have the ids 1, 2 and so on. On drop, the brokers stop and
/// their data is deleted.
///
/// A cluster of three or more brokers continues without any single broker. A cluster of two needs
/// broker 1, its only controller.
///
/// ```
/// use thalweg_client::{NewTopic, Record};
/// use thalweg_test::TestCluster;
///
/// # #[tokio::main(flavor = "current_thread")] // stands for #[tokio::test]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = TestCluster::start(3);
/// let client = cluster.client();
/// client.admin().create_topic(NewTopic::new("orders")).await?;
/// let producer = client.producer().build().await?;
/// producer.send(Record::to("orders").value("before")).await?.await?;
///
/// let leader = client.admin().describe_topic("orders").await?.partitions[0].leader;
/// cluster.stop(leader);
/// let delivered = producer.send(Record::to("orders").value("after")).await?.await?;
/// assert_eq!(delivered.offset.get(), 1);
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[non_exhaustive]
pub struct TestCluster {
    /// In the order of their ids.
    brokers: Vec<TestBroker>,
}

impl TestCluster {
    /// Starts this number of brokers. Blocks until all are online and the voters are chosen.
    ///
    /// # Panics
    /// If `brokers` is 0, or a broker cannot be started. The message contains the reason.
    pub fn start(brokers: usize) -> Self {
        Self::start_with(brokers, &[])
    }

    /// Like [`start`](Self::start), and gives each broker these settings, which are written as for
    /// [`TestBroker::start_with`].
    ///
    /// # Panics
    /// If `brokers` is 0, or a broker cannot be started. The message contains the reason.
    pub fn start_with(brokers: usize, settings: &[&str]) -> Self {
        assert!(brokers > 0, "a cluster needs at least one broker");
        let mut settings = [&DEFAULTS, settings].concat();
        let first = TestBroker::start_with(&settings);
        let join = format!("join={}", first.address());
        settings.push(&join);
        let mut cluster = Self { brokers: vec![first] };
        cluster.brokers.extend((1..brokers).map(|_| TestBroker::start_with(&settings)));
        cluster.wait_until_online();
        if brokers >= QUORUM_BROKERS_MIN {
            cluster.wait_until("a quorum of voters has formed", |image| {
                matches!(&image.voters().groups[..], [all] if all.len() >= QUORUM_BROKERS_MIN)
            });
        }
        cluster
    }

    /// The ids of all brokers, including the stopped brokers.
    pub fn ids(&self) -> Vec<BrokerId> {
        (1..).take(self.brokers.len()).map(BrokerId::new).collect()
    }

    /// One broker, for its address or its folder.
    ///
    /// # Panics
    /// If the cluster has no broker with this id.
    pub fn broker(&self, id: BrokerId) -> &TestBroker {
        &self.brokers[self.index_of(id)]
    }

    /// The addresses of all brokers, separated by commas, as for Kafka's `bootstrap.servers`.
    pub fn bootstrap(&self) -> String {
        self.brokers.iter().map(TestBroker::address).collect::<Vec<_>>().join(",")
    }

    /// Creates a client for this cluster.
    pub fn client(&self) -> Client {
        build_client(self.client_builder())
    }

    /// A client's builder with the addresses of all brokers.
    pub fn client_builder(&self) -> ClientBuilder {
        client_builder(&self.bootstrap())
    }

    /// Stops a broker and keeps its data. The broker hands its leaderships over first, as in a
    /// rolling restart. Does nothing if the broker is stopped.
    ///
    /// # Panics
    /// If the cluster has no broker with this id.
    pub fn stop(&mut self, id: BrokerId) {
        let index = self.index_of(id);
        self.brokers[index].stop();
    }

    /// Starts all stopped brokers again with the same addresses and data. Blocks until they are
    /// online; their replicas may still be catching up.
    ///
    /// # Panics
    /// If a broker cannot be started. The message contains the reason.
    pub fn resume(&mut self) {
        start_together(self.brokers.iter_mut(), TestBroker::resume);
        self.wait_until_online();
    }

    fn index_of(&self, id: BrokerId) -> usize {
        let count = self.brokers.len();
        let index = self.ids().iter().position(|known| *known == id);
        index.unwrap_or_else(|| panic!("there is no broker {id}; the ids are 1 to {count}"))
    }

    fn wait_until_online(&self) {
        self.wait_until("all brokers are online", |image| {
            image.live_brokers().filter(|broker| !broker.stopping).count() >= self.brokers.len()
        });
    }

    /// Blocks until the metadata of every broker satisfies the condition.
    fn wait_until(&self, what: &str, holds: impl Fn(&Image) -> bool + Sync) {
        let all_agree = || self.brokers.iter().all(|broker| holds(&broker.node.image()));
        let reached = in_thread(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
            let runtime = runtime.unwrap_or_else(|error| panic!("cannot make a runtime: {error}"));
            runtime.block_on(poll(WAIT_MAX, async || all_agree().then_some(())))
        });
        assert!(reached.is_some(), "waited {WAIT_MAX:?} in vain until {what}");
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        // Skip the handover, in which the last brokers would wait for a lost majority.
        for broker in self.brokers.iter_mut().rev() {
            broker.node.abandon();
        }
    }
}
