//! The lag of groups in partitions that their coordinator does not lead: the log ends come from the
//! leaders.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use futures_util::future::join_all;
use thalweg_protocol::native::{
    DescribedGroup, DescribedOffset, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
    OffsetQuery,
};
use thalweg_protocol::{Isolation, Offset, PartitionIndex, TopicId, TopicName};

use super::Admin;
use super::cluster::ANSWER_MAX;

/// The partitions to look up at one leader.
type EndQueries = BTreeMap<TopicId, Vec<ListOffsetsPartition>>;

/// One log end of each partition whose leader has responded.
type Ends = HashMap<(TopicId, PartitionIndex), Offset>;

impl Admin {
    /// Adds the lag that the coordinators did not know. It stays unknown where a leader does not
    /// respond.
    pub(super) async fn add_lag(&self, groups: &mut [DescribedGroup]) {
        let offsets = groups.iter().flat_map(|group| &group.offsets);
        let unknown = offsets.flat_map(|topic| {
            let partitions = topic.partitions.iter().filter(|it| is_unknown(it));
            let name = TopicName::new(&topic.name).ok();
            partitions.filter_map(move |it| Some((name.clone()?, topic.topic, it.partition)))
        });
        let unknown: Vec<_> = unknown.collect();
        if unknown.is_empty() {
            return;
        }
        for (name, ..) in &unknown {
            self.router.metadata().want(name);
        }
        // If the refresh fails, ask the leaders known so far.
        let _ = self.router.refresh(self.router.image().version).await;
        let (starts, records_ends, high_watermarks) = tokio::join!(
            self.ends(&unknown, OffsetQuery::Earliest, false),
            self.ends(&unknown, OffsetQuery::Latest, true),
            self.ends(&unknown, OffsetQuery::Latest, false)
        );
        for topic in groups.iter_mut().flat_map(|group| &mut group.offsets) {
            for it in topic.partitions.iter_mut().filter(|it| is_unknown(it)) {
                let at = (topic.topic, it.partition);
                if let [Some(start), Some(records_end), Some(high_watermark)] =
                    [&starts, &records_ends, &high_watermarks].map(|ends| ends.get(&at))
                {
                    complete(it, *start, *records_end, *high_watermark);
                }
            }
        }
    }

    /// Looks up the offsets with one request to each leader.
    async fn ends(
        &self,
        partitions: &[(TopicName, TopicId, PartitionIndex)],
        query: OffsetQuery,
        for_lag: bool,
    ) -> Ends {
        let mut by_leader: BTreeMap<Arc<str>, EndQueries> = BTreeMap::new();
        for (name, topic, partition) in partitions {
            if let Some(leader) = self.router.leader(name, *partition)
                && self.any().includes(&leader.address)
            {
                let (partition, leader_epoch) = (*partition, leader.epoch);
                let asked = by_leader.entry(leader.address).or_default().entry(*topic).or_default();
                asked.push(ListOffsetsPartition { partition, leader_epoch, query });
            }
        }
        let timeout = self.router.options().request_timeout.min(ANSWER_MAX);
        let ask = |(address, asked): (Arc<str>, EndQueries)| async move {
            let topic = |(topic, partitions)| ListOffsetsTopic { topic, partitions };
            let request = ListOffsetsRequest {
                topics: asked.into_iter().map(topic).collect(),
                isolation: Isolation::ReadUncommitted,
                for_lag,
            };
            self.router.pool().call_within(&address, &request, timeout).await
        };
        let mut ends = Ends::new();
        for answer in join_all(by_leader.into_iter().map(ask)).await.into_iter().flatten() {
            for topic in answer.topics {
                let listed = topic.partitions.into_iter().filter(|it| it.error.is_none());
                ends.extend(listed.map(|it| ((topic.topic, it.partition), it.offset)));
            }
        }
        ends
    }
}

fn is_unknown(offset: &DescribedOffset) -> bool {
    offset.high_watermark == Offset::NONE
}

/// Computes the lag in records. The age of the next record stays unknown, unless there is none.
/// Only markers and aborted records lie between `records_end` and the high watermark.
fn complete(
    offset: &mut DescribedOffset,
    log_start: Offset,
    records_end: Offset,
    high_watermark: Offset,
) {
    (offset.log_start, offset.high_watermark) = (log_start, high_watermark);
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
