//! Committed offsets: committing, fetching, deleting and expiring them.
//!
//! Commits in Thalweg's own protocol are [strict](Commit::is_strict). An *empty entry* only notes
//! that the group reads a partition, in which it has committed nothing.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset, TimestampMs, TopicId, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};

use crate::error::GroupError;
use crate::group::Group;
use crate::limits::{
    self, check_count, check_group, check_named_group, check_offset_limit, check_written, shortened,
};
use crate::options::GroupContext;
use crate::partitions::Partitions;
use crate::record::{Name, ShardRecord};
use crate::request::{
    Commit, CommitItem, CommittedOffset, DeleteOffsets, Each, FetchOffsets, ShardResponse,
};
use crate::state::Groups;
use crate::transaction::TransactionError;
use crate::{classic, queue, starts};

/// The stored leader epoch of a commit whose offset and epoch are both -1. It tells the commit from
/// the empty entry of a topic that has replaced another one.
const COMMITTED_NONE: LeaderEpoch = LeaderEpoch::new(-2);

/// Commits offsets. Each partition succeeds or fails separately.
pub(crate) fn commit(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    commit: &Commit,
) -> Result<Each<()>, GroupError> {
    let each = check_commit(groups, context, commit, false)?;
    let wall = context.wall;
    let may_be_reset = commit.is_strict && commit.member.is_empty();
    let reset = may_be_reset.then(|| direction(groups, commit));
    let mut name = None;
    let accepted = commit.items.iter().zip(&each).filter(|(_, (_, checked))| checked.is_ok());
    for (item, _) in accepted {
        let name = name.get_or_insert_with(|| groups.group_for_offsets(&commit.group, wall));
        groups.write_offset(name, item.partition, stored_offset(item, wall), context);
        // Older commits must not overwrite this offset when their transactions end.
        groups.write_pending(name, item.partition, Vec::new());
    }
    if let Some(group) = name.and_then(|name| groups.table.get_mut(&name)) {
        match reset {
            Some(direction) => group.figures.note_possible_reset(direction),
            None => group.figures.note_reader(),
        }
    }
    Ok(each)
}

/// `Less` if a commit moves any offset back, or else `Greater` if it moves or adds any offset.
fn direction(groups: &Groups, commit: &Commit) -> Ordering {
    let group = groups.table.get(commit.group.as_str());
    let moves = commit.items.iter().map(|item| {
        let former = group.and_then(|group| group.offsets.get(&item.partition));
        Some(item.offset).cmp(&former.map(|former| former.offset))
    });
    moves.filter(|direction| direction.is_ne()).min().unwrap_or(Ordering::Equal)
}

/// Checks the client and each offset of a commit.
pub(crate) fn check_commit(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    commit: &Commit,
    is_transactional: bool,
) -> Result<Each<()>, GroupError> {
    let check_name = if commit.is_strict { check_named_group } else { check_group };
    check_name(&commit.group)?;
    check_written(&commit.group, commit.items.len())?;
    groups.refuse_queue(&commit.group)?;
    classic::check_writer(groups, context, commit, is_transactional)?;
    let known = groups.table.get(commit.group.as_str());
    let mut stale = None;
    match known {
        // Before KIP-447, a transactional producer knows neither the member for which it
        // commits, nor its epoch. With only an epoch, the commit is from a consumer that has
        // lost its membership.
        Some(_)
            if is_transactional && commit.member.is_empty() && commit.epoch < MemberEpoch::JOIN => {
        }
        Some(group) => match check_writer(group, &commit.group, &commit.member, commit.epoch) {
            // Kafka's clients repeat only automatic commits, and a transaction would be
            // aborted. So check each partition.
            Err(error @ GroupError::StaleMemberEpoch { .. })
                if !commit.is_strict || is_transactional =>
            {
                stale = Some(error);
            }
            checked => checked?,
        },
        None if commit.member.is_empty() => {
            limits::check_new_group(groups, context, &commit.group)?;
        }
        None => return Err(unknown_member(&commit.group, &commit.member)),
    }
    if let Some(group) = known {
        check_offset_limit(group, groups.pending_offsets.count(&commit.group), commit)?;
    }
    let mut each = Vec::with_capacity(commit.items.len());
    for item in &commit.items {
        let keeps = |group: &Group| group.has_owned(&commit.member, item.partition, commit.epoch);
        let outdated = stale.as_ref().filter(|_| !known.is_some_and(keeps));
        let checked = match outdated {
            Some(error) => Err(error.clone()),
            None => check_item(groups, context, known, commit, item),
        };
        each.push((item.partition, checked));
    }
    Ok(each)
}

