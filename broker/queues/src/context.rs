//! The surroundings of a queue: the time, its settings, its limits, and the logs of its partitions.

use thalweg_config::GroupSettings;
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_runtime::Monotonic;

use crate::stored::ENTRIES_MAX;

const MIB: usize = 1024 * 1024;

/// The entries that a queue partition may always have.
pub(crate) const ENTRIES_MIN: usize = 100;

#[derive(Clone, Copy)]
pub struct QueueContext<'a> {
    /// The time for locks and waits.
    pub now: Monotonic,
    /// The time for delays, which outlast a leader.
    pub wall: TimestampMs,
    pub settings: &'a GroupSettings,
    /// The latest time at which these settings are known to have been current.
    pub settings_confirmed: Option<Monotonic>,
    /// Whether the shard may lend share consumers to other leaders. That needs several brokers.
    pub lends_members: bool,
    pub limits: QueueLimits,
    pub logs: &'a dyn Logs,
}

/// The logs that this broker leads. No method waits for a disk.
pub trait Logs {
    /// Fails unless this broker leads the partition.
    fn facts(&self, topic_partition: TopicPartition) -> Result<LogFacts, ApiError>;

    /// The end of the largest epoch that is not above `epoch`; `None` if the log has never had a
    /// record.
    fn epoch_end(&self, topic_partition: TopicPartition, epoch: LeaderEpoch) -> Option<Offset>;

    /// The leader epoch of the record at an offset; `None` below the local start.
    fn epoch_at(&self, topic_partition: TopicPartition, offset: Offset) -> Option<LeaderEpoch>;
}

/// The present state of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogFacts {
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the last unclean election, or -1.
    pub unclean_epoch: LeaderEpoch,
    /// Only the records below it count as removed.
    pub log_start: Offset,
    /// The records from the log start up to this offset are only in the store.
    pub local_start: Offset,
    /// The high watermark or the last stable offset, by the isolation of the queue.
    pub readable_end: Offset,
    /// False while the high watermark of a new leader may lag behind that of its predecessor.
    pub knows_high_watermark: bool,
    pub log_end: Offset,
    /// Whether only copiers write to the topic.
    pub is_mirror: bool,
    /// Whether a merge is about to carry the queue's state over, so that no job may be delivered.
    pub is_held: bool,
    /// Changes when records were erased, which earlier reads may still have. Zero if no record of
    /// the partition was ever erased.
    pub erasures: u64,
}

/// The limits of one queue partition. The broker's [`Memory`](crate::Memory) may lower them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueLimits {
    /// The number of entries at which the scan pauses.
    pub entries_max: usize,
    /// The number of offsets in the lists of all keys, beyond which lists are cut.
    pub waiting_max: usize,
    /// The size of the decoded batches, beyond which batches are evicted.
    pub cache_bytes_max: usize,
    pub read_bytes_max: usize,
    /// The size of the largest record that a dead letter copies.
    pub letter_bytes_max: usize,
    /// The number of deltas after a snapshot.
    pub deltas_max: u8,
    /// The smallest window of a member, which counts its locks in all partitions of the queue.
    pub window_min: usize,
}

impl QueueLimits {
    pub const DEFAULT: Self = Self {
        entries_max: ENTRIES_MAX,
        waiting_max: 1_000_000,
        cache_bytes_max: 16 * MIB,
        read_bytes_max: MIB,
        // A frame between brokers has 64 MiB, and other letters may share it.
        letter_bytes_max: 63 * MIB,
        deltas_max: u8::MAX,
        window_min: 1,
    };
}
