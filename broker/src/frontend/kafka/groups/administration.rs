//! Lists, describes and deletes groups of all kinds.

use std::collections::HashSet;

use thalweg_groups::{AssignedTopic, DescribedMember, GroupKind, GroupState};
use thalweg_protocol::kafka::consumer_group_describe::{
    Assignment, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse,
    DescribedGroup as DescribedConsumerGroup, Member, TopicPartitions,
};
use thalweg_protocol::kafka::delete_groups::{
    DeleteGroupsRequest, DeleteGroupsResponse, DeletedGroup,
};
use thalweg_protocol::kafka::describe_groups::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedGroupMember,
};
use thalweg_protocol::kafka::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_protocol::{ErrorCode, GroupEpoch};
use thalweg_service::api::{Failure, Resource, groups};

use super::consumer::kafka_assignor;
use crate::frontend::kafka::cluster::operations;
use crate::frontend::kafka::error::{error_code, kafka_error};
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply, all_failed, error_codes};

/// From this version on, a missing group is an error. Before, it has the state `Dead`.
const FIRST_WITH_MISSING_GROUPS: i16 = 6;

impl Translate for DescribeGroupsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let version = context.version;
        let view = context.view.clone();
        let wants_operations = self.include_authorized_operations;
        let names = distinct(self.groups);
        context.begin(groups::Describe(names.clone()), move |result| {
            let described = result.unwrap_or_else(|failure| all_failed(names, &failure));
            let codes = error_codes(&described);
            let group = |(name, group): (String, _)| {
                let allowed = operations(wants_operations, &view, Resource::Group(&name));
                describe(version, name, group, allowed)
            };
            let groups = described.into_iter().map(group).collect();
            Reply::new(codes, DescribeGroupsResponse { groups, ..Default::default() })
        })
    }
}

/// Each name once, so that a short request cannot demand a very large response.
pub(in crate::frontend::kafka) fn distinct(mut names: Vec<String>) -> Vec<String> {
    let mut seen = HashSet::new();
    names.retain(|name| seen.insert(name.clone()));
    names
}

/// Describes a group of any kind as a classic group. Kafka reports the other kinds as missing, so
/// that tools which know only this request take them for dead.
fn describe(
    version: i16,
    group_id: String,
    group: Result<thalweg_groups::DescribedGroup, Failure>,
    authorized_operations: i32,
) -> DescribedGroup {
    let missing = |failure: Failure| {
        let mut error_code = kafka_error(ApiKey::DescribeGroups, &failure);
        let is_missing = error_code == kafka::ErrorCode::GROUP_ID_NOT_FOUND;
        if is_missing && version < FIRST_WITH_MISSING_GROUPS {
            error_code = kafka::ErrorCode::NONE;
        }
        let group_state = if is_missing { "Dead" } else { "" }.to_owned();
        let group_id = group_id.clone();
        let error_message = Some(failure.message);
        DescribedGroup { error_code, error_message, group_id, group_state, ..Default::default() }
    };
    let group = match group {
        Ok(group) => group,
        Err(failure) => return missing(failure),
    };
    let kind = kafka_kind(group.kind, group.epoch);
    let (protocol_type, assignor) = match kind {
        GroupKind::Classic => (group.protocol_type, group.assignor),
        _ => (kind.to_string(), kafka_assignor(group.assignor)),
    };
    // These tools do not know the states of the newer protocol.
    let states_of = if kind == GroupKind::Consumer { GroupKind::Classic } else { kind };
    DescribedGroup {
        group_state: state(states_of, group.state).to_owned(),
        protocol_type,
        protocol_data: if group.members.is_empty() { String::new() } else { assignor },
        members: group.members.into_iter().map(classic_member).collect(),
        authorized_operations,
        group_id,
        ..Default::default()
    }
}

fn classic_member(member: DescribedMember) -> DescribedGroupMember {
    let bytes = member.classic_bytes();
    DescribedGroupMember {
        member_id: member.member,
        group_instance_id: member.instance,
        client_id: member.client.name,
        client_host: java_address(&member.client.host),
        member_metadata: bytes.subscription,
        member_assignment: bytes.assignment,
    }
}

/// An address in the form that tools expect.
pub(in crate::frontend::kafka) fn java_address(host: &str) -> String {
    format!("/{host}")
}

impl Translate for ConsumerGroupDescribeRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let view = context.view.clone();
        let wants_operations = self.include_authorized_operations;
        let names = distinct(self.group_ids);
        context.begin(groups::Describe(names.clone()), move |result| {
            let mut described = result.unwrap_or_else(|failure| all_failed(names, &failure));
            for (name, group) in &mut described {
                if group.as_ref().is_ok_and(|group| !is_consumer_group(group.kind, group.epoch)) {
                    let message = format!("group {name:?} is not a consumer group");
                    *group = Err(Failure::new(ErrorCode::GroupKind, message));
                }
            }
            let codes = error_codes(&described);
            let group = |(name, group): (String, _)| {
                let allowed = operations(wants_operations, &view, Resource::Group(&name));
                describe_consumer_group(name, group, allowed)
            };
            let groups = described.into_iter().map(group).collect();
            Reply::new(codes, ConsumerGroupDescribeResponse { groups, ..Default::default() })
        })
    }
}

