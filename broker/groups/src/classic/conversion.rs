//! Changes the kind of a group that has members, so that an application can change its protocol in
//! a rolling deployment.
//!
//! ```text
//! classic  -> consumer: a member of the other protocol joins a stable group; the classic members
//!                       become guests, and keep their generation and their partitions
//! consumer -> classic:  only guests are left, and all own their targets in the group's epoch
//! ```
//! A conversion writes the members in their new form, then the group's kind, and then deletes the
//! old form. After a crash in between, the kind says which form counts.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::{MemberEpoch, TopicPartition};

use super::consumer_protocol::{
    CONSUMER, claimed_partitions, encode_assignment, encode_subscription, existing_partitions,
    subscribed_topics, user_data,
};
use super::rebalance::begin_rebalance;
use super::request::MemberProtocol;
use super::stored::{StoredAssignment, StoredClassicMember};
use crate::error::GroupError;
use crate::group::new_consumer_group;
use crate::kind::GroupKind;
use crate::member::Member;
use crate::options::GroupContext;
use crate::record::{Name, ShardRecord};
use crate::request::{GroupState, Subscription, by_topic};
use crate::state::Groups;
use crate::stored::{Current, StoredGroup, StoredMember};
use crate::subscribed::Subscribed;
use crate::subscription::check_names;

/// The assignor of Kafka Streams, whose members need tasks that no broker can compute.
const STREAMS: &str = "stream";

/// The assignors whose user data only tells the next leader about earlier assignments, so that a
/// guest can do without it. librdkafka and sarama put such data into their assignments.
const STICKY: [&str; 2] = ["sticky", "cooperative-sticky"];

const OWN_DATA: &str = "the classic assignor sends data of its own to the members";

/// A classic member in the form that a consumer group stores.
pub(crate) struct Guest {
    id: Name,
    stored: StoredMember,
    current: Current,
}

