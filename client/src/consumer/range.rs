//! Resolves a start, an end and an isolation to the offsets that a reader gets, and to the offsets
//! that it asked for and does not get.
//!
//! ```text
//!     10 11 12 | 13 14 15 16 | 17 18 19 |
//!      deleted |   offsets   | held back|
//!              ^ log start   ^ last     ^ high watermark
//!                              stable offset
//! ```
//!
//! Timestamps need not rise. So the offsets of a range of time reach from the first record that is
//! new enough to the last record within that range, and a reader drops the records of other times.

#[cfg(test)]
mod tests;

use std::ops::Range;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use thalweg_protocol::native::OffsetQuery;
use thalweg_protocol::{Isolation, Offset, PartitionIndex, TimeRange, TimestampMs, TopicName};
use tokio::time::sleep;

use super::range_end::end_of_times;
use super::start_at::StartAt;
use crate::clock::now;
use crate::error::{AdminError, ConfigError};
use crate::router::{ListedOffset, Router};

/// An end that no log reaches.
const NO_END: Offset = Offset::new(i64::MAX);

/// The number of concurrent searches for the ends of a time. A broker has few threads for them.
const END_SEARCHES_MAX: usize = 4;

/// The pause between two looks at open transactions.
const TRANSACTION_POLL: Duration = Duration::from_millis(50);

/// The requested part of one partition at one moment, from
/// [`Client::ranges`](crate::Client::ranges).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionRange {
    /// The topic.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// From the log start to the high watermark.
    pub log: Range<Offset>,
    /// The requested offsets that can be read. Among them, only the records of the
    /// [requested times](Self::contains_time) belong to the range.
    pub offsets: Range<Offset>,
    /// Internal, because the type belongs to the wire protocol.
    #[doc(hidden)]
    pub times: TimeRange,
    /// The timestamp of the first record, if the range starts at a time.
    pub start_timestamp: Option<TimestampMs>,
    /// The position that a consumer looks up again if the log start passes it before the first
    /// fetch.
    pub(super) origin: StartAt,
    /// From the start to the end that were requested, also outside of the log.
    requested: Range<Offset>,
    /// The last stable offset, or the high watermark for a reader of all records.
    readable_end: Offset,
}

impl PartitionRange {
    /// Whether a timestamp lies within the requested times.
    pub fn contains_time(&self, timestamp: TimestampMs) -> bool {
        self.times.contains(timestamp)
    }

    /// The requested offsets that were deleted. For a start at a time, these are all deleted
    /// offsets, because their times are unknown. [`StartAt::Earliest`] requests them
    /// only if the range ends before the log start.
    pub fn deleted(&self) -> Option<Range<Offset>> {
        not_empty(self.requested.start..self.requested.end.min(self.log.start))
    }

    /// The requested offsets that an open transaction holds back.
    pub fn held_back(&self) -> Option<Range<Offset>> {
        let start = self.requested.start.max(self.readable_end);
        not_empty(start..self.requested.end.min(self.log.end))
    }

    /// Replaces the start, as for a reader that continues at its position. The times stay.
    pub fn start_at(&mut self, offset: Offset) {
        self.origin = StartAt::Offset(offset);
        self.start_timestamp = None;
        self.request(offset..self.requested.end);
    }

    /// Lowers the end to `offset`, unless the range ends earlier.
    pub fn stop_before(&mut self, offset: Offset) {
        self.request(self.requested.start..self.requested.end.min(offset));
    }

    /// Accounts for records that were deleted after the range was resolved.
    pub(crate) fn raise_log_start(&mut self, log_start: Offset) {
        self.log.start = self.log.start.max(log_start);
        if self.origin == StartAt::Earliest && self.log.start < self.requested.end {
            self.requested.start = self.log.start;
        }
    }

    fn whole(
        topic: &TopicName,
        partition: PartitionIndex,
        log: Range<Offset>,
        readable_end: Offset,
        origin: StartAt,
    ) -> Self {
        let readable_end = readable_end.max(log.start);
        let offsets = log.start..readable_end;
        let requested = log.start..NO_END;
        let topic = topic.clone();
        Self {
            topic,
            partition,
            log,
            offsets,
            times: TimeRange::ALL,
            start_timestamp: None,
            origin,
            requested,
            readable_end,
        }
    }

    /// Applies the start and the end. For a time, `first` and `end` are the results of its lookup.
    fn select(&mut self, first: Option<&ListedOffset>, until: StartAt, end: Option<&ListedOffset>) {
        let is_found = |listed: &&ListedOffset| listed.offset != Offset::NONE;
        let first = first.filter(is_found);
        let end = end.filter(is_found);
        self.times = TimeRange::new(self.origin.time(), until.time());
        self.start_timestamp = first.map(|record| record.timestamp);
        let start = match self.origin.for_lookup() {
            // A range that ends before the log start can only mean deleted records.
            StartAt::Earliest if matches!(until, StartAt::Offset(end) if end <= self.log.start) => {
                Offset::ZERO
            }
            StartAt::Earliest => self.log.start,
            // One offset stands for all partitions, which may end before it.
            StartAt::Offset(offset) => offset.clamp(Offset::ZERO, self.log.end),
            _ => first.map_or(self.readable_end, |record| record.offset),
        };
        let end = match until.for_lookup() {
            StartAt::Earliest => self.log.start,
            StartAt::Offset(offset) => offset,
            StartAt::Latest | StartAt::Committed => NO_END,
            StartAt::Time(_) | StartAt::Ago(_) => {
                end.map_or(self.readable_end, |record| record.offset)
            }
        };
        self.request(start..end);
    }

