//! The ends of many logs, with one request to each leader. They complete the description of groups:
//! the lag in partitions that the coordinator does not lead, and the starts of open transactions.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

use futures_util::future::{BoxFuture, join_all};
use thalweg_protocol::native::{
    DescribedGroup, DescribedOffset, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
    OffsetQuery,
};
use thalweg_protocol::{Isolation, Offset, PartitionIndex, TopicId, TopicName, TopicPartition};

use super::Admin;
use super::cluster::ANSWER_MAX;
use super::group_details::GroupDetails;

/// The partitions to look up at one leader.
type EndQueries = BTreeMap<TopicId, Vec<ListOffsetsPartition>>;

/// One log end of each partition whose leader has responded.
type Ends = HashMap<(TopicId, PartitionIndex), Offset>;

/// A partition, with both names of its topic.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NamedPartition {
    name: TopicName,
    topic: TopicId,
    partition: PartitionIndex,
}

/// A partition in which an open transaction stops the readers of committed records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StableEnd {
    /// The topic's id.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The first offset of the oldest open transaction.
    pub last_stable: Offset,
    /// The offset after the last record that such a reader gets. Only markers and aborted records
    /// lie between it and `last_stable`.
    pub records_end: Offset,
}

impl Admin {
    /// Finds the partitions with an open transaction, among those in which these groups have a lag.
    /// Asks each leader once, and leaves out the partitions of a leader that does not respond.
    pub async fn stable_ends(&self, groups: &[DescribedGroup]) -> Vec<StableEnd> {
        self.find_stable_ends(groups).await
    }

    fn find_stable_ends<'a>(
        &'a self,
        groups: &'a [DescribedGroup],
    ) -> BoxFuture<'a, Vec<StableEnd>> {
        Box::pin(async move {
            let mut partitions = self.locate(groups, |it| it.lag_records > 0).await;
            let latest = OffsetQuery::Latest;
            let committed = Isolation::ReadCommitted;
            let last_stable = self.ends(&partitions, latest, committed, false).await;
            let mut open = BTreeSet::new();
            for topic in groups.iter().flat_map(|group| &group.offsets) {
                for offset in &topic.partitions {
                    let at = (topic.topic, offset.partition);
                    if last_stable.get(&at).is_some_and(|end| *end < offset.high_watermark) {
                        open.insert(at);
                    }
                }
            }
            partitions.retain(|named| open.contains(&(named.topic, named.partition)));
            let records_ends = self.ends(&partitions, latest, committed, true).await;
            let stable_end = |at @ (topic, partition): (TopicId, PartitionIndex)| {
                let last_stable = *last_stable.get(&at)?;
                // The transaction may have ended between the two questions.
                let records_end = last_stable.min(*records_ends.get(&at)?);
                Some(StableEnd { topic, partition, last_stable, records_end })
            };
            open.into_iter().filter_map(stable_end).collect()
        })
    }

    /// The log start and the high watermark of each partition of these topics, with two requests to
    /// each leader. Leaves out the partitions of a leader that does not respond at once.
    #[doc(hidden)]
    pub fn log_bounds<'a>(
        &'a self,
        topics: &'a [TopicName],
    ) -> BoxFuture<'a, HashMap<TopicPartition, Range<Offset>>> {
        Box::pin(async move {
            for name in topics {
                self.router.metadata().want(name);
            }
            // If the refresh fails, ask the leaders known so far.
            let _ = self.router.refresh(self.router.image().version).await;
            let image = self.router.image();
            let mut partitions = BTreeSet::new();
            for topic in topics.iter().filter_map(|name| image.topics.get(name)) {
                let indexes = (0..).map(PartitionIndex::new).take(topic.partitions.len());
                partitions.extend(indexes.map(|partition| NamedPartition {
                    name: topic.name.clone(),
                    topic: topic.id,
                    partition,
                }));
            }
            let all = Isolation::ReadUncommitted;
            let starts = self.ends(&partitions, OffsetQuery::Earliest, all, false).await;
            let ends = self.ends(&partitions, OffsetQuery::Latest, all, false).await;
            let bounds = |(at @ (topic, partition), start)| {
                Some((TopicPartition::new(topic, partition), start..*ends.get(&at)?))
            };
            starts.into_iter().filter_map(bounds).collect()
        })
    }

    /// Adds the lag that the coordinators did not know. It stays unknown where a leader does not
    /// respond. Only its coordinator can count the lag of a queue.
    pub(super) fn add_lag<'a>(&'a self, groups: &'a mut [GroupDetails]) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let mut groups: Vec<_> =
                groups.iter_mut().filter(|it| it.queue.is_none()).map(|it| &mut it.group).collect();
            let unknown = self.locate(&groups, is_unknown).await;
            let all = Isolation::ReadUncommitted;
            let (starts, records_ends, high_watermarks) = tokio::join!(
                self.ends(&unknown, OffsetQuery::Earliest, all, false),
                self.ends(&unknown, OffsetQuery::Latest, all, true),
                self.ends(&unknown, OffsetQuery::Latest, all, false)
            );
            for topic in groups.iter_mut().flat_map(|group| &mut group.offsets) {
                for offset in topic.partitions.iter_mut().filter(|it| is_unknown(it)) {
                    let at = (topic.topic, offset.partition);
                    if let [Some(start), Some(records_end), Some(high_watermark)] =
                        [&starts, &records_ends, &high_watermarks].map(|ends| ends.get(&at))
                    {
                        complete(offset, *start, *records_end, *high_watermark);
                    }
                }
            }
        })
    }

    /// Selects partitions of these groups, and refreshes their leaders.
    async fn locate(
        &self,
        groups: &[impl Borrow<DescribedGroup>],
        is_wanted: fn(&DescribedOffset) -> bool,
    ) -> BTreeSet<NamedPartition> {
        let mut partitions = BTreeSet::new();
        for topic in groups.iter().flat_map(|group| &group.borrow().offsets) {
            let Ok(name) = TopicName::new(&topic.name) else { continue };
            for offset in topic.partitions.iter().filter(|it| is_wanted(it)) {
                self.router.metadata().want(&name);
                partitions.insert(NamedPartition {
                    name: name.clone(),
                    topic: topic.topic,
                    partition: offset.partition,
                });
            }
        }
        if !partitions.is_empty() {
            // If the refresh fails, ask the leaders known so far.
            let _ = self.router.refresh(self.router.image().version).await;
        }
        partitions
    }

    /// Looks up the offsets with one request to each leader. With `for_lag`, the latest offset
    /// leaves out trailing markers and aborted records.
    async fn ends(
        &self,
        partitions: &BTreeSet<NamedPartition>,
        query: OffsetQuery,
        isolation: Isolation,
        for_lag: bool,
    ) -> Ends {
        let mut by_leader: BTreeMap<Arc<str>, EndQueries> = BTreeMap::new();
        for NamedPartition { name, topic, partition } in partitions {
            if let Some(leader) = self.router.leader(name, *partition)
                && self.any().includes(&leader.address)
            {
                let partition = *partition;
                let leader_epoch = leader.epoch;
                let asked = by_leader.entry(leader.address).or_default().entry(*topic).or_default();
                asked.push(ListOffsetsPartition { partition, leader_epoch, query });
            }
        }
        let timeout = self.router.options().request_timeout.min(ANSWER_MAX);
        let ask = |(address, asked): (Arc<str>, EndQueries)| async move {
            let topic = |(topic, partitions)| ListOffsetsTopic { topic, partitions };
            let request = ListOffsetsRequest {
                topics: asked.into_iter().map(topic).collect(),
                isolation,
                for_lag,
            };
            self.router.pool().call_within(&address, &request, timeout).await
        };
        let mut ends = Ends::new();
        for answer in join_all(by_leader.into_iter().map(ask)).await.into_iter().flatten() {
            for topic in answer.topics {
                let listed = topic.partitions.into_iter().filter(|it| it.error.is_none());
                ends.extend(listed.map(|end| ((topic.topic, end.partition), end.offset)));
            }
        }
        ends
    }
}