/// Checks each start offset of a queue. The workers of a queue own no partitions.
pub(crate) fn check_start_offsets(
    groups: &Groups,
    context: &GroupContext<'_>,
    commit: &Commit,
) -> Each<()> {
    let check =
        |item: &CommitItem| (item.partition, check_item(groups, context, None, commit, item));
    commit.items.iter().map(check).collect()
}

fn check_item(
    groups: &Groups,
    context: &GroupContext<'_>,
    group: Option<&Group>,
    commit: &Commit,
    item: &CommitItem,
) -> Result<(), GroupError> {
    let topic_partition = item.partition;
    let name = || context.name_of_partition(topic_partition);
    let facts = context
        .topics
        .with_id(topic_partition.topic)
        .ok_or(GroupError::UnknownTopic { topic_partition })?;
    let number = usize::try_from(topic_partition.partition.get()).unwrap_or(usize::MAX);
    if number >= facts.partitions {
        return Err(GroupError::UnknownPartition { name: name() });
    }
    if item.offset < Offset::ZERO && commit.is_strict {
        return Err(GroupError::InvalidRequest {
            group: shortened(&commit.group),
            what: format!("{}: offset {} is below 0", name(), item.offset),
        });
    }
    let bytes = item.metadata.len();
    let max = groups.options.metadata_bytes_max;
    if bytes > max {
        return Err(GroupError::MetadataTooLarge { name: name(), bytes, max });
    }
    if !commit.is_strict {
        return Ok(());
    }
    if let Some(log_end) = context.topics.log_end(topic_partition)
        && item.offset > log_end
    {
        return Err(GroupError::OffsetBeyondEnd { name: name(), offset: item.offset, log_end });
    }
    if planted(Defect::CommitNotOwned) {
        return Ok(());
    }
    if let Some(group) = group
        && !commit.member.is_empty()
        && !group.is_owner(&commit.member, topic_partition)
    {
        return Err(GroupError::NotOwned {
            name: name(),
            member: commit.member.clone(),
            epoch: commit.epoch,
            group_epoch: group.epoch(),
        });
    }
    Ok(())
}

/// Returns the offsets at which a member [continues](starts) in its partitions, and otherwise the
/// stored offsets. Kafka's tools also get the starts if they ask for all offsets.
pub(crate) fn fetch(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    fetch: &FetchOffsets,
) -> Result<ShardResponse, GroupError> {
    let mut offsets = stored_offsets(groups, context, fetch)?;
    if fetch.partitions.is_none() {
        let is_kafkas_tool = fetch.follows_names && fetch.member.is_empty();
        return Ok(match groups.table.get(fetch.group.as_str()).filter(|_| is_kafkas_tool) {
            Some(group) => starts::list_with_starts(group, context.topics, fetch, offsets),
            None => ShardResponse::Offsets(offsets),
        });
    }
    let assignments = starts::assignments_of_sender(groups, context, fetch);
    let mut owned = offsets.iter_mut().filter_map(|(topic_partition, result)| {
        let assigned = (*topic_partition, assignments.get(topic_partition)?);
        result.is_ok().then_some((assigned, result))
    });
    if fetch.log_ranges.is_none() {
        let wanted: Vec<_> =
            owned.by_ref().map(|((topic_partition, _), _)| topic_partition).collect();
        if !wanted.is_empty() {
            return Ok(ShardResponse::NeedsLogRanges(wanted));
        }
    }
    for (assigned, result) in owned {
        let resume = |stored| starts::resume(groups, context, fetch, assigned, stored);
        *result = result.clone().and_then(resume);
    }
    Ok(ShardResponse::Offsets(offsets))
}

