//! Loads the records for one step of a search, which moves from newer offsets to older ones.
//!
//! First plans a `Step` for each block of the next objects: skip it if its times or the object's
//! key index rule out a match, or else load it. Then loads as many blocks as the limits allow. The
//! caller matches the records.
//!
//! Does not use the cache of blocks: a search reads each block once, and against the direction of
//! the read-ahead.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::try_join_all;
use thalweg_protocol::{Isolation, Offset, TimeRange};
use thalweg_storage::object::{Block, BlockEntry, BlockRead, Trailer};
use thalweg_storage::{ReadError, RemotePiece};

use super::error::RemoteError;
use super::queries::Objects;
use super::walk::Chain;
use crate::store::StoreError;

/// The objects whose key indexes are read at once.
const OBJECTS_AT_ONCE: usize = 16;

/// The blocks that are loaded at once.
const BLOCKS_AT_ONCE: usize = 8;

#[derive(Clone, Debug)]
pub struct RemoteSearch<'a> {
    pub chain: Chain,
    /// Not empty, and within the chain.
    pub offsets: Range<Offset>,
    /// Each match has one of these keys, unless there are none.
    pub keys: &'a [Bytes],
    /// The range in which the timestamps of all matches lie.
    pub times: TimeRange,
    pub isolation: Isolation,
    /// The first block may exceed it.
    pub bytes_max: u64,
}

enum Step {
    Known(RemotePiece),
    Load(Arc<Trailer>, BlockEntry),
}

impl RemoteSearch<'_> {
    /// The pieces from the end of the offsets down, without a gap; at least one.
    pub async fn load(&self, objects: &Objects) -> Result<Vec<RemotePiece>, StoreError> {
        if self.times != TimeRange::ALL {
            match objects.candidates_end(&self.chain, &self.offsets, self.times).await {
                Ok(end) if end < self.offsets.end => return Ok(vec![RemotePiece::Skipped(end)]),
                Err(RemoteError::Store(error)) => return Err(error),
                // The plan reports damage.
                _ => {}
            }
        }
        let offsets = self.one_offset_of_each_object(objects).await?;
        let steps = try_join_all(offsets.into_iter().map(|it| self.plan(objects, it))).await?;
        let mut blocks = 0;
        let mut bytes = 0;
        let steps = steps.into_iter().flatten().take_while(|step| {
            let Step::Load(_, entry) = step else { return true };
            blocks += 1;
            bytes += entry.bytes();
            blocks == 1 || blocks <= BLOCKS_AT_ONCE && bytes <= self.bytes_max
        });
        let loads: Vec<_> = steps.map(|step| self.take(objects, step)).collect();
        Ok(try_join_all(loads).await?.into_iter().flatten().collect())
    }

    /// The highest wanted offset of each of the next objects.
    async fn one_offset_of_each_object(
        &self,
        objects: &Objects,
    ) -> Result<Vec<Offset>, StoreError> {
        let mut offsets = vec![self.offsets.end.plus(-1)];
        match objects.find(&self.chain, self.offsets.end.plus(-1)).await {
            Ok(trailer) if !self.keys.is_empty() => {
                let earlier = trailer.entries().rev().skip(1).take_while(|it| it.level == 0);
                let lasts = earlier.map(|entry| entry.last.name.end.plus(-1));
                offsets
                    .extend(lasts.filter(|it| self.offsets.contains(it)).take(OBJECTS_AT_ONCE - 1));
            }
            Err(RemoteError::Store(error)) => return Err(error),
            _ => {}
        }
        Ok(offsets)
    }

    /// The steps for the object with the offset `last`, from there down.
    async fn plan(&self, objects: &Objects, last: Offset) -> Result<Vec<Step>, StoreError> {
        let damaged = |from: Offset| Ok(vec![Step::Known(RemotePiece::Damaged(from.min(last)))]);
        let note = |error: &RemoteError| objects.known_damage().note(self.chain.partition, error);
        let trailer = match objects.find(&self.chain, last).await.inspect_err(note) {
            Ok(trailer) if trailer.blocks.is_empty() => return damaged(trailer.object.name.first),
            Ok(trailer) => trailer,
            Err(RemoteError::Store(error)) => return Err(error),
            Err(RemoteError::Damaged { offsets, .. } | RemoteError::Lost { offsets, .. }) => {
                return damaged(offsets.start);
            }
        };
        let candidates = match self.keys {
            [] => None,
            keys => objects.batches_with_keys(&trailer, keys).await?,
        };
        // The first batch may begin below the object.
        let first = trailer.object.name.first;
        let step = |entry: &BlockEntry| {
            let is_in_block = |base: &Offset| entry.offsets.contains(base.max(&first));
            let may_have_key =
                candidates.as_ref().is_none_or(|bases| bases.iter().any(is_in_block));
            if may_have_key && entry.times.overlaps(self.times) {
                Step::Load(Arc::clone(&trailer), entry.clone())
            } else {
                Step::Known(RemotePiece::Skipped(entry.offsets.start))
            }
        };
        let blocks = trailer.blocks_from(self.offsets.start).iter().rev();
        Ok(blocks.filter(|entry| entry.offsets.start <= last).map(step).collect())
    }

    async fn take(&self, objects: &Objects, step: Step) -> Result<Vec<RemotePiece>, StoreError> {
        match step {
            Step::Known(piece) => Ok(vec![piece]),
            Step::Load(trailer, entry) => match objects.block(&trailer, &entry).await {
                Ok(block) => Ok(self.pieces_of(&block, &entry.offsets)),
                Err(RemoteError::Store(error)) => Err(error),
                Err(error) => {
                    objects.known_damage().note(self.chain.partition, &error);
                    Ok(vec![RemotePiece::Damaged(entry.offsets.start)])
                }
            },
        }
    }

    /// A block has several pieces only if the outcome of a transaction is unknown.
    fn pieces_of(&self, block: &Block, offsets: &Range<Offset>) -> Vec<RemotePiece> {
        let mut pieces = Vec::new();
        let mut from = offsets.start.max(self.offsets.start);
        let bytes_max = usize::MAX;
        let below = offsets.end;
        let isolation = self.isolation;
        while from < offsets.end {
            let read =
                block.read(&BlockRead { from, bytes_max, below, at_least_one: true, isolation });
            let (piece, next) = match read.and_then(thalweg_storage::Read::into_copy) {
                Ok(read) if read.next() > from => {
                    let next = read.next();
                    (RemotePiece::Batches(from, read), next)
                }
                Err(ReadError::Corrupt { next_good, .. }) => {
                    (RemotePiece::Damaged(from), next_good)
                }
                _ => (RemotePiece::Damaged(from), offsets.end),
            };
            pieces.push(piece);
            from = next;
        }
        pieces.reverse();
        pieces
    }
}