fn is_unknown(offset: &DescribedOffset) -> bool {
    offset.high_watermark == Offset::NONE
}

/// Computes the lag in records. The age of the next record is the coordinator's, if there is one.
/// Only markers and aborted records lie between `records_end` and the high watermark.
fn complete(
    offset: &mut DescribedOffset,
    log_start: Offset,
    records_end: Offset,
    high_watermark: Offset,
) {
    offset.log_start = log_start;
    offset.high_watermark = high_watermark;
    // Deleted records do not count. Without a committed offset, all others do.
    offset.lag_records =
        records_end.min(high_watermark).since(offset.committed.max(log_start)).max(0);
    if offset.lag_records == 0 {
        offset.lag_ms = 0;
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{LeaderEpoch, TimestampMs};

    use super::*;

    /// The lag in records and milliseconds for records from 100 to 1,000, which a marker follows.
    fn lag(committed: i64) -> (i64, i64) {
        let mut offset = DescribedOffset {
            partition: PartitionIndex::new(0),
            committed: Offset::new(committed),
            leader_epoch: LeaderEpoch::FIRST,
            log_start: Offset::NONE,
            high_watermark: Offset::NONE,
            lag_records: -1,
            lag_ms: -1,
            owner: String::new(),
            metadata: String::new(),
            commit_time: TimestampMs::NONE,
        };
        complete(&mut offset, Offset::new(100), Offset::new(1000), Offset::new(1001));
        assert_eq!(offset.high_watermark, Offset::new(1001));
        (offset.lag_records, offset.lag_ms)
    }

    #[test]
    fn lag_from_log_ends() {
        assert_eq!(lag(400), (600, -1));
        assert_eq!(lag(50), (900, -1), "deleted records are not read");
        assert_eq!(lag(1000), (0, 0));
        assert_eq!(lag(1001), (0, 0));
        assert_eq!(lag(-1), (900, -1), "nothing is committed");
    }
}
