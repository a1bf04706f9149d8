//! Finds the aborted transactions that overlap a range of offsets.
//!
//! Each segment has an *aborted index* for this. Besides aborts, the index may have *doubts*:
//! offsets at which the outcome of a transaction is unknown, because damage may hide its marker.
//!
//! ```text
//!     segment 40            | segment 47           | segment 53
//!        [ range ]   marker |        marker        |
//!          ^ first offsets ^  open from 44           open from 53: the search ends
//! ```
//!
//! An abort is listed in the segment of its marker. So the search goes on until no transaction that
//! begins below the end of the range is open. An index whose file is missing, or does not match its
//! segment, is rebuilt from the batches.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{BatchHeader, BatchReader};

use super::log_slice::LogSlice;
use super::reader::{LogReader, Shared};
use crate::error::ReadError;
use crate::fs::would_block;
use crate::producer::{Abort, Doubt};
use crate::segment::{AbortedIndex, Segment, Segments};

/// The result of a search.
#[derive(Debug, Default)]
pub(crate) struct FoundAborts {
    /// Ordered by the offsets of their markers.
    pub(crate) aborts: Vec<Abort>,
    pub(crate) doubts: Vec<Doubt>,
}

impl FoundAborts {
    /// Adds what `index` knows about `range`, and returns whether later segments know more.
    fn add(&mut self, index: &AbortedIndex, range: &Range<Offset>) -> bool {
        self.aborts
            .extend(index.since(range.start).iter().filter(|it| it.first_offset < range.end));
        self.doubts.extend(index.doubts.iter().filter(|doubt| doubt.overlaps(range)));
        index.open_from < range.end
    }

    /// The first of these batches whose outcome is unknown. The batches of other producers stay
    /// readable.
    pub(super) fn first_doubted(
        &self,
        batches: &LogSlice,
    ) -> Result<Option<BatchHeader>, ReadError> {
        if self.doubts.is_empty() {
            return Ok(None);
        }
        let headers =
            BatchReader::new(batches.to_bytes()?).map_while(Result::ok).map(|it| it.header);
        Ok(headers.filter(|header| header.attributes.is_transactional()).find(|header| {
            let offsets = header.base_offset..header.next_offset();
            self.doubts
                .iter()
                .any(|doubt| doubt.producer == header.producer && doubt.overlaps(&offsets))
        }))
    }

    /// kafkajs and older versions of franz-go rely on this order.
    pub(crate) fn by_first_offset(mut self) -> Vec<Abort> {
        self.aborts.sort_unstable_by_key(|abort| abort.first_offset);
        self.aborts
    }
}

impl LogReader {
    /// The aborts that begin below `end` and whose marker is at or above `from`, ordered by first
    /// offset. May block on the disk.
    pub(crate) fn aborts_between(
        &self,
        segments: &Segments,
        from: Offset,
        end: Offset,
    ) -> Result<Vec<Abort>, ReadError> {
        let found = self.find_aborts(segments, &(from..end), true);
        let found = found.map_err(|error| self.aborts_unreadable(error))?;
        match found.doubts.iter().min_by_key(|doubt| doubt.from) {
            Some(doubt) => Err(self.doubted(from.max(doubt.from), doubt.end)),
            None => Ok(found.by_first_offset()),
        }
    }

    /// Fails with `WouldBlock` if it needs the disk although it may not block, or if `segments` are
    /// long outdated.
    pub(crate) fn find_aborts(
        &self,
        segments: &Segments,
        range: &Range<Offset>,
        may_block: bool,
    ) -> io::Result<FoundAborts> {
        let mut found = FoundAborts::default();
        let first_aborted = self.first_aborted();
        if first_aborted >= range.end {
            return Ok(found);
        }
        let first = segments.place_of(range.start.max(first_aborted)).unwrap_or(0);
        for (place, segment) in segments.as_slice().iter().enumerate().skip(first) {
            let mut goes_on = match segment.aborted().with(|index| found.add(index, range)) {
                Some(goes_on) => goes_on,
                None if may_block => found.add(&self.load_aborts(segments, place)?, range),
                None => return Err(would_block()),
            };
            if planted(Defect::SearchAbortsInOneSegment) {
                goes_on = false;
            }
            if !goes_on {
                break;
            }
        }
        Ok(found)
    }

