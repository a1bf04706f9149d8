//! Finds the [pending markers](thalweg_storage::object::PendingMarker) of a partition.
//!
//! A log that continues after that object has to write these markers again. The catalog, the copy
//! of the metadata in the store, usually has them. Otherwise they are derived here: a producer's
//! marker is pending if its newest transactional batch is no marker.

use std::collections::BTreeSet;

use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::batch::{BatchHeader, BatchReader};
use thalweg_protocol::{Isolation, Offset, ProducerEpoch, ProducerPair};
use thalweg_storage::ReadError;
use thalweg_storage::object::{BlockRead, PendingMarker};

use super::queries::Objects;
use super::walk::Chain;

/// The most blocks that are read for one partition.
const BLOCKS_MAX: usize = 16;

/// A partition with at most this many offsets is searched also beyond a block without transactions.
const SMALL_OFFSETS_MAX: i64 = 10_000;

impl Objects {
    /// Reads the last blocks, backwards. If that leaves blocks unread, adds the aborts that the
    /// last trailer has, and [`PendingMarker::UNKNOWN_COMMITS`] for all other transactions.
    pub async fn find_pending_markers(
        &self,
        chain: &Chain,
    ) -> Result<Vec<PendingMarker>, ReadError> {
        let mut end = chain.last.name.end;
        let last = end.plus(-1);
        let newest = self.find(chain, last).await.map_err(|error| error.into_read_error(last))?;
        let is_small = end.since(chain.log_start) <= SMALL_OFFSETS_MAX;
        let mut pending = Vec::new();
        let mut seen = BTreeSet::new();
        for _ in 0..BLOCKS_MAX {
            let Some((start, headers)) = self.block_before(chain, end).await else { break };
            for header in headers.iter().rev() {
                let attributes = header.attributes;
                if attributes.is_control() && !header.is_idempotent() {
                    // A seal has ended all earlier producers.
                    return Ok(pending);
                }
                if attributes.is_transactional()
                    && seen.insert(header.producer)
                    && !attributes.is_control()
                {
                    let pair = ProducerPair { id: header.producer, epoch: header.producer_epoch };
                    let outcome = newest.outcome_at_end(pair.id);
                    pending.extend(outcome.map(|marker| PendingMarker { pair, marker }));
                }
            }
            end = start;
            if end <= chain.log_start {
                return Ok(pending);
            }
            if !is_small && !headers.iter().any(|header| header.attributes.is_transactional()) {
                break;
            }
        }
        for id in newest.aborted_at_end().filter(|id| !seen.contains(id)) {
            // The epoch is unknown, and a marker's epoch must not be below that of its batches.
            let pair = ProducerPair { id, epoch: ProducerEpoch::new(i16::MAX) };
            pending.push(PendingMarker { pair, marker: Marker::Abort });
        }
        pending.push(PendingMarker::UNKNOWN_COMMITS);
        Ok(pending)
    }

    /// The first offset and the headers of the block that ends at `end`; `None` if it cannot be
    /// read.
    async fn block_before(&self, chain: &Chain, end: Offset) -> Option<(Offset, Vec<BatchHeader>)> {
        let last = end.plus(-1);
        let start = self.find(chain, last).await.ok()?.blocks_from(last).first()?.offsets.start;
        let headers = self.headers(chain, start.max(chain.log_start), end).await.ok()?;
        Some((start, headers))
    }

    async fn headers(
        &self,
        chain: &Chain,
        from: Offset,
        below: Offset,
    ) -> Result<Vec<BatchHeader>, ReadError> {
        let isolation = Isolation::ReadUncommitted;
        let read = BlockRead { from, bytes_max: usize::MAX, below, at_least_one: true, isolation };
        let bytes = self.read(chain, &read).await?.bytes().to_bytes()?;
        Ok(BatchReader::new(bytes).map_while(Result::ok).map(|batch| batch.header).collect())
    }
}
