//! Changes some blocks of a stored object, and keeps all its other bytes of batches.
//!
//! Invariants: the name, the aborts and the list stay; a block keeps its offsets, so a reader with
//! the former trailer finds it again; a damaged block stays damaged unless it is replaced.

use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::batch::{Batch, BatchHeader, BatchReader};
use thalweg_protocol::{Offset, TimeRange, TimestampMs};

use super::build::{BuiltObject, append_trailer};
use super::keys::ObjectKeys;
use super::thinning::Thinning;
use super::trailer::{BlockEntry, LOST_BLOCK, Trailer};
use crate::index::{KeyEntry, KeyRun};
use crate::search::CollectedKeys;
use crate::state::checkpoint::CheckpointDamage;

/// All bytes of an object whose trailer is intact.
#[derive(Clone, Debug)]
pub struct WholeObject {
    trailer: Trailer,
    bytes: Bytes,
}

/// A block that must be thinned, and cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadableBlock {
    pub offsets: Range<Offset>,
    pub problem: String,
}

/// A block of the new object. The range of its entry still refers to the former object.
struct NewBlock {
    entry: BlockEntry,
    bytes: Bytes,
    is_changed: bool,
}

impl NewBlock {
    /// The times stay, because they are only bounds.
    fn changed(entry: &BlockEntry, bytes: Bytes) -> Self {
        let entry = BlockEntry { crc: crc_fast::crc32_iscsi(&bytes), ..entry.clone() };
        Self { entry, bytes, is_changed: true }
    }

    fn without_records(offsets: Range<Offset>) -> Self {
        let largest_timestamp = TimestampMs::NONE;
        let entry =
            BlockEntry { offsets, range: 0..0, largest_timestamp, times: TimeRange::ALL, crc: 0 };
        Self::changed(&entry, Bytes::from_static(&LOST_BLOCK))
    }

    fn batches(&self) -> impl Iterator<Item = Batch> {
        BatchReader::new(self.bytes.clone()).map_while(Result::ok)
    }
}

impl WholeObject {
    pub fn decode(bytes: Bytes) -> Result<Self, CheckpointDamage> {
        let length = Trailer::length(&bytes)? as usize;
        let trailer = Trailer::decode(&bytes.slice(bytes.len().saturating_sub(length)..))?;
        if trailer.object.bytes != bytes.len() as u64 {
            return Err(CheckpointDamage::Content("it has another size".to_owned()));
        }
        Ok(Self { trailer, bytes })
    }

    pub const fn trailer(&self) -> &Trailer {
        &self.trailer
    }

    /// Whether all blocks and the run of keys have their checksums.
    pub fn is_intact(&self) -> bool {
        self.trailer.blocks.iter().all(|entry| self.has_checksum(entry))
            && self.trailer.keys.is_none_or(|keys| keys.verify(&self.part(keys.range())).is_ok())
    }

    /// The object without the records that `thinning` names; `None` if it has none of them. The
    /// blocks that have only deleted offsets become one block without records. Decompresses.
    pub fn thinned(&self, thinning: &Thinning) -> Result<Option<BuiltObject>, UnreadableBlock> {
        let kept = self.trailer.blocks_from(thinning.log_start);
        let deleted = &self.trailer.blocks[..self.trailer.blocks.len() - kept.len()];
        let mut blocks = match deleted {
            [] => Vec::new(),
            [only] if only.is_lost() => vec![self.unchanged(only)],
            [.., last] => {
                vec![NewBlock::without_records(self.trailer.object.name.first..last.offsets.end)]
            }
        };
        for entry in kept {
            blocks.push(self.thinned_block(entry, thinning)?);
        }
        Ok(blocks.iter().any(|block| block.is_changed).then(|| self.assemble(&blocks)))
    }

    /// The object with the disk's `batches` in the place of the block with these `offsets`; `None`
    /// if they are not the batches of that block.
    pub fn with_block(&self, offsets: &Range<Offset>, batches: Bytes) -> Option<BuiltObject> {
        let place = self.trailer.blocks.iter().position(|entry| entry.offsets == *offsets)?;
        let entry = &self.trailer.blocks[place];
        let block = NewBlock::changed(entry, batches);
        let headers: Vec<_> = block.batches().map(|batch| batch.header).collect();
        let covers = headers.first()?.base_offset <= offsets.start
            && headers.last()?.next_offset() == offsets.end;
        // An erasure may have reached the disk before the store. The block has one checksum, so a
        // thinned batch spares all of its batches the comparison.
        let is_thinned = headers.iter().any(BatchHeader::is_thinned);
        if !covers || (block.entry.crc != entry.crc && !is_thinned) {
            return None;
        }
        let mut blocks: Vec<_> = self.trailer.blocks.iter().map(|it| self.unchanged(it)).collect();
        blocks[place] = block;
        Some(self.assemble(&blocks))
    }

