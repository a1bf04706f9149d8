//! Appends record batches: one for each of any number of partitions.

use bytes::Bytes;

use super::wire::message;
use super::{Api, ApiError, LeaderHint, Request};
use crate::declare::enumeration;
use crate::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};

enumeration! {
    /// When the broker responds to a produce request.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Acks as i8 {
        /// Never: the request has no response.
        0 => None,
        /// When the leader has written the batch, but not synced it to disk.
        1 => Leader,
        /// When every in-sync replica has the batch, synced to disk if the topic requires that.
        -1 => All,
    }
}

message! {
    /// Appends batches; each partition succeeds or fails on its own.
    ///
    /// With `acks` 0 there is no response, and a failed append closes the connection. Batches with
    /// a producer id need `acks` -1, or fail with `InvalidRequest`.
    pub struct ProduceRequest {
        /// When to respond.
        pub acks: Acks,
        /// The topics.
        pub topics: Vec<ProduceTopic>,
        /// The id of the producer, if the batches belong to a transaction.
        pub transactional_id: Option<String>,
    }

    /// The batches for one topic.
    pub struct ProduceTopic {
        /// The topic.
        pub topic: TopicId,
        /// One batch for each of these partitions.
        pub partitions: Vec<ProducePartition>,
    }

    /// The batch for one partition.
    pub struct ProducePartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// The leader's epoch that the client knows; -1: do not check.
        pub leader_epoch: LeaderEpoch,
        /// One record batch, base offset 0, leader epoch -1.
        pub records: Bytes,
    }

    /// The results, in the order of the request.
    pub struct ProduceResponse {
        /// The topics.
        pub topics: Vec<ProducedTopic>,
    }

    /// The results of one topic.
    pub struct ProducedTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<ProducedPartition>,
    }

    /// The result of one batch.
    pub struct ProducedPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// Why the batch was not appended, or is not known to be committed.
        pub error: Option<ApiError>,
        /// The offset of its first record, or -1.
        pub base_offset: Offset,
        /// The broker's clock if the topic has `LogAppendTime`, else -1.
        pub log_append_time: TimestampMs,
        /// The first offset that can be read, or -1.
        pub log_start: Offset,
        /// With `NotLeader`: the current leader.
        pub leader: Option<LeaderHint>,
        /// The first record because of which the batch is refused.
        pub refused_record: Option<RefusedRecord> where version >= 2,
    }

    /// A record because of which its whole batch is refused.
    #[derive(Copy)]
    pub struct RefusedRecord {
        /// Its index in the batch.
        pub index: u32,
        /// Whether it is refused because its key has no schema id.
        pub key_lacks_schema_id: bool,
        /// Whether it is refused because its value has no schema id.
        pub value_lacks_schema_id: bool,
    }
}

impl Request for ProduceRequest {
    const API: Api = Api::Produce;
    type Response = ProduceResponse;
}
