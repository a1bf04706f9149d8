//! Reads record batches, waiting until there are enough.

mod scanner;

use bytes::Bytes;

pub use scanner::{FetchScan, FetchScanner, NextOffset};

use super::wire::message;
use super::{Api, ApiError, LeaderHint, Request};
use crate::{
    AbortedTransaction, BrokerId, Isolation, LeaderEpoch, Offset, PartitionIndex, TopicId,
};

message! {
    /// Reads from partitions; each succeeds or fails on its own.
    pub struct FetchRequest {
        /// How long to wait for `bytes_min`, in milliseconds.
        pub wait_ms_max: u32,
        /// Respond as soon as this number of bytes is available.
        pub bytes_min: u32,
        /// The maximum size of all records, in bytes; a larger first batch is returned whole.
        pub bytes_max: u32,
        /// The topics.
        pub topics: Vec<FetchTopic>,
        /// The reader's rack, if it wants to read from followers in that rack.
        pub rack: Option<String>,
        /// Whether to read the records of open and aborted transactions.
        pub isolation: Isolation,
    }

    /// The partitions of one topic.
    pub struct FetchTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<FetchPartition>,
    }

    /// The read position in one partition.
    pub struct FetchPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// The leader's epoch that the client knows; -1: do not check.
        pub leader_epoch: LeaderEpoch,
        /// The leader epoch of the last batch that the reader has read, to detect a truncated log;
        /// -1: do not check.
        pub last_epoch: LeaderEpoch,
        /// The first offset to read.
        pub offset: Offset,
        /// The maximum size of this partition's records, in bytes.
        pub bytes_max: u32,
    }

    /// The records, in the order of the request.
    ///
    /// With `OffsetOutOfRange`, `log_start` and `high_watermark` give the range. With other errors
    /// they are -1, although the test vector has other values there.
    pub struct FetchResponse {
        /// The topics.
        pub topics: Vec<FetchedTopic>,
    }

    /// The records of one topic.
    pub struct FetchedTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<FetchedPartition>,
    }

    /// The records of one partition.
    pub struct FetchedPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// Why nothing was read.
        pub error: Option<ApiError>,
        /// Consumers read below it; -1 if unknown.
        pub high_watermark: Offset,
        /// The first offset that can be read, or -1.
        pub log_start: Offset,
        /// With `Corrupt`: the next undamaged offset, or -1.
        pub next_good: Offset,
        /// With `LogTruncated`: the end of the common history of the reader and this log.
        pub diverging: Option<EpochEnd>,
        /// With `NotLeader`: the current leader.
        pub leader: Option<LeaderHint>,
        /// The follower in the reader's rack from which to read on; there are no records then.
        pub preferred_replica: Option<BrokerId>,
        /// The first offset of the oldest transaction that has not ended, or else the high
        /// watermark; none with an error.
        pub last_stable: Option<Offset>,
        /// With `ReadCommitted`: the aborted transactions in `records`, by first offset.
        pub aborted: Vec<AbortedTransaction>,
        /// Whole batches as they are stored; the first may begin below `offset`.
        pub records: Bytes,
    }

    /// A leader epoch and the offset where it ends.
    #[derive(Copy)]
    pub struct EpochEnd {
        /// The epoch.
        pub epoch: LeaderEpoch,
        /// The offset after its last record.
        pub end: Offset,
    }
}

impl Request for FetchRequest {
    const API: Api = Api::Fetch;
    type Response = FetchResponse;
}