/// Returns committed offsets, including negative ones. An unknown group has none.
fn stored_offsets(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    fetch: &FetchOffsets,
) -> Result<Each<CommittedOffset>, GroupError> {
    check_group(&fetch.group)?;
    check_count(&fetch.group, fetch.partitions.as_ref().map_or(0, Vec::len))?;
    // A deposed coordinator would miss the offsets of later transactions, whose input would be
    // processed twice.
    groups.needs_barrier |= fetch.requires_stable && !groups.pending_offsets.is_empty();
    let group = groups.table.get(fetch.group.as_str());
    match group {
        Some(group) => check_member(group, &fetch.group, &fetch.member, fetch.epoch)?,
        None if fetch.member.is_empty() => {}
        None => return Err(unknown_member(&fetch.group, &fetch.member)),
    }
    let committed = |topic_partition: TopicPartition| {
        if fetch.requires_stable
            && !groups.pending_offsets.list(&fetch.group, topic_partition).is_empty()
        {
            return Some(Err(TransactionError::UnstableOffset { topic_partition }.into()));
        }
        last_commit(group?, topic_partition).map(Ok)
    };
    if let Some(partitions) = &fetch.partitions {
        let uncommitted = |topic_partition: TopicPartition| {
            // Without a commit, an entry is empty. A mirror gets the offsets of its source.
            let has_entry =
                group.is_some_and(|it| !it.is_queue() && it.offsets.contains_key(&topic_partition));
            let continues = fetch.follows_names
                && has_entry
                && !context.topics.is_mirror(topic_partition.topic);
            let offset = if continues { Offset::ZERO } else { Offset::NONE };
            CommittedOffset { offset, ..CommittedOffset::NONE }
        };
        let offset = |topic_partition: TopicPartition| {
            if is_being_replaced(context, topic_partition.topic, fetch) {
                return (
                    topic_partition,
                    Err(GroupError::Held { name: context.name_of_partition(topic_partition) }),
                );
            }
            (
                topic_partition,
                committed(topic_partition).unwrap_or_else(|| Ok(uncommitted(topic_partition))),
            )
        };
        return Ok(partitions.iter().copied().map(offset).collect());
    }
    let known = group.into_iter().flat_map(|group| group.offsets.keys().copied());
    let all: Partitions = known.chain(groups.pending_offsets.partitions(&fetch.group)).collect();
    Ok(all
        .iter()
        .filter_map(|topic_partition| Some((topic_partition, committed(topic_partition)?)))
        .collect())
}

/// Whether a merge holds the topic. Its name may also have passed on since the request looked
/// it up, and a consumer without an offset would begin at the end.
fn is_being_replaced(context: &GroupContext<'_>, topic: TopicId, fetch: &FetchOffsets) -> bool {
    let topics = context.topics;
    let is_gone = || topics.was_deleted(topic) && !topics.is_trashed(topic);
    topics.hold_of(topic).is_some() || fetch.follows_names && is_gone()
}

/// Deletes a group that has neither members nor pending offsets.
pub(crate) fn delete_group(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &str,
) -> Result<(), GroupError> {
    check_group(name)?;
    let has_just_ended = groups.ended.take(name, context.now);
    let Some((name, group)) = groups.table.get_key_value(name) else {
        let unknown = || GroupError::UnknownGroup { group: name.to_owned() };
        return has_just_ended.then_some(()).ok_or_else(unknown);
    };
    if !group.is_empty() {
        let members = group.named_members();
        return Err(GroupError::NotEmpty { group: name.to_string(), members });
    }
    if groups.pending_offsets.count(name) > 0 {
        return Err(TransactionError::PendingOffsets { group: name.to_string() }.into());
    }
    let name = Arc::clone(name);
    let offsets: Partitions = group.offsets.keys().copied().collect();
    for topic_partition in offsets.iter() {
        groups.forget_saves(&name, topic_partition);
        groups.write(ShardRecord::Offset(Arc::clone(&name), topic_partition, None));
    }
    queue::forget_topic_names(groups, &name);
    groups.forget_group(&name);
    Ok(())
}

