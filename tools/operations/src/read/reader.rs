//! A reader of a topic that belongs to no group.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use thalweg_client::{
    Client, ConsumeError, ConsumedRecord, Consumer, ErrorCode, Offset, PartitionIndex, StartAt,
};

use super::bounds::Bounds;
use super::newest::{WhenFull, select};
use super::positions::Positions;
use super::request::{End, ReadRequest, Start};
use crate::wording::FROM_OFFSET;
use crate::{Failure, FailureKind, Reservation, groups, values};

/// Returns the records of a [`ReadRequest`], in order for each partition.
#[derive(Debug)]
pub struct Reader {
    /// The newest records, which precede those of the consumer.
    backlog: VecDeque<ConsumedRecord>,
    /// Held until the backlog is empty.
    memory: Option<Reservation>,
    rest: Rest,
}

#[derive(Debug)]
enum Rest {
    Consumer(Box<Consumer>),
    /// Reading ends at these positions.
    Nothing(Positions),
}

impl Reader {
    /// The `metadata_age_max` for the client of a reader that follows a topic: the time within which it notices a new partition.
    pub const METADATA_AGE_MAX: Duration = Duration::from_secs(3);

    /// Checks the request, and starts to prefetch.
    pub async fn open(client: &Client, request: &ReadRequest) -> Result<Self, Failure> {
        request.check(client).await?;
        let consumer = match &request.start {
            Start::Last(count) => return Self::open_newest(client, request, *count).await,
            Start::At(start) => consumer(client, request, &BTreeMap::new(), *start).await?,
            Start::Resume(positions) => {
                consumer(client, request, &positions.0, StartAt::Earliest).await?
            }
            Start::Group { name, otherwise } => {
                let mut committed = groups::offsets(&client.admin(), name).await?;
                committed.retain(|(topic, _), _| *topic == request.topic);
                let known = committed.into_iter().map(|((_, at), offset)| (at, offset)).collect();
                consumer(client, request, &known, *otherwise).await?
            }
        };
        Ok(Self {
            backlog: VecDeque::new(),
            memory: None,
            rest: Rest::Consumer(Box::new(consumer)),
        })
    }

    async fn open_newest(
        client: &Client,
        request: &ReadRequest,
        count: usize,
    ) -> Result<Self, Failure> {
        let newest = select(client, request, count, WhenFull::Stop).await?;
        if newest.is_cut {
            let limit = values::size(request.newest_bytes_max as u64);
            return Err(Failure::new(
                FailureKind::Conflict,
                format!(
                    "the last {count} records take more than {limit} of memory: read fewer, or {FROM_OFFSET}"
                ),
            ));
        }
        let rest = if request.end == End::Never {
            let consumer = consumer(client, request, &newest.ends.0, StartAt::Earliest).await?;
            Rest::Consumer(Box::new(consumer))
        } else {
            Rest::Nothing(newest.ends)
        };
        Ok(Self { backlog: newest.records.into(), memory: Some(newest.memory), rest })
    }

    /// Waits for the next record; `None` at the end. Cancel-safe. Reading may continue after
    /// [`ConsumeError::Unreachable`].
    pub async fn next(&mut self) -> Option<Result<ConsumedRecord, ConsumeError>> {
        if self.backlog.is_empty() && self.memory.take().is_some() {
            self.backlog.shrink_to_fit();
        }
        match (self.backlog.pop_front(), &mut self.rest) {
            (Some(record), _) => Some(Ok(record)),
            (None, Rest::Consumer(consumer)) => consumer.next().await,
            (None, Rest::Nothing(_)) => None,
        }
    }

    /// The positions from which another reader returns the records that this reader has not returned yet.
    pub fn positions(&self) -> Positions {
        let mut positions = match &self.rest {
            Rest::Consumer(consumer) => {
                Positions(consumer.lag().iter().map(|it| (it.partition, it.position)).collect())
            }
            Rest::Nothing(ends) => ends.clone(),
        };
        // In reverse, so that the first record of each partition wins.
        positions.0.extend(self.backlog.iter().rev().map(|it| (it.partition, it.offset)));
        positions
    }
}

/// A consumer that starts at the `known` offsets, and at `otherwise` in the other partitions.
async fn consumer(
    client: &Client,
    request: &ReadRequest,
    known: &BTreeMap<PartitionIndex, Offset>,
    otherwise: StartAt,
) -> Result<Consumer, Failure> {
    let (topic, builder) = (request.topic.as_str(), request.builder(client));
    if known.is_empty() && !matches!(otherwise, StartAt::Offset(_)) {
        let builder = match request.partition {
            Some(partition) => builder.assign([(topic, partition, otherwise)]),
            None => builder.topic(topic, otherwise),
        };
        return Ok(builder.build().await?);
    }
    let mut starts = BTreeMap::new();
    for (partition, range) in Bounds::find(client, topic, request.partition).await?.ranges {
        let start = match (known.get(&partition), otherwise) {
            // The end is the high watermark: open transactions do not lower it, and a new leader reports it only once it is known.
            (Some(offset), _)
                if *offset > range.end && matches!(request.start, Start::Resume(_)) =>
            {
                return Err(Failure::new(
                    FailureKind::Refused(ErrorCode::OffsetOutOfRange),
                    format!(
                        "cannot resume {topic}:{partition} at offset {offset}: its high watermark is {}; the topic may have \
                         been created again or truncated, so start again without this position",
                        range.end
                    ),
                ));
            }
            // Retention may have deleted the next records.
            (Some(offset), _) => StartAt::Offset(range.start.max(*offset)),
            // One offset stands for all partitions, which may begin after it or end before it.
            (None, StartAt::Offset(offset)) => {
                StartAt::Offset(offset.min(range.end).max(range.start))
            }
            (None, start) => start,
        };
        starts.insert(partition, start);
    }
    if request.end != End::Never || request.partition.is_some() {
        let starts: Vec<_> = starts.into_iter().map(|(at, start)| (topic, at, start)).collect();
        return Ok(builder.assign(starts).build().await?);
    }
    // Only a consumer of the whole topic also reads partitions that are added later.
    let mut consumer = builder.topic(topic, StartAt::Latest).build().await?;
    for lag in consumer.lag() {
        let start = starts.get(&lag.partition).copied().unwrap_or(StartAt::Earliest);
        consumer.seek(topic, lag.partition, start).await?;
    }
    Ok(consumer)
}