/// Whether the broker assigns the partitions. To Kafka, a group that never had members is a classic
/// one.
fn is_consumer_group(kind: GroupKind, epoch: GroupEpoch) -> bool {
    kind == GroupKind::Consumer && epoch > GroupEpoch::new(0)
}

/// The kind that a group would have in Kafka.
fn kafka_kind(kind: GroupKind, epoch: GroupEpoch) -> GroupKind {
    if kind == GroupKind::Queue || is_consumer_group(kind, epoch) {
        kind
    } else {
        GroupKind::Classic
    }
}

fn describe_consumer_group(
    group_id: String,
    group: Result<thalweg_groups::DescribedGroup, Failure>,
    authorized_operations: i32,
) -> DescribedConsumerGroup {
    match group {
        Ok(group) => DescribedConsumerGroup {
            group_id,
            group_state: state(group.kind, group.state).to_owned(),
            group_epoch: group.epoch,
            // Both rise together.
            assignment_epoch: group.epoch,
            assignor_name: kafka_assignor(group.assignor),
            members: group.members.into_iter().map(consumer_member).collect(),
            authorized_operations,
            ..Default::default()
        },
        Err(failure) => DescribedConsumerGroup {
            error_code: kafka_error(ApiKey::ConsumerGroupDescribe, &failure),
            error_message: Some(failure.message),
            group_id,
            ..Default::default()
        },
    }
}

fn consumer_member(member: DescribedMember) -> Member {
    const CLASSIC: i8 = 0;
    const CONSUMER: i8 = 1;
    Member {
        member_id: member.member,
        instance_id: member.instance,
        rack_id: None,
        member_epoch: member.epoch,
        client_id: member.client.name,
        client_host: java_address(&member.client.host),
        subscribed_topic_names: member.subscription.names,
        subscribed_topic_regex: member.subscription.pattern,
        assignment: assignment(member.owned),
        target_assignment: assignment(member.target),
        member_type: if member.classic.is_some() { CLASSIC } else { CONSUMER },
    }
}

fn assignment(topics: Vec<AssignedTopic>) -> Assignment {
    let topic = |AssignedTopic { topic, name, partitions }| TopicPartitions {
        topic_id: topic,
        topic_name: name,
        partitions,
    };
    Assignment { topic_partitions: topics.into_iter().map(topic).collect() }
}

impl Translate for ListGroupsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let states = self.states_filter;
        let types = self.types_filter;
        context.begin(groups::List::default(), move |result| {
            let (groups, missing) = match result {
                Ok((groups, missing)) => {
                    (groups, missing.into_iter().map(|(_, failure)| failure).collect())
                }
                Err(failure) => (Vec::new(), vec![failure]),
            };
            let fits = |filter: &[String], value: &str| {
                filter.is_empty() || filter.iter().any(|wanted| wanted.eq_ignore_ascii_case(value))
            };
            let groups = groups.into_iter().map(listed);
            let groups = groups.filter(|group| {
                fits(&states, &group.group_state) && fits(&types, &group.group_type)
            });
            let error_code =
                missing.first().map(|failure| kafka_error(ApiKey::ListGroups, failure));
            let response = ListGroupsResponse {
                error_code: error_code.unwrap_or(kafka::ErrorCode::NONE),
                groups: groups.collect(),
                ..Default::default()
            };
            Reply::new(missing.iter().map(|failure| failure.code).collect(), response)
        })
    }
}

fn listed(group: thalweg_groups::ListedGroup) -> ListedGroup {
    let kind = kafka_kind(group.kind, group.epoch);
    let is_classic = kind == GroupKind::Classic;
    ListedGroup {
        group_id: group.group,
        protocol_type: if is_classic { group.protocol_type } else { kind.to_string() },
        group_state: state(kind, group.state).to_owned(),
        group_type: kind.to_string(),
    }
}

/// Kafka's name of a state.
pub(in crate::frontend::kafka) const fn state(kind: GroupKind, state: GroupState) -> &'static str {
    match (kind, state) {
        (_, GroupState::Empty) => "Empty",
        (_, GroupState::Stable) | (GroupKind::Queue, _) => "Stable",
        (GroupKind::Classic, GroupState::Assigning) => "PreparingRebalance",
        (GroupKind::Classic, GroupState::Reconciling) => "CompletingRebalance",
        (GroupKind::Consumer, GroupState::Assigning) => "Assigning",
        (GroupKind::Consumer, GroupState::Reconciling) => "Reconciling",
    }
}

impl Translate for DeleteGroupsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let names = self.groups_names.clone();
        context.begin(groups::Delete(self.groups_names), move |result| {
            let deleted = result.unwrap_or_else(|failure| all_failed(names, &failure));
            let codes = error_codes(&deleted);
            let result = |(group_id, group): (String, Result<(), Failure>)| DeletedGroup {
                group_id,
                error_code: error_code(ApiKey::DeleteGroups, &group),
            };
            let results = deleted.into_iter().map(result).collect();
            Reply::new(codes, DeleteGroupsResponse { results, ..Default::default() })
        })
    }
}
