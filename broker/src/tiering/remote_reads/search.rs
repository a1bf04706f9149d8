//! Loads the records with which a search continues below the local start.

use thalweg_storage::RemotePiece;
use thalweg_tiering::{Cache, Chain, RemoteSearch};

use super::records::{require, unavailable};
use crate::partition::{Partition, PartitionError, Search};

/// The pieces below the end of the search's offsets, which must not be above the local start.
pub(crate) async fn pieces_below(
    cache: Option<&Cache>,
    partition: &Partition,
    search: &Search,
) -> Result<Vec<RemotePiece>, PartitionError> {
    let Some(head) = partition.head() else { return Ok(Vec::new()) };
    let offsets = search.offsets.start.max(head.log_start)..search.offsets.end;
    if offsets.end > head.remote_end {
        // The disk has lost these records before their upload.
        return Ok(vec![RemotePiece::Damaged(head.remote_end)]);
    }
    let Some(chain) = Chain::of(partition.at(), &head).filter(|_| !offsets.is_empty()) else {
        return Ok(Vec::new());
    };
    let key = search.filter.key.as_deref();
    let isolation = search.isolation;
    let remote = RemoteSearch { chain, offsets, key, isolation, bytes_max: search.read_bytes_max };
    let pieces = remote.load(require(cache, partition)?.objects()).await;
    pieces.map_err(|error| unavailable(partition, format!("a request to it has failed: {error}")))
}