    fn part(&self, range: Range<u64>) -> Bytes {
        let index = |position| usize::try_from(position).expect("the object is in memory");
        self.bytes.slice(index(range.start)..index(range.end))
    }

    fn has_checksum(&self, entry: &BlockEntry) -> bool {
        crc_fast::crc32_iscsi(&self.part(entry.range.clone())) == entry.crc
    }

    fn unchanged(&self, entry: &BlockEntry) -> NewBlock {
        NewBlock { entry: entry.clone(), bytes: self.part(entry.range.clone()), is_changed: false }
    }

    fn thinned_block(
        &self,
        entry: &BlockEntry,
        thinning: &Thinning,
    ) -> Result<NewBlock, UnreadableBlock> {
        let block = self.unchanged(entry);
        if !thinning.may_touch_block(&self.trailer, entry) {
            return Ok(block);
        }
        let unreadable = |problem| UnreadableBlock { offsets: entry.offsets.clone(), problem };
        if !self.has_checksum(entry) {
            return Err(unreadable("a block has the wrong checksum".to_owned()));
        }
        match thinning.apply_to_all(&block.bytes) {
            Ok(Some(bytes)) => Ok(NewBlock::changed(entry, bytes)),
            Ok(None) => Ok(block),
            Err(error) => Err(unreadable(error.to_string())),
        }
    }

    fn assemble(&self, blocks: &[NewBlock]) -> BuiltObject {
        let mut trailer = Trailer { blocks: Vec::new(), keys: None, ..self.trailer.clone() };
        let mut bytes = Vec::with_capacity(self.bytes.len());
        for block in blocks {
            let start = bytes.len() as u64;
            bytes.extend_from_slice(&block.bytes);
            let range = start..bytes.len() as u64;
            trailer.blocks.push(BlockEntry { range, ..block.entry.clone() });
        }
        let batch_bytes = bytes.len() as u64;
        trailer.object.batch_bytes = batch_bytes;
        if let Some((run, entries)) = self.run_of_keys(blocks, batch_bytes) {
            trailer.keys = Some(ObjectKeys { position: batch_bytes, run });
            bytes.extend_from_slice(&run.encode(&entries));
        }
        append_trailer(bytes, trailer)
    }

    /// Replaces the keys of the changed blocks. `None` if the object had no intact index, or a
    /// batch cannot be read; searches then scan the object.
    fn run_of_keys(
        &self,
        blocks: &[NewBlock],
        batch_bytes: u64,
    ) -> Option<(KeyRun, Vec<KeyEntry>)> {
        let former = self.trailer.keys?;
        let mut run = former.run;
        let mut keys = CollectedKeys::default();
        keys.entries = run.decode_entries(&self.part(former.range())).ok()?;
        keys.entries.retain(|key| {
            // The first batch may begin below the first block, and belongs to it nevertheless.
            let place = blocks.partition_point(|it| it.entry.offsets.end <= run.offset_of(*key));
            blocks.get(place).is_some_and(|block| !block.is_changed)
        });
        for batch in blocks.iter().filter(|block| block.is_changed).flat_map(NewBlock::batches) {
            let relative = u32::try_from(batch.header.base_offset.since(run.segment)).ok()?;
            keys.add(&batch, relative).ok()?;
        }
        keys.entries.sort_unstable();
        run.entries = u32::try_from(keys.entries.len()).ok()?;
        let mut last_bytes = self.trailer.object.batch_bytes.checked_sub(run.last_position)?;
        if let Some(block) = blocks.last().filter(|block| block.is_changed) {
            let last = block.batches().last()?;
            last_bytes = last.bytes().len() as u64;
            run.last_crc = last.header.crc;
        }
        run.last_position = batch_bytes.checked_sub(last_bytes)?;
        Some((run, keys.entries))
    }
}
