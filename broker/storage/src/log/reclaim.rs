//! Freeing space on a full disk, where a whole segment is too coarse a unit.
//!
//! Owns where retention ends inside a segment, and the order of the steps that free the deleted
//! records of the oldest segment. Each step is short, so that the log's lock is soon released.

use std::io;
use std::sync::atomic::Ordering;

use thalweg_protocol::{Offset, TimestampMs};

use super::deletion::DeletedSegments;
use super::log::Log;
use crate::error::LogError;
use crate::segment::Segment;

/// The work that remains after a step of [`Log::reclaim`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reclaiming {
    /// No more space can be freed.
    Done,
    /// The next step can follow at once.
    Continues,
    /// Readers or a compaction hold the file; try again later.
    Waits,
}

impl Log {
    /// Notes that all records were appended by `now`. Call this regularly.
    pub fn sample_append_time(&mut self, now: TimestampMs) {
        // The caller may have read the clock before the last append.
        let last_append = TimestampMs::new(self.shared.last_append.load(Ordering::Acquire));
        self.append_times.add(self.local_start(), self.log_end(), now.max(last_append));
    }

    /// The first offset that retention keeps if it need not keep whole segments. It is at most the
    /// high watermark, or else the log start. Without a time, only sizes count. May block on the
    /// disk.
    pub fn retention_start(
        &self,
        now: impl Into<Option<TimestampMs>>,
        high_watermark: Offset,
    ) -> Offset {
        let now = now.into();
        let whole_segments = self.expired_end(now, self.log_end());
        let by_age = self.options.retention_ms.and_then(|ms| self.start_by_age(now?.plus(-ms)));
        let by_size = self.options.retention_bytes.and_then(|bytes| self.start_by_size(bytes));
        let start = whole_segments.max(by_age).max(by_size).unwrap_or(Offset::ZERO);
        start.min(high_watermark).max(self.local_start())
    }

    /// The end of the oldest records whose timestamps and appends are both before `time`.
    fn start_by_age(&self, time: TimestampMs) -> Option<Offset> {
        let appended =
            self.append_times.end_before(time).filter(|end| *end > self.local_start())?;
        // Keep the records if the search fails. Reads and the scrub report the cause.
        let younger = self.reader().offset_at_time(time, Offset::ZERO..appended).ok()?;
        Some(younger.map_or(appended, |record| record.offset))
    }

    /// The base offset of a late batch from which on the log has at least `bytes`.
    fn start_by_size(&self, bytes: u64) -> Option<Offset> {
        let segments = self.shared.segments.load();
        let mut surplus = segments.bytes().checked_sub(bytes)?;
        for segment in segments.as_slice() {
            match surplus.checked_sub(segment.visible()) {
                Some(rest) => surplus = rest,
                None => return indexed_offset(segment, surplus).ok()?,
            }
        }
        None
    }

    /// The approximate part of the oldest segment that is deleted, in thousandths; `None` if no
    /// record of it is. The larger the part, the less has to be copied for each freed byte.
    pub fn deleted_share(&self) -> Option<u64> {
        let segments = self.shared.segments.load();
        let log_start = self.local_start();
        let oldest = segments.get(0).filter(|oldest| oldest.base_offset() < log_start)?;
        if segments.end_of(0, self.log_end()) <= log_start {
            return Some(1000);
        }
        let entry = oldest.last_entry_where(|entry| oldest.absolute(entry.relative) < log_start);
        (entry.map_or(0, |entry| u64::from(entry.position)) * 1000).checked_div(oldest.visible())
    }

    /// Takes one step to free the space of the records below the log start, and returns the
    /// segments that it has removed. Blocks on the disk.
    pub fn reclaim(&mut self) -> Result<(Reclaiming, DeletedSegments), LogError> {
        let removed = self.remove_deleted_if_any()?;
        let next = if self.finish_split()? { self.split_oldest()? } else { Reclaiming::Waits };
        Ok((next, removed))
    }

    fn remove_deleted_if_any(&mut self) -> Result<DeletedSegments, LogError> {
        let segments = self.shared.segments.load_full();
        let is_empty = segments.bytes() == 0;
        if is_empty || segments.end_of(0, self.log_end()) > self.local_start() {
            // A log that does not change keeps the mark of a clean stop.
            return Ok(DeletedSegments::default());
        }
        self.shared.dir.before_delete()?;
        self.remove_deleted()
    }
}

/// The base offset of the last batch with an index entry that begins at or before `position`.
fn indexed_offset(segment: &Segment, position: u64) -> io::Result<Option<Offset>> {
    let entry = segment.last_entry_where(|entry| u64::from(entry.position) <= position);
    let Some(entry) = entry else { return Ok(None) };
    let file = segment.file_to_read()?;
    let found = segment.batch_of_entry(&*file, entry, segment.visible())?;
    Ok(found.map(|(batch, _)| batch.header.base_offset))
}
