//! Assignments: the leader sends those of all members, and each member fetches its own.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::GroupEpoch;
use thalweg_safeguards::defects::{Defect, planted};

use super::consumer_protocol::{CONSUMER, EMPTY_ASSIGNMENT};
use super::join::{MEMBER_BYTES_MAX, check_bytes};
use super::membership::{GenerationClaim, enter_generation};
use super::request::SyncGroup;
use super::stored::{StoredAssignment, own};
use crate::error::GroupError;
use crate::limits::check_named_group;
use crate::member::Member;
use crate::options::GroupContext;
use crate::pending::Waiter;
use crate::record::{Name, ShardRecord};
use crate::request::{Commit, ShardResponse};
use crate::starts::note_assignment;
use crate::state::Groups;

/// Returns a member's assignment. Pending until the leader has sent it.
pub(crate) fn sync(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    sync: &SyncGroup,
) -> Result<ShardResponse, GroupError> {
    check_named_group(&sync.group)?;
    let (name, id) = enter_generation(groups, context, sync.into())?;
    note_assignment(groups, context, &name, &id);
    let rebalancing = || GroupError::Rebalancing { group: sync.group.clone() };
    let group = groups.table.get_mut(&name).ok_or_else(rebalancing)?;
    // Check this first, because each former guest knows its own assignor as the group's
    // protocol.
    if group.classic.is_rebalancing() {
        return Err(rebalancing());
    }
    group.check_protocol(sync)?;
    let leads = group.classic.leader() == &*id;
    if let Some(synced) = group.synced(&id) {
        return Ok(ShardResponse::Synced(synced));
    }
    if leads {
        check_bytes(groups, context, &sync.group)?;
        assign(groups, context, &name, sync)?;
        let synced = groups.table.get_mut(&name).and_then(|group| group.synced(&id));
        return synced.map(ShardResponse::Synced).ok_or_else(rebalancing);
    }
    let group = Arc::clone(&name);
    let member = Arc::clone(&id);
    let pending = groups.pending.begin(Waiter { group, member, is_new: false, bytes: 0 });
    let member = groups.table.get_mut(&name).and_then(|group| group.classic.members.get_mut(&id));
    if let Some(before) = member.and_then(|member| member.syncing.replace(pending)) {
        groups.pending.complete(before, Err(rebalancing()));
    }
    Ok(ShardResponse::Pending(pending))
}

/// Checks a commit by a classic member. Members may save their progress until they join the
/// next generation, but not before the new assignments are known.
pub(crate) fn check_writer(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    commit: &Commit,
    is_transactional: bool,
) -> Result<(), GroupError> {
    let known = groups.table.get(commit.group.as_str());
    let member = known.and_then(|known| known.members.get(commit.member.as_str()));
    let is_guest = member.is_some_and(Member::is_guest);
    let is_classic = is_guest || known.is_some_and(|known| !known.classic.is_empty());
    if commit.member.is_empty() || !is_classic {
        return Ok(());
    }
    let claim = GenerationClaim {
        group: &commit.group,
        member: &commit.member,
        instance: commit.instance.as_deref(),
        generation: GroupEpoch::new(commit.epoch.get()),
    };
    let (group, id) = enter_generation(groups, context, claim)?;
    let Some(known) = groups.table.get(&group) else { return Ok(()) };
    let member = known.classic.members.get(&id);
    let has_assignment = is_guest || member.is_some_and(|m| m.assigned(known.epoch()).is_some());
    // A refusal would make the client abort its transaction.
    if !has_assignment && !known.classic.is_rebalancing() && !is_transactional {
        return Err(GroupError::Rebalancing { group: commit.group.clone() });
    }
    Ok(())
}

/// Stores the assignments of all members, and completes their pending requests.
fn assign(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    sync: &SyncGroup,
) -> Result<(), GroupError> {
    let mut sent: HashMap<&str, &Bytes> = HashMap::with_capacity(sync.assignments.len());
    for (member, assignment) in &sync.assignments {
        if assignment.len() > MEMBER_BYTES_MAX {
            let bytes = assignment.len();
            let what = format!(
                "the assignment of {member:?} has {bytes} bytes, the maximum is {MEMBER_BYTES_MAX}"
            );
            return Err(GroupError::InvalidRequest { group: sync.group.clone(), what });
        }
        sent.insert(member, assignment);
    }
    let Some(group) = groups.table.get(name) else { return Ok(()) };
    let generation = group.epoch();
    let is_consumer = group.classic.protocol_type() == CONSUMER;
    let members: Vec<Name> = group.classic.members.keys().cloned().collect();
    for id in &members {
        // Some clients cannot decode zero bytes.
        let nothing = if is_consumer { EMPTY_ASSIGNMENT } else { Bytes::new() };
        let assignment = sent.get(&**id).filter(|bytes| !bytes.is_empty());
        let assignment = assignment.map_or(nothing, |bytes| own(bytes));
        let stored = StoredAssignment { generation, assignment };
        groups.write(ShardRecord::Assignment(Arc::clone(name), Arc::clone(id), Some(stored)));
        note_assignment(groups, context, name, id);
    }
    for id in &members {
        let Some(group) = groups.table.get_mut(name) else { continue };
        let Some(member) = group.classic.members.get_mut(id) else { continue };
        let Some(pending) = member.syncing.take() else { continue };
        // Some clients send no heartbeats while they wait.
        member.touch(context.now);
        if planted(Defect::LoseSyncs) {
            continue;
        }
        let synced = group.synced(id).map(ShardResponse::Synced);
        let rebalancing = || GroupError::Rebalancing { group: sync.group.clone() };
        groups.pending.complete(pending, synced.ok_or_else(rebalancing));
    }
    Ok(())
}
