//! Members that join a classic group, and static members that return as a new process with their
//! instance id.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::GroupEpoch;

use super::consumer_protocol::{CONSUMER, subscribed_topics};
use super::membership::identify;
use super::rebalance::begin_rebalance;
use super::request::{JoinGroup, Joined, MemberProtocol};
use super::state::Joiner;
use super::stored::{StoredClassicMember, StoredGeneration, own};
use crate::error::GroupError;
use crate::group::Group;
use crate::kind::GroupKind;
use crate::limits::{self, check_named_group};
use crate::merged_topics;
use crate::options::GroupContext;
use crate::pending::Waiter;
use crate::record::{Name, ShardRecord};
use crate::request::ShardResponse;
use crate::starts::note_connection;
use crate::state::Groups;
use crate::stored::StoredGroup;

/// The maximum length of a member id, an instance id, or a protocol's name, in bytes.
const NAME_BYTES_MAX: usize = 255;

/// The maximum number of protocols of one member.
const PROTOCOLS_MAX: usize = 100;

/// The maximum size of a member's subscriptions, and of its assignment. A record with either fits
/// into a batch.
pub(super) const MEMBER_BYTES_MAX: usize = 512 * 1_024;

/// The maximum size of all subscriptions and assignments of one broker.
const ALL_BYTES_MAX: usize = 256 * 1_024 * 1_024;

/// The role in which a member joins.
pub(super) enum Entrant {
    /// A new member that must first learn its id.
    WithoutId,
    /// A new member, and whether its client knows its id.
    New { knows_id: bool },
    /// A member of the group.
    Known(Name),
    /// A new process of a static member, which had this id.
    Returning(Name),
}

impl Entrant {
    /// The member whose stored properties the join replaces.
    pub(super) const fn replaced(&self) -> Option<&Name> {
        match self {
            Self::Known(id) | Self::Returning(id) => Some(id),
            Self::WithoutId | Self::New { .. } => None,
        }
    }
}

/// Processes a join. Its response is pending unless the member can continue in the current
/// generation.
pub(crate) fn join(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    join: &JoinGroup,
) -> Result<ShardResponse, GroupError> {
    let (entrant, stored) = admit(groups, context, join)?;
    let group: Name = join.group.as_str().into();
    let new: Name = join.new_member.as_str().into();
    match entrant {
        Entrant::WithoutId => Ok(reserve_id(groups, context, join)),
        Entrant::New { knows_id: true } => {
            let id: Name = join.member.as_str().into();
            groups.reserved.remove(&group, &id);
            Ok(enter_rebalance(groups, context, join, id, stored, true))
        }
        Entrant::New { knows_id: false } => {
            Ok(enter_rebalance(groups, context, join, new, stored, false))
        }
        Entrant::Known(id) => match rejoined(groups, context, &group, &id, &stored) {
            Some(joined) => Ok(ShardResponse::Joined(joined)),
            None => Ok(enter_rebalance(groups, context, join, id, stored, true)),
        },
        Entrant::Returning(before) => {
            if let Some(joined) = take_over(groups, context, join, &before, &new, &stored) {
                return Ok(ShardResponse::Joined(joined));
            }
            fence_requests_of(groups, &group, &before, join);
            Ok(enter_rebalance(groups, context, join, new, stored, false))
        }
    }
}

