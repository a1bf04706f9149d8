//! *Guests*: members of a consumer group that use the classic protocol.
//!
//! The broker assigns their partitions, so no guest is a leader, and no request waits. A guest's
//! generation is its member epoch.
//!
//! ```text
//! heartbeat: asks for a join if the group has changed, or a partition of the target is free
//! join:      releases the partitions outside the target that the subscription no longer claims,
//!            and assigns the free partitions of the target
//! sync:      returns that assignment, unless the group can become classic again
//! ```
//! An *eager* client stops reading before it joins, and claims nothing. A *cooperative* client
//! reads on, learns from its assignment what it must release, and then joins a second time.

use std::sync::Arc;

use thalweg_protocol::{GroupEpoch, MemberEpoch, TopicPartition};

use super::consumer_protocol::{
    CONSUMER, claimed_partitions, encode_assignment, existing_partitions,
};
use super::conversion::{as_guest, try_make_classic};
use super::join::{Entrant, admit, reserve_id};
use super::membership::enter_generation;
use super::request::{ClassicHeartbeat, JoinGroup, Joined, SyncGroup, Synced};
use crate::error::GroupError;
use crate::group::Group;
use crate::kind::GroupKind;
use crate::member::Member;
use crate::options::GroupContext;
use crate::partitions::Partitions;
use crate::record::{Name, ShardRecord};
use crate::request::{ShardResponse, by_topic};
use crate::state::Groups;
use crate::stored::{Current, StoredMember};
use crate::table::GroupTable;
use crate::{membership, rebalance, starts};

pub(crate) fn join(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    join: &JoinGroup,
) -> Result<ShardResponse, GroupError> {
    let (entrant, classic) = admit(groups, context, join)?;
    let refused =
        |reason| GroupError::Kind { group: join.group.clone(), kind: GroupKind::Consumer, reason };
    let (stored, subscription) = as_guest(&classic, &join.protocol_type, None).map_err(refused)?;
    check_common_protocol(groups, join, &entrant, &stored)?;
    let name: Name = join.group.as_str().into();
    let new: Name = join.new_member.as_str().into();
    let id = match entrant {
        Entrant::WithoutId => return Ok(reserve_id(groups, context, join)),
        Entrant::New { knows_id: true } => {
            groups.reserved.remove(&name, &join.member);
            join.member.as_str().into()
        }
        Entrant::New { knows_id: false } => new,
        Entrant::Known(id) => id,
        Entrant::Returning(before) => {
            membership::take_over(groups, &name, &before, &new);
            new
        }
    };
    let protocol = stored.classic_protocols.first().cloned().unwrap_or_default();
    membership::store_member(groups, context, &name, &id, stored);
    starts::note_connection(groups, context, &name, &id);
    rebalance::settle(groups, context);
    let claimed = existing_partitions(claimed_partitions(subscription), context.topics);
    let generation = reassign(groups, context, &name, &id, &claimed);
    Ok(ShardResponse::Joined(Joined {
        generation: generation.ok_or_else(|| rebalancing(&name))?,
        protocol_type: CONSUMER.to_owned(),
        protocol,
        leader: String::new(),
        member: id.to_string(),
        members: Vec::new(),
        skips_assignment: false,
    }))
}

/// Checks that all guests share an assignor, which they need once the group is classic again.
fn check_common_protocol(
    groups: &Groups,
    join: &JoinGroup,
    entrant: &Entrant,
    stored: &StoredMember,
) -> Result<(), GroupError> {
    let Some(group) = groups.table.get(&join.group) else { return Ok(()) };
    let is_common = |protocol: &String| {
        let guests = group.members.iter().filter(|(_, member)| member.is_guest());
        let others = guests.filter(|(id, _)| Some(*id) != entrant.replaced());
        let mut others = others.filter_map(|(_, member)| member.stored.as_ref());
        others.all(|other| other.classic_protocols.contains(protocol))
    };
    if stored.classic_protocols.iter().any(is_common) {
        return Ok(());
    }
    let own = stored.classic_protocols.join(", ");
    let what = format!("its classic members do not all support one of {own}");
    Err(GroupError::Protocols { group: join.group.clone(), what })
}

/// Brings a guest that still reads `claimed` closer to its target. Returns its new generation.
fn reassign(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    id: &Name,
    claimed: &Partitions,
) -> Option<GroupEpoch> {
    let group = groups.table.get_mut(name)?;
    let generation = group.epoch();
    let epoch = MemberEpoch::new(generation.get());
    let assigned = available(group, id, group.members.get(id)?);
    let member = group.members.get_mut(id)?;
    let revoking = member.owned().shared_with(claimed).minus(&member.target);
    if !revoking.touches(&member.current.revoking) {
        member.drain = None;
    }
    if !revoking.is_empty() {
        member.begin_drain(context.now);
    }
    let next = Current { epoch, previous: epoch, assigned, revoking };
    if next != member.current {
        groups.write(ShardRecord::Current(Arc::clone(name), Arc::clone(id), Some(next)));
        rebalance::count_unowned(groups, context, name);
    }
    Some(generation)
}

pub(crate) fn sync(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    sync: &SyncGroup,
) -> Result<ShardResponse, GroupError> {
    let (name, id) = enter_generation(groups, context, sync.into())?;
    starts::note_assignment(groups, context, &name, &id);
    // Otherwise the guest would begin to read, only to stop at its next heartbeat.
    if try_make_classic(groups, context, &name) {
        return Err(rebalancing(&name));
    }
    let member = groups.member(&name, &id).ok_or_else(|| rebalancing(&name))?;
    Ok(ShardResponse::Synced(Synced {
        protocol_type: CONSUMER.to_owned(),
        protocol: member.classic_protocol().unwrap_or_default().to_owned(),
        assignment: encode_assignment(&by_topic(&member.current.assigned, context.topics)),
    }))
}

/// Extends the session of a guest. Fails if the guest must join again, which it must then do
/// within its rebalance timeout.
pub(crate) fn heartbeat(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    beat: &ClassicHeartbeat,
) -> Result<(), GroupError> {
    let (name, id) = enter_generation(groups, context, beat.into())?;
    let Some(group) = groups.table.get(&name) else { return Ok(()) };
    let Some(member) = group.members.get(&id) else { return Ok(()) };
    let is_current = beat.generation == group.epoch()
        && member.current.revoking.is_empty()
        && member.current.assigned == available(group, &id, member);
    if is_current && !try_make_classic(groups, context, &name) {
        return Ok(());
    }
    if let Some(member) = groups.member(&name, &id) {
        member.begin_drain(context.now);
    }
    Err(rebalancing(&name))
}

/// The partitions of a member's target that no other member owns.
fn available(group: &Group, id: &Name, member: &Member) -> Partitions {
    let is_free = |topic_partition: &TopicPartition| {
        group.owners.get(topic_partition).is_none_or(|it| it.member == *id)
    };
    member.target.iter().filter(is_free).collect()
}

fn rebalancing(group: &str) -> GroupError {
    GroupError::Rebalancing { group: group.to_owned() }
}

impl GroupTable {
    /// Whether classic members are guests in this group.
    pub(crate) fn takes_guests(&self, name: &str) -> bool {
        self.get(name).is_some_and(|group| !group.members.is_empty())
    }
}
