//! Reads one partition batch by batch, from either [`Side`] of a migration.
//!
//! A read skips records that were deleted meanwhile. It repeats transient failures until
//! `RETRY_TIMEOUT` has passed, and responses without progress `ATTEMPTS_MAX` times.

#[cfg(test)]
pub(super) mod in_memory;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use thalweg_client::admin::{BatchPosition, StoredBatches};
use thalweg_client::{Admin, LeaderEpoch, OffsetQuery};
use thalweg_operations::Failure;
use thalweg_protocol::batch::{Batch, BatchReader};
use thalweg_protocol::{BrokerId, Offset, TimestampMs, TopicId, TopicPartition};
use tokio::time::{Instant, sleep};

#[cfg(test)]
use self::in_memory::MemoryLog;
use super::side::Side;
use crate::inventory::of_source;
use crate::mirrors::partition;
use crate::retry::RETRY_TIMEOUT;
use crate::source::{
    Boundary, FetchPosition, Fetcher, Source, SourceErrorKind, SourceLeader, SourceTopic,
};

const READ_BYTES: u32 = 1024 * 1024;
/// The reads in a row that may return no whole batch, and the pause after a failed read.
const ATTEMPTS_MAX: u32 = 40;
const PAUSE: Duration = Duration::from_millis(250);

/// A partition in both clusters.
#[derive(Clone, Debug)]
pub(crate) struct ComparedPartition {
    pub(crate) name: String,
    /// The mirror.
    pub(crate) topic_partition: TopicPartition,
    pub(crate) source_id: Option<TopicId>,
    pub(crate) leader: SourceLeader,
}

impl ComparedPartition {
    /// The partitions of the source's topic, whose counterpart in the target has the id `ours`.
    pub(crate) fn all(theirs: &SourceTopic, ours: TopicId) -> impl Iterator<Item = Self> {
        theirs.partitions.iter().enumerate().map(move |(index, leader)| Self {
            name: theirs.name.clone(),
            topic_partition: TopicPartition::new(ours, partition(index)),
            source_id: theirs.id,
            leader: *leader,
        })
    }
}

impl fmt::Display for ComparedPartition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "topic {}, partition {}", self.name, self.topic_partition.partition)
    }
}

/// A position in the log of one side.
#[derive(Debug)]
pub(crate) struct Cursor {
    side: Side,
    /// The first offset of the range. Rises to the log start if a read finds its records deleted.
    pub(crate) start: Offset,
    pub(crate) end: Offset,
    position: Offset,
    batches: BatchReader,
}

impl Cursor {
    pub(crate) const fn new(side: Side, start: Offset, end: Offset) -> Self {
        Self { side, start, end, position: start, batches: BatchReader::new(Bytes::new()) }
    }
}

enum Loaded {
    Batches(Bytes),
    OutOfRange,
    /// With the reason, for the case that all attempts fail.
    Again(String),
}

/// The logs of both sides.
pub(crate) enum Logs<'a> {
    Clusters(Clusters<'a>),
    /// The logs of one partition, by side.
    #[cfg(test)]
    InMemory(&'a [MemoryLog; 2]),
}

impl<'a> Logs<'a> {
    pub(crate) const fn new(
        admin: &'a Admin,
        source: &'a Source,
        read_bytes: &'a AtomicU64,
    ) -> Self {
        Self::Clusters(Clusters { admin, source, fetchers: BTreeMap::new(), read_bytes })
    }

    pub(crate) async fn start(
        &self,
        side: Side,
        place: &ComparedPartition,
    ) -> Result<Offset, Failure> {
        match self {
            Self::Clusters(clusters) => {
                clusters.offset(side, place, Boundary::Start, OffsetQuery::Earliest).await
            }
            #[cfg(test)]
            Self::InMemory(logs) => Ok(logs[side as usize].start),
        }
    }

    pub(crate) async fn end(
        &self,
        side: Side,
        place: &ComparedPartition,
    ) -> Result<Offset, Failure> {
        match self {
            Self::Clusters(clusters) => {
                clusters.offset(side, place, Boundary::End, OffsetQuery::Latest).await
            }
            #[cfg(test)]
            Self::InMemory(logs) => Ok(logs[side as usize].end()),
        }
    }

    /// The offset below which all records here are older than `time`. `None` if all records are.
    pub(crate) async fn first_since(
        &self,
        place: &ComparedPartition,
        time: TimestampMs,
    ) -> Result<Option<Offset>, Failure> {
        match self {
            Self::Clusters(clusters) => {
                let query = OffsetQuery::AtOrAfter(time);
                let found = clusters
                    .admin
                    .list_offset(&place.name, place.topic_partition.partition, query)
                    .await?;
                Ok((found.offset != Offset::NONE).then_some(found.offset))
            }
            #[cfg(test)]
            Self::InMemory(logs) => Ok(logs[Side::Mirror as usize].first_since(time)),
        }
    }

    /// The first offset that both sides have.
    pub(crate) async fn common_start(&self, place: &ComparedPartition) -> Result<Offset, Failure> {
        Ok(self.start(Side::Source, place).await?.max(self.start(Side::Mirror, place).await?))
    }

    /// The next batch with records below the cursor's end. Its checksum is verified.
    pub(crate) async fn next(
        &mut self,
        place: &mut ComparedPartition,
        cursor: &mut Cursor,
    ) -> Result<Option<Batch>, Failure> {
        let mut attempts = 0;
        let mut failing_since = None;
        while cursor.position < cursor.end {
            let side = cursor.side;
            let offset = cursor.position;
            if let Some(batch) = cursor.batches.next() {
                let batch = batch.and_then(|batch| batch.verify_checksum().map(|()| batch));
                let batch = batch.map_err(|error| unreadable(place, side, offset, &error))?;
                if batch.header.next_offset() > offset {
                    cursor.position = batch.header.next_offset();
                    attempts = 0;
                    if batch.header.record_count > 0 && batch.header.base_offset < cursor.end {
                        return Ok(Some(batch));
                    }
                }
                continue;
            }
            attempts += 1;
            let loaded = match self.load(side, place, offset).await {
                Err(failure) if failure.kind().is_retriable() => Loaded::Again(failure.into_text()),
                loaded => loaded?,
            };
            let cause = match loaded {
                Loaded::Batches(batches) if attempts < ATTEMPTS_MAX => {
                    cursor.batches = BatchReader::new(batches);
                    continue;
                }
                Loaded::Batches(_) => "it returns no whole batch".to_owned(),
                Loaded::Again(cause) => {
                    let has_time =
                        failing_since.get_or_insert_with(Instant::now).elapsed() < RETRY_TIMEOUT;
                    // Time limits these failures, not their number: only the deadline uses up the
                    // attempts.
                    attempts = if has_time { 0 } else { ATTEMPTS_MAX };
                    cause
                }
                Loaded::OutOfRange => {
                    cursor.start = cursor.start.max(self.start(side, place).await?);
                    if cursor.start > offset {
                        cursor.position = cursor.start;
                        attempts = 0;
                        continue;
                    }
                    "its log has become shorter".to_owned()
                }
            };
            if attempts >= ATTEMPTS_MAX {
                return Err(unreadable(place, side, offset, &cause));
            }
            sleep(PAUSE).await;
        }
        Ok(None)
    }

    async fn load(
        &mut self,
        side: Side,
        place: &mut ComparedPartition,
        offset: Offset,
    ) -> Result<Loaded, Failure> {
        match self {
            Self::Clusters(clusters) => {
                let loaded = clusters.load(side, place, offset).await?;
                if let Loaded::Batches(batches) = &loaded {
                    clusters.read_bytes.fetch_add(batches.len() as u64, Ordering::Relaxed);
                }
                Ok(loaded)
            }
            #[cfg(test)]
            Self::InMemory(logs) => {
                let log = &logs[side as usize];
                if log.is_damaged {
                    return Err(unreadable(place, side, offset, &"it is damaged"));
                }
                Ok(log.read(offset).map_or(Loaded::OutOfRange, Loaded::Batches))
            }
        }
    }
}

/// The connections through which [`Logs`] reads.
pub(crate) struct Clusters<'a> {
    admin: &'a Admin,
    source: &'a Source,
    fetchers: BTreeMap<BrokerId, Fetcher>,
    read_bytes: &'a AtomicU64,
}

