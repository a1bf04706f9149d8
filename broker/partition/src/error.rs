//! The errors of a partition, with the codes for clients.

use thalweg_protocol::batch::BatchError;
use thalweg_protocol::{BrokerId, ErrorCode, LeaderEpoch, Offset, TopicName, TopicPartition};
use thalweg_storage::checkpoint::CheckpointError;
use thalweg_storage::{AppendError, LogError, ReadError};

/// The reason why a partition refused a request or failed.
#[derive(Debug, thiserror::Error)]
pub enum PartitionError {
    /// The topic does not exist, or this broker does not know it yet.
    #[error("there is no topic with id {}", topic_partition.topic)]
    UnknownTopic { topic_partition: TopicPartition },
    /// The topic has fewer partitions.
    #[error("topic {} has no partition {}", topic_partition.topic, topic_partition.partition)]
    UnknownPartition { topic_partition: TopicPartition },
    /// Another broker leads, or none does.
    #[error("{name}: this broker does not lead; broker {leader} does in epoch {epoch}")]
    NotLeader {
        name: String,
        /// The leader that this broker knows, or -1.
        leader: BrokerId,
        /// The leader's epoch.
        epoch: LeaderEpoch,
    },
    /// The request names an older epoch.
    #[error(
        "{name}: leader epoch {found} is over, the current one is {current}; refresh the metadata"
    )]
    FencedEpoch {
        name: String,
        /// The request's epoch.
        found: LeaderEpoch,
        /// The leader's epoch.
        current: LeaderEpoch,
    },
    /// The request names a newer epoch.
    #[error("{name}: leader epoch {found} is not known here yet, the current one is {current}")]
    UnknownEpoch {
        name: String,
        /// The request's epoch.
        found: LeaderEpoch,
        /// The leader's epoch.
        current: LeaderEpoch,
    },
    /// Records were fetched for a replica that does not follow.
    #[error("{name}: this replica follows no leader; records fetched in epoch {epoch} are dropped")]
    NotFollower {
        name: String,
        /// The epoch of the fetch.
        epoch: LeaderEpoch,
    },
    /// The log contradicts its leader's.
    #[error(
        "{name}: this replica has stopped: the leader of epoch {epoch} has another history below offset \
         {high_watermark}, where records are acknowledged; compare both logs before you delete either"
    )]
    Halted {
        name: String,
        epoch: LeaderEpoch,
        /// The high watermark of this replica.
        high_watermark: Offset,
    },
    /// A new leader does not know the high watermark yet.
    #[error(
        "{name}: its leader is new and does not know yet which records are committed; try again"
    )]
    HighWatermarkUnknown { name: String },
    /// A follower would have to drop its records while it may still be elected.
    #[error("{name}: broker {broker} has to start over, and may still be elected; trying again")]
    StillElectable {
        name: String,
        /// The follower.
        broker: BrokerId,
    },
    /// A new replica has fetched before this leader knows of it. Its progress would not count.
    #[error(
        "{name}: this leader does not know yet that broker {broker} has a replica; trying again"
    )]
    UnknownReplica {
        name: String,
        /// The follower.
        broker: BrokerId,
    },
    /// A follower was offline for so long that tombstones were removed before it had copied them.
    #[error(
        "{name}: tombstones behind offset {offset} are gone since the follower has named it; the histories are compared again"
    )]
    TombstonesGone {
        name: String,
        /// The follower's log end.
        offset: Offset,
    },
    /// Records are damaged here, and another replica may have them.
    #[error(
        "{name}: the records at offset {offset} are damaged on this broker and are being copied from another replica; \
         try again, and start the brokers of the other replicas if they are down"
    )]
    Repairing { name: String, offset: Offset },
    /// The logs of leader and follower both have damaged ranges.
    #[error(
        "{name}: the logs of this leader and of broker {broker} are both damaged: neither is dropped, for each may have what the \
         other lacks; `thalweg log verify` tells where"
    )]
    BothDamaged {
        name: String,
        /// The follower.
        broker: BrokerId,
    },
    /// The ISR is too small to commit anything.
    #[error(
        "{name}: {in_sync} replicas are in sync, min.insync.replicas asks for {needed}; nothing was written"
    )]
    NotEnoughReplicas {
        name: String,
        /// The number of in-sync replicas.
        in_sync: usize,
        /// The value of `min.insync.replicas`.
        needed: usize,
    },
    /// The reader's log diverges from this one below the requested offset.
    #[error("{name}: the log was truncated; epoch {epoch} ends at offset {end} here, resume there")]
    Truncated {
        name: String,
        /// The last epoch that both share.
        epoch: LeaderEpoch,
        /// The end of that epoch in this log.
        end: Offset,
    },
    /// The offset is outside the readable range.
    #[error(
        "{name}: offset {offset} is out of range; the log holds {log_start} to {high_watermark}"
    )]
    OutOfRange {
        name: String,
        /// The requested offset.
        offset: Offset,
        log_start: Offset,
        high_watermark: Offset,
    },
    /// Records of a tiered partition are deleted only after the controller has committed the new
    /// log start.
    #[error("{name}: the log start {log_start} is not committed yet; try again")]
    StartNotCommitted { name: String, epoch: LeaderEpoch, log_start: Offset },
    /// The replica's disk or folder is missing, or a failure left it unusable.
    #[error("{name}: offline: {reason}")]
    Offline { name: String, reason: String },
    /// The disk does not finish a write, for which a change of role or a request would have to
    /// wait.
    #[error("{name}: its disk does not respond; trying again")]
    DiskHangs { name: String },
    /// The log is closed for a moment, because the replica moves to another disk of this broker.
    #[error("{name}: it is changing its disk; try again")]
    ChangesDisk { name: String },
    /// The replica is not created yet, because no log directory has space.
    #[error("{name}: not created yet; retrying: {reason}")]
    NoSpace {
        name: String,
        /// The directories that refuse it, with their reasons.
        reason: String,
    },
    /// A copy that somebody has ordered would take the space that other topics need.
    #[error(
        "{name}: the copy would take the last space on {path}; free space there, or add a disk"
    )]
    NoRoomForCopy { name: String, path: String },
    /// The topic floods a disk, or has reached a limit of bytes.
    #[error("{topic} takes no records: {explanation}")]
    TopicStopped { topic: TopicName, explanation: String },
    /// Only copiers write to a mirror.
    #[error(
        "topic {topic} is a read-only mirror: write to its source, or end the copying with `thalweg migrate promote {topic}`"
    )]
    ReadOnlyMirror { topic: TopicName },
    /// Its code makes every producer repeat the batch.
    #[error(
        "{name}: the topic is being merged with a deleted topic; nothing was written, try again"
    )]
    Held { name: String },
    /// No coordinator enlists a mirror, so this leader has missed the promotion, and another leader
    /// may have the transaction.
    #[error(
        "{name}: this leader does not know of the mirror's promotion yet; send the marker again"
    )]
    MarkerOnMirror { name: String },
    #[error("{name}: the topic was promoted, or has never been a mirror; nothing more is copied")]
    NotMirror { name: String },
    /// The append is a repetition, or another copier was faster.
    #[error(
        "{name}: the mirror ends at offset {log_end}, not at the expected end; nothing was written"
    )]
    UnexpectedEnd { name: String, log_end: Offset },
    /// The batch is invalid.
    #[error("{name}: {error}")]
    Batch { name: String, error: BatchError },
    /// The batch is large when decompressed, and too many such batches wait already.
    #[error(
        "{name}: {waiting} large compressed batches wait to be checked; nothing was written, send smaller batches or try again"
    )]
    DecompressorBusy {
        name: String,
        /// The number of batches that wait.
        waiting: usize,
    },
    /// The broker stopped before the batch was validated.
    #[error("{name}: the broker is stopping; nothing was written")]
    Stopping { name: String },
    /// The batch could not be appended.
    #[error("{name}: {error}")]
    Append { name: String, error: AppendError },
    /// The batch is out of order, probably because an earlier batch has just failed.
    #[error("{name}: {error}; send the batches that have failed before it, then this batch again")]
    EarlyBatch { name: String, error: AppendError },
    /// The batch needs a step that its caller has not taken.
    #[error("{name}: the batch needs {needs}; nothing was written, send it again")]
    Unchecked { name: String, needs: &'static str },
    /// The batch was written, but no other replica had to confirm it, and the disk may have blocked
    /// the write for long.
    #[error("{name}: written, but another broker may lead by now, and lack the records")]
    MaybeLost { name: String },
    /// The log could not be read.
    #[error("{name}: {error}")]
    Read { name: String, error: ReadError },
    /// The segments were replaced again and again while a search read them.
    #[error("{name}: the log has changed at offset {offset} during the search; try again")]
    SearchInterrupted { name: String, offset: Offset },
    /// A checkpoint that a restart needs could not be written.
    #[error("{name}: {error}")]
    Checkpoint { name: String, error: CheckpointError },
    /// The log could not be changed.
    #[error("{name}: {error}")]
    Log { name: String, error: LogError },
}