    /// Brings the index of a closed segment into memory, from its file or from the batches.
    fn load_aborts(&self, segments: &Segments, place: usize) -> io::Result<AbortedIndex> {
        let closed = segments.get(place).zip(segments.get(place + 1));
        let (segment, next) = closed.ok_or_else(would_block)?;
        let end = next.base_offset();
        let file =
            segment.read_aborts().filter(|file| (file.end, file.bytes) == (end, segment.visible()));
        if let Some(file) = file {
            let index = AbortedIndex::from(file);
            segment.aborted().set(Some(index.clone()));
            return Ok(index);
        }
        if planted(Defect::MissingAbortsAsEmpty) {
            return Ok(AbortedIndex::empty());
        }
        let index = self.rebuild_aborts(segments, segment.base_offset()..end)?;
        segment.aborted().set(Some(index.clone()));
        // Save the index only while the segment is in the log and cannot be replaced. Otherwise the
        // name of the file may belong to another segment by the time it is written.
        if let Ok(_exclusive) = self.shared.exchange.try_lock()
            && self.segments().as_slice().iter().any(|it| Arc::ptr_eq(it, segment))
            && !segment.is_retired()
            && !self.dir().is_offline()
        {
            segment.save_aborts(end);
        }
        Ok(index)
    }

    /// Builds the index of the markers in `range`, which begins with a segment, from an earlier
    /// snapshot and the batches.
    pub(crate) fn rebuild_aborts(
        &self,
        segments: &Segments,
        range: Range<Offset>,
    ) -> io::Result<AbortedIndex> {
        let mut snapshots = self.shared.snapshot_offsets()?;
        let end = range.end;
        // A replica that has started over inside a batch has its first snapshot there.
        let first = self.batch_at(range.start).ok().flatten();
        let latest = first.map_or(range.start, |first| first.last_offset());
        snapshots.retain(|offset| *offset <= latest);
        // Keep all open transactions: after an interrupted compaction, aborted batches may lie
        // below `removed_tombstones_end`. A transaction whose marker was removed has no batches, so
        // listing it hides nothing.
        let read = Shared::read_snapshot_as_written;
        let replayed =
            self.shared.replay_from_snapshot(segments, &snapshots, read, range, false)?;
        let open_from = replayed.producers.oldest_open().unwrap_or(end);
        Ok(AbortedIndex::new(replayed.aborts, open_from, replayed.doubts))
    }

    /// Gives `new`, which is about to replace the closed segments of `group`, those of their aborts
    /// that `keeps` selects. If one of the indexes has doubts, the first read rebuilds the index of
    /// `new`.
    pub(crate) fn inherit_aborts(
        &self,
        group: &[&Arc<Segment>],
        new: &Segment,
        keeps: impl Fn(&Abort) -> bool,
    ) -> Result<(), ReadError> {
        let segments = self.shared.segments.load_full();
        let mut inherited = None;
        for old in group {
            let place = segments.as_slice().iter().position(|it| Arc::ptr_eq(it, old));
            // The replacement fails, too.
            let Some(place) = place else { return Ok(()) };
            if segments.end_of(place, self.log_end()) <= self.first_aborted() {
                continue;
            }
            let index = old.aborted().with(AbortedIndex::clone);
            let index = index.map_or_else(|| self.load_aborts(&segments, place), Ok);
            let index = index.map_err(|error| self.aborts_unreadable(error))?;
            if !index.doubts.is_empty() {
                return Ok(());
            }
            let all = inherited.get_or_insert_with(AbortedIndex::empty);
            all.aborts.extend(index.aborts.into_iter().filter(&keeps));
            all.open_from = index.open_from;
        }
        new.aborted().set(inherited);
        Ok(())
    }

    /// No aborted transaction begins below this offset.
    fn first_aborted(&self) -> Offset {
        Offset::new(self.shared.first_aborted.load(Ordering::Acquire))
    }

    pub(crate) fn aborts_unreadable(&self, error: io::Error) -> ReadError {
        ReadError::io("find the aborted transactions in", self.folder(), error)
    }

    /// The error for records of unknown outcome.
    pub(super) fn doubted(&self, from: Offset, next_good: Offset) -> ReadError {
        ReadError::Corrupt { path: self.folder().to_owned(), from, next_good, is_lost: false }
    }
}
