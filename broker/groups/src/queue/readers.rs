//! Tells other brokers where the unfinished jobs of each queue begin, and whether a group reads a
//! topic.
//!
//! Both answers lead to steps that cannot be undone, so a deposed coordinator gives neither.

use std::collections::BTreeSet;

use thalweg_protocol::{Offset, TimestampMs, TopicId, TopicPartition};

use super::save::QueueStarts;
use crate::group::Group;
use crate::options::GroupContext;
use crate::record::Name;
use crate::state::Groups;

const DAY_MS: i64 = 24 * 60 * 60 * 1_000;

/// The time without members and work after which a group or a queue counts as abandoned.
const ABANDONED_AFTER_MS: i64 = 7 * DAY_MS;

/// No queue counts as abandoned this soon after the load of its shard. The cluster may have been
/// off, so that no worker could come, and no alert could be seen.
const LOAD_GRACE_MS: i64 = DAY_MS;

/// The starts of all queues of the shard, by name.
pub(crate) fn list_starts(groups: &mut Groups, context: &GroupContext<'_>) -> Vec<QueueStarts> {
    groups.needs_barrier |= !context.has_current_lease;
    let starts_of = |(name, queue): (&Name, &Group)| {
        let start = |partition: &TopicPartition| (*partition, start_of(queue, *partition, context));
        let mut starts: Vec<_> = queue.offsets.keys().map(start).collect();
        starts.sort_unstable();
        let abandoned_in_ms = abandoned_in_ms(queue, groups.load_time, context).unsigned_abs();
        QueueStarts { group: name.to_string(), abandoned_in_ms, starts }
    };
    let queues = groups.table.iter().filter(|(_, group)| group.is_queue());
    let mut all: Vec<_> = queues.map(starts_of).collect();
    all.sort_unstable_by(|one, other| one.group.cmp(&other.group));
    all
}

fn start_of(queue: &Group, partition: TopicPartition, context: &GroupContext<'_>) -> Offset {
    // Other records may have taken the offsets of finished jobs.
    if queue.is_outdated(partition, context.topics) {
        return Offset::ZERO;
    }
    // A crash may have stored a save without its commit.
    let saved = queue.newest_save(partition).map(|save| save.start);
    saved.or_else(|| queue.committed(partition).map(|it| it.offset)).unwrap_or(Offset::NONE)
}

/// Commits do not count as work, because retention moves the start offsets, too.
fn abandoned_in_ms(queue: &Group, load_time: TimestampMs, context: &GroupContext<'_>) -> i64 {
    let (Some(empty_since), Some(now)) = (queue.empty_since(context.wall), context.expiry_time())
    else {
        return ABANDONED_AFTER_MS;
    };
    // Workers over HTTP are no members.
    let last_worker = queue.figures.work_time.map_or(empty_since, |time| time.max(empty_since));
    let end = last_worker.plus(ABANDONED_AFTER_MS).max(load_time.plus(LOAD_GRACE_MS));
    end.since(now).max(0)
}

/// Those of the topics that a group other than `except` reads: a member is subscribed to the topic,
/// or the group has offsets there, has not left the topic, and is not abandoned.
pub(crate) fn find_read_topics(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    except: &str,
    topics: &[TopicId],
) -> Vec<TopicId> {
    groups.needs_barrier |= !context.has_current_lease;
    let is_in_use = |group: &Group| {
        let unused_since = group.unused_since(context.wall);
        unused_since.is_none_or(|since| context.wall.since(since) < ABANDONED_AFTER_MS)
    };
    let mut read = BTreeSet::new();
    for (_, group) in groups.table.iter().filter(|(name, it)| &***name != except && is_in_use(it)) {
        read.extend(group.subscribed_topics(context.topics).into_iter().flatten());
        let with_offsets = group.offsets.keys().map(|partition| partition.topic);
        read.extend(with_offsets.filter(|topic| !group.departures.contains_key(topic)));
    }
    topics.iter().copied().filter(|topic| read.contains(topic)).collect()
}
