//! Tells other brokers where the unfinished jobs of each queue begin, and how far groups have read
//! a partition.
//!
//! Both answers lead to steps that cannot be undone, so a deposed coordinator gives neither.

use std::collections::{BTreeMap, BTreeSet};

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

/// The position of a group that may have processed every record.
const BEYOND_THE_END: Offset = Offset::new(i64::MAX);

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

/// Those of the partitions that a group other than `except` reads, each with the offset from which
/// a successor repeats no work of these groups. That offset may lie beyond the log end.
pub(crate) fn find_read_offsets(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    except: &str,
    partitions: &[TopicPartition],
) -> Vec<(TopicPartition, Offset)> {
    groups.needs_barrier |= !context.has_current_lease;
    let topics: BTreeSet<TopicId> = partitions.iter().map(|it| it.topic).collect();
    let mut furthest = BTreeMap::<TopicPartition, Offset>::new();
    for (_, group) in groups.table.iter().filter(|(name, _)| &***name != except) {
        let read = read_topics(group, context);
        if read.is_disjoint(&topics) {
            continue;
        }
        let is_stopped = has_stopped(group, context);
        for partition in partitions.iter().copied().filter(|it| read.contains(&it.topic)) {
            let position = position_of(group, partition, context).filter(|_| is_stopped);
            let offset = position.unwrap_or(BEYOND_THE_END);
            let known = furthest.entry(partition).or_insert(offset);
            *known = offset.max(*known);
        }
    }
    furthest.into_iter().collect()
}

/// A group reads a topic if a member is subscribed to it, or if the group has offsets there, has
/// not left the topic, and is not abandoned.
fn read_topics(group: &Group, context: &GroupContext<'_>) -> BTreeSet<TopicId> {
    let unused_since = group.unused_since(context.wall);
    if unused_since.is_some_and(|since| context.wall.since(since) >= ABANDONED_AFTER_MS) {
        return BTreeSet::new();
    }
    let mut read = group.subscribed_topics(context.topics).unwrap_or_default();
    let with_offsets = group.offsets.keys().map(|partition| partition.topic);
    read.extend(with_offsets.filter(|topic| !group.departures.contains_key(topic)));
    read
}

/// Whether the offsets of the group mark the end of its work. A queue finishes jobs out of order,
/// and a consumer that commits without being a member may still be running.
fn has_stopped(group: &Group, context: &GroupContext<'_>) -> bool {
    !group.is_queue()
        && group.is_empty()
        && group.unused_since(context.wall) == group.empty_since(context.wall)
}

/// The first record that is left to the group; `None` if that is unknown.
fn position_of(
    group: &Group,
    partition: TopicPartition,
    context: &GroupContext<'_>,
) -> Option<Offset> {
    if group.is_at_source(partition, context.topics) {
        return None;
    }
    let committed = group.committed(partition).map(|it| it.offset);
    committed.or_else(|| group.starts.get(&partition).map(|it| it.offset))
}
