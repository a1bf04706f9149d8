//! Finds the markers that lie beyond the last object, for a catalog that does not have them.

use std::collections::BTreeSet;

use thalweg_protocol::batch::{BatchHeader, BatchReader};
use thalweg_protocol::{Isolation, Offset, ProducerPair};
use thalweg_storage::ReadError;
use thalweg_storage::object::{BlockRead, PendingMarker};

use super::queries::Objects;
use super::walk::Chain;

/// The most blocks that are read for one partition.
const BLOCKS_MAX: usize = 16;

impl Objects {
    /// Reads the last blocks, backwards, until a block has no part of a transaction. Misses a transaction whose last batch
    /// lies before those blocks.
    pub async fn find_pending_markers(
        &self,
        chain: &Chain,
    ) -> Result<Vec<PendingMarker>, ReadError> {
        let mut pending = Vec::new();
        let mut seen = BTreeSet::new();
        let mut end = chain.last.name.end;
        for _ in 0..BLOCKS_MAX {
            let last = end.plus(-1);
            let trailer =
                self.find(chain, last).await.map_err(|error| error.into_read_error(last))?;
            let Some(entry) = trailer.blocks_from(last).first() else { break };
            let headers =
                self.headers(chain, entry.offsets.start.max(chain.log_start), end).await?;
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
                    pending.extend(
                        trailer
                            .outcome_at_end(pair.id)
                            .map(|marker| PendingMarker { pair, marker }),
                    );
                }
            }
            end = entry.offsets.start;
            if end <= chain.log_start || !headers.iter().any(|it| it.attributes.is_transactional())
            {
                break;
            }
        }
        Ok(pending)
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
