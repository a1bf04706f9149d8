//! Creates and resets queues, and opens and saves their queue partitions.
//!
//! A *queue partition* is the state of a queue in one partition. The partition's leader *opens* it
//! by reading the stored state from this shard, and sends its changes back as [`Save`]s. A save on
//! an outdated [`Basis`] is refused, so a deposed leader overwrites nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_progress::QueueProgress;
use thalweg_protocol::{GroupEpoch, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};

use super::save::{
    Basis, ENTRIES_BYTES_MAX, ExportedSaves, Opened, QueueCall, QueueReply, QueueStart, QueueStep,
    Save, StepOutcome,
};
use super::topic_names::follow_topic_names;
use crate::error::GroupError;
use crate::group::Group;
use crate::limits::{self, check_count, check_queue_name, check_written};
use crate::offsets::{self, own_epoch};
use crate::options::GroupContext;
use crate::record::{Name, ShardRecord};
use crate::request::{Commit, CommittedOffset, Each};
use crate::state::Groups;
use crate::stored::StoredGroup;
use crate::table::GroupTable;
use crate::transaction::TransactionError;

/// The bytes of saves in one reply from which further opens are postponed.
const OPENED_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Creates a queue, or changes the kind of an empty group. Its offsets stay.
pub(crate) fn make_queue(groups: &mut Groups, context: &GroupContext<'_>, name: &Name) {
    let group = groups.table.get(name);
    if group.is_some_and(Group::is_queue) {
        return;
    }
    let epoch = GroupEpoch::new(group.map_or(0, |it| it.epoch().get()).saturating_add(1));
    if group.is_some_and(|group| group.classic.generation.is_some()) {
        groups.write(ShardRecord::Generation(Arc::clone(name), None));
    }
    let queue = StoredGroup::queue(epoch, context.wall);
    groups.write(ShardRecord::Group(Arc::clone(name), Some(queue)));
}

/// Creates or resets a queue. Each partition succeeds or fails separately.
pub(crate) fn start(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    commit: &Commit,
    start: QueueStart,
) -> Result<Each<()>, GroupError> {
    check_start(groups, context, commit, start)?;
    let each = offsets::check_start_offsets(groups, context, commit);
    if !each.is_empty() && each.iter().all(|(_, checked)| checked.is_err()) {
        return Ok(each);
    }
    let name = Name::from(commit.group.as_str());
    let was_queue = groups.table.get(&name).is_some_and(Group::is_queue);
    make_queue(groups, context, &name);
    // A topic may have been created again since the last tick.
    follow_topic_names(groups, context, &name);
    for (item, _) in commit.items.iter().zip(&each).filter(|(_, it)| it.1.is_ok()) {
        let topic_partition = item.partition;
        // Only a queue starts at 0 in a partition without an offset. Another group takes the
        // given offset.
        let takes_given_offset = !was_queue && !has_offset(groups, &name, topic_partition);
        begin_topic(groups, context, &name, topic_partition);
        let old = groups.table.get(&name).and_then(|group| group.offsets.get(&topic_partition));
        let has_begun = !takes_given_offset && old.is_some_and(|old| old.offset >= Offset::ZERO);
        if start == QueueStart::Create && has_begun {
            continue;
        }
        // The first save follows the time of the commit, so two commits must differ in it.
        let commit_time = groups.later_commit_time(&name, topic_partition, context.wall);
        let offset = CommittedOffset {
            offset: item.offset.max(Offset::NONE),
            leader_epoch: own_epoch(item.leader_epoch),
            metadata: item.metadata.clone(),
            commit_time,
        };
        // A crash between these records leaves the saves, and so the state before the reset.
        groups.write_offset(&name, topic_partition, offset, context);
        groups.forget_saves(&name, topic_partition);
    }
    follow_topic_names(groups, context, &name);
    Ok(each)
}

