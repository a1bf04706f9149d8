//! Translates requests about groups.

use thalweg_groups::{
    AssignedTopic, ClientInfo, Commit, CommitItem, CommittedOffset, DeleteOffsets, DescribedGroup,
    DescribedMember, DescribedOffset, FetchOffsets, GroupFilter, GroupKind, GroupState, Heartbeat,
    ListedGroup, Subscription, Viewer,
};
use thalweg_protocol::native::{self, ApiError, GroupPartitions};
use thalweg_protocol::{
    BrokerId, GroupEpoch, Offset, PartitionIndex, ProducerPair, TopicPartition,
};
use thalweg_service::api::native_fields::error;
use thalweg_service::api::{Failure, groups, transactions};

use super::by_topic::by_topic;
use super::frames::RequestEffect;
use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::{Encode, Exchange, Reply, ThrottleTime, error_codes};

impl Translate for native::FindCoordinatorRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let respond = |found: Vec<(String, Result<groups::CoordinatorAt, Failure>)>| {
            let codes = error_codes(&found);
            let coordinators = found.into_iter().map(coordinator).collect();
            Reply::new(codes, native::FindCoordinatorResponse { coordinators })
        };
        if self.transactional {
            context.read(transactions::Find(self.groups), respond)
        } else {
            context.read(groups::Find(self.groups), respond)
        }
    }
}

impl Translate for native::GroupHeartbeatRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let subscription =
            self.subscription.map(|topics| (topics.names, topics.pattern.unwrap_or_default()));
        let (names, pattern) = subscription.unzip();
        let heartbeat = Heartbeat {
            group: self.group,
            member: self.member,
            instance: self.instance,
            epoch: self.epoch,
            session_timeout_ms: self.session_timeout_ms,
            drain_timeout_ms: self.drain_timeout_ms,
            names,
            pattern,
            assignor: self.assignor,
            owned: self.owned.map(partitions),
            // The handler adds client and viewer, which only the connection knows.
            client: ClientInfo::default(),
            viewer: Viewer::Unrestricted,
        };
        context.change(heartbeat, |answer| {
            let topics = |topics: Vec<_>| topics.into_iter().map(assigned).collect();
            let response = native::GroupHeartbeatResponse {
                epoch: answer.epoch,
                heartbeat_interval_ms: answer.heartbeat_interval_ms,
                target: answer.target.map(topics),
            };
            Reply::plain(response)
        })
    }
}

impl Translate for native::CommitOffsetsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { group, member, epoch, transaction, topics } = self;
        let items = commit_items(topics);
        let commit = Commit { group, member, instance: None, epoch, is_strict: true, items };
        let respond = |items: Vec<(TopicPartition, Result<(), Failure>)>| {
            let codes = error_codes(&items);
            Reply::new(codes, native::CommitOffsetsResponse { topics: results(items) })
        };
        let Some(writer) = transaction else { return context.change(commit, respond) };
        let pair = ProducerPair { id: writer.producer, epoch: writer.epoch };
        let transactional_id = writer.transactional_id;
        let call = transactions::CommitOffsets { transactional_id, pair, enlists: true, commit };
        context.change(call, respond)
    }
}

impl Translate for native::FetchOffsetsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { group, member, epoch, topics } = self;
        let wants_all = topics.is_none();
        let fetch = FetchOffsets {
            group,
            member,
            epoch,
            partitions: topics.map(partitions),
            requires_stable: true,
            follows_names: false,
            log_ranges: None,
        };
        let encoder = context.encoder(RequestEffect::Read, |items: Vec<_>| {
            Reply::new(error_codes(&items), native::FetchOffsetsResponse { topics: offsets(items) })
        });
        // The request names one group, whose failure is that of the whole request.
        let encode = move |groups: Result<Vec<_>, Failure>, throttle: ThrottleTime<'_>| {
            let items = groups.and_then(|mut groups| groups.pop().unwrap_or(Ok(Vec::new())));
            encoder.encode(items.map(|items| without_negative(items, wants_all)), throttle)
        };
        Decoded::Request(Exchange::new(groups::FetchAllOffsets(vec![fetch]), encode))
    }
}

/// The committed offset of one partition.
type FetchedOffset = (TopicPartition, Result<CommittedOffset, Failure>);

/// A negative offset, which only Kafka's clients can commit, counts as no offset.
fn without_negative(mut items: Vec<FetchedOffset>, wants_all: bool) -> Vec<FetchedOffset> {
    items.retain_mut(|(_, result)| match result {
        Ok(committed) if committed.offset < Offset::ZERO => {
            *committed = CommittedOffset::NONE;
            !wants_all
        }
        _ => true,
    });
    items
}

impl Translate for native::DeleteOffsetsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let delete = DeleteOffsets { group: self.group, partitions: partitions(self.topics) };
        context.change(delete, |items| {
            Reply::new(
                error_codes(&items),
                native::DeleteOffsetsResponse { topics: results(items) },
            )
        })
    }
}