/// Checks a join and the limits. Returns the member's role and its properties.
pub(super) fn admit(
    groups: &Groups,
    context: &GroupContext<'_>,
    join: &JoinGroup,
) -> Result<(Entrant, StoredClassicMember), GroupError> {
    check_named_group(&join.group)?;
    groups.refuse_queue(&join.group)?;
    check_join(groups, join)?;
    merged_topics::check_join(context, &join.group, |_, name| {
        let mut lists = join.protocols.iter().filter_map(|it| subscribed_topics(&it.subscription));
        join.protocol_type == CONSUMER && lists.any(|names| names.contains(name))
    })?;
    let group: Name = join.group.as_str().into();
    let entrant = classify_entrant(groups, &group, join)?;
    check_protocols(groups, &group, join, &entrant)?;
    if matches!(entrant, Entrant::WithoutId | Entrant::New { knows_id: false }) {
        check_new_member(groups, context, &group)?;
    } else if !groups.table.contains(&group) {
        // A reserved id is no group yet, so a client may have collected many below the limit.
        limits::check_new_group(groups, context, &group)?;
    }
    check_bytes(groups, context, &join.group)?;
    let stored = StoredClassicMember {
        instance: join.instance.clone(),
        client: join.client.clone(),
        session_timeout_ms: join.session_timeout_ms,
        rebalance_timeout_ms: join.rebalance_timeout_ms,
        protocols: join.protocols.iter().map(owned).collect(),
    };
    Ok((entrant, stored))
}

/// Gives a new member the id with which it must join again.
pub(super) fn reserve_id(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    join: &JoinGroup,
) -> ShardResponse {
    let until = context.now.plus(Duration::from_millis(join.session_timeout_ms.into()));
    let group: Name = join.group.as_str().into();
    groups.reserved.insert(group, join.new_member.as_str().into(), until);
    ShardResponse::MemberId(join.new_member.clone())
}

/// Checks a join as far as possible without its group.
fn check_join(groups: &Groups, join: &JoinGroup) -> Result<(), GroupError> {
    let invalid = |what| GroupError::InvalidRequest { group: join.group.clone(), what };
    let protocols = join.protocols.iter().map(|protocol| &protocol.name);
    let names = [&join.member, &join.new_member, &join.protocol_type].into_iter();
    if names.chain(&join.instance).chain(protocols).any(|name| name.len() > NAME_BYTES_MAX) {
        let what = format!(
            "member ids, instance ids and names of protocols have at most {NAME_BYTES_MAX} bytes"
        );
        return Err(invalid(what));
    }
    if join.protocols.len() > PROTOCOLS_MAX {
        let count = join.protocols.len();
        return Err(invalid(format!("{count} protocols, the maximum is {PROTOCOLS_MAX}")));
    }
    let bytes: usize = join.protocols.iter().map(|protocol| protocol.subscription.len()).sum();
    if bytes > MEMBER_BYTES_MAX {
        return Err(invalid(format!(
            "the subscriptions have {bytes} bytes, the maximum is {MEMBER_BYTES_MAX}"
        )));
    }
    let min = groups.options.classic_session_timeout_ms_min;
    let max = groups.options.session_timeout_ms_max;
    if !(min..=max).contains(&join.session_timeout_ms) {
        return Err(GroupError::SessionTimeout {
            group: join.group.clone(),
            found_ms: join.session_timeout_ms,
            min_ms: min,
            max_ms: max,
        });
    }
    Ok(())
}

fn classify_entrant(
    groups: &Groups,
    group: &Name,
    join: &JoinGroup,
) -> Result<Entrant, GroupError> {
    let known = groups.table.get(group);
    if join.member.is_empty() {
        let Some(instance) = &join.instance else {
            let first =
                if join.learns_id { Entrant::WithoutId } else { Entrant::New { knows_id: false } };
            return Ok(first);
        };
        let holder = known.and_then(|known| known.holder(instance));
        return Ok(holder.map_or(Entrant::New { knows_id: false }, |holder| {
            Entrant::Returning(Arc::clone(holder))
        }));
    }
    if groups.reserved.contains(group, &join.member) {
        return Ok(Entrant::New { knows_id: true });
    }
    identify(groups, &join.group, &join.member, join.instance.as_deref()).map(Entrant::Known)
}

