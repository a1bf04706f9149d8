//! The description of the records to read, its check against the topic, and its offsets.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::{
    Client, ConsumerBuilder, DescribedPartition, ErrorCode, Isolation, Offset, PartitionIndex,
    PartitionRange, StartAt,
};
use thalweg_protocol::TimeRange;

use super::positions::Positions;
use crate::topics::TopicLookup;
use crate::{Failure, FailureKind, MemoryBudget, groups};

/// If an offset that the log does not have is at least this large, the user probably meant a time:
/// as seconds since 1970 it would be in 2001 or later.
const TIME_MIN: i64 = 1_000_000_000;

/// A partition, with its offsets from the log start to the high watermark.
type LogOffsets = (PartitionIndex, RangeInclusive<Offset>);

/// The records to read.
#[derive(Clone, Debug)]
pub struct ReadRequest {
    pub topic: String,
    /// `None` for all partitions.
    pub partition: Option<i32>,
    pub start: Start,
    pub end: End,
    pub isolation: Isolation,
    /// How long a read with an end waits for the open transactions that hold back its records.
    pub transaction_wait: Duration,
    /// Leaves out the records of other times, in addition to a start and an end that are times.
    pub times: TimeRange,
    /// The rack whose replicas are read instead of the leaders.
    pub rack: Option<String>,
    /// `None` for the consumer's default.
    pub prefetch_bytes_max: Option<usize>,
    /// The memory for the newest records, which are collected before the first is returned.
    pub newest_bytes_max: usize,
    /// The memory for the newest records of this and other requests together.
    pub newest_budget: MemoryBudget,
}

/// The first records to read.
#[derive(Clone, Debug)]
pub enum Start {
    /// This position in each partition.
    At(StartAt),
    /// This number of the newest records, ordered by timestamp.
    Last(usize),
    /// The committed offsets of a group, and `otherwise` in partitions without a committed offset.
    Group { name: String, otherwise: StartAt },
    /// The positions of an earlier reader. Partitions that it did not know are read from their
    /// beginning.
    Resume(Positions),
}

/// The end of reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The end that each partition has when reading starts.
    Now,
    /// This position in each partition, but not beyond [`Self::Now`]. A time selects all older
    /// records, wherever they are in the log.
    Before(StartAt),
    Never,
}

/// Isolation levels, with the names that Kafka's tools have for them.
#[derive(Clone, Copy, Debug, Default, Deserialize, JsonSchema, clap::ValueEnum)]
pub enum IsolationName {
    /// No aborted records; the log ends where its oldest open transaction begins
    #[value(name = "read_committed", aliases = ["committed", "read-committed"])]
    #[serde(rename = "read_committed")]
    #[default]
    Committed,
    /// All records, also those of open and aborted transactions
    #[value(name = "read_uncommitted", aliases = ["uncommitted", "read-uncommitted"])]
    #[serde(rename = "read_uncommitted")]
    Uncommitted,
}

impl From<IsolationName> for Isolation {
    fn from(name: IsolationName) -> Self {
        match name {
            IsolationName::Committed => Self::ReadCommitted,
            IsolationName::Uncommitted => Self::ReadUncommitted,
        }
    }
}

