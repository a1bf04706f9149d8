//! Shows tools the starts of a group.
//!
//! Tools learn the partitions of a group from a list of all its offsets. Without the starts, they
//! would understate its lag, and a reset would miss partitions in which members get a backlog.
//!
//! A request that names its partitions gets no start unless a member has sent it. It may come from
//! a consumer that assigns partitions itself, such as Flink, or from the restoration of Streams.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_protocol::{TopicId, TopicPartition};

use super::stored::Start;
use super::subscriptions::newer_partitions;
use crate::group::Group;
use crate::options::ClusterTopics;
use crate::request::{CommittedOffset, Each, FetchOffsets, ShardResponse};

/// The starts that the next members will find, including those that are stored only when a stopped
/// group returns. Leaves out the topics that the group has left without a commit.
pub(crate) fn next_starts(
    group: &Group,
    topics: &dyn ClusterTopics,
) -> BTreeMap<TopicPartition, Start> {
    let mut starts = BTreeMap::new();
    if group.is_queue() || group.offsets.is_empty() || !group.has_had_members() {
        return starts;
    }
    let with_offsets: BTreeSet<TopicId> = group.offsets.keys().map(|it| it.topic).collect();
    let mut read = BTreeSet::new();
    for (name, subscription) in &group.subscriptions {
        let Some(facts) = topics.named(name) else { continue };
        let is_read = subscription.left.is_none() || with_offsets.contains(&facts.id);
        if is_read && !topics.is_mirror(facts.id) {
            read.insert(facts.id);
            let newer = newer_partitions(*subscription, facts, topics);
            starts.extend(newer.map(|topic_partition| (topic_partition, Start::FIRST_RECORD)));
        }
    }
    let stored = group.starts.iter().map(|(topic_partition, start)| (*topic_partition, *start));
    starts.extend(stored.filter(|(topic_partition, _)| read.contains(&topic_partition.topic)));
    starts.retain(|topic_partition, _| !group.offsets.contains_key(topic_partition));
    starts
}

/// Completes the list of all commits with the offsets that members would get in other partitions.
pub(crate) fn list_with_starts(
    group: &Group,
    topics: &dyn ClusterTopics,
    fetch: &FetchOffsets,
    commits: Each<CommittedOffset>,
) -> ShardResponse {
    let mut starts = next_starts(group, topics);
    let entries = group.offsets.iter().filter(|(topic_partition, stored)| {
        stored.is_empty_entry() && !group.is_queue() && !topics.is_mirror(topic_partition.topic)
    });
    starts.extend(entries.map(|(topic_partition, _)| (*topic_partition, Start::FIRST_RECORD)));
    if fetch.log_ranges.is_none() {
        let uncertain = starts.iter().filter(|(_, start)| !start.applies(None));
        let wanted: Vec<_> = uncertain.map(|(topic_partition, _)| *topic_partition).collect();
        if !wanted.is_empty() {
            return ShardResponse::NeedsLogRanges(wanted);
        }
    }
    let mut offsets: BTreeMap<_, _> = commits.into_iter().collect();
    for (topic_partition, start) in starts {
        let range = fetch.log_ranges.as_ref().and_then(|ranges| ranges.get(&topic_partition));
        if start.applies(range.copied()) {
            let listed = CommittedOffset { offset: start.offset, ..CommittedOffset::NONE };
            offsets.entry(topic_partition).or_insert(Ok(listed));
        }
    }
    ShardResponse::Offsets(offsets.into_iter().collect())
}
