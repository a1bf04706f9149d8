//! Builds an object, the unit of upload in tiered storage, from a range of a log.
//!
//! *Pending markers* end transactions whose batches are in objects while their markers are not yet.
//!
//! The object will be the only copy of its records. So every batch is verified, even if a read
//! would trust it as fresh.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::batch::{Batch, BatchHeader, BatchReader, Scratch};
use thalweg_protocol::erasure::BatchThinner;
use thalweg_protocol::{LeaderEpoch, Offset, TimeRange, TimestampMs, TopicPartition};

use super::keys::ObjectKeys;
use super::list::ObjectList;
use super::name::ObjectName;
use super::pending::Unmarked;
use super::reference::ObjectRef;
use super::thinning::Thinning;
use super::trailer::{BlockEntry, LOST_BLOCK, Trailer};
use crate::error::ReadError;
use crate::index::KeyRun;
use crate::producer::PendingMarker;
use crate::read::LogReader;
use crate::search::{CollectedKeys, times_of};

/// The bytes that are read from the log at a time.
const PIECE_BYTES: usize = 1 << 20;

/// The room for a trailer with a long list.
const TRAILER_BYTES_USUAL: usize = 64 << 10;

/// An object of highly compressed batches ends with the batch that reaches this number of keys: 8
/// MiB of index.
const KEYS_MAX: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectLimits {
    /// The size of the batches. A larger batch gets an object of its own.
    pub bytes_max: usize,
    /// The size of a block. A larger batch gets a block of its own.
    pub block_bytes: usize,
    pub indexes_keys: bool,
}

impl Default for ObjectLimits {
    fn default() -> Self {
        Self { bytes_max: 32 << 20, block_bytes: 1 << 20, indexes_keys: true }
    }
}

#[derive(Clone, Debug)]
pub struct ObjectRequest<'a> {
    pub topic_name: &'a str,
    /// From the end of the previous object to at most the synced end and the last stable offset.
    pub offsets: Range<Offset>,
    /// The current leader epoch.
    pub epoch: LeaderEpoch,
    pub random: u64,
    /// Ends where `offsets` begin, unless all its objects lie below the log start.
    pub earlier: &'a ObjectList,
    /// Those of the previous object.
    pub pending_markers: &'a [PendingMarker],
    /// The records that are left out.
    pub thinning: &'a Thinning,
    pub limits: ObjectLimits,
}

#[derive(Clone, Debug)]
pub struct BuiltObject {
    pub partition: TopicPartition,
    pub object: ObjectRef,
    pub bytes: Bytes,
    /// The list that the next object gets.
    pub list: ObjectList,
    pub pending_markers: Vec<PendingMarker>,
    /// Whether damage hides the outcome of a transaction. The outcome stays unknown in the object
    /// even if the log is repaired later.
    pub has_unknown_outcomes: bool,
}

impl LogReader {
    /// Builds the next object, which ends at its limit or before damage. Returns `None` if the
    /// range has no whole batch, and fails if its first offset cannot be read. Blocks on the disk.
    pub fn build_object(
        &self,
        request: &ObjectRequest<'_>,
    ) -> Result<Option<BuiltObject>, ReadError> {
        self.build_from(request.offsets.start, request)
    }

    /// Like [`build_object`](Self::build_object), for an object that the store has lost. The
    /// offsets below the local start become a block without records.
    pub fn rebuild_object(
        &self,
        request: &ObjectRequest<'_>,
    ) -> Result<Option<BuiltObject>, ReadError> {
        self.build_from(request.offsets.start.max(self.local_start()), request)
    }

    fn build_from(
        &self,
        start: Offset,
        request: &ObjectRequest<'_>,
    ) -> Result<Option<BuiltObject>, ReadError> {
        // Load the list before the reads: retention may remove the aborts of batches that were
        // read.
        let segments = self.shared.segments.load_full();
        let end = request.offsets.end;
        let range_bytes = self.bytes_from(start).saturating_sub(self.bytes_from(end));
        let mut body = Body::new(request, usize::try_from(range_bytes).unwrap_or(usize::MAX));
        body.lose_below(start);
        loop {
            match self.add_piece(&mut body, end) {
                Ok(true) => {}
                Err(error) if body.last.is_none() => return Err(error),
                // The next object begins at the error, and reports it.
                Ok(false) | Err(_) => break,
            }
        }
        let Some((_, last)) = body.last else { return Ok(None) };
        let offsets = start..body.next;
        let found = self.find_aborts(&segments, &offsets, true);
        let mut found = found.map_err(|error| self.aborts_unreadable(error))?;
        let unknown_outcomes = std::mem::take(&mut found.unknown_outcomes);
        let mut trailer = self.empty_trailer(request, offsets.end);
        trailer.aborts = found.by_first_offset();
        trailer.unknown_outcomes = unknown_outcomes;
        trailer.object.last_epoch = last.leader_epoch;
        let pending_markers = body.unmarked.markers(&trailer);
        let bytes = body.finish(&mut trailer);
        Ok(Some(BuiltObject { pending_markers, ..append_trailer(bytes, trailer) }))
    }