impl Translate for native::DescribeGroupsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(groups::Describe(self.groups), |described| {
            let codes = error_codes(&described);
            let found = || described.iter().filter_map(|(_, group)| group.as_ref().ok());
            let queues = found().filter_map(described_queue).collect();
            let filtered = found().filter_map(filtered_group).collect();
            let usage = found().map(group_usage).collect();
            let groups = described.into_iter().map(described_group).collect();
            Reply::new(codes, native::DescribeGroupsResponse { groups, queues, filtered, usage })
        })
    }
}

impl Translate for native::ListGroupsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let states = self.states.into_iter().map(wanted_state).collect();
        let filter = GroupFilter { states, topic: self.topic };
        context.read(groups::List(filter), |(listed, missing)| {
            let codes = missing.iter().map(|(_, failure)| failure.code).collect();
            let queues = listed
                .iter()
                .filter(|it| it.kind == GroupKind::Queue)
                .map(|it| it.group.clone())
                .collect();
            let groups = listed.into_iter().map(listed_group).collect();
            let shard = |(shard, failure)| native::MissingShard { shard, error: error(failure) };
            let missing = missing.into_iter().map(shard).collect();
            Reply::new(codes, native::ListGroupsResponse { groups, missing, queues })
        })
    }
}

impl Translate for native::DeleteGroupsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(groups::Delete(self.groups), |groups| {
            let codes = error_codes(&groups);
            let result = |(group, outcome): (String, Result<(), Failure>)| native::GroupResult {
                group,
                error: outcome.err().map(error),
            };
            let groups = groups.into_iter().map(result).collect();
            Reply::new(codes, native::DeleteGroupsResponse { groups })
        })
    }
}

pub(super) fn commit_items(topics: Vec<native::CommitTopic>) -> Vec<CommitItem> {
    let mut items = Vec::new();
    for topic in topics {
        items.extend(topic.partitions.into_iter().map(|one| CommitItem {
            partition: TopicPartition::new(topic.topic, one.partition),
            offset: one.offset,
            leader_epoch: one.leader_epoch,
            metadata: one.metadata,
        }));
    }
    items
}

/// Flattens the topics, in the order of the request.
pub(super) fn partitions(topics: Vec<GroupPartitions>) -> Vec<TopicPartition> {
    let of_topic = |topic: GroupPartitions| {
        let topic_partition =
            move |partition: PartitionIndex| TopicPartition::new(topic.topic, partition);
        topic.partitions.into_iter().map(topic_partition)
    };
    topics.into_iter().flat_map(of_topic).collect()
}

fn coordinator(
    (group, found): (String, Result<groups::CoordinatorAt, Failure>),
) -> native::GroupCoordinator {
    match found {
        Ok(at) => native::GroupCoordinator {
            group,
            error: None,
            shard: at.shard,
            broker: at.broker,
            host: at.host,
            port: at.port,
        },
        Err(failure) => native::GroupCoordinator {
            group,
            error: Some(error(failure)),
            shard: PartitionIndex::new(-1),
            broker: BrokerId::NONE,
            host: String::new(),
            port: 0,
        },
    }
}

pub(super) fn results(
    items: Vec<(TopicPartition, Result<(), Failure>)>,
) -> Vec<native::GroupTopicResult> {
    by_topic(
        items,
        |topic_partition, outcome| native::GroupPartitionResult {
            partition: topic_partition.partition,
            error: outcome.err().map(error),
        },
        |topic, partitions| native::GroupTopicResult { topic, partitions },
    )
}

fn offsets(items: Vec<FetchedOffset>) -> Vec<native::TopicOffsets> {
    by_topic(
        items,
        |topic_partition, outcome| {
            let (offset, failed) = match outcome {
                Ok(offset) => (offset, None),
                Err(failure) => (CommittedOffset::NONE, Some(error(failure))),
            };
            native::PartitionOffset {
                partition: topic_partition.partition,
                error: failed,
                offset: offset.offset,
                leader_epoch: offset.leader_epoch,
                metadata: offset.metadata,
                commit_time: offset.commit_time,
            }
        },
        |topic, partitions| native::TopicOffsets { topic, partitions },
    )
}

pub(super) fn assigned(topic: AssignedTopic) -> native::AssignedTopic {
    native::AssignedTopic { topic: topic.topic, name: topic.name, partitions: topic.partitions }
}

const fn kind(kind: GroupKind) -> native::GroupKind {
    match kind {
        // Responses list their queues separately.
        GroupKind::Consumer | GroupKind::Queue => native::GroupKind::Consumer,
        GroupKind::Classic => native::GroupKind::Classic,
    }
}

const fn wanted_state(state: native::GroupState) -> GroupState {
    match state {
        native::GroupState::Empty => GroupState::Empty,
        native::GroupState::Assigning => GroupState::Assigning,
        native::GroupState::Reconciling => GroupState::Reconciling,
        native::GroupState::Stable => GroupState::Stable,
    }
}

