//! Reads from one block of an object, with the same results as reads from a log.
//!
//! Readers of committed records get an error at the batches that an [unknown
//! outcome](crate::producer::UnknownOutcome) covers.

use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::batch::{Batch, BatchHeader, BatchReader};
use thalweg_protocol::{AbortedTransaction, Isolation, Offset, TimestampMs};

use super::thinning::Thinning;
use super::trailer::{BlockEntry, Trailer};
use crate::error::ReadError;
use crate::producer::{Abort, UnknownOutcome};
use crate::read::{LogSlice, Read, TimedOffset};
use crate::state::checkpoint::CheckpointDamage;

/// The arguments of [`LogReader::read`](crate::LogReader::read), and the isolation.
#[derive(Clone, Copy, Debug)]
pub struct BlockRead {
    pub from: Offset,
    pub bytes_max: usize,
    pub below: Offset,
    pub at_least_one: bool,
    pub isolation: Isolation,
}

/// Verified batches, with the outcomes of their transactions.
#[derive(Clone, Debug)]
pub struct Block {
    /// The key of the object.
    key: String,
    offsets: Range<Offset>,
    bytes: Bytes,
    aborts: Vec<Abort>,
    unknown_outcomes: Vec<UnknownOutcome>,
}

/// Consecutive batches of a block.
struct Selection {
    first: BatchHeader,
    /// Their bytes in the block.
    range: Range<usize>,
    /// The offset after the last batch.
    next: Offset,
}

impl Block {
    /// Verifies the bytes of one of the trailer's blocks.
    pub fn new(
        trailer: &Trailer,
        entry: &BlockEntry,
        bytes: Bytes,
    ) -> Result<Self, CheckpointDamage> {
        let expected = crc_fast::crc32_iscsi(&bytes);
        if expected != entry.crc {
            return Err(CheckpointDamage::Checksum { expected, found: entry.crc });
        }
        let offsets = entry.offsets.clone();
        Ok(Self {
            key: trailer.object.name.key(trailer.partition),
            aborts: overlapping(&trailer.aborts, offsets.clone()).copied().collect(),
            unknown_outcomes: trailer
                .unknown_outcomes
                .iter()
                .filter(|it| it.overlaps(&offsets))
                .copied()
                .collect(),
            offsets,
            bytes,
        })
    }

    /// Whether the result of a read, or a clone of the block, still holds the bytes.
    pub fn is_in_use(&self) -> bool {
        !self.bytes.is_unique()
    }

    /// Selects whole batches from the batch that contains `from`. A read ends with its block, and
    /// before records whose outcome is unknown.
    pub fn read(&self, read: &BlockRead) -> Result<Read<LogSlice>, ReadError> {
        let is_committed = read.isolation == Isolation::ReadCommitted;
        let mut selected: Option<Selection> = None;
        let mut position = 0;
        let mut rest = &self.bytes[..];
        while let Ok(header) = BatchHeader::decode(rest)
            && let Some(after) = rest.get(header.total_bytes()..)
        {
            let start = position;
            position += header.total_bytes();
            rest = after;
            if header.last_offset() < read.from {
                continue;
            }
            let (first, start) = selected
                .as_ref()
                .map_or((header, start), |earlier| (earlier.first, earlier.range.start));
            let fits =
                position - start <= read.bytes_max || (read.at_least_one && selected.is_none());
            if !fits || header.last_offset() >= read.below {
                break;
            }
            if is_committed && self.has_unknown_outcome(&header) {
                if selected.is_none() {
                    return Err(self.corrupt(read.from, &header));
                }
                break;
            }
            selected =
                Some(Selection { first, range: start..position, next: header.next_offset() });
        }
        let Some(Selection { first, range, next }) = selected else {
            return Ok(Read::empty(read.from));
        };
        let aborted =
            overlapping(&self.aborts, read.from..next).filter(|_| is_committed).map(|abort| {
                AbortedTransaction { producer: abort.producer, first_offset: abort.first_offset }
            });
        Ok(Read::of_object(self.bytes.slice(range), &first, next, aborted.collect()))
    }

