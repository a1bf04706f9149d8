//! A cluster whose first broker is its only voter, so that any other broker may stop.

use std::sync::Arc;

use thalweg_client::AlterTopic;
use thalweg_client::admin::VoterChoice;
use thalweg_cluster::{Image, Partition};
use thalweg_config::{Address, BrokerConfig};
use thalweg_harness::until;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use thalweg_protocol::kafka::create_topics::{
    CreatableTopic, CreateTopicsRequest, ReplicaAssignment,
};
use thalweg_protocol::{BrokerId, PartitionIndex};
use thalweg_test::internal::one_broker::Fixture;
use thalweg_units::Millis;

use crate::kafka::client::KafkaClient;

pub const FIRST: PartitionIndex = PartitionIndex::new(0);

pub struct KafkaTestCluster {
    /// Brokers 2 and up. They are dropped first, because they send the controller a request when
    /// they stop.
    others: Vec<Fixture>,
    pub controller: Fixture,
    /// Connected to the controller.
    pub client: KafkaClient,
}

pub fn ids(brokers: &[i32]) -> Vec<BrokerId> {
    brokers.iter().copied().map(BrokerId::new).collect()
}

/// A busy machine must not cause a broker to be fenced. A stopped broker is fenced at once.
fn configure(config: &mut BrokerConfig, controller: Option<&Fixture>) {
    config.broker_session_timeout_ms = Millis::new(60_000);
    let address = |it: &Fixture| Address::new("127.0.0.1", it.broker().addresses()[0].port());
    config.join = controller.map(address).into_iter().collect();
}

impl KafkaTestCluster {
    pub async fn start(brokers: usize) -> Self {
        let controller = Fixture::start_with(|config| configure(config, None));
        if brokers > 2 {
            let choice = VoterChoice::Single(BrokerId::new(1));
            controller.client().admin().choose_voters(choice).await.unwrap();
        }
        let join = |_| Fixture::start_with(|config| configure(config, Some(&controller)));
        let others = (1..brokers).map(join).collect();
        let client = KafkaClient::connect(&controller).await;
        let cluster = Self { others, controller, client };
        until("all brokers are live", || cluster.image().live_brokers().count() == brokers).await;
        cluster
    }

    pub fn image(&self) -> Arc<Image> {
        self.controller.broker().cluster().unwrap().1
    }

    /// A broker other than the controller.
    pub fn broker(&self, id: usize) -> &Fixture {
        &self.others[id - 2]
    }

    pub async fn stop(&mut self, id: usize) {
        let live = self.image().live_brokers().count();
        self.others[id - 2].stop();
        until("the broker is fenced", || self.image().live_brokers().count() < live).await;
    }

    pub async fn restart(&mut self, id: usize) {
        let live = self.image().live_brokers().count();
        self.others[id - 2].restart_with(|config| configure(config, Some(&self.controller)));
        until("the broker is live", || self.image().live_brokers().count() > live).await;
    }

    /// Creates a topic with these brokers for each partition.
    pub async fn create(&mut self, name: &str, partitions: &[&[i32]]) {
        let assignments = (0..).zip(partitions).map(|(index, brokers)| ReplicaAssignment {
            partition_index: PartitionIndex::new(index),
            broker_ids: ids(brokers),
        });
        let topic = CreatableTopic {
            name: name.to_owned(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: assignments.collect(),
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
        let created = self.client.call(7, &request).await.topics.remove(0);
        assert_eq!((created.error_code, created.error_message), (ErrorCode::NONE, None));
    }

    pub async fn set_insync_replicas_min(&self, topic: &str, count: &str) {
        let change = AlterTopic::new(topic).set("min.insync.replicas", count);
        self.controller.client().admin().alter_topic(change).await.unwrap();
    }

    /// The first partition of a topic.
    pub fn partition(&self, topic: &str) -> Arc<Partition> {
        Arc::clone(&self.image().topic_named(topic).unwrap().partitions[0])
    }
}

/// A request with these brokers for each partition; `None` cancels the move.
pub fn reassignment(topic: &str, to: &[Option<&[i32]>]) -> AlterPartitionReassignmentsRequest {
    let partitions = (0..).zip(to).map(|(index, brokers)| ReassignablePartition {
        partition_index: PartitionIndex::new(index),
        replicas: brokers.map(ids),
    });
    let topic = ReassignableTopic { name: topic.to_owned(), partitions: partitions.collect() };
    AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() }
}

impl KafkaClient {
    /// Sends a [`reassignment`], and returns the code of each partition.
    pub async fn reassign(&mut self, topic: &str, to: &[Option<&[i32]>]) -> Vec<ErrorCode> {
        let response = self.call(0, &reassignment(topic, to)).await;
        response.responses[0].partitions.iter().map(|partition| partition.error_code).collect()
    }
}