impl Clusters<'_> {
    async fn offset(
        &self,
        side: Side,
        place: &ComparedPartition,
        theirs: Boundary,
        ours: OffsetQuery,
    ) -> Result<Offset, Failure> {
        if side == Side::Mirror {
            return Ok(self
                .admin
                .list_offset(&place.name, place.topic_partition.partition, ours)
                .await?
                .offset);
        }
        let found = self.source.offset(&place.name, place.topic_partition.partition, theirs).await;
        found.map_err(|error| of_source(&error))
    }

    async fn load(
        &mut self,
        side: Side,
        place: &mut ComparedPartition,
        offset: Offset,
    ) -> Result<Loaded, Failure> {
        if side == Side::Source {
            return self.fetch(place, offset).await;
        }
        let TopicPartition { topic, partition } = place.topic_partition;
        let from = BatchPosition { topic, partition, offset, last_epoch: LeaderEpoch::UNCHECKED };
        match self.admin.read_batches(&place.name, from, READ_BYTES).await? {
            StoredBatches::Read(batches) => Ok(Loaded::Batches(batches)),
            StoredBatches::Gone => Ok(Loaded::OutOfRange),
            StoredBatches::Damaged { .. } => Err(unreadable(place, side, offset, &"it is damaged")),
        }
    }

    async fn fetch(
        &mut self,
        place: &mut ComparedPartition,
        offset: Offset,
    ) -> Result<Loaded, Failure> {
        let mut cause = "the partition has no leader".to_owned();
        if let Some(leader) = place.leader.broker {
            let position = FetchPosition {
                topic: place.name.clone(),
                topic_id: place.source_id,
                partition: place.topic_partition.partition,
                leader_epoch: place.leader.epoch,
                offset,
            };
            let fetcher =
                self.fetchers.entry(leader).or_insert_with(|| self.source.fetcher(leader));
            match fetcher.fetch_one(position, PAUSE, READ_BYTES as usize).await {
                Ok(fetched) => return Ok(Loaded::Batches(fetched.batches)),
                Err(error) if error.kind == SourceErrorKind::OutOfRange => {
                    return Ok(Loaded::OutOfRange);
                }
                Err(error)
                    if error.is_retriable() || error.kind == SourceErrorKind::UnknownTopic =>
                {
                    cause = error.to_string();
                }
                Err(error) => return Err(unreadable(place, Side::Source, offset, &error)),
            }
        }
        let topics = self.source.topics_named(std::slice::from_ref(&place.name)).await;
        let topic = topics.into_iter().flatten().flatten().next();
        let index = usize::try_from(place.topic_partition.partition.get()).unwrap_or(usize::MAX);
        place.leader =
            topic.and_then(|topic| topic.partitions.get(index).copied()).unwrap_or(place.leader);
        Ok(Loaded::Again(cause))
    }
}

pub(crate) fn unreadable(
    place: &ComparedPartition,
    side: Side,
    offset: Offset,
    cause: &dyn fmt::Display,
) -> Failure {
    let side = if side == Side::Source { "source" } else { "mirror" };
    Failure::failed(format!("{place}: cannot read offset {offset} of the {side}: {cause}"))
}