/// Deletes offsets of topics to which no live member is subscribed.
pub(crate) fn delete_offsets(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    delete: &DeleteOffsets,
) -> Result<Each<()>, GroupError> {
    check_group(&delete.group)?;
    check_written(&delete.group, delete.partitions.len())?;
    let found = groups.table.get_key_value(delete.group.as_str());
    let (name, group) =
        found.ok_or_else(|| GroupError::UnknownGroup { group: delete.group.clone() })?;
    let name = Arc::clone(name);
    let topics = context.topics;
    let subscribed = group.subscribed_topics(topics);
    // Otherwise partitions that were added during a stop would get their starts afterwards.
    starts::follow_subscriptions(groups, context, &name);
    let is_read = |topic: TopicId| match &subscribed {
        Some(subscribed) => subscribed.contains(&topic),
        None => topics.name_of(topic).is_some(),
    };
    let mut each = Vec::with_capacity(delete.partitions.len());
    for topic_partition in delete.partitions.iter().copied() {
        if is_read(topic_partition.topic) {
            let group = shortened(&delete.group);
            let topic = context.name_of_topic(topic_partition.topic);
            each.push((topic_partition, Err(GroupError::Subscribed { group, topic })));
            continue;
        }
        groups.forget_offset(&name, topic_partition);
        each.push((topic_partition, Ok(())));
    }
    queue::follow_topic_names(groups, context, &name);
    Ok(each)
}

/// Deletes the offsets that nobody has used for longer than a setting allows: those of former
/// topics, and those of groups without members. Nobody can use the offsets of a topic in the trash,
/// so they stay. Returns the groups that have lost offsets.
pub(crate) fn expire_offsets(groups: &mut Groups, context: &GroupContext<'_>) -> BTreeSet<Name> {
    let mut expired = Vec::new();
    for (name, group) in groups.table.iter().filter(|(_, group)| !group.is_queue()) {
        let Some(retention) = groups.options.retention_of(name) else { continue };
        let Some(kept_since) = context.expiry_time_before(retention) else { break };
        let is_old = |time: TimestampMs| time < kept_since;
        let mut has_pending = groups.pending_offsets.count(name) > 0;
        if planted(Defect::ExpireWithPendingOffsets) {
            has_pending = false;
        }
        let is_abandoned = !has_pending && group.empty_since(context.wall).is_some_and(is_old);
        if !is_abandoned && group.departures.is_empty() {
            continue;
        }
        // A live group may always have a pending offset in some other partition.
        let is_left = |topic_partition: TopicPartition| {
            group.departures.get(&topic_partition.topic).copied().is_some_and(is_old)
                && groups.pending_offsets.list(name, topic_partition).is_empty()
        };
        for (topic_partition, offset) in &group.offsets {
            let is_unused =
                is_old(offset.commit_time) && (is_abandoned || is_left(*topic_partition));
            if is_unused && !context.topics.is_trashed(topic_partition.topic) {
                expired.push((Arc::clone(name), *topic_partition));
            }
        }
    }
    let names = expired.iter().map(|(name, _)| Arc::clone(name)).collect();
    forget_all(groups, expired);
    names
}