/// Checks that all members, with the joining one, have a common protocol.
fn check_protocols(
    groups: &Groups,
    group: &Name,
    join: &JoinGroup,
    entrant: &Entrant,
) -> Result<(), GroupError> {
    let refused = |what: String| GroupError::Protocols { group: join.group.clone(), what };
    if join.protocol_type.is_empty() || join.protocols.is_empty() {
        return Err(refused("a member must support a protocol".to_owned()));
    }
    let Some(classic) = groups.table.get(group).map(|group| &group.classic) else {
        return Ok(());
    };
    let is_unanimous = |protocol: &MemberProtocol| classic.all_support(&protocol.name);
    if classic.protocol_type() == join.protocol_type && join.protocols.iter().any(is_unanimous) {
        return Ok(());
    }
    // `all_support` also counts the old protocols of members that have joined again. So compare
    // with the newest protocols of each other member before refusing.
    let others = || classic.newest().filter(|(id, _)| Some(*id) != entrant.replaced());
    if others().next().is_none() {
        return Ok(());
    }
    if classic.protocol_type() != join.protocol_type {
        let other = classic.protocol_type();
        let own = &join.protocol_type;
        return Err(refused(format!("its protocol type is {other:?}, not {own:?}")));
    }
    let is_common = |protocol: &MemberProtocol| {
        others().all(|(_, other)| other.protocol(&protocol.name).is_some())
    };
    if join.protocols.iter().any(is_common) {
        return Ok(());
    }
    let own: Vec<&str> = join.protocols.iter().map(|protocol| protocol.name.as_str()).collect();
    Err(refused(format!("its members do not all support one of {}", own.join(", "))))
}

fn check_new_member(
    groups: &Groups,
    context: &GroupContext<'_>,
    group: &Name,
) -> Result<(), GroupError> {
    let known = groups.table.get(group);
    if known.is_none() {
        limits::check_new_group(groups, context, group)?;
    }
    // Count exactly only if this cheap upper bound reaches the limit.
    let at_most = known.map_or(0, |known| known.classic.count_max() + known.members.len())
        + groups.reserved.len();
    if at_most >= groups.options.members_max {
        let reserved = groups.reserved.of_group(group).count();
        let members = known.map_or(0, Group::count) + reserved;
        if members >= groups.options.members_max {
            return Err(GroupError::GroupFull { group: group.to_string(), members });
        }
    }
    limits::check_new_member(groups, context, group)
}

/// Checks the memory for subscriptions and assignments. One request may exceed it.
pub(super) fn check_bytes(
    groups: &Groups,
    context: &GroupContext<'_>,
    group: &str,
) -> Result<(), GroupError> {
    let bytes = groups.classic_bytes() + context.classic_bytes_elsewhere;
    if bytes >= ALL_BYTES_MAX {
        return Err(GroupError::TooManyBytes { group: group.to_owned(), bytes });
    }
    Ok(())
}

/// The current generation for a member that joins again without a reason for a rebalance, for
/// example because it did not get the response to its join.
fn rejoined(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    group: &Name,
    id: &Name,
    stored: &StoredClassicMember,
) -> Option<Joined> {
    let known = groups.table.get_mut(group)?;
    let generation = known.epoch();
    let classic = &mut known.classic;
    let leads = classic.leader() == &**id;
    if classic.is_rebalancing() {
        return None;
    }
    let member = classic.members.get_mut(id)?;
    // The leader joins again when it wants to assign differently, such as after a topic has
    // grown.
    let is_settled = member.assigned(generation).is_some();
    let same = member.stored.as_ref().is_some_and(|old| old.protocols == stored.protocols);
    if !same || (leads && is_settled) {
        return None;
    }
    member.touch(context.now);
    Some(known.joined(id))
}

