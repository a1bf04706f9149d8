//! A reader of a topic that belongs to no group.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::{
    Client, ConsumeError, ConsumedRecord, Consumer, ConsumerBuilder, PartitionIndex,
    PartitionRange, StartAt,
};
use tokio::time::timeout;

use super::gap::Gap;
use super::page::{Tolerance, select};
use super::positions::Positions;
use super::request::{End, ReadRequest, Start};
use super::selection::Direction;
use crate::remedy::FROM_OFFSET;
use crate::topics::TopicLookup;
use crate::{Failure, FailureKind, Reservation, values};

/// The wait for the ends of the logs, for a reader that can begin without them.
const ENDS_WAIT_MAX: Duration = Duration::from_secs(1);

/// The bytes that a page fetches from a partition at a time, for each of its records and at least.
/// Larger records take more fetches, and a broker always sends whole batches.
const PAGE_BYTES_PER_RECORD: usize = 1024;
const PAGE_BYTES_MIN: usize = 16 * 1024;

/// Returns the records of a [`ReadRequest`], in order for each partition.
#[derive(Debug)]
pub struct RangeReader {
    /// The newest records, which precede those of the consumer.
    backlog: VecDeque<ConsumedRecord>,
    /// Held until the backlog is empty.
    memory: Option<Reservation>,
    rest: Rest,
    gaps: Vec<Gap>,
    /// The ranges of a reader without an end. Their times apply only to the records that the logs
    /// had at its start: it returns every record that arrives later.
    followed: BTreeMap<PartitionIndex, PartitionRange>,
    /// Reads on after the consumer of a page, which is needed only if offsets have no records.
    continuation: Option<ConsumerBuilder>,
}

#[derive(Debug)]
enum Rest {
    Consumer(Box<Consumer>),
    /// Reading ends at these positions.
    Nothing(Positions),
}

impl RangeReader {
    /// The `metadata_age_max` for the client of a reader that follows a topic: the time within
    /// which it notices a new partition.
    pub const METADATA_AGE_MAX: Duration = Duration::from_secs(3);

