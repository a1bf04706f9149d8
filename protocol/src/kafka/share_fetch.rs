//! Acknowledges records, and acquires further records for a member of a share group.

use bytes::Bytes;

use super::message::message;
use super::share_acknowledge::{ShareLeader, ShareTopic};
use super::{ApiKey, ErrorCode, NodeEndpoint, Request};
use crate::{Offset, PartitionIndex, TopicId};

message! {
    /// Fetches from all partitions of the session.
    pub struct ShareFetchRequest {
        pub group_id: Option<String>,
        pub member_id: Option<String>,
        /// 0 opens the session, -1 closes it.
        pub share_session_epoch: i32,
        pub max_wait_ms: i32,
        pub min_bytes: i32,
        pub max_bytes: i32 = 2_147_483_647,
        pub max_records: i32,
        pub batch_size: i32,
        pub share_acquire_mode: i8 [2+],
        pub is_renew_ack: bool [2+],
        /// The partitions that join the session, and those with acknowledgements.
        pub topics: Vec<ShareTopic>,
        pub forgotten_topics_data: Vec<ForgottenShareTopic>,
    }

    /// Partitions that leave the session.
    pub struct ForgottenShareTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<PartitionIndex>,
    }

    /// The acquired records, and the results of the acknowledgements.
    pub struct ShareFetchResponse {
        pub throttle_time_ms: i32,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub acquisition_lock_timeout_ms: i32,
        pub responses: Vec<ShareFetchedTopic>,
        pub node_endpoints: Vec<NodeEndpoint>,
    }

    /// The results of one topic.
    pub struct ShareFetchedTopic {
        pub topic_id: TopicId,
        pub partitions: Vec<ShareFetchedPartition>,
    }

    /// The results of one partition.
    pub struct ShareFetchedPartition {
        pub partition_index: PartitionIndex,
        pub error_code: ErrorCode,
        pub error_message: Option<String>,
        pub acknowledge_error_code: ErrorCode,
        pub acknowledge_error_message: Option<String>,
        pub current_leader: ShareLeader,
        pub records: Bytes,
        pub acquired_records: Vec<AcquiredRecords>,
    }

    /// A range of offsets that the member has locked.
    pub struct AcquiredRecords {
        pub first_offset: Offset,
        pub last_offset: Offset,
        pub delivery_count: i16,
    }
}

impl Request for ShareFetchRequest {
    const API: ApiKey = ApiKey::ShareFetch;
    type Response = ShareFetchResponse;
}