    /// Builds an object that marks all requested offsets as lost.
    pub fn build_lost_object(&self, request: &ObjectRequest<'_>) -> BuiltObject {
        assert!(request.offsets.start < request.offsets.end, "a lost range has offsets");
        append_trailer(Vec::new(), self.empty_trailer(request, request.offsets.end))
    }

    /// Returns whether more batches may follow.
    fn add_piece(&self, body: &mut Body, below: Offset) -> Result<bool, ReadError> {
        let start = body.next;
        if start >= below {
            return Ok(false);
        }
        let read = self.read(start, PIECE_BYTES, below, true)?;
        for batch in BatchReader::new(read.bytes().clone()).map_while(Result::ok) {
            let header = &batch.header;
            let continues = match body.last {
                Some(_) => header.base_offset == body.next,
                None => (header.base_offset..header.next_offset()).contains(&body.next),
            };
            let has_right_epoch =
                self.epoch_at(body.next).is_none_or(|it| it == header.leader_epoch);
            if !continues || !has_right_epoch || batch.verify_checksum().is_err() {
                return Err(self.damage_at(body.next));
            }
            if !body.add(&batch) {
                return Ok(false);
            }
        }
        if body.next < read.next() {
            return Err(self.damage_at(body.next));
        }
        Ok(body.next > start)
    }

    /// Records the damage for its repair, and returns the error that reads get from now on.
    fn damage_at(&self, offset: Offset) -> ReadError {
        let read =
            self.check_batch(offset).and_then(|()| self.read(offset, 0, self.log_end(), true));
        read.err().unwrap_or_else(|| {
            let reason = format!("the batch at offset {offset} changed while it was read");
            ReadError::io("upload", self.folder(), io::Error::other(reason))
        })
    }

    fn empty_trailer(&self, request: &ObjectRequest<'_>, end: Offset) -> Trailer {
        let segments = self.segments();
        let last = end.plus(-1);
        let is_local = last >= self.local_start();
        let segment = segments.place_of(last).and_then(|place| segments.get(place));
        let object = ObjectRef {
            name: ObjectName {
                first: request.offsets.start,
                end,
                epoch: request.epoch,
                random: request.random,
            },
            bytes: 0,
            batch_bytes: 0,
            trailer_bytes: 0,
            largest_timestamp: TimestampMs::NONE,
            last_append: segment
                .filter(|_| is_local)
                .map_or(TimestampMs::NONE, |it| it.last_append()),
            last_epoch: self.epoch_at(last).filter(|_| is_local).unwrap_or(LeaderEpoch::UNCHECKED),
        };
        Trailer {
            partition: self.partition(),
            topic_name: request.topic_name.to_owned(),
            object,
            blocks: Vec::new(),
            keys: None,
            aborts: Vec::new(),
            unknown_outcomes: Vec::new(),
            earlier: request.earlier.since(request.thinning.log_start),
        }
    }
}

/// The batches of an object that is being built.
struct Body {
    limits: ObjectLimits,
    bytes: Vec<u8>,
    /// Their checksums are set at the end.
    blocks: Vec<BlockEntry>,
    next: Offset,
    /// The base offset of the first batch.
    base: Offset,
    /// The last batch and its position.
    last: Option<(u64, BatchHeader)>,
    /// `None` if there will be no index.
    keys: Option<CollectedKeys>,
    unmarked: Unmarked,
    thinning: Thinning,
    thinner: BatchThinner,
    scratch: Scratch,
}

impl Body {
    /// `range_bytes` is the size of all requested batches.
    fn new(request: &ObjectRequest<'_>, range_bytes: usize) -> Self {
        let limits = request.limits;
        let next = request.offsets.start;
        let keys = limits.indexes_keys.then(CollectedKeys::default);
        // Each growth would copy the whole object. The index needs 8 bytes for a key.
        let batch_bytes = range_bytes.min(limits.bytes_max);
        let bytes = Vec::with_capacity(batch_bytes + batch_bytes / 32 + TRAILER_BYTES_USUAL);
        let unmarked = Unmarked::after(request.pending_markers);
        let scratch = Scratch::new();
        Self {
            limits,
            bytes,
            blocks: Vec::new(),
            next,
            base: next,
            last: None,
            keys,
            unmarked,
            thinning: request.thinning.clone(),
            thinner: BatchThinner::default(),
            scratch,
        }
    }

