//! The latest commits of transactions, for a backup.

use super::wire::message;
use super::{Api, MissingShard, Request};
use crate::{
    LeaderEpoch, Offset, PartitionIndex, ProducerId, TimestampMs, TopicId, TransactionNumber,
};

message! {
    /// Asks about the shards that the responding broker leads; ask every broker. A backup notes
    /// their ends before it reads the groups, and later requests the offsets that transactions have
    /// committed since then. Needs no right.
    pub struct ExportCommitsRequest {
        /// The positions from which to return offsets. Other shards return none.
        pub from: Vec<ShardPosition>,
    }

    /// The commits in the shards that the broker leads.
    pub struct ExportCommitsResponse {
        /// The number of shards in the cluster.
        pub shards: u32,
        /// The high watermark of each shard that this response covers.
        pub ends: Vec<ShardPosition>,
        /// The transactions that are committed, and still lack markers.
        pub unfinished: Vec<UnfinishedCommit>,
        /// The offsets in the order of each shard's log, for the groups and topics that the caller
        /// may describe.
        pub offsets: Vec<TransactionalOffset>,
        /// False if offsets may be missing, because a log was compacted, or because the request
        /// covers more than 64 MiB.
        pub is_complete: bool,
        /// The shards that are led here, but could not respond.
        pub missing: Vec<MissingShard>,
    }

    /// A position in the log of a shard.
    pub struct ShardPosition {
        /// The partition of `__consumer_offsets`.
        pub shard: PartitionIndex,
        /// The offset in its log.
        pub offset: Offset,
    }

    /// A committed transaction whose markers are being written.
    pub struct UnfinishedCommit {
        /// The current producer id of its transactional id.
        pub producer: ProducerId,
        /// The start of the transaction by the broker's clock.
        pub start_time: Option<TimestampMs>,
    }

    /// An offset that a transaction has committed for a group.
    pub struct TransactionalOffset {
        /// The position of the transaction's marker in the group's shard.
        pub marker: ShardPosition,
        /// The producer of the transaction.
        pub producer: ProducerId,
        /// The number that the transaction's markers have in all its partitions.
        pub number: TransactionNumber,
        /// The group.
        pub group: String,
        /// The topic that the group reads.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The offset of the next record to read.
        pub offset: Offset,
        /// The leader epoch of the last processed record, or -1.
        pub leader_epoch: LeaderEpoch,
        /// The commit metadata.
        pub metadata: String,
        /// When it was committed, by the broker's clock.
        pub commit_time: TimestampMs,
    }
}

impl Request for ExportCommitsRequest {
    const API: Api = Api::ExportCommits;
    type Response = ExportCommitsResponse;
}
