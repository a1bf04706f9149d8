//! Offsets that a copier has read in another cluster.
//!
//! A copier may stall between its read and its commit. So a copied commit names the commit that it
//! replaces, and gets a later time than that commit. It never replaces the commit of a consumer,
//! who has then moved to this cluster.

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::LeaderEpoch;

use crate::error::GroupError;
use crate::offsets::{check_commit, check_item};
use crate::options::GroupContext;
use crate::queue::{
    QueueStart, Save, begin_topic, check_start, existing_queue, follow_topic_names, has_topic,
    make_queue,
};
use crate::record::{Name, Record};
use crate::request::{Commit, CommittedOffset, CopiedItem, CopyOffsets, Each};
use crate::state::Groups;

/// Each partition succeeds or fails separately.
pub(crate) fn copy_offsets(
    groups: &mut Groups,
    copy: &CopyOffsets,
    context: &GroupContext<'_>,
) -> Result<Each<()>, GroupError> {
    if !context.has_queues {
        return Err(GroupError::CopiesNeedUpgrade);
    }
    let commit = copy.as_commit();
    let mut each = if copy.is_queue {
        check_copy_to_queue(groups, &commit, context)?
    } else {
        check_commit(groups, &commit, false, context)?
    };
    let mut name = None;
    for (item, (_, result)) in copy.items.iter().zip(&mut each) {
        *result = result.clone().and_then(|()| check_replaced(groups, &copy.group, item, context));
        if result.is_ok() {
            let name = name.get_or_insert_with(|| group_for_copy(groups, copy, context));
            write_copy(groups, name, item, copy.is_queue, context);
        }
    }
    if let Some(name) = name {
        follow_topic_names(groups, &name, context);
    }
    Ok(each)
}

/// Unlike a reset, a copy leaves workers alone, and never turns a consumer group into a queue.
fn check_copy_to_queue(
    groups: &Groups,
    commit: &Commit,
    context: &GroupContext<'_>,
) -> Result<Each<()>, GroupError> {
    if let Err(error @ GroupError::NotQueue { .. }) = existing_queue(groups, &commit.group, context)
    {
        return Err(error);
    }
    check_start(groups, commit, QueueStart::Create, context)?;
    let checked = commit.items.iter().map(|item| check_item(groups, None, commit, item, context));
    Ok(commit.items.iter().map(|it| it.partition).zip(checked).collect())
}

/// Checks that the stored commit, if there is one, is a copy, and is the commit that `item` names.
fn check_replaced(
    groups: &Groups,
    name: &str,
    item: &CopiedItem,
    context: &GroupContext<'_>,
) -> Result<(), GroupError> {
    let at = item.partition;
    let group = groups.table.get(name);
    let old = group.and_then(|group| group.committed(at));
    let mut has_local_progress = !groups.pending_offsets.list(name, at).is_empty()
        || group.is_some_and(|group| group.has_own_save(at))
        || old.is_some_and(|old| old.leader_epoch != LeaderEpoch::COPIED);
    if planted(Defect::CopyOverOwnCommit) {
        has_local_progress = false;
    }
    let mut names_stored_commit = old.map(|old| (old.offset, old.commit_time)) == item.replaces;
    if planted(Defect::CopyOverAnyTime) {
        names_stored_commit = old.map(|old| old.offset) == item.replaces.map(|(offset, _)| offset);
    }
    if planted(Defect::CopyOverAnyOffset) {
        names_stored_commit = true;
    }
    if has_local_progress {
        Err(GroupError::OwnOffset { name: context.name_of_partition(at) })
    } else if names_stored_commit {
        Ok(())
    } else {
        Err(GroupError::OffsetReplaced { name: context.name_of_partition(at) })
    }
}

fn group_for_copy(groups: &mut Groups, copy: &CopyOffsets, context: &GroupContext<'_>) -> Name {
    if !copy.is_queue {
        return groups.group_for_offsets(&copy.group, context.wall);
    }
    let name = Name::from(copy.group.as_str());
    make_queue(groups, &name, context.wall);
    // A topic may have been created again since the last tick.
    follow_topic_names(groups, &name, context);
    name
}

fn write_copy(
    groups: &mut Groups,
    name: &Name,
    item: &CopiedItem,
    is_queue: bool,
    context: &GroupContext<'_>,
) {
    let at = item.partition;
    if is_queue && !has_topic(groups, name, at) {
        begin_topic(groups, name, at, context);
    }
    let commit_time = groups.later_commit_time(name, at, context.wall);
    let save = item.save.as_ref().filter(|_| is_queue);
    if let Some(save) = save {
        // The first save of a leader follows this id, so two copies must differ in it.
        let save = Save { id: commit_time.get().cast_unsigned(), ..save.clone() };
        groups.write(Record::Save(Name::clone(name), at, 0, Some(save)));
    } else {
        groups.forget_saves(name, at);
    }
    let offset = CommittedOffset {
        offset: save.map_or(item.offset, |save| save.start),
        leader_epoch: LeaderEpoch::COPIED,
        metadata: item.metadata.clone(),
        commit_time,
    };
    groups.write_offset(name, at, offset, context);
}
