//! Appends the batches of another cluster to mirrors, at their offsets.

use bytes::Bytes;

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::{LeaderEpoch, Offset, PartitionIndex, TopicId};

message! {
    /// Appends the batches of another cluster to mirrors, at their offsets. Send it to the leader.
    /// Each partition succeeds or fails on its own.
    pub struct AppendMirroredRequest {
        /// The partitions.
        pub partitions: Vec<MirroredPartition>,
    }

    /// The append to one partition. If it adds no offset, it only confirms that the topic is a
    /// mirror.
    pub struct MirroredPartition {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The leader's epoch that the client knows, or -1.
        pub leader_epoch: LeaderEpoch,
        /// The offset at which the log must end. An append that adds no offset may have -1 for any
        /// end.
        pub expected_end: Offset,
        /// The offset up to which empty batches follow the last batch, or -1.
        pub fill_to: Offset,
        /// Whole batches with rising offsets. Empty batches fill the gaps before them.
        pub batches: Bytes,
    }

    /// The results, in the order of the request.
    pub struct AppendMirroredResponse {
        /// The partitions.
        pub partitions: Vec<MirroredEnds>,
    }

    /// The offsets of a partition after its append is committed. After an error they are -1.
    pub struct MirroredEnds {
        /// Why the append is not known to be committed. Offsets are -1 then.
        pub error: Option<ApiError>,
        /// The first offset that can be read.
        pub log_start: Offset,
        /// The end of the append. With `UnexpectedEnd`, the end of the log.
        pub log_end: Offset,
        /// The end of the committed records.
        pub high_watermark: Offset,
        /// The last stable offset.
        pub last_stable: Offset,
        /// In a tiered topic, the bytes below the last stable offset that may not leave the disk
        /// yet.
        pub unsaved_bytes: u64,
        /// Whether a promotion would append a seal, because the log has had batches with a producer
        /// id since its last seal. Absent after an error.
        pub needs_seal: Option<bool>,
    }
}

impl Request for AppendMirroredRequest {
    const API: Api = Api::AppendMirrored;
    type Response = AppendMirroredResponse;
}
