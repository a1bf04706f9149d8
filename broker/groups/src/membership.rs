//! Members joining, staying in and leaving groups, or being fenced.
//!
//! This file serves consumer groups and queues, whose members do all this with heartbeats;
//! `classic/` has Kafka's older protocol. A static member may also leave for a while.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::MemberEpoch;
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};

use crate::assignor::assignor;
use crate::error::GroupError;
use crate::group::Group;
use crate::kind::MemberRole;
use crate::limits::{self, check_count, check_named_group};
use crate::member::Member;
use crate::options::GroupContext;
use crate::partitions::Partitions;
use crate::pattern::Pattern;
use crate::record::{Name, ShardRecord};
use crate::request::{Heartbeat, HeartbeatAnswer, Subscription};
use crate::state::Groups;
use crate::stored::{Current, StoredMember};
use crate::subscription::{self, check_names};
use crate::{classic, merged_topics, queue, starts};

/// The maximum length of a member or instance id, in bytes.
const MEMBER_BYTES_MAX: usize = 255;

/// The interval in which sessions must be checked, so that they end on time.
pub const SESSION_CHECK: Duration = Duration::from_millis(100);

/// A fenced member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fenced {
    pub group: Name,
    pub member: Name,
    /// The reason, for people.
    pub reason: &'static str,
}

/// The result of a valid heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Entered {
    /// The member has left.
    Left(HeartbeatAnswer),
    /// It is a member, with this claim about its epoch.
    Member(EpochClaim),
}

/// The meaning of the epoch in a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EpochClaim {
    /// The member joins.
    Join,
    /// The member knows its newest epoch, so its reported partitions count.
    Current,
    /// The member does not know its newest epoch yet, so its reported partitions are outdated.
    Previous,
}

/// Processes a heartbeat. Afterwards the member is in the group or removed from it.
/// `Rebalances::advance` returns its assignment, once the targets of the round are known.
pub(crate) fn enter(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &Heartbeat,
    role: MemberRole,
) -> Result<Entered, GroupError> {
    check_named_group(&beat.group)?;
    check_role(groups, beat, role)?;
    check_heartbeat(groups, beat)?;
    let claim = match beat.epoch {
        MemberEpoch::LEAVE => return Ok(Entered::Left(leave(groups, beat))),
        MemberEpoch::LEAVE_FOR_A_WHILE => {
            return leave_for_a_while(groups, context, beat).map(Entered::Left);
        }
        MemberEpoch::JOIN => join(groups, context, beat, role).map(|()| EpochClaim::Join)?,
        epoch if epoch > MemberEpoch::JOIN => renew(groups, context, beat)?,
        epoch => return Err(invalid(beat, format!("{epoch} is not a member epoch"))),
    };
    subscription::note_viewer(groups, context, beat);
    starts::note_connection(groups, context, &beat.group, &beat.member);
    let group = groups.table.get_mut(beat.group.as_str());
    if let Some(member) = group.and_then(|group| group.members.get_mut(beat.member.as_str())) {
        member.is_share_consumer = role == MemberRole::ShareConsumer;
    }
    Ok(Entered::Member(claim))
}

/// Checks that consumers stay out of queues, and workers out of other groups.
fn check_role(groups: &Groups, beat: &Heartbeat, role: MemberRole) -> Result<(), GroupError> {
    if role == MemberRole::Consumer {
        return groups.refuse_queue(&beat.group);
    }
    match groups.table.existing_queue(&beat.group) {
        Err(GroupError::UnknownQueue { .. }) if role == MemberRole::ShareConsumer => Ok(()),
        found => found.map(drop),
    }
}