    /// Checks the request, and starts to prefetch.
    pub fn open<'a>(
        client: &'a Client,
        request: &'a ReadRequest,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            request.check(client).await?;
            let ranges = if follows_from_earliest(request) {
                // The ends only name the gaps here. A leader without a controller withholds them,
                // but still serves its records.
                let ranges = timeout(ENDS_WAIT_MAX, request.ranges(client)).await;
                ranges.ok().and_then(Result::ok).unwrap_or_default()
            } else {
                request.ranges(client).await?
            };
            if let Start::Last(count) = request.start {
                return Self::open_newest(client, request, &ranges, count).await;
            }
            let rest = Rest::Consumer(Box::new(consumer(client, request, &ranges).await?));
            let gaps = Gap::in_ranges(&ranges);
            let followed = ranges.into_iter().filter(|_| request.end == End::Never);
            let followed = followed.map(|range| (range.partition, range)).collect();
            Ok(Self {
                backlog: VecDeque::new(),
                memory: None,
                rest,
                gaps,
                followed,
                continuation: None,
            })
        })
    }

    /// Like [`Self::open`], for a request with an end whose caller takes at most `count` records.
    /// It prefetches at most `count` offsets of each partition, and leaves no request waiting at a
    /// broker.
    pub fn open_page<'a>(
        topics: &'a TopicLookup,
        request: &'a ReadRequest,
        count: u32,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            assert_ne!(request.end, End::Never, "a page has an end");
            let client = topics.client();
            let mut page = request.checked_ranges(topics).await?;
            if let Start::Last(count) = request.start {
                return Self::open_newest(client, request, &page, count).await;
            }
            let gaps = Gap::in_ranges(&page);
            let mut later = page.clone();
            for (first, later) in page.iter_mut().zip(&mut later) {
                first.stop_before(first.offsets.start.plus(count.into()));
                later.start_at(first.offsets.end);
            }
            let has_later = later.iter().any(|range| !range.offsets.is_empty());
            let bytes = PAGE_BYTES_PER_RECORD.saturating_mul(count as usize).max(PAGE_BYTES_MIN);
            let bytes = request.prefetch_bytes_max.map_or(bytes, |max| max.min(bytes));
            let first = request.builder(client).partition_bytes_max(bytes).ranges(&page);
            Ok(Self {
                backlog: VecDeque::new(),
                memory: None,
                rest: Rest::Consumer(Box::new(first.build().await?)),
                gaps,
                followed: BTreeMap::new(),
                continuation: has_later.then(|| request.builder(client).ranges(&later)),
            })
        })
    }

    async fn open_newest(
        client: &Client,
        request: &ReadRequest,
        ranges: &[PartitionRange],
        count: usize,
    ) -> Result<Self, Failure> {
        let newest =
            select(client, request, ranges, Direction::Older, count, Tolerance::None).await?;
        if newest.is_cut {
            let limit = values::size(request.newest_bytes_max as u64);
            return Err(Failure::new(
                FailureKind::Conflict,
                FROM_OFFSET.after(&format!(
                    "the last {count} records take more than {limit} of memory: read fewer, or "
                )),
            ));
        }
        let rest = if request.end == End::Never {
            let mut later = ranges.to_vec();
            for range in &mut later {
                range.start_at(range.offsets.end);
            }
            Rest::Consumer(Box::new(consumer(client, request, &later).await?))
        } else {
            Rest::Nothing(newest.ends)
        };
        let backlog = newest.records.into();
        let memory = Some(newest.memory);
        Ok(Self {
            backlog,
            memory,
            rest,
            gaps: newest.gaps,
            followed: BTreeMap::new(),
            continuation: None,
        })
    }

    /// The requested offsets that could not be read when the reader was opened. A reader that
    /// follows the topic gets the records behind an open transaction later. Damage is an error of
    /// [`Self::next`].
    pub fn gaps(&self) -> &[Gap] {
        &self.gaps
    }

    /// Waits for the next record; `None` at the end. Cancel-safe. Reading may continue after
    /// [`ConsumeError::Unreachable`].
    pub async fn next(&mut self) -> Option<Result<ConsumedRecord, ConsumeError>> {
        if self.backlog.is_empty() && self.memory.take().is_some() {
            self.backlog.shrink_to_fit();
        }
        match (self.backlog.pop_front(), &mut self.rest) {
            (Some(record), _) => Some(Ok(record)),
            (None, Rest::Consumer(consumer)) => loop {
                let next = consumer.next().await;
                if let (None, Some(continuation)) = (&next, &self.continuation) {
                    match Box::pin(continuation.clone().build()).await {
                        Ok(later) => **consumer = later,
                        Err(error) => return Some(Err(error)),
                    }
                    self.continuation = None;
                    continue;
                }
                let Some(Ok(record)) = &next else { return next };
                let is_too_old = |range: &PartitionRange| {
                    record.offset < range.log.end && !range.contains_time(record.timestamp)
                };
                if !self.followed.get(&record.partition).is_some_and(is_too_old) {
                    return next;
                }
            },
            (None, Rest::Nothing(_)) => None,
        }
    }

    /// The positions from which another reader returns the records that this reader has not
    /// returned yet.
    pub fn positions(&self) -> Positions {
        let mut positions = match &self.rest {
            Rest::Consumer(consumer) => {
                Positions(consumer.lag().iter().map(|lag| (lag.partition, lag.position)).collect())
            }
            Rest::Nothing(ends) => ends.clone(),
        };
        // In reverse, so that the first record of each partition wins.
        positions
            .0
            .extend(self.backlog.iter().rev().map(|record| (record.partition, record.offset)));
        positions
    }
}

const fn follows_from_earliest(request: &ReadRequest) -> bool {
    matches!((&request.start, request.end), (Start::At(StartAt::Earliest), End::Never))
}

/// A consumer of the ranges, which goes on beyond their ends if the request has no end.
async fn consumer(
    client: &Client,
    request: &ReadRequest,
    ranges: &[PartitionRange],
) -> Result<Consumer, Failure> {
    let topic = request.topic.as_str();
    let builder = request.builder(client);
    if request.end != End::Never {
        return Ok(builder.ranges(ranges).build().await?);
    }
    if follows_from_earliest(request) {
        let builder = match request.partition {
            Some(partition) => builder.assign([(topic, partition, StartAt::Earliest)]),
            None => builder.topic(topic, StartAt::Earliest),
        };
        return Ok(builder.build().await?);
    }
    let start = |range: &PartitionRange| StartAt::Offset(range.offsets.start);
    if request.partition.is_some() {
        let starts = ranges.iter().map(|range| (topic, range.partition, start(range)));
        return Ok(builder.assign(starts).build().await?);
    }
    // Only a consumer of the whole topic also reads partitions that are added later.
    let mut consumer = builder.topic(topic, StartAt::Latest).build().await?;
    let starts: BTreeMap<_, _> =
        ranges.iter().map(|range| (range.partition, start(range))).collect();
    for lag in consumer.lag() {
        let start = starts.get(&lag.partition).copied().unwrap_or(StartAt::Earliest);
        consumer.seek(topic, lag.partition, start).await?;
    }
    Ok(consumer)
}
