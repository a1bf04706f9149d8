//! One search: moves from the newest offset to the oldest, through the key index where it can, and
//! by scanning elsewhere.
//!
//! `result.resume` is the cursor: the offsets from there on were searched, and each step lowers it.
//! Offsets that no usable [key run](super) covers are scanned.

use std::collections::VecDeque;

use thalweg_protocol::batch::{
    AbortFilter, Batch, BatchError, BatchReader, Scratch, UNCOMPRESSED_BYTES_MAX,
};
use thalweg_protocol::{Offset, TimeRange};

use super::index_file::IndexFile;
use super::request::{RemotePiece, SearchRequest, SearchResult};
use crate::error::ReadError;
use crate::read::{LogReader, Read};
use crate::segment::{BadRange, Segment};

/// The size at which a scan aims its reads. A read may be four times as large.
const PIECE_BYTES: u64 = 512 * 1024;

/// A read returns nothing if compaction has just replaced its segment. The next attempt finds the
/// new segment.
const READ_ATTEMPTS: usize = 3;

impl LogReader {
    /// Finds the records that match a filter, newest first, until a limit is reached or `goes_on`
    /// returns false. Always makes progress above the local start, so a caller can repeat the
    /// search for the remaining offsets. Never returns markers. Blocks on the disk.
    ///
    /// Damage is part of the result. [`ReadError::OutOfRange`] means that the log has lost its end
    /// meanwhile, or that a segment was replaced during each attempt to read it.
    pub fn search(
        &self,
        request: &SearchRequest<'_>,
        goes_on: &dyn Fn() -> bool,
    ) -> Result<SearchResult, ReadError> {
        let mut readable_end = request.high_watermark;
        if request.is_read_committed {
            readable_end = self.last_stable_offset(readable_end);
        }
        let end = request.offsets.end.min(readable_end);
        let log_start = request.remote_start.unwrap_or_else(|| self.local_start());
        let start = request.offsets.start.max(log_start).min(end);
        let result = SearchResult {
            offsets: start..end,
            resume: end,
            hits: Vec::new(),
            undecoded: 0,
            damaged: Vec::new(),
            bytes_read: 0,
            skipped_offsets: 0,
        };
        let mut searcher = Searcher {
            reader: self,
            request,
            goes_on,
            result,
            hit_bytes: 0,
            is_stopped: false,
            span: 1,
            scratch: Scratch::new(),
        };
        searcher.search_log()?;
        searcher.search_remote();
        Ok(searcher.result)
    }
}

struct Searcher<'a> {
    reader: &'a LogReader,
    request: &'a SearchRequest<'a>,
    goes_on: &'a dyn Fn() -> bool,
    result: SearchResult,
    hit_bytes: usize,
    is_stopped: bool,
    /// The number of offsets for the next read of a scan. Reads only go forward, so a scan has to
    /// guess where to begin.
    span: i64,
    scratch: Scratch,
}

/// The outcome of a read.
enum Piece {
    Batches(Read),
    Damaged {
        next_good: Offset,
    },
    /// The log start has passed the offset.
    Deleted,
}

