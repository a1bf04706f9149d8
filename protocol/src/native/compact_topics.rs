//! Requests compaction runs, and reports the state of compacted logs.

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::{Offset, PartitionIndex, TopicId};

message! {
    /// Requests compaction runs, or only their state; each partition succeeds or fails on its own.
    ///
    /// The response does not wait for the run: ask again without `run` until `waits` is false. A
    /// partition whose topic is not compacted fails with `InvalidConfig`, except for the
    /// status of a log that was compacted earlier.
    pub struct CompactTopicsRequest {
        /// The topics.
        pub topics: Vec<CompactTopic>,
        /// Request a run; otherwise only report.
        pub run: bool,
        /// No record from this offset on replaces another; without it, the run takes all records.
        pub end: Option<Offset> where version >= 1,
    }

    /// Partitions of one topic.
    pub struct CompactTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<PartitionIndex>,
    }

    /// The state of the partitions, in the order of the request.
    pub struct CompactTopicsResponse {
        /// The topics.
        pub topics: Vec<CompactedTopic>,
    }

    /// The state of one topic's partitions.
    pub struct CompactedTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<CompactedPartition>,
    }

    /// The compaction state of one partition.
    pub struct CompactedPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// Why there is no report.
        pub error: Option<ApiError>,
        /// Whether a requested run has not ended yet.
        pub waits: bool,
        /// Successful runs since the broker started.
        pub runs: u64,
        /// Everything below this offset is compacted; -1: nothing.
        pub cleaned_end: Offset,
        /// Bytes of closed segments that are compacted.
        pub clean_bytes: u64,
        /// Bytes of closed segments that are not.
        pub dirty_bytes: u64,
        /// Size of the segments that the last run replaced.
        pub before_bytes: u64,
        /// Size of what replaced them.
        pub after_bytes: u64,
        /// Why the last run failed, if it did.
        pub failure: Option<String>,
        /// The queue that has held the last run back, with offset and remedy. Its name needs
        /// `Describe` on its group.
        pub hold: Option<String> where version >= 1,
    }
}

impl Request for CompactTopicsRequest {
    const API: Api = Api::CompactTopics;
    type Response = CompactTopicsResponse;
}
