//! Continues in the store where a read of a tiered partition ends on the disk: for records, offsets
//! by time, and searches.
//!
//! ```text
//!     0             40              80
//!     ^ log start   ^ local start   ^ remote end
//!     |-- store ----|-- disk, or the store after local damage --|
//! ```
//!
//! The disk begins at the local start. The records before it are in the
//! [chain](thalweg_tiering::Chain) of the partition's [head](thalweg_storage::Head).
//!
//! Each read tries the disk first and takes the head afterwards. Local retention deletes only
//! records that the head has, so a read that loses a race with that deletion finds its records in
//! the store. Never waits in the read pool.
//!
//! 1. A fetch reads the disk first. If the offset is below the local start, or is damaged below the
//!    remote end, `broker/partition/src/driver/partition/read.rs` takes the head, and the result
//!    names a remote read. Only the head decides that an offset is out of range. A follower sends
//!    the consumer to the leader.
//! 2. [`fill`] asks the cache (`broker/tiering/src/cache/driver.rs`). A hit gives batches of
//!    one block, with the aborted transactions of the same object.
//! 3. A miss gives no records, and starts a load that outlives the request. The other partitions
//!    are served meanwhile. A fetch without any records waits up to 500 ms for the load, even if it
//!    asked for less.
//! 4. A reader that finishes a block starts the read-ahead, which doubles up to six requests of 8
//!    MiB or half of the cache. It also loads the trailer of the next object.
//! 5. A damaged or missing block gives `Corrupt` with the next good offset. A store that keeps
//!    failing gives the retriable `StorageOffline`.
//!
//! Other readers use the store as follows:
//!
//! - offsets by time: [`find_offset`] searches the lists and one block of the cache after the disk,
//!   unless all objects are older than the time. It waits up to 10 s.
//! - search: Below the local start, each request reads the key indexes of up to 16 objects, and up
//!   to 8 blocks (`broker/tiering/src/objects/search.rs`). It does not use the cache of blocks.
//! - lag: The age of a remote record is that of the newest record in its block. It is unknown until
//!   the trailer is loaded.
//! - queues: A read waits 100 ms for its block. Then the records on the disk are served, until the
//!   block is loaded. After an unclean election, an open compares the epochs of the scanned batches
//!   in the store (`broker/queues/src/epochs.rs`), backwards in steps that double and halve.
//!
//! The table of leader epochs begins at the local start. So the end of an older epoch from before
//! an unclean election is searched in the store: see [`check_history`] and [`stored_epoch_end`].

use std::future::poll_fn;
use std::task::{Poll, Waker};
use std::time::Duration;

use thalweg_partition::{
    Fetched, OffsetQuery, Partition, PartitionError, ReadRequest, SearchSlice, TimestampOffset,
};
use thalweg_protocol::batch::{AbortFilter, BatchHeader};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset};
use thalweg_storage::object::BlockRead;
use thalweg_storage::{EpochEnd, RemotePiece};
use thalweg_tiering::{Cache, CacheRead, CacheUser, Chain, RemoteSearch};
use tokio::time::{Instant, timeout_at};

/// The time for the lookups of one request. Later responses of its connection wait, too.
const LOOKUP_MAX: Duration = Duration::from_secs(10);

/// The most batches in the store that [`records_end`] examines.
const TRAILING_BATCHES_MAX: usize = 64;

/// Serves the remote read of `fetched` from the cache. After a cache miss, the read stays pending,
/// and the load wakes `waker`.
pub(crate) fn fill(
    cache: Option<&Cache>,
    partition: &Partition,
    fetched: &mut Fetched,
    purpose: CacheUser,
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
    purpose: CacheUser,
) -> Result<(), PartitionError> {
    poll_fn(|context| match fill(cache, partition, fetched, purpose, context.waker()) {
        Ok(()) if fetched.remote().is_some() => Poll::Pending,
        filled => Poll::Ready(filled),
    })
    .await
}

/// Fails if the store shows that the reader's last record was truncated. Returns false while the
/// search runs, whose end wakes the waker.
pub(crate) fn check_history(
    cache: Option<&Cache>,
    partition: &Partition,
    request: &ReadRequest,
    waker: impl FnOnce() -> Waker,
) -> Result<bool, PartitionError> {
    let ReadRequest { last_epoch, leader_epoch, offset, .. } = *request;
    match poll_epoch_end(cache, partition, last_epoch, leader_epoch, waker)? {
        Poll::Ready(Some(EpochEnd { epoch, end })) if epoch < last_epoch || end < offset => {
            Err(PartitionError::Truncated { name: partition.to_string(), epoch, end })
        }
        found => Ok(found.is_ready()),
    }
}

/// The end of the epoch `wanted`; `None` if the answer from the disk holds. `began` is the time of
/// the request.
pub(crate) async fn stored_epoch_end(
    cache: Option<&Cache>,
    partition: &Partition,
    wanted: LeaderEpoch,
    began: Instant,
) -> Result<Option<EpochEnd>, PartitionError> {
    let search = poll_fn(|context| {
        poll_epoch_end(cache, partition, wanted, LeaderEpoch::UNCHECKED, || context.waker().clone())
    });
    let found = timeout_at(began + LOOKUP_MAX, search).await.map_err(|_| late(partition))?;
    partition.check_leads(LeaderEpoch::UNCHECKED)?;
    found
}