impl Searcher<'_> {
    fn search_log(&mut self) -> Result<(), ReadError> {
        let start = self.result.offsets.start;
        while let Some(floor) = self.floor(start) {
            let segments = self.reader.shared.segments.load_full();
            let place = segments.place_of(self.result.resume.plus(-1));
            match place.and_then(|place| segments.get(place)) {
                Some(segment) => self.search_zones(segment, floor.max(segment.base_offset()))?,
                None => self.scan(floor)?,
            }
        }
        if self.request.remote_start.is_none() && self.result.resume <= self.reader.local_start() {
            // The remaining records were deleted meanwhile.
            self.result.resume = start;
        }
        Ok(())
    }

    fn search_remote(&mut self) {
        let request = self.request;
        let start = self.result.offsets.start;
        for piece in request.remote {
            let (RemotePiece::Batches(from, _)
            | RemotePiece::Skipped(from)
            | RemotePiece::Damaged(from)) = piece;
            let from = start.max(*from);
            if self.is_stopped || from >= self.result.resume {
                continue;
            }
            match piece {
                RemotePiece::Batches(_, read) => {
                    self.result.bytes_read += read.bytes().len() as u64;
                    self.examine(read, from);
                }
                RemotePiece::Skipped(_) => self.skip_to(from),
                RemotePiece::Damaged(_) => self.report_damage(from, self.result.resume),
            }
        }
    }

    /// `lowest`, or the log start if that is higher; `None` if the search has arrived there or has
    /// to stop.
    fn floor(&self, lowest: Offset) -> Option<Offset> {
        let SearchResult { resume, bytes_read, ref offsets, .. } = self.result;
        let has_read_enough = bytes_read >= self.request.read_bytes_max && resume < offsets.end;
        let floor = lowest.max(self.reader.local_start());
        (floor < resume && !has_read_enough && !self.is_stopped).then_some(floor)
    }

    /// Passes the zones whose times rule out a match, and searches the next zones that may have
    /// one.
    fn search_zones(&mut self, segment: &Segment, lowest: Offset) -> Result<(), ReadError> {
        let times = self.request.filter.times;
        if times == TimeRange::ALL {
            return self.search_segment(segment, lowest);
        }
        segment.load_zones();
        let candidates = segment.zones().newest_candidates(lowest..self.result.resume, times);
        if candidates.end < self.result.resume {
            self.skip_to(candidates.end);
            self.advance(candidates.end);
            return Ok(());
        }
        self.search_segment(segment, candidates.start)
    }

    fn search_segment(&mut self, segment: &Segment, lowest: Offset) -> Result<(), ReadError> {
        let keys = self.request.filter.indexed_keys();
        if keys.is_empty() {
            return self.scan(lowest);
        }
        let Ok(Some(index)) = IndexFile::open(segment) else { return self.scan(lowest) };
        self.result.bytes_read += index.take_bytes_read();
        if index.runs_end() < index.length {
            segment.key_progress().distrust(index.runs_end());
        }
        for located in index.runs.iter().rev().take_while(|it| it.run.end > lowest) {
            self.scan(located.run.end)?;
            let floor = self.floor(lowest.max(located.run.from));
            let Some(floor) = floor.filter(|_| self.result.resume <= located.run.end) else {
                continue;
            };
            let candidates = index.candidates(located, keys);
            match candidates {
                Some(candidates) => self.visit(candidates, floor)?,
                None => segment.key_progress().distrust(located.position),
            }
            // Count the lookup only now: a search that stopped before it used the bucket would read
            // it in vain.
            self.result.bytes_read += index.take_bytes_read();
        }
        self.scan(lowest)
    }

    /// Searches down to `lowest`, but reads only the batches with the base offsets in `candidates`,
    /// which rise.
    fn visit(&mut self, mut candidates: Vec<Offset>, lowest: Offset) -> Result<(), ReadError> {
        while let Some(floor) = self.floor(lowest) {
            candidates.truncate(candidates.partition_point(|it| *it < self.result.resume));
            let Some(from) = candidates.last().map(|base| floor.max(*base)) else {
                self.skip_to(floor);
                self.advance(floor);
                break;
            };
            match self.read(from, 0)? {
                Piece::Batches(read) => {
                    self.skip_to(read.next());
                    self.examine(&read, from);
                }
                Piece::Damaged { next_good } => {
                    self.skip_to(next_good);
                    self.report_damage(from, next_good);
                }
                Piece::Deleted => {}
            }
        }
        Ok(())
    }

    /// Searches every batch down to `lowest`.
    fn scan(&mut self, lowest: Offset) -> Result<(), ReadError> {
        let piece_bytes = PIECE_BYTES.min(self.request.read_bytes_max);
        // The end of the last read that has ended too early. Another read from below it would be in
        // vain, too.
        let mut short_end = lowest;
        while let Some(floor) = self.floor(lowest) {
            let resume = self.result.resume;
            let earliest = if short_end < resume { floor.max(short_end) } else { floor };
            let from = resume.plus(-self.span.min(resume.since(earliest)));
            self.span = match self.read(from, 4 * piece_bytes)? {
                Piece::Batches(read) if read.next() >= resume => {
                    self.examine(&read, floor);
                    // Assume that the next records have the size of these, but grow cautiously.
                    let fitting =
                        read.span().saturating_mul(piece_bytes) / read.bytes().len() as u64;
                    i64::try_from(fitting.clamp(1, read.span().saturating_mul(8))).unwrap_or(1)
                }
                // The read has ended too early, so it has to begin later.
                Piece::Batches(read) => {
                    short_end = read.next();
                    (resume.since(from) / 2).max(1)
                }
                Piece::Damaged { next_good } if next_good < resume => resume.since(next_good),
                Piece::Damaged { next_good } => {
                    self.report_damage(from, next_good);
                    self.span.saturating_mul(2)
                }
                Piece::Deleted => self.span,
            };
        }
        Ok(())
    }

    /// Reads at least one batch, and otherwise only batches that remain to be searched.
    fn read(&mut self, from: Offset, bytes_max: u64) -> Result<Piece, ReadError> {
        let reader = self.reader;
        let is_read_committed = self.request.is_read_committed;
        let read = if is_read_committed { LogReader::read_committed } else { LogReader::read };
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
        for _ in 0..READ_ATTEMPTS {
            let mut found = read(reader, from, bytes_max, self.result.resume, true);
            if found.as_ref().is_ok_and(|found| found.bytes().is_empty()) {
                // The remaining offsets may end inside of the first batch.
                found = read(reader, from, 0, Offset::new(i64::MAX), true);
            }
            match found {
                Ok(found) if found.bytes().is_empty() => {}
                Ok(found) => {
                    self.result.bytes_read += found.bytes().len() as u64;
                    return Ok(Piece::Batches(found));
                }
                Err(ReadError::Corrupt { next_good, .. }) => {
                    return Ok(Piece::Damaged { next_good: next_good.max(from.next()) });
                }
                Err(ReadError::OutOfRange { log_start, .. }) if from < log_start => {
                    return Ok(Piece::Deleted);
                }
                Err(error) => return Err(error),
            }
        }
        let log_start = reader.local_start();
        let log_end = reader.readable_end(reader.log_end());
        Err(ReadError::OutOfRange { offset: from, log_start, log_end })
    }

    /// Searches the records of `read` from `floor` on, newest first. `read` reaches up to the
    /// searched offsets.
    fn examine(&mut self, read: &Read, floor: Offset) {
        let mut filter = AbortFilter::new(read.aborted().iter().copied());
        let batches = BatchReader::new(read.bytes().clone()).map_while(Result::ok);
        let batches = batches.take_while(|batch| batch.header.base_offset < self.result.resume);
        let batches: Vec<_> = batches.map(|batch| (filter.admits(&batch.header), batch)).collect();
        for (is_admitted, batch) in batches.iter().rev() {
            let from = floor.max(batch.header.base_offset);
            let searched = if *is_admitted { self.collect_hits(batch, from) } else { Ok(from) };
            match searched {
                Ok(searched_from) => self.advance(searched_from),
                Err(_) => self.report_damage(from, batch.header.next_offset()),
            }
            if self.is_stopped {
                break;
            }
        }
    }

    /// Adds the matches of one batch from the offset `from` on. Returns the offset down to which it
    /// has got.
    fn collect_hits(&mut self, batch: &Batch, from: Offset) -> Result<Offset, BatchError> {
        let request = self.request;
        let wanted = from..self.result.resume;
        let room = request.hits_max.max(1) - self.result.hits.len();
        let records = batch.records_within(UNCOMPRESSED_BYTES_MAX, &mut self.scratch)?;
        let mut newest = VecDeque::new();
        for record in &records {
            let record = record?;
            if !wanted.contains(&record.offset) {
                continue;
            }
            if request.filter.matches(&record) {
                if newest.len() == room {
                    newest.pop_front();
                }
                newest.push_back(record);
            } else if request.filter.might_match_decoded(&record) {
                self.result.undecoded += 1;
            }
        }
        for record in newest.iter().rev() {
            self.result.hits.push(record.to_record());
            self.hit_bytes += record.payload_bytes();
            let hits = self.result.hits.len();
            if hits >= request.hits_max || self.hit_bytes >= request.hit_bytes_max {
                self.is_stopped = true;
                return Ok(record.offset);
            }
        }
        Ok(from)
    }

    /// Passes the offsets down to `to`, for which an index has ruled out a match.
    fn skip_to(&mut self, to: Offset) {
        let to = to.min(self.result.resume);
        self.result.skipped_offsets += self.result.resume.since(to).unsigned_abs();
        self.result.resume = to;
    }

    fn report_damage(&mut self, from: Offset, next_good: Offset) {
        let next_good = next_good.min(self.result.resume);
        match self.result.damaged.last_mut() {
            Some(later) if later.from == next_good => later.from = from,
            _ => self.result.damaged.push(BadRange { from, next_good }),
        }
        self.advance(from);
    }

    /// Records that the offsets from `to` on were searched.
    fn advance(&mut self, to: Offset) {
        assert!(to <= self.result.resume, "a search only moves to older records");
        self.result.resume = to;
        self.is_stopped = self.is_stopped || !(self.goes_on)();
    }
}
