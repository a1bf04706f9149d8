//! The offset at which a member continues in one of its partitions.
//!
//! | the group has | the member gets |
//! |---|---|
//! | a commit within the log, or a negative commit | that commit |
//! | a commit below the log start | the log start, unless the group or the client wants the error |
//! | no commit, and a start below which no record is left | the start, or the log start above it |
//! | a commit or a start, but the leader is silent | an error, so that it asks again; after a minute, that offset |
//! | otherwise | no offset, so that it begins where its client says |

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};

use super::connection::Assignment;
use super::log_range::LogRange;
use super::stored::Start;
use crate::error::GroupError;
use crate::limits::has_room_for_starts;
use crate::notices::LostRange;
use crate::options::GroupContext;
use crate::record::Name;
use crate::request::{CommittedOffset, FetchOffsets};
use crate::state::Groups;

/// The time for which a member has to ask again while a leader is silent. Clients hold their other
/// new partitions back meanwhile, so the wait must end.
const LEADER_WAIT_MAX: Duration = Duration::from_mins(1);

/// The offset for the owner of a partition. `stored` is what any other client would get.
pub(crate) fn resume(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    fetch: &FetchOffsets,
    (topic_partition, assignment): (TopicPartition, &Assignment),
    stored: CommittedOffset,
) -> Result<CommittedOffset, GroupError> {
    let Some((name, group)) = groups.table.get_key_value(fetch.group.as_str()) else {
        return Ok(stored);
    };
    let name = Arc::clone(name);
    let range = fetch.log_ranges.as_ref().and_then(|ranges| ranges.get(&topic_partition)).copied();
    let has_commit = group.offsets.contains_key(&topic_partition);
    let position = if has_commit {
        stored
    } else {
        let start = use_start(groups, context, &name, (topic_partition, assignment), range);
        CommittedOffset { offset: start.unwrap_or(Offset::NONE), ..stored }
    };
    // Thalweg's own clients find the log start themselves, if their options say so.
    let is_kafkas = fetch.follows_names;
    let wants_error = || context.topics.wants_out_of_range_error(&name);
    let is_awaited = awaits_leader(groups, context, &name, topic_partition, range.is_none());
    if is_awaited && position.offset >= Offset::ZERO && is_kafkas && !wants_error() {
        let name = context.name_of_partition(topic_partition);
        return Err(GroupError::UnknownLogStart { name });
    }
    let log_start = range.map_or(Offset::ZERO, |range| range.log_start);
    if !(Offset::ZERO..log_start).contains(&position.offset) || wants_error() {
        return Ok(position);
    }
    report_loss(groups, context, &name, topic_partition, position.offset..log_start);
    if has_commit && !is_kafkas {
        return Ok(position);
    }
    // With the epoch of the deleted record, a client would suspect a truncation.
    Ok(CommittedOffset { offset: log_start, leader_epoch: LeaderEpoch::UNCHECKED, ..position })
}

/// Whether a leader is silent, but not for so long that members should go on without its answer.
fn awaits_leader(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    topic_partition: TopicPartition,
    is_silent: bool,
) -> bool {
    let Some(group) = groups.table.get_mut(name) else { return false };
    if !is_silent {
        group.silent_leaders.remove(&topic_partition);
        return false;
    }
    let since = group.silent_leaders.entry(topic_partition).or_insert(context.now);
    context.now.since(*since) < LEADER_WAIT_MAX
}

/// Returns the group's start if it applies. Stores a start if this assignment counts as the first.
fn use_start(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    (topic_partition, assignment): (TopicPartition, &Assignment),
    range: Option<LogRange>,
) -> Option<Offset> {
    if !context.has_safe_defaults || context.topics.is_mirror(topic_partition.topic) {
        return None;
    }
    let has_pending = groups.pending_offsets.count(name) > 0;
    let group = groups.table.get_mut(name)?;
    let has_committed = has_pending || !group.offsets.is_empty();
    let stored = group.starts.get(&topic_partition).copied();
    if stored.is_none() && !has_room_for_starts(name, group) {
        return None;
    }
    let user = group.start_users.get(&topic_partition);
    let serves = |start: &Start| user.map_or(!start.is_used, |user| user == assignment);
    let valid = stored.filter(|start| has_committed || serves(start));
    let start = valid.or_else(|| range.map(Start::at_end_of));
    let start = start.map(|start| Start { is_used: start.is_used || !has_committed, ..start });
    if start.is_some() && !has_committed {
        group.start_users.insert(topic_partition, assignment.clone());
    }
    groups.write_start(name, topic_partition, start);
    let start = start?;
    // Spring commits a position only if it finds no offset, and that commit outlasts a restart.
    let commits_instead = !has_committed
        && context.connection.is_some_and(|connection| connection.commits_first_position)
        && range.is_some_and(|range| range.high_watermark <= range.log_start);
    (start.applies(range) && !commits_instead).then_some(start.offset)
}

/// Reports each offset once, however often members ask before their next commit.
fn report_loss(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    topic_partition: TopicPartition,
    lost: Range<Offset>,
) {
    let Some(group) = groups.table.get_mut(name) else { return };
    let reported = group.reported_losses.entry(topic_partition).or_insert(lost.start);
    let first = lost.start.max(*reported);
    if first < lost.end {
        *reported = lost.end;
        let partition = context.name_of_partition(topic_partition);
        let group = Arc::clone(name);
        groups.notices.lost_ranges.push(LostRange { group, partition, first, end: lost.end });
    }
}