/// Translates the properties of a classic member, and returns them with its subscription for the
/// `chosen` protocol. An error says why the member cannot be a guest.
pub(super) fn as_guest<'a>(
    member: &'a StoredClassicMember,
    protocol_type: &str,
    chosen: Option<&str>,
) -> Result<(StoredMember, &'a Bytes), &'static str> {
    const NO_CONSUMER: &str = "a classic member is no consumer of valid topics";
    let chosen = chosen.and_then(|name| member.protocol(name)).or(member.protocols.first());
    let chosen = chosen.filter(|_| protocol_type == CONSUMER).ok_or(NO_CONSUMER)?;
    if chosen.name == STREAMS {
        return Err(OWN_DATA);
    }
    let names = Vec::from_iter(subscribed_topics(&chosen.subscription).ok_or(NO_CONSUMER)?);
    check_names("", &names).or(Err(NO_CONSUMER))?;
    let others = member.protocols.iter().filter(|other| other.name != chosen.name);
    let protocols = std::iter::once(chosen).chain(others);
    let stored = StoredMember {
        instance: member.instance.clone(),
        client: member.client.clone(),
        session_timeout_ms: member.session_timeout_ms,
        drain_timeout_ms: member.rebalance_timeout_ms,
        assignor: None,
        subscription: Subscription { names, pattern: None },
        classic_protocols: protocols.map(|protocol| protocol.name.clone()).collect(),
    };
    Ok((stored, &chosen.subscription))
}

/// The guests that the classic members of a group would become. Changes nothing.
pub(crate) fn plan_guests(
    groups: &Groups,
    context: &GroupContext<'_>,
    name: &str,
) -> Result<Vec<Guest>, GroupError> {
    let Some(group) = groups.table.get(name).filter(|group| !group.classic.is_empty()) else {
        return Ok(Vec::new());
    };
    let refused =
        |reason| GroupError::Kind { group: name.to_owned(), kind: GroupKind::Classic, reason };
    let chosen = group.stored.as_ref().map(|stored| stored.assignor.as_str());
    let is_sticky = chosen.is_some_and(|name| STICKY.contains(&name));
    let has_own_data = |last: &StoredAssignment| {
        user_data(&last.assignment).is_none_or(|data| !data.is_empty() && !is_sticky)
    };
    let epoch = MemberEpoch::new(group.epoch().get());
    let owners = group.classic_owners(context.topics);
    let mut revoked = HashSet::new();
    let mut guests = Vec::new();
    for (id, classic) in group.classic.newest() {
        let (stored, subscription) =
            as_guest(classic, group.classic.protocol_type(), chosen).map_err(refused)?;
        let Some(member) = group.classic.members.get(id) else { continue };
        if member.assignment.as_ref().is_some_and(has_own_data) {
            return Err(refused(OWN_DATA));
        }
        // A leader may have assigned a partition twice.
        let assigned = group.owned(member, context.topics);
        let assigned = assigned
            .iter()
            .filter(|topic_partition| owners.get(topic_partition) == Some(id))
            .collect();
        // A cooperative leader assigns a moving partition to nobody, until its owner has
        // released it.
        let claimed = existing_partitions(claimed_partitions(subscription), context.topics);
        let is_revoked = |topic_partition: &TopicPartition| {
            !owners.contains_key(topic_partition) && revoked.insert(*topic_partition)
        };
        let revoking = claimed.iter().filter(is_revoked).collect();
        let current = Current { epoch, previous: epoch, assigned, revoking };
        guests.push(Guest { id: Arc::clone(id), stored, current });
    }
    // During a classic rebalance, the broker does not know which member reads which partition.
    if group.state() != GroupState::Stable {
        return Err(GroupError::AwaitsRebalance { group: name.to_owned() });
    }
    Ok(guests)
}

/// Creates a consumer group, or changes the kind of a group. Its offsets stay. `guests` is the
/// result of [`plan_guests`].
pub(crate) fn make_consumer(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    guests: Vec<Guest>,
) {
    let stored = groups.table.get(name).and_then(|group| group.stored.as_ref());
    let fresh = new_consumer_group(None);
    let stored = match stored {
        Some(stored) if stored.kind == GroupKind::Consumer => return,
        Some(stored) => StoredGroup { epoch: stored.epoch, ..fresh },
        None => fresh,
    };
    for Guest { id, stored, current } in guests {
        let target = current.assigned.clone();
        groups.write(ShardRecord::Member(Arc::clone(name), Arc::clone(&id), Some(stored)));
        groups.write(ShardRecord::Target(Arc::clone(name), Arc::clone(&id), Some(target)));
        groups.write(ShardRecord::Current(Arc::clone(name), Arc::clone(&id), Some(current)));
        if let Some(member) = groups.member(name, &id) {
            member.touch(context.now);
        }
    }
    groups.write(ShardRecord::Group(Arc::clone(name), Some(stored)));
    forget_other_form(groups, name);
}

/// Makes a group classic again if only guests are left, so that their own assignor applies.
/// Returns whether the members must join again for that reason.
pub(super) fn try_make_classic(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
) -> bool {
    let Some(group) = groups.table.get(name) else { return false };
    let generation = group.epoch();
    // The commits of a guest in an earlier epoch would fail in the new generation.
    let is_ready = |member: &Member| {
        member.is_guest() && member.current.epoch.get() == generation.get() && member.is_settled()
    };
    if group.changed || !group.members.values().all(is_ready) {
        return false;
    }
    let mut records = Vec::new();
    let mut assignor = String::new();
    for (id, member) in &group.members {
        let classic = member.stored.as_ref().map(as_classic);
        let assignment = encode_assignment(&by_topic(&member.current.assigned, context.topics));
        let assignment = StoredAssignment { generation, assignment };
        records.push(ShardRecord::ClassicMember(Arc::clone(name), Arc::clone(id), classic));
        records.push(ShardRecord::Assignment(Arc::clone(name), Arc::clone(id), Some(assignment)));
        member.classic_protocol().unwrap_or_default().clone_into(&mut assignor);
    }
    for record in records {
        groups.write(record);
    }
    begin_rebalance(groups, context, name, CONSUMER);
    let stored =
        StoredGroup { kind: GroupKind::Classic, epoch: generation, assignor, empty_since: None };
    groups.write(ShardRecord::Group(Arc::clone(name), Some(stored)));
    forget_other_form(groups, name);
    if let Some(group) = groups.table.get_mut(name) {
        group.classic.members.values_mut().for_each(|member| member.touch(context.now));
    }
    true
}

/// Deletes the records that belong to the other kind of group: the last step of a conversion,
/// and its repair after a crash.
pub(crate) fn forget_other_form(groups: &mut Groups, name: &Name) {
    let Some(group) = groups.table.get_mut(name) else { return };
    if group.kind() == GroupKind::Classic {
        for id in group.members.keys().cloned().collect::<Vec<_>>() {
            groups.forget_member(name, &id);
        }
        if let Some(group) = groups.table.get_mut(name) {
            group.subscribed = Subscribed::default();
        }
        return;
    }
    group.classic.reset();
    let has_generation = group.classic.generation.is_some();
    for id in group.classic.members.keys().cloned().collect::<Vec<_>>() {
        groups.forget_classic(name, &id);
    }
    if has_generation {
        groups.write(ShardRecord::Generation(Arc::clone(name), None));
    }
}

fn as_classic(guest: &StoredMember) -> StoredClassicMember {
    let subscription = encode_subscription(&guest.subscription.names);
    let protocol =
        |name: &String| MemberProtocol { name: name.clone(), subscription: subscription.clone() };
    StoredClassicMember {
        instance: guest.instance.clone(),
        client: guest.client.clone(),
        session_timeout_ms: guest.session_timeout_ms,
        rebalance_timeout_ms: guest.drain_timeout_ms,
        protocols: guest.classic_protocols.iter().map(protocol).collect(),
    }
}
