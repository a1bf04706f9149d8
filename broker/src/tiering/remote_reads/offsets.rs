//! Finds offsets among the records in the store.

use std::task::Waker;
use std::time::Duration;

use thalweg_protocol::batch::{AbortFilter, BatchHeader};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset};
use thalweg_storage::object::BlockRead;
use thalweg_tiering::{Cache, CacheRead, Chain, Purpose};
use tokio::time::{Instant, timeout_at};

use super::records::{require, unavailable};
use crate::partition::{Found, OffsetQuery, Partition, PartitionError};

/// The time for the lookups of one request. Later responses of its connection wait, too.
const LOOKUP_MAX: Duration = Duration::from_secs(10);

/// The most batches in the store that [`records_end`] examines.
const TRAILING_BATCHES_MAX: usize = 64;

/// The answer to a query by time, of which `local` is the answer from the disk. `began` is the time
/// of the request.
pub(crate) async fn find_offset(
    cache: Option<&Cache>,
    partition: &Partition,
    (query, isolation): (OffsetQuery, Isolation),
    local: Found,
    began: Instant,
) -> Result<Found, PartitionError> {
    let (time, consumer) = match query {
        OffsetQuery::AtOrAfter(time) => (time, None),
        OffsetQuery::RecordAtOrAfter(time) => (time, Some(isolation)),
        OffsetQuery::MaxTimestamp => (local.timestamp, None),
        _ => return Ok(local),
    };
    let local_start = partition.reader().local_start();
    let is_needed = |log_start| log_start < local_start || partition.is_damaged();
    let head = partition.head().filter(|head| time <= head.newest && is_needed(head.log_start));
    let Some(chain) = head.and_then(|head| Chain::of(partition.at(), &head)) else {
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
    let late =
        |_| unavailable(partition, format!("it has not answered in {LOOKUP_MAX:?}; try again"));
    let remote = timeout_at(began + LOOKUP_MAX, lookup).await.map_err(late)?;
    let remote =
        remote.map_err(|error| PartitionError::Read { name: partition.to_string(), error })?;
    // The store has the older records, so it wins among equals.
    Ok(remote.filter(|found| found.timestamp >= time).map_or(local, Found::from))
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
    let (Some(cache), true) = (cache, reader.may_have_markers() && end <= reader.local_start())
    else {
        return end;
    };
    let chain = partition.head().and_then(|head| Chain::of(partition.at(), &head));
    let (Some(chain), Ok(leader_epoch)) = (chain, partition.check_leads(LeaderEpoch::UNCHECKED))
    else {
        return end;
    };
    for _ in 0..TRAILING_BATCHES_MAX {
        let from = end.plus(-1);
        let isolation = Isolation::ReadCommitted;
        let read = BlockRead { from, bytes_max: 0, below: end, at_least_one: true, isolation };
        let request = CacheRead { chain, leader_epoch, read, purpose: Purpose::Consumer };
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