pub(crate) fn check_start(
    groups: &Groups,
    context: &GroupContext<'_>,
    commit: &Commit,
    start: QueueStart,
) -> Result<(), GroupError> {
    let name = commit.group.as_str();
    check_written(name, commit.items.len())?;
    match (groups.table.existing_queue(name), start) {
        (Ok(_), QueueStart::Create) => return Ok(()),
        (Err(GroupError::UnknownQueue { .. }), QueueStart::Create | QueueStart::ResetOrCreate) => {
            return limits::check_new_group(groups, context, name);
        }
        (Ok(_), _) | (Err(GroupError::NotQueue { .. }), QueueStart::Create) => {}
        (Err(error), _) => return Err(error),
    }
    if let Some(group) = groups.table.get(name).filter(|group| !group.is_empty()) {
        return Err(GroupError::NotEmpty {
            group: name.to_owned(),
            members: group.named_members(),
        });
    }
    if groups.pending_offsets.count(name) > 0 {
        return Err(TransactionError::PendingOffsets { group: name.to_owned() }.into());
    }
    Ok(())
}

fn has_offset(groups: &Groups, name: &Name, topic_partition: TopicPartition) -> bool {
    groups.table.get(name).is_some_and(|group| group.offsets.contains_key(&topic_partition))
}

/// Whether the queue has an offset in any partition of the topic of `topic_partition`.
pub(crate) fn has_topic(groups: &Groups, name: &Name, topic_partition: TopicPartition) -> bool {
    let has_other =
        |group: &Group| group.offsets.keys().any(|it| it.topic == topic_partition.topic);
    has_offset(groups, name, topic_partition) || groups.table.get(name).is_some_and(has_other)
}

/// Gives the partition an offset if it has none. In a topic that is new to the queue, all
/// partitions get an empty offset, for which their leaders apply `share.auto.offset.reset`. A
/// partition that was added later starts at 0.
pub(crate) fn begin_topic(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    topic_partition: TopicPartition,
) {
    let Some(group) =
        groups.table.get(name).filter(|it| !it.offsets.contains_key(&topic_partition))
    else {
        return;
    };
    let count = context.topics.with_id(topic_partition.topic).map_or(0, |facts| facts.partitions);
    let partition = |index| TopicPartition::new(topic_partition.topic, PartitionIndex::new(index));
    let all = (0..).take(count).map(partition);
    let none = CommittedOffset { commit_time: context.wall, ..CommittedOffset::NONE };
    if all.clone().any(|other| group.offsets.contains_key(&other)) {
        // A queue that follows its source must not count as begun here before its first save.
        let mut others = all.filter_map(|other| group.offsets.get(&other));
        let is_copy = others.all(|other| other.leader_epoch == LeaderEpoch::COPIED);
        let leader_epoch = if is_copy { LeaderEpoch::COPIED } else { none.leader_epoch };
        let first = CommittedOffset { offset: Offset::ZERO, leader_epoch, ..none };
        return groups.write(ShardRecord::Offset(Arc::clone(name), topic_partition, Some(first)));
    }
    for each in all {
        groups.write(ShardRecord::Offset(Arc::clone(name), each, Some(none.clone())));
    }
}

/// Opens, compares and saves queue partitions for their leader.
pub(crate) fn answer_leader(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    call: QueueCall,
) -> Result<QueueReply, GroupError> {
    // Workers give up on a missing queue, so a deposed coordinator must not report one.
    let queue = groups.table.existing_queue(&call.group);
    groups.needs_barrier |= queue.is_err();
    let name = queue?;
    check_count(&name, call.steps.len())?;
    // The open of a topic that was created again may come before the tick that notices it.
    let has_new_partition =
        call.steps.iter().any(|(topic_partition, _)| !has_offset(groups, &name, *topic_partition));
    if has_new_partition {
        follow_topic_names(groups, context, &name);
    }
    let mut outcomes = Vec::with_capacity(call.steps.len());
    let mut opened_bytes = 0;
    for (topic_partition, step) in call.steps {
        let outcome = match step {
            QueueStep::Open { .. } if opened_bytes >= OPENED_BYTES_MAX => {
                Some(StepOutcome::Postponed)
            }
            QueueStep::Open { may_add_topic: false, .. }
                if !has_topic(groups, &name, topic_partition) =>
            {
                groups.needs_barrier = true;
                Some(StepOutcome::ForeignTopic)
            }
            QueueStep::Open { leader_epoch, .. } => {
                open(groups, context, &name, topic_partition, leader_epoch).map(|state| {
                    opened_bytes += state.saves.iter().map(Save::bytes).sum::<usize>();
                    StepOutcome::Opened { state }
                })
            }
            QueueStep::Compare { basis } => (current_basis(groups, &name, topic_partition)
                == Some(basis))
            .then(|| confirmation(groups, context, &name, topic_partition)),
            QueueStep::Save { save } => store_save(groups, context, &name, topic_partition, save)
                .then(|| confirmation(groups, context, &name, topic_partition)),
            QueueStep::Idle { members } => groups.table.get_mut(&name).map(|group| {
                group.note_idle_members(&members, context);
                StepOutcome::Confirmed
            }),
        };
        outcomes.push(outcome.unwrap_or(StepOutcome::Refused));
    }
    if has_new_partition {
        follow_topic_names(groups, context, &name);
    }
    let save_bytes = groups.save_bytes() + context.save_bytes_elsewhere;
    let is_full = save_bytes > groups.options.save_bytes_max;
    Ok(QueueReply { outcomes, is_full })
}

