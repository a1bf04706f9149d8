//! Descriptions of brokers and clusters, for tests of the code that shows them.

use thalweg_protocol::native::{DescribeClusterResponse as ClusterDescription, DescribedBroker};
use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId};

/// A broker in this state of the metadata.
pub fn broker(id: i32, state: &str) -> DescribedBroker {
    DescribedBroker {
        id: BrokerId::new(id),
        epoch: BrokerEpoch::new(1),
        host: "10.0.0.1".to_owned(),
        port: 9092,
        rack: None,
        version: String::new(),
        leaders: 0,
        replicas: 0,
        directories: Vec::new(),
        state: state.to_owned(),
        native_connections: 0,
        kafka_connections: 0,
        is_fenced: state == "fenced",
        fenced_ms: None,
        sickness: None,
        troubled: Vec::new(),
        metadata_version_max: 0,
    }
}

/// A cluster of these brokers without topics. Broker 1 is the controller.
pub fn cluster(brokers: Vec<DescribedBroker>) -> ClusterDescription {
    ClusterDescription {
        cluster: ClusterId::NONE,
        controller: BrokerId::new(1),
        brokers,
        topics: 0,
        partitions: 0,
        partitions_leaderless: 0,
        partitions_under_replicated: 0,
        partitions_below_min_isr: 0,
        topics_with_one_replica: 0,
        metadata_version: 0,
        metadata_index: 0,
        is_current: true,
        time_ms: None,
    }
}
