//! Finds where a range of time ends in a partition.
//!
//! Timestamps need not rise, so records of the range may follow the first record that is too new.
//! A search finds the last of them. The leader's zone maps make it cheap.

use std::ops::Range;
use std::time::Duration;

use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::native::{ApiError, FindRecordsRequest, FindRecordsResponse};
use thalweg_protocol::{ErrorCode, Isolation, Offset, PartitionIndex, TimeRange, TopicName};

use crate::error::AdminError;
use crate::metadata::CachedTopic;
use crate::pool::Lane;
use crate::router::{Route, Router};

/// Large responses must not delay a producer's acknowledgements, and a leader that searches for a
/// second is not suspected of having failed.
pub(crate) const SEARCH_ROUTE: Route =
    Route { lane: Lane::Fetch, wait_max: Duration::from_secs(1) };

/// The offset after the last of `offsets` that may have a record within `times`; `None` if none
/// has.
///
/// Damaged records count, because their times are unknown, and so do those of open and aborted
/// transactions. A leader of release 0.6.0 ignores `times`, so there every record counts.
pub(super) async fn end_of_times(
    router: &Router,
    topic: &TopicName,
    partition: PartitionIndex,
    offsets: Range<Offset>,
    times: TimeRange,
) -> Result<Option<Offset>, AdminError> {
    let operation = format!("find the end of a time in partition {partition} of topic {topic}");
    let mut filter = RecordFilter::new();
    filter.times = times;
    let Range { mut start, mut end } = offsets;
    while start < end {
        let make = |topic: &CachedTopic, leader_epoch| FindRecordsRequest {
            topic: topic.id,
            partition,
            leader_epoch,
            isolation: Isolation::ReadUncommitted,
            start,
            end,
            hits_max: 1,
            bytes_max: u32::MAX,
            filter: filter.clone(),
        };
        let judge = |response| advancing(response, end);
        let response =
            router.ask_leader_over(SEARCH_ROUTE, &operation, topic, partition, make, judge).await?;
        let hits = response.hits.iter().map(|hit| hit.offset.next());
        if let Some(last) = hits.chain(response.damaged.iter().map(|range| range.end)).max() {
            return Ok(Some(last));
        }
        start = response.start;
        end = response.resume;
    }
    Ok(None)
}

/// Refuses a response with which a search would never end.
pub(crate) fn advancing(
    response: FindRecordsResponse,
    end: Offset,
) -> Result<FindRecordsResponse, ApiError> {
    if response.resume <= response.start || response.resume < end {
        return Ok(response);
    }
    let message = format!("a search below offset {end} is to resume at {}", response.resume);
    Err(ApiError::new(ErrorCode::Internal, message))
}
