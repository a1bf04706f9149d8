//! Lowers the times that a clock has stamped while it was ahead. They would hold up retention,
//! compaction and the expiry of producers until the true time reaches them. Timestamps that
//! producers have given stay as they are.

use std::sync::atomic::Ordering;

use thalweg_protocol::TimestampMs;
use thalweg_protocol::batch::TimestampType;

use super::log::Log;
use crate::read::LogReader;

/// Timestamps that are ahead by less are usual, and not worth a walk through their segment.
const PRODUCER_AHEAD_MS_MAX: i64 = 60 * 60 * 1000;
const LEADER_AHEAD_MS_MAX: i64 = 5_000;

impl Log {
    /// Lowers the times of appends to `now`, which must come from a trusted clock and be read after
    /// the last append.
    pub fn lower_future_times(&mut self, now: TimestampMs) {
        for segment in self.shared.segments.load().as_slice() {
            segment.lower_last_append(now);
        }
        self.shared.last_append.fetch_min(now.get(), Ordering::AcqRel);
        self.active.first_append = self.active.first_append.map(|first| first.min(now));
        self.append_times.lower(now);
        self.producers.lower_times(now);
    }
}

impl LogReader {
    /// Finds the timestamps after `now` that no producer has given; they no longer count for the
    /// age of their segments. May block on the disk.
    pub fn examine_future_times(&self, now: TimestampMs, timestamp_type: TimestampType) {
        let limit = now.plus(match timestamp_type {
            TimestampType::CreateTime => PRODUCER_AHEAD_MS_MAX,
            TimestampType::LogAppendTime => LEADER_AHEAD_MS_MAX,
        });
        for segment in self.shared.segments.load_full().as_slice() {
            // After an error the segment keeps its age. Reads and the scrub report the cause.
            drop(segment.examine_future_times(limit));
        }
    }
}
