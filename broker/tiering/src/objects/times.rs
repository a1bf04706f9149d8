//! Finds records in the store by time, from the lists and one block. Timestamps need not rise.
//!
//! The entries of [trailers and lists](thalweg_storage::object) for blocks and objects have their
//! largest timestamps.
//!
//! The caller provides the blocks: `block_at` returns the block with an offset, which lies within
//! the chain.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use thalweg_protocol::{Isolation, Offset, TimeRange, TimestampMs};
use thalweg_storage::object::{Block, BlockEntry, ListEntry};
use thalweg_storage::{ReadError, TimedOffset};

use super::error::RemoteError;
use super::loader::Loader;
use super::walk::{Chain, Walk};

pub(super) async fn first_at<F: Future<Output = Result<Arc<Block>, ReadError>>>(
    loader: &Loader,
    chain: &Chain,
    time: TimestampMs,
    consumer: Option<Isolation>,
    block_at: impl Fn(Offset) -> F,
) -> Result<Option<TimedOffset>, ReadError> {
    let from = chain.log_start;
    let failed = |error: RemoteError| error.into_read_error(from);
    let mut walk = Walk::new(loader, chain, from).since(time);
    while let Some(object) = walk.next().await.map_err(failed)? {
        let trailer = loader.trailer(chain.partition, object).await.map_err(failed)?;
        for entry in trailer.blocks_from(from) {
            if entry.largest_timestamp < time {
                continue;
            }
            let block = block_at(entry.offsets.start.max(from)).await?;
            if let Some(found) = block.first_at_time(from, time, consumer)? {
                return Ok(Some(found));
            }
        }
    }
    Ok(None)
}

/// The offset below which the next of `offsets` lies that may have a record within `times`, going
/// down from their end. Loads only lists.
pub(super) async fn candidates_end(
    loader: &Loader,
    chain: &Chain,
    offsets: &Range<Offset>,
    times: TimeRange,
) -> Result<Offset, RemoteError> {
    let walk = Walk::new(loader, chain, offsets.start);
    // The newest entry is the last.
    let mut entries = walk.ahead.clone();
    while let Some(entry) = entries.pop() {
        if entry.first >= offsets.end || !entry.times.overlaps(times) {
            continue;
        }
        if entry.level == 0 {
            return Ok(entry.end().min(offsets.end));
        }
        entries.extend(walk.expand(&entry).await?);
    }
    Ok(offsets.start)
}

/// A range of offsets that may have the largest timestamp.
enum Candidate {
    Objects(ListEntry),
    Block(BlockEntry),
    Record(TimedOffset),
}

impl Candidate {
    /// The best candidate sorts last. Candidates never overlap, so their ranks differ.
    fn rank(&self) -> (TimestampMs, Reverse<Offset>) {
        match self {
            Self::Objects(entry) => (entry.largest_timestamp, Reverse(entry.first)),
            Self::Block(entry) => (entry.largest_timestamp, Reverse(entry.offsets.start)),
            Self::Record(record) => (record.timestamp, Reverse(record.offset)),
        }
    }
}

/// Refines the best candidate until it is a record. The time of a range is only a bound, because it
/// may belong to a record below the log start.
pub(super) async fn largest<F: Future<Output = Result<Arc<Block>, ReadError>>>(
    loader: &Loader,
    chain: &Chain,
    block_at: impl Fn(Offset) -> F,
) -> Result<Option<TimedOffset>, ReadError> {
    let from = chain.log_start;
    let failed = |error: RemoteError| error.into_read_error(from);
    let walk = Walk::new(loader, chain, from);
    let ranked = |candidate: Candidate| (candidate.rank(), candidate);
    let mut candidates: BTreeMap<_, _> =
        walk.ahead.iter().copied().map(Candidate::Objects).map(ranked).collect();
    while let Some((_, best)) = candidates.pop_last() {
        match best {
            Candidate::Objects(entry) if entry.level > 0 => {
                let parts = walk.expand(&entry).await.map_err(failed)?;
                candidates.extend(parts.into_iter().map(Candidate::Objects).map(ranked));
            }
            Candidate::Objects(entry) => {
                let trailer = loader.trailer(chain.partition, entry.last).await.map_err(failed)?;
                let blocks = trailer.blocks_from(from).iter().cloned();
                candidates.extend(blocks.map(Candidate::Block).map(ranked));
            }
            Candidate::Block(entry) => {
                let block = block_at(entry.offsets.start.max(from)).await?;
                candidates.extend(block.max_timestamp(from)?.map(Candidate::Record).map(ranked));
            }
            Candidate::Record(record) => return Ok(Some(record)),
        }
    }
    Ok(None)
}
