//! Replication: each follower sends one request to a leader's broker for all partitions that it
//! follows there.
//!
//! Fetches form a session, so that only changed positions are sent again.

use bytes::Bytes;

use super::wire::message;
use super::{Api, ApiError, EpochEnd, Request};
use crate::{
    BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId, TimestampMs, TopicId,
};

message! {
    /// Requests the records that a follower lacks.
    ///
    /// The highest byte of `session` is the lane. The leader keeps one session for each lane of a
    /// follower.
    pub struct ReplicaFetchRequest {
        /// The follower.
        pub broker: BrokerId,
        /// Its epoch, so that the leader ignores earlier starts of the same broker.
        pub broker_epoch: BrokerEpoch,
        /// A number that the follower chooses when it starts a session.
        pub session: u64,
        /// The number of the fetch in the session. The first one, 0, lists all partitions; later
        /// ones only those with a new position.
        pub sequence: u32,
        /// How long to wait for records, in milliseconds.
        pub wait_ms_max: u32,
        /// The maximum size of all records, in bytes; a larger first batch is returned whole.
        pub bytes_max: u32,
        /// The part of it for logs that lack committed records, in bytes; 0 makes these wait.
        pub catch_up_bytes_max: u32,
        /// The positions of the follower's logs.
        pub topics: Vec<ReplicaFetchTopic>,
        /// Partitions that leave the session.
        pub forgotten: Vec<ForgottenTopic>,
    }

    /// The positions of the follower's logs of one topic.
    pub struct ReplicaFetchTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<ReplicaFetchPartition>,
    }

    /// The position of the follower's log of one partition.
    #[derive(Copy)]
    pub struct ReplicaFetchPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// The epoch in which it is followed.
        pub leader_epoch: LeaderEpoch,
        /// The epoch of the follower's last batch, or -1.
        pub last_epoch: LeaderEpoch,
        /// The CRC-32C of that batch, in the first fetch of an epoch.
        pub last_checksum: Option<u32>,
        /// The first offset of the follower's log.
        pub log_start: Offset,
        /// The offset after its last record: the first one that it needs.
        pub log_end: Offset,
        /// The offset up to which its log is synced to disk.
        pub synced_end: Offset,
        /// Tombstones below this offset may have been removed, according to the follower.
        pub removed_tombstones_end: Offset,
        /// Whether it asks for a new copy of the log, because its own is damaged.
        pub is_damaged: bool,
    }

    /// Partitions of one topic that leave the session.
    pub struct ForgottenTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions.
        pub partitions: Vec<PartitionIndex>,
    }

    /// The response for the follower's partitions. Each has exactly one of `error`, `contradicts`,
    /// `diverging`, `start_over`, `records` and `damaged`.
    pub struct ReplicaFetchResponse {
        /// Whether the leader does not know the session: the follower starts a new one.
        pub session_lost: bool,
        /// The topics with changes.
        pub topics: Vec<ReplicaFetchedTopic>,
    }

    /// The changes of one topic.
    pub struct ReplicaFetchedTopic {
        /// The topic.
        pub topic: TopicId,
        /// Its partitions with changes.
        pub partitions: Vec<ReplicaFetchedPartition>,
    }

    /// The change of one partition: exactly one of `error`, `contradicts`, `diverging`,
    /// `start_over`, `records` and `damaged`.
    pub struct ReplicaFetchedPartition {
        /// The partition.
        pub partition: PartitionIndex,
        /// Why the follower gets no records.
        pub error: Option<ApiError>,
        /// Whether the logs differ within the same epoch: the follower stops and reports it.
        pub contradicts: bool,
        /// The histories differ: the follower truncates its log to this end and fetches again.
        pub diverging: Option<EpochEnd>,
        /// The follower deletes its log and starts again at this position.
        pub start_over: Option<ReplicaStart>,
        /// The histories agree: the records behind the follower's log end.
        pub records: Option<ReplicaBatches>,
        /// The histories agree, but the next records are damaged on the leader's disk.
        pub damaged: Option<ReplicaDamage>,
    }

    /// The start of a follower's new log.
    pub struct ReplicaStart {
        /// The first offset of its new log.
        pub at: Offset,
        /// The state of the records below: idempotent producers and removed tombstones.
        pub state: Bytes,
    }

    /// Committed records that the leader cannot read. The follower requests them from the other
    /// followers.
    pub struct ReplicaDamage {
        /// The leader epoch of the records.
        pub epoch: LeaderEpoch,
        /// The next offset that is readable or has another epoch.
        pub next: Offset,
        /// The brokers that follow the same leader.
        pub followers: Vec<BrokerId>,
        /// The leader's high watermark.
        pub high_watermark: Offset,
        /// No replica removes tombstones from this offset on.
        pub tombstones_kept_from: Offset,
    }

    /// Batches from the leader's log.
    pub struct ReplicaBatches {
        /// The leader's high watermark.
        pub high_watermark: Offset,
        /// The first offset of the leader's log.
        pub log_start: Offset,
        /// No replica removes tombstones from this offset on.
        pub tombstones_kept_from: Offset,
        /// Producers below this id may continue at any sequence: the leader may have discarded
        /// their state.
        pub discarded_end: ProducerId,
        /// Complete batches as they are stored; empty if only the offsets have changed.
        pub records: Bytes,
        /// When these batches and the record before them were appended, oldest first.
        pub append_times: Vec<ReplicaAppendTime>,
    }

    /// The time from which the retention of some records counts.
    #[derive(Copy)]
    pub struct ReplicaAppendTime {
        /// The offset after these records.
        pub end: Offset,
        /// The time by which all records below `end` were appended.
        pub time: TimestampMs,
    }
}

impl Request for ReplicaFetchRequest {
    const API: Api = Api::ReplicaFetch;
    type Response = ReplicaFetchResponse;
}