/// Checks a heartbeat as far as possible without its group.
fn check_heartbeat(groups: &Groups, beat: &Heartbeat) -> Result<(), GroupError> {
    let names = std::iter::once(&beat.member).chain(&beat.instance);
    for name in names {
        if !(1..=MEMBER_BYTES_MAX).contains(&name.len()) {
            let bytes = name.len();
            let what = format!(
                "member and instance ids must have 1 to {MEMBER_BYTES_MAX} bytes, this one has {bytes}"
            );
            return Err(invalid(beat, what));
        }
    }
    check_count(&beat.group, beat.owned.as_ref().map_or(0, Vec::len))?;
    if let Some(names) = &beat.names {
        check_names(&beat.group, names)?;
    }
    if let Some(name) = &beat.assignor
        && assignor(name).is_none()
    {
        return Err(invalid(
            beat,
            format!("there is no assignor {name:?}; choose sticky or range"),
        ));
    }
    let min = groups.options.session_timeout_ms_min;
    let max = groups.options.session_timeout_ms_max;
    let session = beat.session_timeout_ms;
    if session != 0 && !(min..=max).contains(&session) {
        let what = format!("session timeout {session} ms is not between {min} and {max} ms");
        return Err(invalid(beat, what));
    }
    let drain = beat.drain_timeout_ms;
    let max = groups.options.drain_timeout_ms_max;
    if drain > max {
        return Err(invalid(
            beat,
            format!("drain timeout {drain} ms is above the maximum, {max} ms"),
        ));
    }
    Ok(())
}

fn join(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &Heartbeat,
    role: MemberRole,
) -> Result<(), GroupError> {
    if !beat.has_subscription() {
        return Err(invalid(beat, "a joining member must send its subscription".to_owned()));
    }
    let group: Name = beat.group.as_str().into();
    let id: Name = beat.member.as_str().into();
    let options = &groups.options;
    let stored = StoredMember {
        instance: beat.instance.clone(),
        client: beat.client.clone(),
        session_timeout_ms: or_default(beat.session_timeout_ms, options.session_timeout_ms),
        drain_timeout_ms: or_default(beat.drain_timeout_ms, options.drain_timeout_ms),
        assignor: beat.assignor.clone(),
        subscription: beat.subscription(&Subscription::default()),
        classic_protocols: Vec::new(),
    };
    let guests = classic::plan_guests(groups, context, &group)?;
    if predecessor(groups, beat)?.is_none() {
        limits::check_join(groups, context, beat)?;
    }
    // Compile the pattern last, after every check that can reject the join.
    let pattern = subscription::compile_pattern(groups, &beat.group, &stored.subscription)?;
    if role == MemberRole::Consumer {
        check_merges(context, beat, &stored.subscription, pattern.as_deref())?;
        classic::make_consumer(groups, context, &group, guests);
    } else {
        queue::make_queue(groups, context, &group);
    }
    // The predecessor may be among the new guests.
    if let Some(before) = predecessor(groups, beat)? {
        take_over(groups, &group, &before, &id);
    }
    store_member(groups, context, &group, &id, stored);
    subscription::keep_pattern(groups, &group, &id, pattern);
    Ok(())
}

/// Stores the properties of a joining member, and starts its session.
pub(crate) fn store_member(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    group: &Name,
    id: &Name,
    stored: StoredMember,
) {
    let known = groups.member(group, id);
    if known.is_none_or(|member| member.stored.as_ref() != Some(&stored)) {
        groups.write(ShardRecord::Member(Arc::clone(group), Arc::clone(id), Some(stored)));
        groups.change(group);
    }
    if let Some(member) = groups.member(group, id) {
        member.touch(context.now);
        member.reported = None;
    }
}

/// The member that the joining one replaces: itself if it is known, or the absent static member
/// with the same instance.
fn predecessor(groups: &Groups, beat: &Heartbeat) -> Result<Option<Name>, GroupError> {
    let Some(group) = groups.table.get(beat.group.as_str()) else { return Ok(None) };
    let known = group.members.get_key_value(beat.member.as_str());
    if let Some((id, member)) = known {
        if member.instance() != beat.instance.as_deref() {
            return Err(invalid(beat, "a member cannot change its instance id".to_owned()));
        }
        return Ok(Some(Arc::clone(id)));
    }
    let Some(instance) = &beat.instance else { return Ok(None) };
    let Some(holder) = group.instances.get(instance) else { return Ok(None) };
    let Some(member) = group.members.get(holder) else { return Ok(None) };
    if planted(Defect::TakeOverLiveInstance) {
        return Ok(Some(Arc::clone(holder)));
    }
    // A static guest stops without leaving, so its successor cannot wait for that.
    if !member.is_away() && !member.is_guest() {
        return Err(GroupError::InstanceInUse {
            group: beat.group.clone(),
            instance: instance.clone(),
            member: holder.to_string(),
            timeout_ms: member.stored.as_ref().map_or(0, |stored| stored.session_timeout_ms),
        });
    }
    Ok(Some(Arc::clone(holder)))
}

