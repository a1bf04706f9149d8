//! The brokers that keep the metadata log, and how much of it each has.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{BrokerId, DirectoryId, PartitionIndex, TimestampMs};

message! {
    /// Names the metadata log, which is partition 0 of `__cluster_metadata`.
    pub struct DescribeQuorumRequest {
        pub topics: Vec<QuorumTopic>,
    }

    /// The partitions of one topic.
    pub struct QuorumTopic {
        pub topic_name: String,
        pub partitions: Vec<QuorumPartition>,
    }

    /// One partition.
    pub struct QuorumPartition {
        pub partition_index: PartitionIndex,
    }

    /// The quorum, and the addresses of its voters.
    pub struct DescribeQuorumResponse {
        pub error_code: ErrorCode,
        pub error_message: Option<String> [2+],
        pub topics: Vec<DescribedQuorumTopic>,
        pub nodes: Vec<QuorumNode> [2+],
    }

    /// The quorums of one topic.
    pub struct DescribedQuorumTopic {
        pub topic_name: String,
        pub partitions: Vec<DescribedQuorum>,
    }

    /// The quorum of one partition.
    pub struct DescribedQuorum {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
        pub error_message: Option<String> [2+],
        pub leader_id: BrokerId,
        pub leader_epoch: i32,
        pub high_watermark: i64,
        pub current_voters: Vec<QuorumReplica>,
        pub observers: Vec<QuorumReplica>,
    }

    /// One broker's copy of the log. -1 stands for an unknown value.
    pub struct QuorumReplica {
        pub replica_id: BrokerId,
        pub replica_directory_id: DirectoryId [2+],
        pub log_end_offset: i64,
        pub last_fetch_timestamp: TimestampMs [1+] = -1,
        pub last_caught_up_timestamp: TimestampMs [1+] = -1,
    }

    /// The addresses of one voter.
    pub struct QuorumNode {
        pub node_id: BrokerId,
        pub listeners: Vec<QuorumListener>,
    }

    /// One address.
    pub struct QuorumListener {
        pub name: String,
        pub host: String,
        pub port: u16,
    }
}

impl Request for DescribeQuorumRequest {
    const API: ApiKey = ApiKey::DescribeQuorum;
    type Response = DescribeQuorumResponse;
}
