//! The times in a log: finding records by time, and the ages of its segments.
//!
//! The time index gives a batch to start at, headers lead to the right batch, and that batch is
//! decompressed to find the record. Timestamps need not rise from record to record: the result is
//! the first record, in offset order, that is not older than the requested time.
//!
//! Damage may have lowered the timestamp in a header. So a lookup verifies the batches that it
//! passes over, and records their damage: see [`LogReader::bad_ranges`].

use std::io;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::batch::{Batch, BatchHeader, TimestampType};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset, TimestampMs};
use thalweg_safeguards::MutexExt;

use super::reader::LogReader;
use super::verifier::Verifier;
use super::visit::visit;
use crate::error::ReadError;
use crate::segment::{LocatedBatch, Lookup, Segment, SegmentAge, Segments, total_bytes};
use crate::state::AppendTime;

/// Timestamps that are ahead by less are usual, and not worth a walk through their segment.
const PRODUCER_AHEAD_MS_MAX: i64 = 60 * 60 * 1000;
const LEADER_AHEAD_MS_MAX: i64 = 5_000;

/// A record that was found by its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimedOffset {
    pub offset: Offset,
    pub timestamp: TimestampMs,
    /// The leader epoch of its batch.
    pub leader_epoch: LeaderEpoch,
}

impl LogReader {
    /// The first record or marker among `offsets` with a timestamp of `time` or later, if any. May
    /// block on the disk.
    pub fn offset_at_time(
        &self,
        time: TimestampMs,
        offsets: Range<Offset>,
    ) -> Result<Option<TimedOffset>, ReadError> {
        self.first_at_time(time, offsets, &|_, _| Ok(true))
    }

    /// Like [`Self::offset_at_time`], but only among the records that a consumer with this
    /// isolation gets. A marker has the time of its commit, which may be far later than the times
    /// of the records after it.
    pub fn record_at_time(
        &self,
        time: TimestampMs,
        offsets: Range<Offset>,
        isolation: Isolation,
    ) -> Result<Option<TimedOffset>, ReadError> {
        self.first_at_time(time, offsets, &|segments, header| {
            let attributes = header.attributes;
            if attributes.is_control() {
                return Ok(false);
            }
            if isolation == Isolation::ReadUncommitted || !attributes.is_transactional() {
                return Ok(true);
            }
            let aborts = self.aborts_between(segments, header.base_offset, header.next_offset())?;
            Ok(!aborts.iter().any(|abort| abort.producer == header.producer))
        })
    }

    /// Searches only the batches for which `counts` returns true.
    fn first_at_time(
        &self,
        time: TimestampMs,
        offsets: Range<Offset>,
        counts: &dyn Fn(&Segments, &BatchHeader) -> Result<bool, ReadError>,
    ) -> Result<Option<TimedOffset>, ReadError> {
        let log_start = offsets.start.max(self.local_start());
        let log_end = self.log_end();
        let segments = self.segments();
        let candidates = segments.as_slice().iter().enumerate();
        let mut found = None;
        for (place, segment) in candidates.skip(segments.place_of(log_start).unwrap_or(0)) {
            complete_times(segment)?;
            if segment.newest() >= time {
                found = Some((place, segment));
                break;
            }
        }
        let Some((place, segment)) = found else { return Ok(None) };
        let end_offset = segments.end_of(place, log_end);
        let mut verifier = Verifier::new(&segments, log_end);
        let floor = time_floor(segment, time, end_offset, &mut verifier)
            .map_err(|error| ReadError::io("search by time in", &segment.log_path(), error))?;
        let from = floor.max(log_start);
        let below = offsets.end.min(log_end);
        let mut answer = Ok(None);
        let seen = visit(&segments, from, log_end, |segment, found| {
            if found.header.base_offset >= below {
                return ControlFlow::Break(());
            }
            let wanted =
                |offset, timestamp| offset >= log_start && offset < below && timestamp >= time;
            let first = if found.header.max_timestamp < time && found.has_plausible_time() {
                // After a marker or a deleted record with a late time, the walk can cover the whole
                // log. Do not read the segments whose index confirms the headers.
                if segment.has_complete_times() && segment.newest() < time {
                    return ControlFlow::Continue(());
                }
                pass_over(&mut verifier, segment, found).map(|()| None)
            } else {
                first_record(segment, found, wanted)
            };
            // `first_record` verifies the header on which `counts` relies.
            let counted = first.and_then(|record| match record {
                Some(_) if !counts(&segments, &found.header)? => Ok(None),
                record => Ok(record),
            });
            match counted {
                Ok(None) => ControlFlow::Continue(()),
                other => {
                    answer = other;
                    ControlFlow::Break(())
                }
            }
        });
        seen.map_err(|error| ReadError::io("search by time", self.folder(), error))?;
        answer
    }

