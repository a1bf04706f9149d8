//! Limits on groups: the length of their names, and the numbers of groups, members and partitions.

use crate::error::GroupError;
use crate::group::Group;
use crate::options::GroupContext;
use crate::request::{Commit, Heartbeat};
use crate::state::Groups;

/// The maximum length of a group's name, in bytes: that of any text in Kafka's protocol.
const GROUP_BYTES_MAX: usize = 32_767;

/// The maximum length of a queue's name, in bytes.
const QUEUE_BYTES_MAX: usize = 255;

/// The most bytes of a name that an error repeats.
const SHOWN_BYTES_MAX: usize = 255;

/// The maximum number of partitions in one request. Duplicates are processed like separate
/// requests, in order.
const ITEMS_MAX: usize = 100_000;

/// Each record repeats the group's name. This limits the copies for one request, in bytes.
const REQUEST_NAME_BYTES_MAX: usize = 32 * 1_024 * 1_024;

/// The same limit for all offsets of a group, which one round may delete together.
const STORED_NAME_BYTES_MAX: usize = 256 * 1_024 * 1_024;

/// The maximum number of starts and subscriptions of one group.
const STARTS_MAX: usize = 500_000;

/// Checks the length of a group's name. As in Kafka, a group with an empty name can have offsets.
pub fn check_group(name: &str) -> Result<(), GroupError> {
    if name.len() > GROUP_BYTES_MAX {
        return Err(GroupError::InvalidGroup { found: name.len(), max: GROUP_BYTES_MAX });
    }
    Ok(())
}

/// Like [`check_group`], where the name must not be empty: for members, and for commits in
/// Thalweg's own protocol.
pub(crate) fn check_named_group(name: &str) -> Result<(), GroupError> {
    if name.is_empty() {
        return Err(GroupError::InvalidGroup { found: 0, max: GROUP_BYTES_MAX });
    }
    check_group(name)
}

/// Checks the length of a queue's name, which each of its saves and dead letters repeats.
pub fn check_queue_name(name: &str) -> Result<(), GroupError> {
    if name.is_empty() || name.len() > QUEUE_BYTES_MAX {
        return Err(GroupError::InvalidGroup { found: name.len(), max: QUEUE_BYTES_MAX });
    }
    Ok(())
}

/// Checks the number of partitions in a request.
pub(crate) fn check_count(group: &str, count: usize) -> Result<(), GroupError> {
    if count <= ITEMS_MAX {
        return Ok(());
    }
    let what = format!("{count} partitions in one request, the maximum is {ITEMS_MAX}");
    Err(GroupError::InvalidRequest { group: group.to_owned(), what })
}

/// Like [`check_count`], for a request that writes a record for each partition.
pub(crate) fn check_written(group: &str, count: usize) -> Result<(), GroupError> {
    check_count(group, count)?;
    let max = REQUEST_NAME_BYTES_MAX / group.len().max(1);
    if count <= max {
        return Ok(());
    }
    let what =
        format!("{count} partitions in one request; with such a long name the maximum is {max}");
    Err(GroupError::InvalidRequest { group: group.to_owned(), what })
}

/// The start of a name, for an error that a response may have for each partition or member.
pub(crate) fn shortened(name: &str) -> String {
    name.split_at(name.floor_char_boundary(SHOWN_BYTES_MAX)).0.to_owned()
}

/// Checks that the group has room for the offsets that a commit adds. It has `pending` lists of
/// pending offsets.
pub(crate) fn check_offset_limit(
    group: &Group,
    pending: usize,
    commit: &Commit,
) -> Result<(), GroupError> {
    let max = STORED_NAME_BYTES_MAX / commit.group.len().max(1);
    let added = || commit.items.iter().filter(|item| !group.offsets.contains_key(&item.partition));
    let room = max.saturating_sub(group.offsets.len() + pending);
    if commit.items.len() <= room || added().count() <= room {
        return Ok(());
    }
    let what = format!("with such a long name it can have offsets in at most {max} partitions");
    Err(GroupError::InvalidRequest { group: commit.group.clone(), what })
}

/// Whether a group may get another start. The group's name is repeated in each.
pub(crate) fn has_room_for_starts(name: &str, group: &Group) -> bool {
    let count = group.starts.len() + group.subscriptions.len();
    count < STARTS_MAX.min(REQUEST_NAME_BYTES_MAX / name.len().max(1))
}

/// Checks the limits before a member joins, including those for a new group.
pub(crate) fn check_join(
    groups: &Groups,
    context: &GroupContext<'_>,
    beat: &Heartbeat,
) -> Result<(), GroupError> {
    let group = beat.group.as_str();
    let Some(known) = groups.table.get(group) else {
        check_new_group(groups, context, group)?;
        return check_new_member(groups, context, group);
    };
    let members = known.count();
    if members >= groups.options.members_max {
        return Err(GroupError::GroupFull { group: group.to_owned(), members });
    }
    check_new_member(groups, context, group)
}

/// Checks the limit on members of all groups.
pub(crate) fn check_new_member(
    groups: &Groups,
    context: &GroupContext<'_>,
    group: &str,
) -> Result<(), GroupError> {
    let members = groups.members_and_joining() + context.members_elsewhere;
    if members >= groups.options.members_all_max {
        return Err(GroupError::TooManyMembers { group: group.to_owned(), members });
    }
    Ok(())
}

/// Checks that this group may be created.
pub(crate) fn check_new_group(
    groups: &Groups,
    context: &GroupContext<'_>,
    group: &str,
) -> Result<(), GroupError> {
    let count = groups.count() + context.groups_elsewhere;
    let user = context.user.map(|user| &**user);
    let max = groups.options.groups_max;
    if !groups.creators.has_room(user, count, max, context.other_shards) {
        return Err(GroupError::TooManyGroups { group: group.to_owned(), groups: count });
    }
    Ok(())
}
