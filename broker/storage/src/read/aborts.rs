//! Finds the aborted transactions that overlap a range of offsets.
//!
//! ```text
//!     segment 40            | segment 47           | segment 53
//!        [ range ]   marker |        marker        |
//!          ^ first offsets ^  open from 44           open from 53: the search ends
//! ```
//!
//! An abort is listed in the segment of its marker. So the search goes on until no transaction that begins below the end
//! of the range is open. An index whose file is missing, or does not match its segment, is rebuilt from the batches.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_protocol::Offset;

use super::reader::LogReader;
use crate::defects::{Defect, planted};
use crate::error::ReadError;
use crate::fs::would_block;
use crate::producer::Abort;
use crate::segment::{AbortedIndex, BadRange, Segment, Segments};

/// The result of a search.
#[derive(Debug, Default)]
pub(crate) struct FoundAborts {
    /// Ordered by the offsets of their markers.
    pub(crate) aborts: Vec<Abort>,
    /// The lowest offsets in the range whose outcome is unknown.
    pub(crate) doubt: Option<BadRange>,
}

impl FoundAborts {
    /// Adds what `index` knows about `range`, and returns whether later segments know more.
    fn add(&mut self, index: &AbortedIndex, range: &Range<Offset>) -> bool {
        self.aborts
            .extend(index.since(range.start).iter().filter(|it| it.first_offset < range.end));
        let doubt = index.doubt.filter(|it| it.from < range.end && it.next_good > range.start);
        self.doubt = self.doubt.into_iter().chain(doubt).min_by_key(|doubt| doubt.from);
        index.open_from < range.end
    }

    /// kafkajs and older versions of franz-go rely on this order.
    pub(super) fn by_first_offset(mut self) -> Vec<Abort> {
        self.aborts.sort_unstable_by_key(|abort| abort.first_offset);
        self.aborts
    }
}

impl LogReader {
    /// The aborts that begin below `end` and whose marker is at or above `from`, ordered by first offset. May block on the
    /// disk.
    pub(crate) fn aborts_between(
        &self,
        segments: &Segments,
        from: Offset,
        end: Offset,
    ) -> Result<Vec<Abort>, ReadError> {
        let found = self.find_aborts(segments, &(from..end), true);
        let found = found.map_err(|error| self.aborts_unreadable(error))?;
        match found.doubt {
            Some(doubt) => Err(self.doubted(from, doubt)),
            None => Ok(found.by_first_offset()),
        }
    }

    /// Fails with `WouldBlock` if it needs the disk although it may not block, or if `segments` are long outdated.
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
            segment.read_aborts().filter(|it| (it.end, it.bytes) == (end, segment.visible()));
        if let Some(file) = file {
            let index = AbortedIndex::from(file);
            segment.aborted().set(Some(index.clone()));
            return Ok(index);
        }
        if planted(Defect::MissingAbortsAsEmpty) {
            return Ok(AbortedIndex::new(Vec::new(), end, None));
        }
        let index = self.rebuild_aborts(segments, segment.base_offset()..end)?;
        segment.aborted().set(Some(index.clone()));
        // Otherwise the name of the file may belong to another segment by the time it is written.
        if let Ok(_exclusive) = self.shared.exchange.try_lock()
            && self.segments().as_slice().iter().any(|it| Arc::ptr_eq(it, segment))
            && !segment.is_retired()
            && !self.dir().is_offline()
        {
            segment.save_aborts(end);
        }
        Ok(index)
    }

    /// Builds the index of the markers in `range`, which begins with a segment, from an earlier snapshot and the batches.
    pub(crate) fn rebuild_aborts(
        &self,
        segments: &Segments,
        range: Range<Offset>,
    ) -> io::Result<AbortedIndex> {
        let (mut snapshots, end) = (self.shared.snapshot_offsets()?, range.end);
        snapshots.retain(|offset| *offset <= range.start);
        let replayed = self.shared.replay_from_snapshot(segments, &snapshots, range)?;
        let open_from = replayed.producers.oldest_open().unwrap_or(end);
        Ok(AbortedIndex::new(replayed.aborts, open_from, replayed.doubt))
    }

    /// Gives `new`, which is about to replace the closed segments of `group`, those of their aborts that `keeps` selects.
    /// If one of the indexes has a doubt, the first read rebuilds the index of `new`.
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
            if index.doubt.is_some() {
                return Ok(());
            }
            let all = inherited.get_or_insert(AbortedIndex::new(Vec::new(), Offset::ZERO, None));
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

    pub(super) fn aborts_unreadable(&self, error: io::Error) -> ReadError {
        ReadError::io("find the aborted transactions in", self.folder(), error)
    }

    /// The error of a read at `from` that has met records of unknown outcome.
    pub(super) fn doubted(&self, from: Offset, doubt: BadRange) -> ReadError {
        let (path, from) = (self.folder().to_owned(), from.max(doubt.from));
        ReadError::Corrupt { path, from, next_good: doubt.next_good, is_lost: false }
    }
}