    /// The first record from the offset `from` on whose timestamp is `time` or later. With the
    /// isolation of a consumer, only the records that this consumer gets count; otherwise markers
    /// count, too.
    pub fn first_at_time(
        &self,
        from: Offset,
        time: TimestampMs,
        consumer: Option<Isolation>,
    ) -> Result<Option<TimedOffset>, ReadError> {
        for batch in self.batches_from(from).filter(|batch| batch.header.max_timestamp >= time) {
            let found = self.times(&batch, from)?.into_iter().find(|it| it.timestamp >= time);
            if found.is_some() && self.is_visible_to(&batch.header, consumer)? {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// The record with the largest timestamp from the offset `from` on, or the first of several.
    pub fn max_timestamp(&self, from: Offset) -> Result<Option<TimedOffset>, ReadError> {
        let mut best: Option<TimedOffset> = None;
        for batch in self.batches_from(from) {
            if best.is_some_and(|best| batch.header.max_timestamp <= best.timestamp) {
                continue;
            }
            for record in self.times(&batch, from)? {
                if best.is_none_or(|best| record.timestamp > best.timestamp) {
                    best = Some(record);
                }
            }
        }
        Ok(best)
    }

    /// Whether it has a record that `thinning` names, or such a record cannot be ruled out.
    /// Decompresses.
    pub fn needs(&self, thinning: &Thinning) -> bool {
        !matches!(thinning.apply_to_all(&self.bytes), Ok(None))
    }

    /// The headers of the batches from the batch that contains `from` on.
    pub fn headers_from(&self, from: Offset) -> impl Iterator<Item = BatchHeader> {
        self.batches_from(from).map(|batch| batch.header)
    }

    fn batches_from(&self, from: Offset) -> impl Iterator<Item = Batch> {
        let batches = BatchReader::new(self.bytes.clone()).map_while(Result::ok);
        batches.filter(move |batch| batch.header.last_offset() >= from)
    }

    fn times(&self, batch: &Batch, from: Offset) -> Result<Vec<TimedOffset>, ReadError> {
        let from = from.max(self.offsets.start);
        let leader_epoch = batch.header.leader_epoch;
        let damaged = |_| self.corrupt(from.max(batch.header.base_offset), &batch.header);
        let records = batch.records().map_err(damaged)?;
        let mut times = Vec::new();
        for record in &records {
            let record = record.map_err(damaged)?;
            if record.offset >= from {
                times.push(TimedOffset {
                    offset: record.offset,
                    timestamp: record.timestamp,
                    leader_epoch,
                });
            }
        }
        Ok(times)
    }

    fn is_visible_to(
        &self,
        header: &BatchHeader,
        consumer: Option<Isolation>,
    ) -> Result<bool, ReadError> {
        match consumer {
            Some(_) if header.attributes.is_control() => Ok(false),
            Some(Isolation::ReadCommitted) if header.attributes.is_transactional() => {
                if self.has_unknown_outcome(header) {
                    return Err(self.corrupt(header.base_offset, header));
                }
                let mut aborts =
                    overlapping(&self.aborts, header.base_offset..header.next_offset());
                Ok(!aborts.any(|abort| abort.producer == header.producer))
            }
            _ => Ok(true),
        }
    }

    fn has_unknown_outcome(&self, header: &BatchHeader) -> bool {
        let offsets = header.base_offset..header.next_offset();
        header.attributes.is_transactional()
            && self
                .unknown_outcomes
                .iter()
                .any(|unknown| unknown.producer == header.producer && unknown.overlaps(&offsets))
    }

    fn corrupt(&self, from: Offset, batch: &BatchHeader) -> ReadError {
        let path = self.key.clone().into();
        ReadError::Corrupt { path, from, next_good: batch.next_offset(), is_lost: true }
    }
}

fn overlapping(aborts: &[Abort], offsets: Range<Offset>) -> impl Iterator<Item = &Abort> {
    aborts.iter().filter(move |abort| {
        abort.first_offset < offsets.end && abort.marker_offset >= offsets.start
    })
}