/// Confirms a step, with `Hurry` if a member may wait at this leader while another is busy.
fn confirmation(
    groups: &Groups,
    context: &GroupContext<'_>,
    name: &Name,
    topic_partition: TopicPartition,
) -> StepOutcome {
    let queue = groups.table.get(name);
    let hurries = queue.is_some_and(|group| group.spread.needs_hurry(topic_partition, context));
    if hurries { StepOutcome::Hurry } else { StepOutcome::Confirmed }
}

fn open(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    topic_partition: TopicPartition,
    leader_epoch: LeaderEpoch,
) -> Option<Opened> {
    if !is_leader(groups, context, name, topic_partition, leader_epoch) {
        return None;
    }
    begin_topic(groups, context, name, topic_partition);
    let group = groups.table.get(name)?;
    Some(Opened {
        basis: current_basis(groups, name, topic_partition)?,
        commit_epoch: group
            .offsets
            .get(&topic_partition)
            .map_or(LeaderEpoch::UNCHECKED, |it| own_epoch(it.leader_epoch)),
        saves: group.saves.get(&topic_partition).map_or_default(|chain| chain.saves().to_vec()),
    })
}

/// Stores a save unless it repeats the newest save, and commits its start offset. Returns false
/// if the save is refused.
fn store_save(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    topic_partition: TopicPartition,
    save: Save,
) -> bool {
    let start = save.start;
    let leader_epoch = save.end_epoch;
    let basis = current_basis(groups, name, topic_partition);
    let before = groups.table.get(name).and_then(|group| group.progress(topic_partition));
    let has_finished_records =
        before.is_some_and(|before| finished(save.progress) > finished(before.counts));
    let has_new_locks = save.progress.locked > before.map_or(0, |before| before.counts.locked);
    let is_busy = has_finished_records && save.summary().is_some_and(|it| it.has_backlog);
    if basis != Some(Basis::Save { id: save.id }) {
        let mut follows = basis == Some(save.follows);
        if planted(Defect::StoreAnySave) {
            follows = true;
        }
        let is_valid = save.entries.len() <= ENTRIES_BYTES_MAX
            && (save.slot == 0 || matches!(save.follows, Basis::Save { .. }));
        if !(follows
            && is_valid
            && is_leader(groups, context, name, topic_partition, save.leader_epoch))
        {
            return false;
        }
        if let Some(group) = groups.table.get_mut(name) {
            group.spread.note_save(topic_partition, &save, context.now);
        }
        groups.write(ShardRecord::Save(Arc::clone(name), topic_partition, save.slot, Some(save)));
    }
    if is_busy && let Some(group) = groups.table.get_mut(name) {
        group.spread.note_busy(topic_partition, context);
    }
    // Check this for a repeated save, too: a crash may have stored the save without its commit.
    let committed = groups.table.get(name).and_then(|group| group.offsets.get(&topic_partition));
    // The epoch of a reset is only an upper bound, but backups compare the epoch with a
    // record's.
    let is_superseded =
        |old: &CommittedOffset| old.offset != start || old.leader_epoch > leader_epoch;
    let has_advanced = committed.is_some_and(|old| (Offset::ZERO..start).contains(&old.offset));
    if committed.is_none_or(is_superseded) {
        let metadata = String::new();
        let commit_time = context.wall;
        let offset = CommittedOffset { offset: start, leader_epoch, metadata, commit_time };
        groups.write_offset(name, topic_partition, offset, context);
    } else if has_finished_records && let Some(group) = groups.table.get_mut(name) {
        // One slow record keeps the start offset. Alerts must not take that for a queue that
        // stands still.
        group.figures.commits += 1;
    }
    let Some(group) = groups.table.get_mut(name) else { return true };
    if has_advanced || has_finished_records {
        group.figures.progressed(1, context.now);
        group.figures.finish_time = Some(context.wall);
    }
    // Retention and operators finish jobs, too, but only workers lock them.
    let has_had_locks = before.is_some_and(|before| before.counts.locked > 0);
    if has_new_locks || (has_finished_records && has_had_locks) {
        group.figures.work_time = Some(context.wall);
    }
    true
}