/// Transfers the partitions of the absent member `before`, which reads nothing at the moment.
pub(crate) fn take_over(groups: &mut Groups, group: &Name, before: &Name, id: &Name) {
    let Some(found) = groups.table.get(group) else { return };
    let Some(known) = found.members.get(before) else { return };
    if before == id && !known.is_away() {
        return;
    }
    let target = known.target.clone();
    // After damaged records were skipped, the absent member may list partitions that have a new
    // owner.
    let is_owned = |topic_partition: &_| found.is_owner(before, *topic_partition);
    let current = Current {
        epoch: MemberEpoch::JOIN,
        previous: MemberEpoch::JOIN,
        assigned: known.current.assigned.shared_with(&target).iter().filter(is_owned).collect(),
        revoking: Partitions::NONE,
    };
    let stored = known.stored.clone();
    if before != id {
        groups.forget_member(group, before);
        groups.write(ShardRecord::Member(Arc::clone(group), Arc::clone(id), stored));
        groups.write(ShardRecord::Target(Arc::clone(group), Arc::clone(id), Some(target)));
    }
    groups.write(ShardRecord::Current(Arc::clone(group), Arc::clone(id), Some(current)));
    groups.change(group);
}

fn renew(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &Heartbeat,
) -> Result<EpochClaim, GroupError> {
    let group: Name = beat.group.as_str().into();
    let id: Name = beat.member.as_str().into();
    let unknown =
        || GroupError::UnknownMember { group: beat.group.clone(), member: beat.member.clone() };
    let member = groups.member(&group, &id).ok_or_else(unknown)?;
    let stored = member.stored.as_ref().ok_or_else(unknown)?;
    // A subscription that was sent with the previous epoch may be older than the stored one. If
    // they differ, the member has to join again with the one that it wants.
    let claim = if beat.epoch == member.current.epoch {
        EpochClaim::Current
    } else if beat.epoch == member.current.previous
        && !member.is_away()
        && !beat.changes_subscription(stored)
    {
        EpochClaim::Previous
    } else {
        return Err(GroupError::FencedMemberEpoch {
            group: beat.group.clone(),
            member: beat.member.clone(),
            found: beat.epoch,
            current: member.current.epoch,
        });
    };
    // First, because a member that waits for a merge counts on its session.
    member.touch(context.now);
    if claim == EpochClaim::Current {
        update_subscription(groups, context, beat, &group, &id)?;
    }
    Ok(claim)
}

/// Applies a changed subscription or assignor.
fn update_subscription(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &Heartbeat,
    group: &Name,
    id: &Name,
) -> Result<(), GroupError> {
    let Some(stored) = groups.member(group, id).and_then(|member| member.stored.as_ref()) else {
        return Ok(());
    };
    let changes_subscription = beat.changes_subscription(stored);
    let changes_assignor = beat.assignor.is_some() && beat.assignor != stored.assignor;
    if !changes_subscription && !changes_assignor {
        return Ok(());
    }
    let mut next = stored.clone();
    if changes_assignor {
        next.assignor.clone_from(&beat.assignor);
    }
    let mut pattern = None;
    if changes_subscription {
        next.subscription = beat.subscription(&next.subscription);
        pattern = subscription::compile_pattern(groups, &beat.group, &next.subscription)?;
        if !groups.table.get(group).is_some_and(Group::is_queue) {
            check_merges(context, beat, &next.subscription, pattern.as_deref())?;
        }
    }
    groups.write(ShardRecord::Member(Arc::clone(group), Arc::clone(id), Some(next)));
    subscription::keep_pattern(groups, group, id, pattern);
    groups.change(group);
    Ok(())
}

