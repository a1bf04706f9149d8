//! Adds partitions to a transaction, for producers whose batches do not add them.

use super::message::message;
use super::{ApiKey, ErrorCode, Request};
use crate::{PartitionIndex, ProducerEpoch, ProducerId};

message! {
    /// Names the partitions. The later versions are for Kafka's brokers, not for clients.
    pub struct AddPartitionsToTxnRequest {
        pub v3_and_below_transactional_id: String,
        pub v3_and_below_producer_id: ProducerId,
        pub v3_and_below_producer_epoch: ProducerEpoch,
        pub v3_and_below_topics: Vec<AddPartitionsTopic>,
    }

    /// The partitions of one topic.
    pub struct AddPartitionsTopic {
        pub name: String,
        pub partitions: Vec<PartitionIndex>,
    }

    /// The result for each partition. Either all partitions were added, or none.
    pub struct AddPartitionsToTxnResponse {
        pub throttle_time_ms: i32,
        pub results_by_topic_v3_and_below: Vec<AddedTopic>,
    }

    /// The results of one topic.
    pub struct AddedTopic {
        pub name: String,
        pub results_by_partition: Vec<AddedPartition>,
    }

    /// The result of one partition.
    pub struct AddedPartition {
        pub partition_index: PartitionIndex,
        pub partition_error_code: ErrorCode,
    }
}

impl Request for AddPartitionsToTxnRequest {
    const API: ApiKey = ApiKey::AddPartitionsToTxn;
    type Response = AddPartitionsToTxnResponse;
}
