//! Takes the records of a fetch from the cache.

use std::future::poll_fn;
use std::task::{Poll, Waker};

use thalweg_tiering::{Cache, CacheRead, Chain, Purpose};

use crate::partition::{Fetched, Partition, PartitionError};

/// Serves the remote read of `fetched` from the cache. After a cache miss, the read stays pending,
/// and the load wakes `waker`.
pub(crate) fn fill(
    cache: Option<&Cache>,
    partition: &Partition,
    fetched: &mut Fetched,
    purpose: Purpose,
    waker: &Waker,
) -> Result<(), PartitionError> {
    let Some(remote) = fetched.remote() else { return Ok(()) };
    let chain = Chain::of(remote.partition, &remote.head).expect("the head has the offset");
    let request =
        CacheRead { chain, leader_epoch: remote.leader_epoch, read: remote.read, purpose };
    let read = require(cache, partition)?.read(&request, waker);
    if let Some(read) = read.map_err(|error| partition.remote_failed(remote, error))? {
        fetched.fill(read);
    }
    Ok(())
}

/// Like [`fill`], but waits for the load. The caller sets the deadline.
pub(crate) async fn fill_waiting(
    cache: Option<&Cache>,
    partition: &Partition,
    fetched: &mut Fetched,
    purpose: Purpose,
) -> Result<(), PartitionError> {
    poll_fn(|context| match fill(cache, partition, fetched, purpose, context.waker()) {
        Ok(()) if fetched.remote().is_some() => Poll::Pending,
        filled => Poll::Ready(filled),
    })
    .await
}

pub(super) fn require<'a>(
    cache: Option<&'a Cache>,
    partition: &Partition,
) -> Result<&'a Cache, PartitionError> {
    cache.ok_or_else(|| {
        unavailable(partition, "this broker has no tiering.url; set it as on the other brokers")
    })
}

/// A retriable error: the records exist.
pub(super) fn unavailable(partition: &Partition, cause: impl std::fmt::Display) -> PartitionError {
    let reason = format!("the records are in the store, and {cause}");
    PartitionError::Offline { name: partition.to_string(), reason }
}
