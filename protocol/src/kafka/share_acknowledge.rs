//! Acknowledges records that a member of a share group has acquired.

use super::message::message;
use super::{ApiKey, ErrorCode, NodeEndpoint, Request};
use crate::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};

message! {
    /// The acknowledgements of one member.
    pub struct ShareAcknowledgeRequest {
        pub group_id: Option<String>,
        pub member_id: Option<String>,
        /// 0 opens the session, -1 closes it.
        pub share_session_epoch: i32,
        pub is_renew_ack: bool [2+],
        pub topics: Vec<ShareTopic>,
    }

    /// The partitions of one topic.
    pub struct ShareTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<SharePartition>,
    }

    /// One partition with its acknowledgements, if it has any.
    pub struct SharePartition {
        pub partition_index: PartitionIndex,
        pub acknowledgement_batches: Vec<AcknowledgementBatch>,
    }

    /// A range of offsets, with one type for all offsets or one type for each offset.
    pub struct AcknowledgementBatch {
        pub first_offset: Offset,
        pub last_offset: Offset,
        /// 0: gap, 1: accept, 2: release, 3: reject, 4: renew.
        pub acknowledge_types: Vec<i8>,
    }

    /// The result for each partition.
    pub struct ShareAcknowledgeResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub acquisition_lock_timeout_ms: i32 [2+],
        pub responses: Vec<AcknowledgedTopic>,
        pub node_endpoints: Vec<NodeEndpoint>,
    }

    /// The results of one topic.
    pub struct AcknowledgedTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<AcknowledgedPartition>,
    }

    /// The result of one partition.
    pub struct AcknowledgedPartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub current_leader: ShareLeader,
    }

    /// The leader of a partition. Unlike in other responses, the fields have no defaults.
    pub struct ShareLeader {
        pub leader_id: BrokerId,
        pub leader_epoch: LeaderEpoch,
    }
}

impl Request for ShareAcknowledgeRequest {
    const API: ApiKey = ApiKey::ShareAcknowledge;
    type Response = ShareAcknowledgeResponse;
}