    /// Begins the object with a block without records, if its first offset is below `start`.
    fn lose_below(&mut self, start: Offset) {
        if self.next < start {
            self.bytes.extend_from_slice(&LOST_BLOCK);
            self.blocks.push(BlockEntry {
                offsets: self.next..start,
                range: 0..self.bytes.len() as u64,
                largest_timestamp: TimestampMs::NONE,
                times: TimeRange::ALL,
                crc: 0,
            });
            self.next = start;
            // With an index, a search would pass the lost records in silence.
            self.keys = None;
        }
    }

    /// Returns false if the object is full without this batch.
    fn add(&mut self, batch: &Batch) -> bool {
        // A batch whose records cannot be decoded must not stop the uploads. No replica confirms an
        // order that names it.
        let thinned = self.thinning.apply(batch, &mut self.thinner).ok().flatten();
        let batch = thinned.as_ref().unwrap_or(batch);
        let header = batch.header;
        let position = self.bytes.len() as u64;
        let is_full = self.bytes.len() + batch.bytes().len() > self.limits.bytes_max
            || self.keys.as_ref().is_some_and(|keys| keys.entries.len() >= KEYS_MAX);
        match self.last {
            Some(_) if is_full => return false,
            Some(_) => {}
            None => self.base = header.base_offset,
        }
        self.bytes.extend_from_slice(batch.bytes());
        let end = self.bytes.len() as u64;
        self.unmarked.add(&header);
        let times = times_of(batch, &mut self.scratch).unwrap_or(TimeRange::ALL);
        match self.blocks.last_mut().filter(|block| !block.is_lost()) {
            Some(block) if end - block.range.start <= self.limits.block_bytes as u64 => {
                block.offsets.end = header.next_offset();
                block.range.end = end;
                block.largest_timestamp = block.largest_timestamp.max(header.max_timestamp);
                block.times = block.times.hull(times);
            }
            _ => self.blocks.push(BlockEntry {
                offsets: self.next..header.next_offset(),
                range: position..end,
                largest_timestamp: header.max_timestamp,
                times,
                crc: 0,
            }),
        }
        // An index that lacks a batch would hide its records from searches.
        let relative = u32::try_from(header.base_offset.since(self.base)).ok();
        self.keys.take_if(|keys| relative.is_none_or(|it| keys.add(batch, it).is_err()));
        self.next = header.next_offset();
        self.last = Some((position, header));
        true
    }

    /// Describes the batches in the trailer. Returns the bytes that precede the trailer.
    fn finish(self, trailer: &mut Trailer) -> Vec<u8> {
        let Self { mut bytes, mut blocks, next, base, last, keys, .. } = self;
        let mut rest = bytes.as_slice();
        for block in &mut blocks {
            let length = usize::try_from(block.bytes()).expect("the block is in memory");
            let (batches, after) = rest.split_at(length);
            block.crc = crc_fast::crc32_iscsi(batches);
            rest = after;
        }
        let times = blocks.iter().map(|block| block.largest_timestamp);
        trailer.object.largest_timestamp = times.max().unwrap_or(TimestampMs::NONE);
        trailer.object.batch_bytes = bytes.len() as u64;
        trailer.blocks = blocks;
        if let (Some(mut keys), Some((last_position, last))) = (keys, last)
            && let Ok(entries) = u32::try_from(keys.entries.len())
        {
            keys.entries.sort_unstable();
            let last_epoch = last.leader_epoch;
            let last_crc = last.crc;
            let run = KeyRun {
                segment: base,
                from: base,
                end: next,
                last_position,
                last_epoch,
                last_crc,
                entries,
            };
            trailer.keys = Some(ObjectKeys { position: bytes.len() as u64, run });
            append(&mut bytes, &run.encode(&keys.entries));
        }
        bytes
    }
}

/// Appends the trailer, which contains its own size.
pub(super) fn append_trailer(mut bytes: Vec<u8>, mut trailer: Trailer) -> BuiltObject {
    let length = trailer.encode().len();
    trailer.object.trailer_bytes = u32::try_from(length).expect("a trailer is smaller than 4 GiB");
    trailer.object.bytes = (bytes.len() + length) as u64;
    append(&mut bytes, &trailer.encode());
    BuiltObject {
        partition: trailer.partition,
        object: trailer.object,
        bytes: bytes.into(),
        list: trailer.list(),
        pending_markers: Vec::new(),
        has_unknown_outcomes: !trailer.unknown_outcomes.is_empty(),
    }
}

/// Appends without doubling the capacity of a full object.
fn append(bytes: &mut Vec<u8>, more: &[u8]) {
    bytes.reserve_exact(more.len());
    bytes.extend_from_slice(more);
}