/// Gives `None` if the disk has the answer, or if this replica does not lead in `leader_epoch`.
fn poll_epoch_end(
    cache: Option<&Cache>,
    partition: &Partition,
    wanted: LeaderEpoch,
    leader_epoch: LeaderEpoch,
    waker: impl FnOnce() -> Waker,
) -> Poll<Result<Option<EpochEnd>, PartitionError>> {
    if let Some(head) = partition.head_with_end_of(wanted)
        && let Some(chain) = Chain::of(partition.topic_partition(), &head)
        && let Ok(current) = partition.check_leads(leader_epoch)
    {
        let found = require(cache, partition)?.poll_epoch_end(&chain, current, wanted, &waker());
        return found.map_ok(Some).map_err(|error| {
            unavailable(partition, format!("a request to it has failed: {error}"))
        });
    }
    Poll::Ready(Ok(None))
}

fn late(partition: &Partition) -> PartitionError {
    unavailable(partition, format!("it has not answered in {LOOKUP_MAX:?}; try again"))
}

fn require<'a>(
    cache: Option<&'a Cache>,
    partition: &Partition,
) -> Result<&'a Cache, PartitionError> {
    cache.ok_or_else(|| {
        unavailable(partition, "this broker has no tiering.url; set it as on the other brokers")
    })
}

/// A retriable error: the records exist.
fn unavailable(partition: &Partition, cause: impl std::fmt::Display) -> PartitionError {
    let reason = format!("the records are in the store, and {cause}");
    PartitionError::Offline { name: partition.to_string(), reason }
}

/// The answer to a query by time, of which `local` is the answer from the disk. `began` is the time
/// of the request.
pub(crate) async fn find_offset(
    cache: Option<&Cache>,
    partition: &Partition,
    query: OffsetQuery,
    isolation: Isolation,
    local: TimestampOffset,
    began: Instant,
) -> Result<TimestampOffset, PartitionError> {
    let (time, consumer) = match query {
        OffsetQuery::AtOrAfter(time) => (time, None),
        OffsetQuery::RecordAtOrAfter(time) => (time, Some(isolation)),
        OffsetQuery::MaxTimestamp => (local.timestamp, None),
        _ => return Ok(local),
    };
    let local_start = partition.reader().local_start();
    let is_needed = |log_start| log_start < local_start || partition.is_damaged();
    let head = partition.head().filter(|head| time <= head.newest && is_needed(head.log_start));
    let Some(chain) = head.and_then(|head| Chain::of(partition.topic_partition(), &head)) else {
        return Ok(local);
    };
    let leader_epoch = partition.check_leads(LeaderEpoch::UNCHECKED)?;
    let cache = require(cache, partition)?;
    let lookup = async {
        if query == OffsetQuery::MaxTimestamp {
            cache.max_timestamp(&chain, leader_epoch).await
        } else {
            cache.offset_at_time(&chain, leader_epoch, time, consumer).await
        }
    };
    let remote = timeout_at(began + LOOKUP_MAX, lookup).await.map_err(|_| late(partition))?;
    let remote =
        remote.map_err(|error| PartitionError::Read { name: partition.to_string(), error })?;
    // The store has the older records, so it wins among equals.
    Ok(remote.filter(|found| found.timestamp >= time).map_or(local, TimestampOffset::from))
}

/// Like [`Partition::records_end`], but also passes the markers and aborted records just below the
/// local start. They count as records until their block is loaded. May block on the disk, but never
/// waits for the store.
pub(crate) fn records_end(
    cache: Option<&Cache>,
    partition: &Partition,
    readable_end: Offset,
) -> Offset {
    let mut end = partition.records_end(readable_end);
    let reader = partition.reader();
    let (Some(cache), true) =
        (cache, partition.may_end_without_records() && end <= reader.local_start())
    else {
        return end;
    };
    let chain = partition.head().and_then(|head| Chain::of(partition.topic_partition(), &head));
    let (Some(chain), Ok(leader_epoch)) = (chain, partition.check_leads(LeaderEpoch::UNCHECKED))
    else {
        return end;
    };
    for _ in 0..TRAILING_BATCHES_MAX {
        let from = end.plus(-1);
        let isolation = Isolation::ReadCommitted;
        let read = BlockRead { from, bytes_max: 0, below: end, at_least_one: true, isolation };
        let request = CacheRead { chain, leader_epoch, read, purpose: CacheUser::Consumer };
        let Ok(Some(read)) = cache.read(&request, Waker::noop()) else { break };
        let header = read.bytes().to_bytes().ok().and_then(|it| BatchHeader::decode(&it).ok());
        let mut filter = AbortFilter::new(read.aborted().iter().copied());
        match header {
            Some(last) if last.record_count == 0 || !filter.admits(&last) => {
                end = last.base_offset.max(chain.log_start);
            }
            _ => break,
        }
    }
    end
}

/// The pieces below the end of the search's offsets, which must not be above the local start.
pub(crate) async fn pieces_below(
    cache: Option<&Cache>,
    partition: &Partition,
    search: &SearchSlice,
) -> Result<Vec<RemotePiece>, PartitionError> {
    let Some(head) = partition.head() else { return Ok(Vec::new()) };
    let offsets = search.offsets.start.max(head.log_start)..search.offsets.end;
    if offsets.end > head.remote_end {
        // The disk has lost these records before their upload.
        return Ok(vec![RemotePiece::Damaged(head.remote_end)]);
    }
    let Some(chain) = Chain::of(partition.topic_partition(), &head).filter(|_| !offsets.is_empty())
    else {
        return Ok(Vec::new());
    };
    let keys = search.filter.indexed_keys();
    let isolation = search.isolation;
    let times = search.filter.times;
    let bytes_max = search.read_bytes_max;
    let remote = RemoteSearch { chain, offsets, keys, times, isolation, bytes_max };
    let pieces = remote.load(require(cache, partition)?.objects()).await;
    pieces.map_err(|error| unavailable(partition, format!("a request to it has failed: {error}")))
}
