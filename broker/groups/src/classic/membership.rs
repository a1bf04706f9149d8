//! Heartbeats and departures of classic members, and the check of a member's identity.

use std::sync::Arc;

use thalweg_protocol::GroupEpoch;
use thalweg_safeguards::defects::{Defect, planted};

use super::rebalance::begin_rebalance;
use super::request::{ClassicHeartbeat, LeaveGroup, Leaver, SyncGroup};
use crate::error::GroupError;
use crate::limits::{check_named_group, shortened};
use crate::options::GroupContext;
use crate::record::Name;
use crate::starts::note_connection;
use crate::state::Groups;

/// A member's claim to be in a generation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GenerationClaim<'a> {
    pub(crate) group: &'a str,
    pub(crate) member: &'a str,
    pub(crate) instance: Option<&'a str>,
    pub(crate) generation: GroupEpoch,
}

impl<'a> From<&'a ClassicHeartbeat> for GenerationClaim<'a> {
    fn from(request: &'a ClassicHeartbeat) -> Self {
        let ClassicHeartbeat { group, member, instance, generation } = request;
        Self { group, member, instance: instance.as_deref(), generation: *generation }
    }
}

impl<'a> From<&'a SyncGroup> for GenerationClaim<'a> {
    fn from(request: &'a SyncGroup) -> Self {
        let SyncGroup { group, member, instance, generation, .. } = request;
        Self { group, member, instance: instance.as_deref(), generation: *generation }
    }
}

impl GenerationClaim<'_> {
    fn check(&self, current: GroupEpoch) -> Result<(), GroupError> {
        if self.generation == current {
            return Ok(());
        }
        Err(GroupError::WrongGeneration {
            group: self.group.to_owned(),
            member: self.member.to_owned(),
            found: self.generation,
            current,
        })
    }
}

/// Finds a member by its id. The instance id of a static member must still belong to it.
pub(super) fn identify(
    groups: &Groups,
    group: &str,
    member: &str,
    instance: Option<&str>,
) -> Result<Name, GroupError> {
    let unknown = || GroupError::UnknownMember {
        group: shortened(group),
        member: if member.is_empty() { instance.unwrap_or_default() } else { member }.to_owned(),
    };
    let known = groups.table.get(group).ok_or_else(unknown)?;
    let classic = &known.classic;
    if let Some(instance) = instance {
        let holder = known.holder(instance).ok_or_else(unknown)?;
        let mut is_replaced = !member.is_empty() && **holder != *member;
        if planted(Defect::TakeOverLiveInstance) {
            is_replaced = false;
        }
        if is_replaced {
            return Err(GroupError::FencedInstance {
                group: shortened(group),
                instance: instance.to_owned(),
                member: holder.to_string(),
            });
        }
        if member.is_empty() {
            return Ok(Arc::clone(holder));
        }
    }
    let joiners = classic.rebalance.as_ref().map(|rebalance| &rebalance.joiners);
    let joining = joiners.and_then(|joiners| joiners.get_key_value(member));
    let id = classic.members.get_key_value(member).map(|(id, _)| id);
    let guest = known.members.get_key_value(member).filter(|(_, member)| member.is_guest());
    let found = id.or(joining.map(|(id, _)| id)).or(guest.map(|(id, _)| id));
    found.map(Arc::clone).ok_or_else(unknown)
}

/// Checks that the member is in the current generation, and extends its session. Returns the
/// names of group and member.
pub(crate) fn enter_generation(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    claim: GenerationClaim<'_>,
) -> Result<(Name, Name), GroupError> {
    let id = identify(groups, claim.group, claim.member, claim.instance)?;
    let name: Name = claim.group.into();
    note_connection(groups, context, &name, &id);
    if let Some(guest) = groups.member(&name, &id).filter(|member| member.is_guest()) {
        claim.check(GroupEpoch::new(guest.current.epoch.get()))?;
        guest.touch(context.now);
        return Ok((name, id));
    }
    let group = groups.table.get_mut(&name);
    let current = group.as_ref().map_or(GroupEpoch::new(0), |group| group.epoch());
    let Some(member) = group.and_then(|group| group.classic.members.get_mut(&id)) else {
        // A new member with a pending join is in no generation yet.
        return Err(GroupError::Rebalancing { group: claim.group.to_owned() });
    };
    if planted(Defect::IgnoreGeneration) {
        member.touch(context.now);
        return Ok((name, id));
    }
    claim.check(current)?;
    member.touch(context.now);
    Ok((name, id))
}

/// Processes a heartbeat. During a rebalance it extends the session, too, but the member must
/// join again.
pub(crate) fn heartbeat(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &ClassicHeartbeat,
) -> Result<(), GroupError> {
    check_named_group(&beat.group)?;
    let (group, _) = enter_generation(groups, context, beat.into())?;
    if groups.table.get(&group).is_some_and(|group| group.classic.is_rebalancing()) {
        return Err(GroupError::Rebalancing { group: beat.group.clone() });
    }
    Ok(())
}

/// Removes members that leave.
pub(crate) fn leave(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    leave: &LeaveGroup,
) -> Result<Vec<Result<(), GroupError>>, GroupError> {
    check_named_group(&leave.group)?;
    let group: Name = leave.group.as_str().into();
    let leavers = leave.members.iter();
    Ok(leavers.map(|leaver| remove_leaver(groups, context, &group, leaver)).collect())
}

fn remove_leaver(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    group: &Name,
    leaver: &Leaver,
) -> Result<(), GroupError> {
    if groups.reserved.remove(group, &leaver.member) {
        // The rebalance may only have waited for this member.
        groups.dirty.insert(Arc::clone(group));
        return Ok(());
    }
    let id = identify(groups, group, &leaver.member, leaver.instance.as_deref())?;
    if groups.member(group, &id).is_some() {
        groups.forget_member(group, &id);
        groups.change(group);
    } else {
        remove_member(groups, context, group, &id);
    }
    Ok(())
}

/// Removes a member that has left or expired. The others must join again.
pub(super) fn remove_member(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    group: &Name,
    id: &Name,
) {
    let Some(classic) = groups.table.get_mut(group).map(|group| &mut group.classic) else {
        return;
    };
    let refused = classic.take_pending(id);
    let is_member = classic.members.contains_key(id);
    let protocol_type = classic.protocol_type().to_owned();
    for pending in refused {
        let group = group.to_string();
        let member = id.to_string();
        groups.pending.complete(pending, Err(GroupError::UnknownMember { group, member }));
    }
    if is_member {
        begin_rebalance(groups, context, group, &protocol_type);
        groups.forget_classic(group, id);
    }
    groups.dirty.insert(Arc::clone(group));
}
