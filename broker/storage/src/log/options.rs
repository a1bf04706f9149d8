//! The settings of one log, as its topic defines them. They can be replaced while the log is in
//! use.

use thalweg_protocol::batch::TimestampType;

use super::compaction_options::CompactionOptions;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogOptions {
    /// The active segment is closed before it would exceed this size; at most 2^31-1.
    pub segment_bytes: u32,
    /// The active segment is closed when its first batch is older than this.
    pub segment_ms: i64,
    /// The active segment is closed before its offset index would exceed this size.
    pub segment_index_bytes: u32,
    /// Bytes of log between two index entries.
    pub index_interval_bytes: u32,
    /// The largest batch, in bytes; never above `segment_bytes`.
    pub batch_bytes_max: u32,
    /// Segments whose newest record is older are deleted; `None` keeps them forever.
    pub retention_ms: Option<i64>,
    /// The oldest segments are deleted while the log is larger; `None` sets no limit.
    pub retention_bytes: Option<u64>,
    /// Whether a store keeps the records that retention deletes. A timestamp in the future then
    /// keeps no segment on the disk.
    pub is_tiered: bool,
    /// `None` if the log is not compacted.
    pub compaction: Option<CompactionOptions>,
    /// Whether records keep the producer's timestamps or get the broker's.
    pub timestamp_type: TimestampType,
    /// Whether blocks are reserved ahead of the writes.
    pub preallocate: bool,
    /// Idempotent producers whose state is kept, at most.
    pub producers_max: usize,
    /// The state of a producer that was idle for longer is removed.
    pub producer_expiration_ms: i64,
    /// Whether the producers have an [origin](crate::ProducerTable::origin). Only for topics that
    /// began as mirrors, because releases without mirrors cannot read such snapshots.
    pub tracks_origin: bool,
}

impl LogOptions {
    /// The largest segment: the offset index stores positions as signed 32-bit numbers.
    pub const SEGMENT_BYTES_MAX: u32 = i32::MAX.cast_unsigned();
}

impl Default for LogOptions {
    fn default() -> Self {
        const DAY_MS: i64 = 24 * 60 * 60 * 1000;
        Self {
            segment_bytes: 1 << 30,
            segment_ms: 7 * DAY_MS,
            segment_index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            batch_bytes_max: (1 << 20) + 12,
            retention_ms: Some(7 * DAY_MS),
            retention_bytes: None,
            is_tiered: false,
            compaction: None,
            timestamp_type: TimestampType::CreateTime,
            preallocate: true,
            producers_max: 10_000,
            producer_expiration_ms: DAY_MS,
            tracks_origin: false,
        }
    }
}