impl ReadRequest {
    /// All committed records of a topic, with memory limits that suit a server with many readers.
    pub fn new(topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            partition: None,
            start: Start::At(StartAt::Earliest),
            end: End::Now,
            isolation: Isolation::ReadCommitted,
            transaction_wait: Duration::ZERO,
            times: TimeRange::ALL,
            rack: None,
            prefetch_bytes_max: Some(1024 * 1024),
            newest_bytes_max: 16 * 1024 * 1024,
            newest_budget: MemoryBudget::default(),
        }
    }

    /// The offsets to read in each partition, as of now.
    pub fn ranges<'a>(
        &'a self,
        client: &'a Client,
    ) -> BoxFuture<'a, Result<Vec<PartitionRange>, Failure>> {
        Box::pin(async move {
            // Do not wait for other partitions, which may have no leader.
            let partitions = if let Some(partition) = self.partition {
                vec![PartitionIndex::new(partition)]
            } else {
                let described = client.admin().describe_topic_metadata(&self.topic).await?;
                described.partitions.into_iter().map(|it| it.partition).collect()
            };
            self.ranges_in(client, &partitions).await
        })
    }

    /// [`Self::check`] and [`Self::ranges`], with no request for the description of a known topic.
    pub(super) async fn checked_ranges(
        &self,
        topics: &TopicLookup,
    ) -> Result<Vec<PartitionRange>, Failure> {
        let topic = match topics.known(&self.topic) {
            Some(topic) => topic,
            None => topics.describe(&self.topic).await?,
        };
        let mut partitions: Vec<_> = topic.partitions.iter().map(|it| it.partition).collect();
        if let Some(chosen) = self.partition {
            partitions.retain(|partition| partition.get() == chosen);
            if partitions.is_empty() {
                return Err(Failure::no_partition(&self.topic, chosen, topic.partitions.len()));
            }
        }
        let ranges = self.ranges_in(topics.client(), &partitions).await?;
        let logs: Vec<_> =
            ranges.iter().map(|it| (it.partition, it.log.start..=it.log.end)).collect();
        self.check_offsets(&logs)?;
        Ok(ranges)
    }

    fn ranges_in<'a>(
        &'a self,
        client: &'a Client,
        partitions: &'a [PartitionIndex],
    ) -> BoxFuture<'a, Result<Vec<PartitionRange>, Failure>> {
        Box::pin(async move {
            let admin = client.admin();
            let topic = &self.topic;
            let (from, positions) = match &self.start {
                Start::At(start) => (*start, BTreeMap::new()),
                Start::Last(_) => (StartAt::Earliest, BTreeMap::new()),
                Start::Resume(positions) => (StartAt::Earliest, positions.0.clone()),
                Start::Group { name, otherwise } => {
                    let mut committed = groups::offsets(&admin, name).await?;
                    committed.retain(|(name, _), _| name == topic);
                    (
                        *otherwise,
                        committed.into_iter().map(|((_, at), offset)| (at, offset)).collect(),
                    )
                }
            };
            let until = if let End::Before(place) = self.end { place } else { StartAt::Latest };
            let mut ranges = client.ranges(topic, partitions, from, until, self.isolation).await?;
            for range in &mut ranges {
                range.times = range.times.intersection(self.times);
                let Some(&offset) = positions.get(&range.partition) else { continue };
                // Open transactions do not lower the high watermark, and a new leader reports it
                // only once it is known.
                if offset > range.log.end && matches!(self.start, Start::Resume(_)) {
                    return Err(Failure::new(
                        FailureKind::Refused(ErrorCode::OffsetOutOfRange),
                        format!(
                            "cannot resume {topic}:{} at offset {offset}: its high watermark is {}; the topic may have been \
                             created again or truncated, so start again without this position",
                            range.partition, range.log.end
                        ),
                    ));
                }
                range.start_at(offset);
                if matches!(self.start, Start::Group { .. }) {
                    range.times = range.times.without_start();
                }
            }
            if self.end != End::Never {
                client.await_transactions(&mut ranges, self.transaction_wait).await?;
            }
            Ok(ranges)
        })
    }

    /// The builder of a consumer with all options except its partitions, their starts and their
    /// ends.
    pub fn builder(&self, client: &Client) -> ConsumerBuilder {
        let mut builder = client.consumer().isolation(self.isolation);
        if let Some(rack) = &self.rack {
            builder = builder.rack(rack);
        }
        if let Some(bytes) = self.prefetch_bytes_max {
            builder =
                builder.prefetch_bytes_max(bytes).fetch_bytes_max(bytes).partition_bytes_max(bytes);
        }
        builder
    }

    /// Fails if the topic, the partition or an offset does not exist.
    pub async fn check(&self, client: &Client) -> Result<(), Failure> {
        self.check_against(&client.admin().describe_topic(&self.topic).await?.partitions)
    }

    /// The same for a topic that is described already.
    pub fn check_against(&self, partitions: &[DescribedPartition]) -> Result<(), Failure> {
        let is_chosen =
            |log: &&DescribedPartition| self.partition.is_none_or(|it| it == log.partition.get());
        let chosen = partitions.iter().filter(is_chosen);
        let logs: Vec<_> =
            chosen.map(|it| (it.partition, it.log_start..=it.high_watermark)).collect();
        match self.partition.filter(|_| logs.is_empty()) {
            Some(partition) => Err(Failure::no_partition(&self.topic, partition, partitions.len())),
            None => self.check_offsets(&logs),
        }
    }

    fn check_offsets(&self, logs: &[LogOffsets]) -> Result<(), Failure> {
        // A broker without a replica of the partition answers, but does not know the offsets.
        let is_missing = |offset: &Offset| {
            !logs.iter().any(|(_, log)| *log.end() == Offset::NONE || log.contains(offset))
        };
        let from = match self.start {
            Start::At(StartAt::Offset(offset)) => Some(offset),
            _ => None,
        };
        let until = match self.end {
            // Smaller offsets may well be beyond the end.
            End::Before(StartAt::Offset(end)) if end.get() >= TIME_MIN => Some(end),
            _ => None,
        };
        let Some(offset) = from.into_iter().chain(until).find(is_missing) else { return Ok(()) };
        let range = |(partition, log): &LogOffsets| {
            format!("partition {partition} holds offsets {} up to {}", log.start(), log.end())
        };
        let ranges = logs.iter().map(range).collect::<Vec<_>>().join("; ");
        let hint = (offset.get() >= TIME_MIN).then(|| format!("a time is written as @{offset}"));
        Err(Failure::new(
            FailureKind::Refused(ErrorCode::OffsetOutOfRange),
            format!("topic {} has no offset {offset}: {ranges}", self.topic),
        )
        .with_hints(hint))
    }
}