/// Whether the partition exists, and neither the metadata nor a save knows a later leader.
fn is_leader(
    groups: &Groups,
    context: &GroupContext<'_>,
    name: &Name,
    topic_partition: TopicPartition,
    epoch: LeaderEpoch,
) -> bool {
    let newest = groups.table.get(name).and_then(|group| group.newest_save(topic_partition));
    context.topics.leader_epoch(topic_partition).is_some_and(|known| known <= epoch)
        && newest.is_none_or(|save| save.leader_epoch <= epoch)
}

/// The state that the next save must follow.
fn current_basis(groups: &Groups, name: &Name, topic_partition: TopicPartition) -> Option<Basis> {
    let group = groups.table.get(name)?;
    let commit = |committed: &CommittedOffset| Basis::Commit {
        offset: committed.offset,
        time: committed.commit_time,
    };
    let saved = group.newest_save(topic_partition).map(|save| Basis::Save { id: save.id });
    saved.or_else(|| group.offsets.get(&topic_partition).map(commit))
}

/// The start offsets of a queue with its saves, in the order of the partitions.
pub(crate) fn export(
    groups: &Groups,
    context: &GroupContext<'_>,
    name: &str,
) -> Result<Vec<ExportedSaves>, GroupError> {
    let name = groups.table.existing_queue(name)?;
    let Some(group) = groups.table.get(&name) else { return Ok(Vec::new()) };
    let begun = group.offsets.iter().filter(|(_, committed)| committed.offset >= Offset::ZERO);
    let export =
        |(topic_partition, committed): (&TopicPartition, &CommittedOffset)| ExportedSaves {
            topic_partition: *topic_partition,
            start: group.newest_save(*topic_partition).map_or(committed.offset, |save| save.start),
            saves: group.saves.get(topic_partition).map_or_default(|chain| chain.saves().to_vec()),
            is_outdated: group.is_outdated(*topic_partition, context.topics),
        };
    let mut exported: Vec<_> = begun.map(export).collect();
    exported.sort_unstable_by_key(|it| it.topic_partition);
    Ok(exported)
}

/// The number of offsets below the scanned end that need no more work.
fn finished(progress: QueueProgress) -> i64 {
    let QueueProgress { end, available, locked, delayed, waiting, dead, .. } = progress;
    [available, locked, delayed, waiting, dead]
        .into_iter()
        .fold(end.get(), i64::saturating_sub_unsigned)
}

impl GroupTable {
    /// The shared name of an existing queue.
    pub(crate) fn existing_queue(&self, name: &str) -> Result<Name, GroupError> {
        check_queue_name(name)?;
        match self.get_key_value(name) {
            Some((name, group)) if group.is_queue() => Ok(Arc::clone(name)),
            Some(_) => Err(GroupError::NotQueue { group: name.to_owned() }),
            None => Err(GroupError::UnknownQueue { group: name.to_owned() }),
        }
    }

    /// The topics in which a group has offsets. An unknown group has none.
    pub(crate) fn topics_of(&self, name: &str) -> Vec<TopicId> {
        let Some(group) = self.get(name) else { return Vec::new() };
        let topics = group.offsets.keys().map(|topic_partition| topic_partition.topic);
        topics.collect::<BTreeSet<_>>().into_iter().collect()
    }
}
