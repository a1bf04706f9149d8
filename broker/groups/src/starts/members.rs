//! Recognises the requests of members.
//!
//! Most clients ask for their offsets without their member id, exactly as a tool does that lists
//! them. Such a tool may even have the same client id and address. So the connection decides.

use std::collections::HashMap;
use std::sync::Arc;

use thalweg_protocol::TopicPartition;

use super::connection::{Assignment, ClientConnection, MemberConnection};
use crate::client_info::ClientInfo;
use crate::group::Group;
use crate::options::GroupContext;
use crate::partitions::Partitions;
use crate::record::Name;
use crate::request::FetchOffsets;
use crate::state::Groups;

/// Notes that a member has sent the present request.
pub(crate) fn note_connection(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    group: &str,
    member: &str,
) {
    let Some(connection) = context.connection else { return };
    let Some(group) = groups.table.get_mut(group).filter(|group| !group.is_queue()) else { return };
    let number = connection.number;
    let consumer_since = connection.consumer_since;
    if let Some(known) = group.connections.get_mut(member) {
        *known = MemberConnection { number, consumer_since, ..*known };
    } else {
        let member_since = context.now;
        let new = MemberConnection { number, consumer_since, member_since, assigned: None };
        group.connections.insert(Name::from(member), new);
    }
}

/// Notes that a member gets partitions, and may ask for their offsets.
pub(crate) fn note_assignment(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    group: &str,
    member: &Name,
) {
    let Some(group) = groups.table.get_mut(group).filter(|group| !group.is_queue()) else { return };
    if let Some(connection) = group.connections.get_mut(member) {
        connection.assigned = Some(context.now);
    }
    // A member that seeks does not ask for offsets, but its assignment uses the starts up.
    if context.has_safe_defaults && group.offsets.is_empty() {
        for (topic_partition, epoch) in group.assigned_since(member, context.topics) {
            let assignment = Assignment { member: Arc::clone(member), epoch };
            group.start_users.entry(topic_partition).or_insert(assignment);
        }
    }
}

/// The partitions that the sender of the request owns as a member; none for other clients.
pub(crate) fn assignments_of_sender(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    fetch: &FetchOffsets,
) -> HashMap<TopicPartition, Assignment> {
    let mut assignments = HashMap::new();
    let group = groups.table.get_mut(fetch.group.as_str());
    let Some(group) = group.filter(|group| !group.is_queue()) else { return assignments };
    let mut senders = certain_senders(group, context, fetch);
    let is_certain = !senders.is_empty();
    if !is_certain {
        senders = possible_senders(group, context, fetch);
    }
    for member in senders {
        // A cooperative member does not ask again for the partitions that it keeps.
        let kept =
            if is_certain { Partitions::NONE } else { group.claimed(&member, context.topics) };
        for (topic_partition, epoch) in group.assigned_since(&member, context.topics) {
            if !kept.contains(topic_partition) {
                let member = Arc::clone(&member);
                assignments.insert(topic_partition, Assignment { member, epoch });
            }
        }
    }
    assignments
}

/// The member that the request names, or the members that use its connection.
fn certain_senders(
    group: &mut Group,
    context: &GroupContext<'_>,
    fetch: &FetchOffsets,
) -> Vec<Name> {
    if !fetch.member.is_empty() {
        if let Some(connection) = group.connections.get_mut(fetch.member.as_str()) {
            connection.assigned = None;
        }
        return vec![fetch.member.as_str().into()];
    }
    let Some(connection) = kafka_connection(context, fetch) else { return Vec::new() };
    let own = group.connections.iter_mut().filter(|(_, known)| known.number == connection.number);
    let mut senders = Vec::new();
    for (member, known) in own {
        known.assigned = None;
        senders.push(Arc::clone(member));
    }
    senders
}

/// The members with the sender's client id and address that may be using another connection.
fn possible_senders(group: &Group, context: &GroupContext<'_>, fetch: &FetchOffsets) -> Vec<Name> {
    let Some(connection) = kafka_connection(context, fetch) else { return Vec::new() };
    let may_be_sender = |(member, client): &(&Name, &ClientInfo)| {
        let known = group.connections.get(*member);
        **client == *connection.client && known.is_none_or(|it| it.may_use_another(context.now))
    };
    group.clients().filter(may_be_sender).map(|(member, _)| Arc::clone(member)).collect()
}

/// `None` for Thalweg's own protocol, in which members always name themselves.
fn kafka_connection<'a>(
    context: &GroupContext<'a>,
    fetch: &FetchOffsets,
) -> Option<&'a ClientConnection> {
    context.connection.filter(|_| fetch.follows_names)
}
