//! The positions of a group in a deleted topic and in the newer topic that is merged with it.
//!
//! The merge carries the positions over while it holds the newer topic. Consumers commit by name,
//! so a member that kept its position in the newer topic would overwrite the result. So a merge
//! needs groups without members, and nobody joins while it runs.

use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};

use crate::error::GroupError;
use crate::group::Group;
use crate::options::GroupContext;
use crate::record::Name;
use crate::request::{CommittedOffset, GroupInMerge, MergeGroup, StoredPosition};
use crate::state::Groups;

/// The time for which a commit shows that its consumer runs: three of Kafka's default intervals.
/// The refusal `active-group` and the manual name this time.
const RECENT_MS: i64 = 15_000;

/// Rejects a consumer that would read the newer topic of a running merge. `subscribes` gets the id
/// and the name of each such topic.
pub(crate) fn check_join(
    context: &GroupContext<'_>,
    group: &str,
    subscribes: impl Fn(TopicId, &str) -> bool,
) -> Result<(), GroupError> {
    for id in context.topics.topics_in_merge() {
        if let Some(name) = context.topics.name_of(id).filter(|name| subscribes(id, name)) {
            return Err(GroupError::Merging { group: group.to_owned(), topic: name.to_owned() });
        }
    }
    Ok(())
}

/// Applies the changes of the request, and returns the group's positions.
pub(crate) fn merge(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    merge: &MergeGroup,
) -> Result<GroupInMerge, GroupError> {
    // A coordinator that knows the hold rejects joins, so its count of members stays true.
    let needs_hold = merge.hold != 0 || !merge.positions.is_empty();
    if needs_hold && context.topics.hold_of(merge.newer) != Some((merge.topic, merge.hold)) {
        return Err(GroupError::UnknownHold { group: merge.group.clone() });
    }
    // A deposed coordinator would miss later commits.
    groups.needs_barrier |= merge.hold != 0;
    let Some((name, group)) = groups.table.get_key_value(merge.group.as_str()) else {
        return Ok(GroupInMerge::default());
    };
    let name = Arc::clone(name);
    let is_queue = group.is_queue();
    if merge.needs_no_members && !is_queue && reads(context, group, merge.newer) {
        let members = group.named_members();
        return Err(GroupError::NotEmpty { group: merge.group.clone(), members });
    }
    for position in &merge.positions {
        let partition = TopicPartition::new(merge.topic, position.partition);
        write_position(groups, context, &name, partition, position, is_queue);
    }
    Ok(describe(groups, context, &name, merge))
}

/// Whether a member may have a position in the topic.
fn reads(context: &GroupContext<'_>, group: &Group, topic: TopicId) -> bool {
    let topics = context.topics;
    let has_offsets = || group.offsets.keys().any(|partition| partition.topic == topic);
    group
        .subscribed_topics(topics)
        .map_or_else(has_offsets, |subscribed| subscribed.contains(&topic))
        || group.classic_owners(topics).keys().any(|partition| partition.topic == topic)
}

/// Whether a consumer that is no member has just committed in the topic. The commits of members
/// that have left do not count, and neither does a reset.
fn has_recent_commit(context: &GroupContext<'_>, group: &Group, topic: TopicId) -> bool {
    let left = group.empty_since(context.wall).filter(|_| group.epoch().get() > 0);
    let is_recent = |committed: &CommittedOffset| {
        !committed.is_empty_entry()
            && Some(committed.commit_time) > left
            && context.wall.since(committed.commit_time).abs() < RECENT_MS
    };
    let mut offsets = group.offsets.iter();
    !group.figures.was_reset()
        && offsets.any(|(partition, committed)| partition.topic == topic && is_recent(committed))
}

fn write_position(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    partition: TopicPartition,
    position: &StoredPosition,
    is_queue: bool,
) {
    let commit_time = groups.later_commit_time(name, partition, context.wall);
    let offset = CommittedOffset {
        offset: position.offset,
        leader_epoch: LeaderEpoch::UNCHECKED,
        metadata: position.metadata.clone(),
        commit_time,
    };
    let save = position.saves.first().filter(|_| is_queue);
    groups.replace_position(name, partition, offset, save, context);
}

fn describe(
    groups: &Groups,
    context: &GroupContext<'_>,
    name: &Name,
    merge: &MergeGroup,
) -> GroupInMerge {
    let Some(group) = groups.table.get(name) else { return GroupInMerge::default() };
    let mut pending = groups.pending_offsets.partitions(name);
    let members = if reads(context, group, merge.newer) { group.count() } else { 0 };
    let mut newer = positions_in(group, merge.newer);
    for position in newer.iter_mut().filter(|it| may_be_stale(group, merge, it.partition)) {
        position.offset = position.offset.min(Offset::ZERO);
    }
    GroupInMerge {
        is_queue: group.is_queue(),
        readers: members.max(has_recent_commit(context, group, merge.newer).into()),
        has_pending_offsets: pending.any(|it| [merge.topic, merge.newer].contains(&it.topic)),
        older: positions_in(group, merge.topic),
        newer,
    }
}

/// Whether the commit in the newer topic may be the position in the deleted topic. A consumer that
/// stops commits that position once more, by name, and only a leader epoch would tell them apart.
fn may_be_stale(group: &Group, merge: &MergeGroup, partition: PartitionIndex) -> bool {
    let committed = |topic| group.offsets.get(&TopicPartition::new(topic, partition));
    let Some((older, newer)) = committed(merge.topic).zip(committed(merge.newer)) else {
        return false;
    };
    !group.is_queue() && newer.offset == older.offset && newer.leader_epoch < LeaderEpoch::FIRST
}

/// The positions of a group in one topic, in the order of the partitions.
fn positions_in(group: &Group, topic: TopicId) -> Vec<StoredPosition> {
    let position = |partition: PartitionIndex, committed: &CommittedOffset| {
        let chain = group.saves.get(&TopicPartition::new(topic, partition));
        let saves = chain.map_or_default(|chain| chain.saves().to_vec());
        let offset = saves.last().map_or(committed.offset, |save| save.start).max(Offset::NONE);
        StoredPosition { partition, offset, metadata: committed.metadata.clone(), saves }
    };
    let offsets = group.offsets.iter().filter(|(partition, _)| partition.topic == topic);
    let mut positions: Vec<_> =
        offsets.map(|(it, committed)| position(it.partition, committed)).collect();
    positions.sort_by_key(|position| position.partition);
    positions
}