fn check_merges(
    context: &GroupContext<'_>,
    beat: &Heartbeat,
    subscription: &Subscription,
    pattern: Option<&Pattern>,
) -> Result<(), GroupError> {
    merged_topics::check_join(context, &beat.group, |id, name| {
        let is_matched = pattern.is_some_and(|pattern| pattern.matches(name));
        subscription.names.iter().any(|named| named == name)
            || is_matched && beat.viewer.may_describe(id, context.topics)
    })
}

/// A missing member has already left.
fn leave(groups: &mut Groups, beat: &Heartbeat) -> HeartbeatAnswer {
    let group: Name = beat.group.as_str().into();
    let id: Name = beat.member.as_str().into();
    if groups.member(&group, &id).is_some() {
        groups.forget_member(&group, &id);
        groups.change(&group);
    }
    answer_to_leave(groups, beat)
}

fn leave_for_a_while(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &Heartbeat,
) -> Result<HeartbeatAnswer, GroupError> {
    let group: Name = beat.group.as_str().into();
    let id: Name = beat.member.as_str().into();
    let Some(member) = groups.member(&group, &id) else {
        return Ok(answer_to_leave(groups, beat));
    };
    if member.instance().is_none() {
        let what =
            "only a static member, which has an instance id, can leave temporarily".to_owned();
        return Err(invalid(beat, what));
    }
    member.touch(context.now);
    member.drain = None;
    // The member no longer reads anything, so revoked partitions are released.
    let current = Current {
        epoch: MemberEpoch::LEAVE_FOR_A_WHILE,
        previous: MemberEpoch::LEAVE_FOR_A_WHILE,
        assigned: member.current.assigned.shared_with(&member.target),
        revoking: Partitions::NONE,
    };
    groups.write(ShardRecord::Current(group, id, Some(current)));
    Ok(answer_to_leave(groups, beat))
}

fn answer_to_leave(groups: &Groups, beat: &Heartbeat) -> HeartbeatAnswer {
    let heartbeat_interval_ms = groups.options.heartbeat_interval_ms;
    HeartbeatAnswer { epoch: beat.epoch, heartbeat_interval_ms, is_settled: true, target: None }
}

/// Fences members whose session has expired, or that did not release revoked partitions in
/// time.
pub(crate) fn expire_members(groups: &mut Groups, processed_until: Monotonic) -> Vec<Fenced> {
    let mut fenced = Vec::new();
    for (name, group) in groups.table.iter() {
        for (id, member) in &group.members {
            if let Some(reason) = overdue(member, processed_until) {
                fenced.push(Fenced { group: Arc::clone(name), member: Arc::clone(id), reason });
            }
        }
    }
    // Sort them, so that equal histories write equal records.
    fenced.sort_by(|a, b| (&a.group, &a.member).cmp(&(&b.group, &b.member)));
    for Fenced { group, member, .. } in &fenced {
        groups.forget_member(group, member);
        groups.change(group);
    }
    fenced
}

impl Heartbeat {
    /// Whether the member now wants other topics.
    fn changes_subscription(&self, stored: &StoredMember) -> bool {
        self.has_subscription() && self.subscription(&stored.subscription) != stored.subscription
    }
}

fn invalid(beat: &Heartbeat, what: String) -> GroupError {
    GroupError::InvalidRequest { group: beat.group.clone(), what }
}

const fn or_default(asked: u32, default: u32) -> u32 {
    if asked == 0 { default } else { asked }
}

fn overdue(member: &Member, processed_until: Monotonic) -> Option<&'static str> {
    let mut drain = member.drain.is_some_and(|drain| drain <= processed_until);
    if planted(Defect::WaitForDrainForEver) {
        drain = false;
    }
    if member.deadline <= processed_until {
        Some("no heartbeat within its session timeout")
    } else if drain && member.is_guest() {
        Some("no join within its rebalance timeout")
    } else if drain && !member.current.revoking.is_empty() {
        Some("revoked partitions not released within its drain timeout")
    } else {
        None
    }
}
