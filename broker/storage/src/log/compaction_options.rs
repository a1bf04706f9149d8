//! The settings that say when and how a log is compacted.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionOptions {
    /// A run is due when this share of the log is not compacted yet, in millionths
    /// (`min.cleanable.dirty.ratio`).
    pub dirty_ppm_min: u32,
    /// The minimum age of a record before it is compacted (`min.compaction.lag.ms`).
    pub lag_ms_min: i64,
    /// A run is due when a record has waited this long (`max.compaction.lag.ms`).
    pub lag_ms_max: i64,
    /// How long a tombstone remains after the run that removed the older records of its key
    /// (`delete.retention.ms`).
    pub delete_retention_ms: i64,
}

impl Default for CompactionOptions {
    fn default() -> Self {
        Self {
            dirty_ppm_min: 500_000,
            lag_ms_min: 0,
            lag_ms_max: i64::MAX,
            delete_retention_ms: 24 * 60 * 60 * 1000,
        }
    }
}

impl CompactionOptions {
    /// Half of the maximum lag: a segment is active for at most this long, and then waits closed
    /// for at most this long.
    pub const fn lag_ms_half(&self) -> i64 {
        self.lag_ms_max / 2
    }
}
