//! Committed offsets: storing, fetching and deleting them.

use std::collections::BTreeMap;

use thalweg_groups::{Commit, CommitItem, CommittedOffset, DeleteOffsets, FetchOffsets};
use thalweg_protocol::kafka::offset_commit::{
    CommittedPartition, CommittedTopic, OffsetCommitRequest, OffsetCommitResponse,
};
use thalweg_protocol::kafka::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteResponse, OffsetDeletedPartition, OffsetDeletedTopic,
};
use thalweg_protocol::kafka::offset_fetch::{
    FetchedGroupOffsets, FetchedOffset, FetchedTopicOffsets, OffsetFetchGroup, OffsetFetchRequest,
    OffsetFetchResponse, OffsetFetchTopic,
};
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_protocol::{ErrorCode, MemberEpoch, PartitionIndex, TopicId, TopicPartition};
use thalweg_service::api::{Failure, Operation, View, groups};

use super::kept_offsets::KeptOffsets;
use crate::frontend::kafka::asked::{AskedTopic, Refused, RequestedPartitions, code_of};
use crate::frontend::kafka::error::{error_code, kafka_error};
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

/// From this version on, a request may name several groups.
const FIRST_WITH_GROUPS: i16 = 8;

/// From this version on, topics have ids instead of names.
const FIRST_WITH_IDS: i16 = 10;

/// One result for each partition.
type Results<T> = Vec<(TopicPartition, Result<T, Failure>)>;

impl Translate for OffsetCommitRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let mut asked = RequestedPartitions::new(context, Operation::Read);
        let mut items = Vec::new();
        for topic in self.topics {
            let id = asked.topic(&context.view, topic.name, topic.topic_id);
            items.extend(topic.partitions.into_iter().map(|partition| CommitItem {
                partition: asked.partition(id, partition.partition_index),
                offset: partition.committed_offset,
                leader_epoch: partition.committed_leader_epoch,
                metadata: partition.committed_metadata.unwrap_or_default(),
            }));
        }
        let epoch = MemberEpoch::new(self.generation_id_or_member_epoch);
        let commit = commit_of(self.group_id, self.member_id, self.group_instance_id, epoch, items);
        context.begin(commit, move |results| {
            let entries = asked.respond(
                results,
                |partition_index, result| CommittedPartition {
                    partition_index,
                    error_code: code_of(&result),
                },
                |AskedTopic { name, id, .. }, partitions| CommittedTopic {
                    name,
                    topic_id: id,
                    partitions,
                },
            );
            let response = OffsetCommitResponse { topics: entries.topics, ..Default::default() };
            Reply::new(entries.error_codes, response)
        })
    }
}

/// The commit of a member, or with a negative epoch one from outside of the group.
pub(in crate::frontend::kafka) fn commit_of(
    group: String,
    member: String,
    instance: Option<String>,
    epoch: MemberEpoch,
    items: Vec<CommitItem>,
) -> Commit {
    // Consumers with the newer protocol always have an id, and send it even if they are no members:
    // they assign partitions to themselves.
    let is_member = epoch >= MemberEpoch::JOIN;
    Commit {
        group,
        member: if is_member { member } else { String::new() },
        instance: instance.filter(|_| is_member),
        epoch,
        is_strict: false,
        items,
    }
}

/// A group whose offsets a client fetches.
struct AskedGroup {
    group: String,
    /// `None` if it wants all offsets.
    asked: Option<RequestedPartitions>,
    kept: KeptOffsets,
}

impl Translate for OffsetFetchRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let version = context.version;
        let view = context.view.clone();
        let groups = if version >= FIRST_WITH_GROUPS {
            self.groups
        } else {
            let group_id = self.group_id;
            let topics = self.topics;
            vec![OffsetFetchGroup { group_id, topics, ..Default::default() }]
        };
        let ask = |group| ask(context, group, self.require_stable);
        let (asked, fetches) = groups.into_iter().map(ask).unzip();
        let asked: Vec<AskedGroup> = asked;
        context.begin(groups::FetchAllOffsets(fetches), move |result| {
            let results = result.unwrap_or_else(|failure| vec![Err(failure); asked.len()]);
            let mut codes = Vec::new();
            let respond = |(group, result): (AskedGroup, _)| {
                group.respond(&view, version, result, &mut codes)
            };
            let groups = asked.into_iter().zip(results).map(respond).collect();
            let response = respond_to_fetch(version, groups);
            Reply::new(codes, response)
        })
    }
}

fn ask(
    context: &RequestContext<'_, OffsetFetchRequest>,
    group: OffsetFetchGroup,
    requires_stable: bool,
) -> (AskedGroup, FetchOffsets) {
    let mut partitions = Vec::new();
    let mut kept = KeptOffsets::default();
    let asked = group.topics.map(|topics| {
        let mut asked = RequestedPartitions::new(context, Operation::Describe);
        for OffsetFetchTopic { name, topic_id, partition_indexes } in topics {
            let id = asked.topic(&context.view, name.clone(), topic_id);
            for index in partition_indexes {
                if id == TopicId::NONE {
                    kept.add(&context.view, &name, index, partitions.len());
                }
                partitions.push(asked.partition(id, index));
            }
        }
        asked
    });
    partitions.extend(kept.partitions());
    let fetch = FetchOffsets {
        group: group.group_id.clone(),
        member: group.member_id.unwrap_or_default(),
        epoch: group.member_epoch,
        partitions: asked.is_some().then_some(partitions),
        requires_stable,
        follows_names: true,
        log_ranges: None,
    };
    (AskedGroup { group: group.group_id, asked, kept }, fetch)
}

