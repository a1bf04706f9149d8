//! The inputs and the result of a compaction run.

use thalweg_protocol::{Offset, TimestampMs};

use crate::log::Log;

/// Runs a closure with the log under its writer's lock. Returns false if the log was closed.
pub type WithLog<'a> = &'a dyn Fn(&mut dyn FnMut(&mut Log)) -> bool;

/// Returns the offset from which tombstones and markers must be kept, even expired ones, because a
/// replica still has to copy them. Called several times in a run, because replicas can come back at
/// any time.
pub type TombstonesKeptFrom<'a> = &'a dyn Fn() -> Offset;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionRequest {
    /// Nothing is compacted above the last stable offset that results from it.
    pub high_watermark: Offset,
    /// The time against which records and tombstones are old enough.
    pub now: TimestampMs,
    /// How much later than `now` it may be. The time of new tombstones counts from the later time.
    pub uncertainty_ms: i64,
    /// The memory limit for the map of keys, in bytes.
    pub memory_bytes_max: usize,
    /// A user or a lack of space demands the run: compact everything possible, even if no run is
    /// due.
    pub is_asked: bool,
}

/// The result of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompactionStats {
    /// Passes over the log.
    pub passes: u32,
    /// Data files that replaced one or more old ones.
    pub groups: u32,
    /// Bytes read for rewriting, in all passes.
    pub read_bytes: u64,
    /// Bytes of the replaced files.
    pub before_bytes: u64,
    /// Bytes of the new files.
    pub after_bytes: u64,
    pub removed_records: u64,
    /// Included in `removed_records`.
    pub removed_tombstones: u64,
    /// Not included in `removed_records`.
    pub removed_markers: u64,
}