    /// The record with the largest timestamp among `offsets`, or the first of several. May block on
    /// the disk.
    pub fn max_timestamp(&self, offsets: Range<Offset>) -> Result<Option<TimedOffset>, ReadError> {
        let log_start = offsets.start.max(self.local_start());
        let log_end = self.log_end();
        let below = offsets.end.min(log_end);
        let segments = self.segments();
        let first = segments.place_of(log_start).unwrap_or(0);
        let held = segments.as_slice().iter().skip(first);
        held.clone().try_for_each(|segment| complete_times(segment))?;
        let Some(newest) = held.clone().map(|segment| segment.newest()).max() else {
            return Ok(None);
        };
        // The largest timestamp may belong to a record at or above `below` or below the log start.
        // Then all batches are searched.
        let place = held.clone().position(|segment| segment.newest() == newest).unwrap_or(0);
        let from = segments.get(first + place).map_or(log_start, |segment| segment.base_offset());
        let best = self.largest_from(from.max(log_start), log_start, below)?;
        match best {
            Some(best) if best.timestamp >= newest => Ok(Some(best)),
            _ => self.largest_from(log_start, log_start, below),
        }
    }

    fn largest_from(
        &self,
        from: Offset,
        log_start: Offset,
        below: Offset,
    ) -> Result<Option<TimedOffset>, ReadError> {
        let segments = self.segments();
        let mut best: Option<TimedOffset> = None;
        let mut failed = Ok(());
        let mut verifier = Verifier::new(&segments, self.log_end());
        let seen = visit(&segments, from, below, |segment, found| {
            let header = &found.header;
            let above = |timestamp| best.is_none_or(|best| timestamp > best.timestamp);
            let largest = if above(header.max_timestamp) {
                // If the batch reaches out of the range, its largest timestamp may belong to a
                // record outside.
                largest_record(segment, found, log_start, below)
            } else if above(segment.newest()) {
                pass_over(&mut verifier, segment, found).map(|()| None)
            } else {
                Ok(None)
            };
            match largest {
                Ok(Some(record)) if above(record.timestamp) => best = Some(record),
                Ok(_) => {}
                Err(error) => {
                    failed = Err(error);
                    return ControlFlow::Break(());
                }
            }
            ControlFlow::Continue(())
        });
        seen.map_err(|error| ReadError::io("search by time", self.folder(), error))?;
        failed.map(|()| best)
    }

    /// The inputs of retention for the records from `from` on. Leaves out empty segments, and the
    /// earlier batches of the first segment, which are counted in the store. May block on the disk.
    pub fn ages_from(&self, from: Offset) -> Vec<SegmentAge> {
        let log_end = self.log_end();
        let segments = self.shared.segments.load_full();
        let age = |(place, segment): (usize, &Arc<Segment>)| {
            let end = Some(segments.end_of(place, log_end)).filter(|end| *end > from)?;
            let bytes = segment.visible().saturating_sub(bytes_below(segment, from, end));
            let largest_timestamp = segment.newest_given();
            let last_append = segment.last_append();
            (bytes > 0).then_some(SegmentAge { end, bytes, largest_timestamp, last_append })
        };
        segments.as_slice().iter().enumerate().filter_map(age).collect()
    }

    /// The times that a follower gets with the records at `offsets`.
    pub fn append_times(&self, offsets: &Range<Offset>) -> Vec<AppendTime> {
        self.shared.times.by_offset.locked().covering(offsets)
    }

    /// When the last record was appended, even if it is deleted; `None` if the log never had one.
    pub fn last_append_time(&self) -> Option<TimestampMs> {
        self.shared.times.by_offset.locked().entries().last().map(|entry| entry.time)
    }

    /// The times for the directory's checkpoint. Leaves out the records that a crash or an election
    /// may replace.
    pub fn lasting_append_times(&self, high_watermark: Offset) -> Vec<AppendTime> {
        // Before the times, because a truncation lowers the synced end first.
        let end = high_watermark.min(self.synced_end());
        let mut times = self.shared.times.by_offset.locked().clone();
        times.truncate(end);
        times.entries().to_vec()
    }

    /// The size of the batches from `from` on. May block on the disk.
    pub fn bytes_from(&self, from: Offset) -> u64 {
        self.ages_from(from).iter().map(|age| age.bytes).sum()
    }

