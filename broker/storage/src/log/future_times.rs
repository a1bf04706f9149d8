//! Lowers the times that a clock has stamped while it was ahead. They would hold up retention, compaction and the expiry of
//! producers until the true time reaches them. Timestamps that producers have given stay as they are.

use std::sync::atomic::Ordering;

use thalweg_protocol::TimestampMs;

use super::log::Log;
use crate::read::LogReader;

impl Log {
    /// Lowers the times of appends to `now`, which must come from a trusted clock and be read after the last append.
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
    /// Finds the timestamps far after `now` that no producer has given; they no longer count for the age of their segments.
    /// May block on the disk.
    pub fn examine_future_times(&self, now: TimestampMs) {
        for segment in self.shared.segments.load_full().as_slice() {
            // After an error the segment keeps its age. Reads and the scrub report the cause.
            drop(segment.examine_future_times(now));
        }
    }
}