impl AskedGroup {
    fn respond(
        self,
        view: &View,
        version: i16,
        result: Result<Results<CommittedOffset>, Failure>,
        codes: &mut Vec<ErrorCode>,
    ) -> FetchedGroupOffsets {
        let error_code = error_code(ApiKey::OffsetFetch, &result);
        codes.extend(result.as_ref().err().map(|failure| failure.code));
        let topics = match self.asked {
            None => all_topics(view, result.unwrap_or_default()),
            Some(asked) => {
                let results = result.map(|results| self.kept.apply(results));
                let results = results.map(|results| refuse_unknown_ids(view, version, results));
                let entries =
                    asked.respond(results, fetched, |AskedTopic { name, id, .. }, partitions| {
                        FetchedTopicOffsets { name, topic_id: id, partitions }
                    });
                entries.topics
            }
        };
        FetchedGroupOffsets { group_id: self.group, topics, error_code }
    }
}

/// An unknown name has no offset, which is no error. An unknown id is one: the client has to look
/// for the new id.
fn refuse_unknown_ids(
    view: &View,
    version: i16,
    mut results: Results<CommittedOffset>,
) -> Results<CommittedOffset> {
    if version >= FIRST_WITH_IDS {
        for (topic_partition, result) in &mut results {
            let is_answered =
                result.as_ref().err().is_none_or(|it| it.code == ErrorCode::UnstableOffsets);
            if is_answered && view.topic(topic_partition.topic).is_none() {
                *result = Err(Failure::new(ErrorCode::UnknownTopic, "no topic has this id"));
            }
        }
    }
    results
}

fn fetched(
    partition_index: PartitionIndex,
    result: Result<CommittedOffset, Refused>,
) -> FetchedOffset {
    let error_code = code_of(&result);
    let committed = result.unwrap_or(CommittedOffset::NONE);
    FetchedOffset {
        partition_index,
        committed_offset: committed.offset,
        committed_leader_epoch: committed.leader_epoch,
        metadata: Some(committed.metadata),
        error_code,
    }
}

/// The offsets of a group in all existing topics.
fn all_topics(view: &View, offsets: Results<CommittedOffset>) -> Vec<FetchedTopicOffsets> {
    let mut topics: BTreeMap<TopicId, Vec<FetchedOffset>> = BTreeMap::new();
    for (topic_partition, result) in offsets {
        let result = match result {
            Ok(offset) => Ok(offset),
            // A client would take a missing entry for a partition without an offset.
            Err(failure) if failure.code == ErrorCode::UnstableOffsets => {
                Err(Refused { code: kafka::ErrorCode::UNSTABLE_OFFSET_COMMIT, failure })
            }
            Err(_) => continue,
        };
        topics
            .entry(topic_partition.topic)
            .or_default()
            .push(fetched(topic_partition.partition, result));
    }
    let topic = |(topic_id, partitions)| {
        let name = view.topic(topic_id)?.name.to_string();
        Some(FetchedTopicOffsets { name, topic_id, partitions })
    };
    topics.into_iter().filter_map(topic).collect()
}

/// Older versions have one group.
fn respond_to_fetch(version: i16, mut groups: Vec<FetchedGroupOffsets>) -> OffsetFetchResponse {
    if version >= FIRST_WITH_GROUPS {
        return OffsetFetchResponse { groups, ..Default::default() };
    }
    let FetchedGroupOffsets { topics, error_code, .. } = groups.pop().unwrap_or_default();
    OffsetFetchResponse { topics, error_code, ..Default::default() }
}

impl Translate for OffsetDeleteRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let mut asked = RequestedPartitions::new(context, Operation::Read);
        let mut partitions = Vec::new();
        for topic in self.topics {
            let id = asked.topic(&context.view, topic.name, TopicId::NONE);
            let indexes = topic.partitions.into_iter().map(|partition| partition.partition_index);
            partitions.extend(indexes.map(|index| asked.partition(id, index)));
        }
        let delete = DeleteOffsets { group: self.group_id, partitions };
        let view = context.view.clone();
        context.begin(delete, move |result| {
            let results = match result {
                Ok(results) => refuse_unknown_partitions(&view, results),
                Err(failure) => {
                    let error_code = kafka_error(ApiKey::OffsetDelete, &failure);
                    let response = OffsetDeleteResponse { error_code, ..Default::default() };
                    return Reply::new(vec![failure.code], response);
                }
            };
            let entries = asked.respond(
                Ok(results),
                |partition_index, result| OffsetDeletedPartition {
                    partition_index,
                    error_code: code_of(&result),
                },
                |AskedTopic { name, .. }, partitions| OffsetDeletedTopic { name, partitions },
            );
            let response = OffsetDeleteResponse { topics: entries.topics, ..Default::default() };
            Reply::new(entries.error_codes, response)
        })
    }
}

/// Otherwise a tool would report that it has deleted the offsets of a misspelt topic.
fn refuse_unknown_partitions(view: &View, mut results: Results<()>) -> Results<()> {
    for (topic_partition, result) in &mut results {
        let partition = view
            .topic(topic_partition.topic)
            .and_then(|topic| topic.partition(topic_partition.partition));
        if result.is_ok() && partition.is_none() {
            *result = Err(Failure::new(ErrorCode::UnknownPartition, "there is no such partition"));
        }
    }
    results
}