impl PartitionError {
    /// Whether the operation has only met an election or the broker's stop, and no fault.
    pub const fn is_change_of_role(&self) -> bool {
        matches!(
            self,
            Self::NotLeader { .. }
                | Self::FencedEpoch { .. }
                | Self::UnknownEpoch { .. }
                | Self::NotFollower { .. }
                | Self::MaybeLost { .. }
                | Self::ChangesDisk { .. }
                | Self::Stopping { .. }
        )
    }

    /// The code for clients.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::UnknownTopic { .. } => ErrorCode::UnknownTopic,
            Self::UnknownPartition { .. } => ErrorCode::UnknownPartition,
            Self::HighWatermarkUnknown { .. }
            | Self::DiskHangs { .. }
            | Self::ChangesDisk { .. }
            | Self::Repairing { .. }
            | Self::StartNotCommitted { .. }
            | Self::MarkerOnMirror { .. }
            | Self::EarlyBatch { .. }
            | Self::Unchecked { .. } => ErrorCode::LeaderNotAvailable,
            Self::NotLeader { leader, .. } if *leader == BrokerId::NONE => {
                ErrorCode::LeaderNotAvailable
            }
            Self::NotLeader { .. } => ErrorCode::NotLeader,
            Self::FencedEpoch { .. } | Self::NotFollower { .. } => ErrorCode::FencedLeaderEpoch,
            Self::UnknownEpoch { .. } | Self::UnknownReplica { .. } => {
                ErrorCode::UnknownLeaderEpoch
            }
            Self::NotEnoughReplicas { .. } | Self::Held { .. } => ErrorCode::NotEnoughReplicas,
            Self::Truncated { .. } => ErrorCode::LogTruncated,
            Self::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            Self::ReadOnlyMirror { .. } => ErrorCode::ReadOnlyMirror,
            Self::NotMirror { .. } => ErrorCode::NotMirror,
            Self::UnexpectedEnd { .. } => ErrorCode::UnexpectedEnd,
            Self::Batch { error, .. } => error.code(),
            Self::BothDamaged { .. } => ErrorCode::Corrupt,
            Self::StillElectable { .. }
            | Self::TombstonesGone { .. }
            | Self::SearchInterrupted { .. }
            | Self::DecompressorBusy { .. } => ErrorCode::Overloaded,
            Self::Stopping { .. } => ErrorCode::ShuttingDown,
            Self::Append { error, .. } => error.code(),
            Self::MaybeLost { .. } => ErrorCode::OutcomeUnknown,
            Self::Read { error, .. } => error.code(),
            Self::Log { error, .. } => error.code(),
            Self::NoSpace { .. } | Self::NoRoomForCopy { .. } | Self::TopicStopped { .. } => {
                ErrorCode::StorageFull
            }
            Self::Checkpoint { error, .. } if error.is_full() => ErrorCode::StorageFull,
            Self::Offline { .. } | Self::Halted { .. } | Self::Checkpoint { .. } => {
                ErrorCode::StorageOffline
            }
        }
    }
}
