//! Offsets that a copier has read in another cluster.
//!
//! A copier may stall between its read and its commit. So a copied commit names the commit that it
//! replaces, and gets a later time than that commit. It never replaces the commit of a consumer,
//! who has then moved to this cluster.

use thalweg_protocol::LeaderEpoch;
use thalweg_safeguards::defects::{Defect, planted};

use crate::error::GroupError;
use crate::offsets;
use crate::options::GroupContext;
use crate::queue::{self, QueueStart};
use crate::record::Name;
use crate::request::{Commit, CommittedOffset, CopiedItem, CopyOffsets, Each};
use crate::state::Groups;

/// Each partition succeeds or fails separately.
pub(crate) fn copy(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    copy: &CopyOffsets,
) -> Result<Each<()>, GroupError> {
    let commit = copy.as_commit();
    let mut each = if copy.is_queue {
        check_copy_to_queue(groups, context, &commit)?
    } else {
        offsets::check_commit(groups, context, &commit, false)?
    };
    let mut name = None;
    for (item, (_, result)) in copy.items.iter().zip(&mut each) {
        *result = result.clone().and_then(|()| check_replaced(groups, context, &copy.group, item));
        if result.is_ok() {
            let name = name.get_or_insert_with(|| group_for_copy(groups, context, copy));
            write_copy(groups, context, name, item, copy.is_queue);
        }
    }
    if let Some(name) = name {
        queue::follow_topic_names(groups, context, &name);
    }
    Ok(each)
}

/// Unlike a reset, a copy leaves workers alone, and never turns a consumer group into a queue.
fn check_copy_to_queue(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    commit: &Commit,
) -> Result<Each<()>, GroupError> {
    let queue = groups.table.existing_queue(&commit.group);
    if let Err(error @ GroupError::NotQueue { .. }) = queue {
        return Err(error);
    }
    queue::check_start(groups, context, commit, QueueStart::Create)?;
    Ok(offsets::check_start_offsets(groups, context, commit))
}

/// Checks that the stored commit, if there is one, is a copy, and is the commit that `item`
/// names.
fn check_replaced(
    groups: &Groups,
    context: &GroupContext<'_>,
    name: &str,
    item: &CopiedItem,
) -> Result<(), GroupError> {
    let topic_partition = item.partition;
    let group = groups.table.get(name);
    let old = group.and_then(|group| group.committed(topic_partition));
    let mut has_local_progress = !groups.pending_offsets.list(name, topic_partition).is_empty()
        || group.is_some_and(|group| group.has_own_save(topic_partition))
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
        Err(GroupError::OwnOffset { name: context.name_of_partition(topic_partition) })
    } else if names_stored_commit {
        Ok(())
    } else {
        Err(GroupError::OffsetReplaced { name: context.name_of_partition(topic_partition) })
    }
}

fn group_for_copy(groups: &mut Groups, context: &GroupContext<'_>, copy: &CopyOffsets) -> Name {
    if !copy.is_queue {
        return groups.group_for_offsets(&copy.group, context.wall);
    }
    let name = Name::from(copy.group.as_str());
    queue::make_queue(groups, context, &name);
    // A topic may have been created again since the last tick.
    queue::follow_topic_names(groups, context, &name);
    name
}

fn write_copy(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    item: &CopiedItem,
    is_queue: bool,
) {
    let topic_partition = item.partition;
    if is_queue && !queue::has_topic(groups, name, topic_partition) {
        queue::begin_topic(groups, context, name, topic_partition);
    }
    let commit_time = groups.later_commit_time(name, topic_partition, context.wall);
    let offset = CommittedOffset {
        offset: item.offset,
        leader_epoch: LeaderEpoch::COPIED,
        metadata: item.metadata.clone(),
        commit_time,
    };
    let save = item.save.as_ref().filter(|_| is_queue);
    groups.replace_position(name, topic_partition, offset, save, context);
}