    fn request(&mut self, requested: Range<Offset>) {
        let start = requested.start.max(self.log.start);
        self.offsets = start..requested.end.min(self.readable_end).max(start);
        self.requested = requested;
    }
}

fn not_empty(range: Range<Offset>) -> Option<Range<Offset>> {
    (!range.is_empty()).then_some(range)
}

/// See [`Client::await_transactions`](crate::Client::await_transactions).
pub(crate) async fn await_transactions(
    router: &Router,
    ranges: &mut [PartitionRange],
    wait_max: Duration,
) -> Result<(), AdminError> {
    let started_at = now();
    loop {
        let mut held: Vec<_> = ranges.iter_mut().filter(|it| it.held_back().is_some()).collect();
        if held.is_empty() || now() - started_at >= wait_max {
            return Ok(());
        }
        sleep(TRANSACTION_POLL).await;
        for of_topic in held.chunk_by_mut(|one, next| one.topic == next.topic) {
            let topic = of_topic[0].topic.clone();
            let partitions: Vec<_> = of_topic.iter().map(|range| range.partition).collect();
            let committed = Isolation::ReadCommitted;
            let ends = router.list_offsets(&topic, &partitions, OffsetQuery::Latest, committed);
            for (range, end) in of_topic.iter_mut().zip(ends.await?) {
                range.readable_end = range.readable_end.max(end.offset.min(range.log.end));
                range.request(range.requested.clone());
            }
        }
    }
}

/// The lookups for the ranges of one topic.
#[derive(Clone, Copy)]
pub(crate) struct RangeLookup<'a> {
    pub(crate) router: &'a Router,
    pub(crate) topic: &'a TopicName,
    pub(crate) isolation: Isolation,
}

impl<'a> RangeLookup<'a> {
    /// One range for each partition, in their order.
    pub(crate) fn resolve(
        self,
        partitions: &'a [PartitionIndex],
        from: StartAt,
        until: StartAt,
    ) -> BoxFuture<'a, Result<Vec<PartitionRange>, AdminError>> {
        Box::pin(async move {
            if from == StartAt::Committed || until == StartAt::Committed {
                return Err(ConfigError::NoGroup.into());
            }
            let from = from.fixed();
            let until = until.fixed();
            // The ends come first. Later ends would skip the records that arrive during a search by
            // time.
            let mut ranges = self.logs(partitions, from).await?;
            let (starts, ends) =
                try_join(self.by_time(partitions, from), self.by_time(partitions, until)).await?;
            for (index, range) in ranges.iter_mut().enumerate() {
                range.select(starts.get(index), until, ends.get(index));
            }
            if until.time().is_some() {
                self.include_late(&mut ranges).await?;
            }
            if from.time().is_some() {
                self.include_deleted(&mut ranges).await?;
            }
            Ok(ranges)
        })
    }

    /// The whole logs.
    async fn logs(
        self,
        partitions: &[PartitionIndex],
        origin: StartAt,
    ) -> Result<Vec<PartitionRange>, AdminError> {
        let all = Isolation::ReadUncommitted;
        let bounds = [OffsetQuery::Earliest, OffsetQuery::Latest];
        let logs = self.router.list_each(self.topic, partitions, &bounds, all).await?;
        let (starts, ends): (Vec<_>, Vec<_>) = logs.iter().map(|log| (log[0], log[1])).unzip();
        // After the high watermarks, or new records would seem to be held back.
        let readable = if self.isolation == all {
            ends.clone()
        } else {
            let latest = OffsetQuery::Latest;
            self.router.list_offsets(self.topic, partitions, latest, self.isolation).await?
        };
        let ranges = starts.iter().zip(ends).zip(readable).map(|((start, end), readable)| {
            let log = start.offset..end.offset.max(readable.offset).max(start.offset);
            PartitionRange::whole(self.topic, start.partition, log, readable.offset, origin)
        });
        Ok(ranges.collect())
    }

    /// The first record at `position` in each partition; nothing if the position is no time.
    async fn by_time(
        self,
        partitions: &[PartitionIndex],
        position: StartAt,
    ) -> Result<Vec<ListedOffset>, AdminError> {
        let Some(time) = position.for_lookup().time() else { return Ok(Vec::new()) };
        let query = OffsetQuery::AtOrAfter(time);
        self.router.list_offsets(self.topic, partitions, query, self.isolation).await
    }

    /// Extends each range to the last record of its times.
    async fn include_late(self, ranges: &mut [PartitionRange]) -> Result<(), AdminError> {
        let search = |range: &PartitionRange| {
            let rest = range.requested.end.max(range.offsets.start)..range.log.end;
            end_of_times(self.router, self.topic, range.partition, rest, range.times)
        };
        let searches: Vec<_> = ranges.iter().map(search).collect();
        let ends: Vec<_> = stream::iter(searches).buffered(END_SEARCHES_MAX).try_collect().await?;
        for (range, end) in ranges.iter_mut().zip(ends) {
            range.request(range.requested.start..end.unwrap_or(range.requested.end));
        }
        Ok(())
    }

    /// If no record of a log is older than the requested time, deleted records may be recent
    /// enough, too.
    async fn include_deleted(self, ranges: &mut [PartitionRange]) -> Result<(), AdminError> {
        let mut shortened: Vec<_> =
            ranges.iter_mut().filter(|range| range.log.start > Offset::ZERO).collect();
        let partitions: Vec<_> = shortened.iter().map(|range| range.partition).collect();
        let firsts = self.by_time(&partitions, StartAt::Time(TimestampMs::new(0))).await?;
        for (range, first) in shortened.iter_mut().zip(firsts) {
            if first.offset == Offset::NONE || first.offset >= range.requested.start {
                range.request(Offset::ZERO..range.requested.end);
            }
        }
        Ok(())
    }
}