    /// Finds the timestamps after `now` that come from a broker's clock and not from a producer
    /// (`segment/given_times.rs`). They no longer count for the age of their segments. May block on
    /// the disk.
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

/// Completes the segment's time index if necessary.
fn complete_times(segment: &Segment) -> Result<(), ReadError> {
    let needs_no_work = segment.has_complete_times() || segment.is_retired();
    let complete = || segment.complete_times(&*segment.file_to_read()?);
    if needs_no_work { Ok(()) } else { complete() }
        .map_err(|error| ReadError::io("read the times of", &segment.log_path(), error))
}

/// An offset such that all earlier records of the segment are older than `time`. The index entry is
/// used only if it matches its batch.
fn time_floor(
    segment: &Segment,
    time: TimestampMs,
    end_offset: Offset,
    verifier: &mut Verifier<'_>,
) -> io::Result<Offset> {
    let older = segment.last_time_where(|entry| entry.timestamp < time);
    let Some(entry) = older else { return Ok(segment.base_offset()) };
    let offset = segment.absolute(entry.relative);
    let file = segment.file_to_read()?;
    let end = segment.visible();
    if let Lookup::Batch(found, _) = segment.find(&*file, offset, end, end_offset)?
        && found.header.last_offset() == offset
    {
        if found.header.max_timestamp == entry.timestamp {
            return Ok(offset.next());
        }
        // The entry may be right. The new index would then hide the batch from later lookups.
        verifier.verify(segment, &found)?;
    }
    segment.rebuild_index(&*file, end)?;
    Ok(segment.base_offset())
}

/// Records the damage, if any, of a batch that is too old according to its header.
fn pass_over(
    verifier: &mut Verifier<'_>,
    segment: &Segment,
    found: &LocatedBatch,
) -> Result<(), ReadError> {
    match verifier.verify(segment, found) {
        Ok(_) => Ok(()),
        Err(error) => Err(ReadError::io("read", &segment.log_path(), error)),
    }
}

fn first_record(
    segment: &Arc<Segment>,
    found: &LocatedBatch,
    wanted: impl Fn(Offset, TimestampMs) -> bool,
) -> Result<Option<TimedOffset>, ReadError> {
    let batch = load(segment, found)?;
    let damaged = |_| corrupt(segment, found);
    let records = batch.records().map_err(damaged)?;
    for record in &records {
        let record = record.map_err(damaged)?;
        if wanted(record.offset, record.timestamp) {
            return Ok(Some(TimedOffset {
                offset: record.offset,
                timestamp: record.timestamp,
                leader_epoch: found.header.leader_epoch,
            }));
        }
    }
    Ok(None)
}

fn largest_record(
    segment: &Arc<Segment>,
    found: &LocatedBatch,
    log_start: Offset,
    below: Offset,
) -> Result<Option<TimedOffset>, ReadError> {
    let batch = load(segment, found)?;
    let damaged = |_| corrupt(segment, found);
    let records = batch.records().map_err(damaged)?;
    let mut largest: Option<TimestampMs> = None;
    for record in &records {
        let record = record.map_err(damaged)?;
        if record.offset >= log_start && record.offset < below {
            largest = largest.max(Some(record.timestamp));
        }
    }
    let Some(largest) = largest else { return Ok(None) };
    first_record(segment, found, |offset, timestamp| {
        offset >= log_start && offset < below && timestamp == largest
    })
}

/// Reads a whole batch with `read_at`. Accessing the map here could block in a page fault or raise
/// SIGBUS on an I/O error.
fn load(segment: &Segment, found: &LocatedBatch) -> Result<Batch, ReadError> {
    let read = || {
        let bytes = usize::try_from(total_bytes(&found.header)).map_err(io::Error::other)?;
        let mut buffer = vec![0; bytes];
        let read = segment.file_to_read()?.read_at(found.position, &mut buffer)?;
        buffer.truncate(read);
        Ok(Bytes::from(buffer))
    };
    let bytes = read().map_err(|error| ReadError::io("read", &segment.log_path(), error))?;
    let batch = Batch::decode(&bytes).map_err(|_| corrupt(segment, found))?;
    batch.verify_checksum().map_err(|_| corrupt(segment, found))?;
    Ok(batch)
}

fn corrupt(segment: &Segment, found: &LocatedBatch) -> ReadError {
    ReadError::Corrupt {
        path: segment.log_path(),
        from: found.header.base_offset,
        next_good: found.header.next_offset(),
        is_lost: false,
    }
}

/// The size of the segment's batches below `offset`; 0 if the segment cannot be read there.
fn bytes_below(segment: &Segment, offset: Offset, end_offset: Offset) -> u64 {
    if offset <= segment.base_offset() {
        return 0;
    }
    let Ok(file) = segment.file_to_read() else { return 0 };
    let found = segment.find(&*file, offset, segment.visible(), end_offset);
    if let Ok(Lookup::Batch(batch, _)) = found { batch.position } else { 0 }
}
