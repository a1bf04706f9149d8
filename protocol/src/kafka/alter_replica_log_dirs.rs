//! Moves replicas between the log directories of one broker.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::PartitionIndex;

message! {
    /// Names the target of each replica.
    pub struct AlterReplicaLogDirsRequest {
        pub dirs: Vec<TargetDir>,
    }

    /// A log directory with the replicas that move into it.
    pub struct TargetDir {
        pub path: String,
        pub topics: Vec<MovingTopic>,
    }

    /// The replicas of one topic.
    pub struct MovingTopic {
        pub name: String,
        pub partitions: Vec<PartitionIndex>,
    }

    /// The result for each replica.
    pub struct AlterReplicaLogDirsResponse {
        pub throttle_time_ms: i32,
        pub results: Vec<MovedTopic>,
    }

    /// The results of one topic.
    pub struct MovedTopic {
        pub topic_name: String,
        pub partitions: Vec<MovedPartition>,
    }

    /// The result of one replica.
    pub struct MovedPartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
    }
}

impl Request for AlterReplicaLogDirsRequest {
    const API: ApiKey = ApiKey::AlterReplicaLogDirs;
    type Response = AlterReplicaLogDirsResponse;
}
