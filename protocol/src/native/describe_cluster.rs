//! Brokers, their log directories and their problems.

use super::wire::message;
use super::{Api, Finding, Request};
use crate::{BrokerEpoch, BrokerId, ClusterId, DirectoryId};

message! {
    /// Requests a description of the cluster.
    pub struct DescribeClusterRequest {}

    /// The cluster as the responding broker knows it.
    pub struct DescribeClusterResponse {
        /// The cluster.
        pub cluster: ClusterId,
        /// The active controller.
        pub controller: BrokerId,
        /// The brokers, including failed ones.
        pub brokers: Vec<DescribedBroker>,
        /// The number of topics.
        pub topics: u32,
        /// The number of partitions.
        pub partitions: u32,
        /// Partitions without a leader.
        pub partitions_leaderless: u32,
        /// Partitions with a replica that is not in sync.
        pub partitions_under_replicated: u32,
        /// Partitions with fewer replicas in sync than `min.insync.replicas`; they refuse `acks`
        /// -1.
        pub partitions_below_min_isr: u32,
        /// The number of topics that have partitions with a single replica.
        pub topics_with_one_replica: u32,
        /// The version of the metadata, which decides the features that the brokers use.
        pub metadata_version: u16,
        /// The last metadata entry that this description includes.
        pub metadata_index: u64,
        /// Whether the controller has confirmed within the last second that the responding broker's
        /// metadata is current.
        pub is_current: bool,
        /// The wall clock of the responding broker, in milliseconds since 1970.
        pub time_ms: Option<i64>,
    }

    /// One broker.
    pub struct DescribedBroker {
        /// The broker.
        pub id: BrokerId,
        /// Increases with every start of the broker.
        pub epoch: BrokerEpoch,
        /// Its address for clients.
        pub host: String,
        /// Its address for clients.
        pub port: u16,
        /// The rack that it is in.
        pub rack: Option<String>,
        /// The release that it runs.
        pub version: String,
        /// The number of partitions that it leads.
        pub leaders: u32,
        /// The number of replicas that it has.
        pub replicas: u32,
        /// Its log directories; empty for all but the responding broker.
        pub directories: Vec<DescribedDirectory>,
        /// `online`, `fenced` (no heartbeats: it leads nothing), `stopping`, or `restoring` (a disk
        /// holds an older copy of its data, and the replicas on it are catching up).
        pub state: String,
        /// Open connections of clients with this protocol; 0 for all but the responding broker.
        pub native_connections: u32,
        /// Open connections of clients with Kafka's protocol; 0 for all but the responding broker.
        pub kafka_connections: u32,
        /// Whether it is fenced. A broker that has stopped cleanly is, although its state is
        /// `stopping`.
        pub is_fenced: bool,
        /// The time since it was fenced, in milliseconds; `None` if it is not fenced, or was fenced
        /// before the responding broker started.
        pub fenced_ms: Option<u64>,
        /// The reason why other brokers take over its duties although it runs.
        pub sickness: Option<Finding>,
        /// Its log directories that are full, slow or hang; all of them while it is in quarantine.
        pub troubled: Vec<DirectoryId>,
        /// The highest version of the metadata that its release supports.
        pub metadata_version_max: u16,
    }

    /// One log directory.
    pub struct DescribedDirectory {
        /// Its id.
        pub id: DirectoryId,
        /// Its path on the broker's machine.
        pub path: String,
        /// `online`, `read-only` or `offline`.
        pub state: String,
        /// Why it is not online, or empty.
        pub reason: String,
        /// The size of its file system, in bytes.
        pub total_bytes: u64,
        /// Free space in it, in bytes.
        pub free_bytes: u64,
        /// The number of replicas in it.
        pub replicas: u32,
        /// Whether a write or a sync has not returned for seconds.
        pub hangs: bool,
        /// Whether it is so full that it does not even store the states of groups and queues.
        pub is_full_for_consumers: bool where version >= 3,
    }
}

impl Request for DescribeClusterRequest {
    const API: Api = Api::DescribeCluster;
    type Response = DescribeClusterResponse;
}