const fn state(state: GroupState) -> native::GroupState {
    match state {
        GroupState::Empty => native::GroupState::Empty,
        GroupState::Assigning => native::GroupState::Assigning,
        GroupState::Reconciling => native::GroupState::Reconciling,
        GroupState::Stable => native::GroupState::Stable,
    }
}

fn listed_group(group: ListedGroup) -> native::ListedGroup {
    native::ListedGroup {
        group: group.group,
        kind: kind(group.kind),
        state: state(group.state),
        members: u32::try_from(group.members).unwrap_or(u32::MAX),
    }
}

fn described_group(
    (group, outcome): (String, Result<DescribedGroup, Failure>),
) -> native::DescribedGroup {
    match outcome {
        Ok(described) => native::DescribedGroup {
            error: None,
            group,
            kind: kind(described.kind),
            state: state(described.state),
            epoch: described.epoch,
            assignor: described.assignor,
            members: described.members.into_iter().map(member).collect(),
            offsets: topics(described.offsets),
            rebalances: described.rebalances,
            stall_ms: described.stall_ms,
            commits_per_minute: described.commits_per_minute,
        },
        Err(failure) => missing_group(group, error(failure)),
    }
}

fn described_queue(group: &DescribedGroup) -> Option<native::DescribedQueue> {
    let partition = |offset: &DescribedOffset| {
        let figures = offset.figures?;
        let TopicPartition { topic, partition } = offset.partition;
        let [ready, locked, delayed, waiting, dead] = figures.counts();
        let end = offset.progress?.counts.end;
        Some(native::DescribedQueuePartition {
            topic,
            partition,
            end,
            ready,
            locked,
            delayed,
            waiting,
            dead,
            limit: figures.limit,
            limited: figures.limited,
            unexamined: figures.unexamined,
            dead_jobs: figures.dead_jobs,
            lost_jobs: figures.lost_jobs,
            due_age_ms: figures
                .due_age
                .map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX)),
        })
    };
    (group.kind == GroupKind::Queue).then(|| native::DescribedQueue {
        group: group.group.clone(),
        partitions: group.offsets.iter().filter_map(partition).collect(),
    })
}

fn group_usage(group: &DescribedGroup) -> native::GroupUsage {
    native::GroupUsage {
        group: group.group.clone(),
        former_topics: group.former_topics.clone(),
        unused_ms: group.unused_ms,
        protocol_type: group.protocol_type.clone(),
        missing_topics: group.missing_topics.clone(),
        progress: group.progress.clone(),
    }
}

fn filtered_group(group: &DescribedGroup) -> Option<native::FilteredGroup> {
    (group.hidden_topics > 0).then(|| native::FilteredGroup {
        group: group.group.clone(),
        hidden_topics: u32::try_from(group.hidden_topics).unwrap_or(u32::MAX),
    })
}

const fn missing_group(group: String, error: ApiError) -> native::DescribedGroup {
    native::DescribedGroup {
        error: Some(error),
        group,
        kind: native::GroupKind::Consumer,
        state: native::GroupState::Empty,
        epoch: GroupEpoch::new(-1),
        assignor: String::new(),
        members: Vec::new(),
        offsets: Vec::new(),
        rebalances: 0,
        stall_ms: 0,
        commits_per_minute: 0,
    }
}

fn member(member: DescribedMember) -> native::DescribedMember {
    let Subscription { names, pattern } = member.subscription;
    native::DescribedMember {
        member: member.member,
        instance: member.instance,
        client_name: member.client.name,
        host: member.client.host,
        epoch: member.epoch,
        session_timeout_ms: member.session_timeout_ms,
        heartbeat_age_ms: member.heartbeat_age_ms,
        subscription: native::GroupSubscription { names, pattern },
        owned: member.owned.into_iter().map(assigned).collect(),
        target: member.target.into_iter().map(assigned).collect(),
    }
}

/// Groups offsets by topic, with the topics in order of their names.
fn topics(offsets: Vec<DescribedOffset>) -> Vec<native::DescribedTopicOffsets> {
    let mut topics: Vec<native::DescribedTopicOffsets> = Vec::new();
    for one in offsets {
        let topic = one.partition.topic;
        let name = one.topic.clone();
        let described = described_offset(one);
        match topics.last_mut() {
            Some(last) if last.topic == topic => last.partitions.push(described),
            _ => topics.push(native::DescribedTopicOffsets {
                topic,
                name,
                partitions: vec![described],
            }),
        }
    }
    topics.sort_by(|a, b| a.name.cmp(&b.name));
    topics
}

fn described_offset(one: DescribedOffset) -> native::DescribedOffset {
    native::DescribedOffset {
        partition: one.partition.partition,
        committed: one.committed.offset,
        leader_epoch: one.committed.leader_epoch,
        log_start: one.log_start,
        high_watermark: one.high_watermark,
        lag_records: one.lag_records,
        lag_ms: one.lag_ms,
        owner: one.owner,
        metadata: one.committed.metadata,
        commit_time: one.committed.commit_time,
    }
}