/// Deletes the offsets of deleted topics that cannot be restored. A group keeps them while a
/// member waits for a topic of that name, so that it begins the next topic at offset 0.
pub(crate) fn expire_topics(groups: &mut Groups, context: &GroupContext<'_>) {
    if context.topics.may_be_incomplete() {
        return;
    }
    let deleted = groups.table.offset_topics.note_absent(context.topics, context.now);
    if deleted.is_empty() {
        return;
    }
    let is_gone = |group: &Group, topic: TopicId| {
        let is_awaited = || {
            let name = groups.table.offset_topics.remembered_name(topic);
            !group.is_queue() && name.is_some_and(|name| group.is_subscribed_to(name))
        };
        deleted.contains(&topic) && !is_awaited()
    };
    let offsets = groups.table.iter().flat_map(|(name, group)| {
        let gone = group
            .offsets
            .keys()
            .copied()
            .filter(move |topic_partition| is_gone(group, topic_partition.topic));
        gone.map(|topic_partition| (Arc::clone(name), topic_partition))
    });
    let gone = offsets.collect();
    forget_all(groups, gone);
}

fn forget_all(groups: &mut Groups, mut offsets: Vec<(Name, TopicPartition)>) {
    // Sort them, so that equal histories write equal records.
    offsets.sort();
    for (name, topic_partition) in offsets {
        groups.forget_offset(&name, topic_partition);
    }
}

/// The last commit in a partition, as its client sent it. A topic that has replaced another one
/// may have an entry without a commit.
fn last_commit(group: &Group, topic_partition: TopicPartition) -> Option<CommittedOffset> {
    let stored = group.offsets.get(&topic_partition).filter(|stored| !stored.is_empty_entry())?;
    let leader_epoch = stored.leader_epoch.max(LeaderEpoch::UNCHECKED);
    Some(CommittedOffset { leader_epoch, ..stored.clone() })
}

/// The offset that a commit stores.
pub(crate) fn stored_offset(item: &CommitItem, commit_time: TimestampMs) -> CommittedOffset {
    let mut stored = CommittedOffset {
        offset: item.offset,
        leader_epoch: own_epoch(item.leader_epoch),
        metadata: item.metadata.clone(),
        commit_time,
    };
    if stored.is_empty_entry() {
        stored.leader_epoch = COMMITTED_NONE;
    }
    stored
}

/// The leader epoch of a commit that does not count as copied.
pub(crate) fn own_epoch(epoch: LeaderEpoch) -> LeaderEpoch {
    if epoch == LeaderEpoch::COPIED { LeaderEpoch::UNCHECKED } else { epoch }
}

/// Checks that the client may commit: a member in its current epoch, or any client while the group
/// has no members.
fn check_writer(
    group: &Group,
    name: &str,
    member: &str,
    epoch: MemberEpoch,
) -> Result<(), GroupError> {
    if !group.classic.is_empty() && !member.is_empty() {
        // Checked before, in its generation.
        return Ok(());
    }
    if !member.is_empty() {
        return check_member(group, name, member, epoch);
    }
    if group.is_empty() {
        return Ok(());
    }
    Err(GroupError::NotEmpty { group: name.to_owned(), members: group.named_members() })
}

/// Checks member id and epoch. Requests without a member id are not checked.
fn check_member(
    group: &Group,
    name: &str,
    member: &str,
    found: MemberEpoch,
) -> Result<(), GroupError> {
    if planted(Defect::IgnoreMemberEpoch) {
        return Ok(());
    }
    // Classic members read offsets without saying who they are.
    if member.is_empty() || !group.classic.is_empty() {
        return Ok(());
    }
    let known = group.members.get(member).ok_or_else(|| unknown_member(name, member))?;
    let current = known.current.epoch;
    let group = shortened(name);
    let member = member.to_owned();
    if found == current && !known.is_away() {
        Ok(())
    } else if found < current && found > MemberEpoch::JOIN {
        Err(GroupError::StaleMemberEpoch { group, member, found, current })
    } else {
        Err(GroupError::FencedMemberEpoch { group, member, found, current })
    }
}

fn unknown_member(group: &str, member: &str) -> GroupError {
    GroupError::UnknownMember { group: group.to_owned(), member: member.to_owned() }
}