/// Adds a member to the next generation, and begins a rebalance unless one is running.
fn enter_rebalance(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    join: &JoinGroup,
    id: Name,
    stored: StoredClassicMember,
    knows_id: bool,
) -> ShardResponse {
    let name: Name = join.group.as_str().into();
    make_classic(groups, &name);
    begin_rebalance(groups, context, &name, &join.protocol_type);
    note_connection(groups, context, &name, &id);
    let is_new = groups.table.get(&name).is_none_or(|g| !g.classic.members.contains_key(&id));
    let pending = groups.pending.begin(Waiter {
        group: Arc::clone(&name),
        member: Arc::clone(&id),
        is_new,
        bytes: stored.bytes(),
    });
    let delay = groups.options.initial_delay;
    let Some(classic) = groups.table.get_mut(&name).map(|group| &mut group.classic) else {
        return ShardResponse::Pending(pending);
    };
    let joiner = Joiner { stored, pending, knows_id };
    let Some(rebalance) = &mut classic.rebalance else {
        return ShardResponse::Pending(pending);
    };
    let before = rebalance.insert(id, joiner);
    if rebalance.delayed_until.is_some() {
        rebalance.delayed_until = Some(context.now.plus(delay));
    }
    if let Some(before) = before {
        let group = join.group.clone();
        groups.pending.complete(before.pending, Err(GroupError::Rebalancing { group }));
    }
    ShardResponse::Pending(pending)
}

/// Creates the group, or changes the kind of an empty one. Its offsets stay.
fn make_classic(groups: &mut Groups, name: &Name) {
    let stored = groups.table.get(name).and_then(|group| group.stored.as_ref());
    if stored.is_some_and(|stored| stored.kind == GroupKind::Classic) {
        return;
    }
    let group = StoredGroup {
        kind: GroupKind::Classic,
        epoch: stored.map_or(GroupEpoch::new(0), |stored| stored.epoch),
        assignor: String::new(),
        empty_since: None,
    };
    groups.write(ShardRecord::Group(Arc::clone(name), Some(group)));
}

/// Lets a returning static member continue with its assignment, without a rebalance. Returns
/// `None` if the group must rebalance.
fn take_over(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    join: &JoinGroup,
    before: &Name,
    id: &Name,
    stored: &StoredClassicMember,
) -> Option<Joined> {
    let (group, known) = groups.table.get_key_value(join.group.as_str())?;
    let name = Arc::clone(group);
    let member = known.classic.members.get(before)?;
    let assignment = member.assigned(known.epoch())?.clone();
    if known.classic.is_rebalancing() || !known.can_replace(before, stored) {
        return None;
    }
    let leads = known.classic.leader() == &**before;
    let generation = known.classic.generation.clone()?;
    // The old member goes last: after a crash between two batches, nobody's partitions are
    // without an owner.
    let ids = || (Arc::clone(&name), Arc::clone(id));
    let (group, member) = ids();
    groups.write(ShardRecord::ClassicMember(group, member, Some(stored.clone())));
    let (group, member) = ids();
    groups.write(ShardRecord::Assignment(group, member, Some(assignment)));
    if leads {
        let generation = StoredGeneration { leader: id.to_string(), ..generation };
        groups.write(ShardRecord::Generation(Arc::clone(&name), Some(generation)));
    }
    groups.forget_classic(&name, before);
    let known = groups.table.get_mut(&name)?;
    known.classic.members.get_mut(id)?.touch(context.now);
    let mut joined = known.joined(id);
    if leads && join.can_skip_assignment {
        joined.skips_assignment = true;
    } else if leads {
        // Older clients would assign again if they knew that they lead.
        joined.leader = before.to_string();
        joined.members.clear();
    }
    Some(joined)
}

/// Refuses the pending requests of a static member's old process.
fn fence_requests_of(groups: &mut Groups, group: &Name, before: &Name, join: &JoinGroup) {
    let Some(classic) = groups.table.get_mut(group).map(|group| &mut group.classic) else {
        return;
    };
    for pending in classic.take_pending(before) {
        let fenced = GroupError::FencedInstance {
            group: join.group.clone(),
            instance: join.instance.clone().unwrap_or_default(),
            member: join.new_member.clone(),
        };
        groups.pending.complete(pending, Err(fenced));
    }
}

fn owned(protocol: &MemberProtocol) -> MemberProtocol {
    MemberProtocol { name: protocol.name.clone(), subscription: own(&protocol.subscription) }
}
