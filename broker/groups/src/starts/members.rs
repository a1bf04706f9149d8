//! Recognises the requests of members.
//!
//! Most clients ask for their offsets without their member id, exactly as a tool does that lists
//! them. Such a tool may even have the same client id and address. So the connection decides.

use std::collections::HashMap;
use std::sync::Arc;

use thalweg_protocol::TopicPartition;

use super::connection::{Assignment, MemberConnection};
use crate::client_info::ClientInfo;
use crate::group::Group;
use crate::options::GroupContext;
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

/// Notes that a member gets partitions, and will ask for their offsets.
pub(crate) fn expect_fetch(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    group: &str,
    member: &str,
) {
    let group = groups.table.get_mut(group);
    if let Some(connection) = group.and_then(|group| group.connections.get_mut(member)) {
        connection.assigned = Some(context.now);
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
    for member in senders(group, context, fetch) {
        for (topic_partition, epoch) in group.assigned_since(&member, context.topics) {
            assignments.insert(topic_partition, Assignment { member: Arc::clone(&member), epoch });
        }
    }
    assignments
}

/// The members that may have sent the request. Several members may share a connection.
fn senders(group: &mut Group, context: &GroupContext<'_>, fetch: &FetchOffsets) -> Vec<Name> {
    if !fetch.member.is_empty() {
        if let Some(connection) = group.connections.get_mut(fetch.member.as_str()) {
            connection.assigned = None;
        }
        return vec![fetch.member.as_str().into()];
    }
    // Thalweg's own members always name themselves.
    let Some(connection) = context.connection.filter(|_| fetch.follows_names) else {
        return Vec::new();
    };
    let mut senders = Vec::new();
    let own = group.connections.iter_mut().filter(|(_, known)| known.number == connection.number);
    for (member, known) in own {
        known.assigned = None;
        senders.push(Arc::clone(member));
    }
    if senders.is_empty() {
        let may_be_sender = |(member, client): &(&Name, &ClientInfo)| {
            let known = group.connections.get(*member);
            **client == *connection.client && known.is_none_or(|it| it.may_use_another(context.now))
        };
        senders.extend(group.clients().filter(may_be_sender).map(|(member, _)| Arc::clone(member)));
    }
    senders
}
