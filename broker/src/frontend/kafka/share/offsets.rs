//! Describes, resets and deletes the start offsets of share groups.
//!
//! `DescribeShareGroupOffsets` has two tagged fields that Kafka lacks. With them, the copier of a
//! standby reads from a Thalweg source which records above the start offsets are finished. Kafka
//! ignores them, and a client that does not ask never gets them.

use std::collections::{BTreeMap, HashMap};

use thalweg_groups::{CommitItem, DeleteOffsets, DescribedGroup, DescribedOffset, QueueStart};
use thalweg_protocol::kafka::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, AlteredSharePartition,
    AlteredShareTopic,
};
use thalweg_protocol::kafka::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, DeletedShareTopic,
};
use thalweg_protocol::kafka::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse, DescribedShareOffsets,
    DescribedSharePartition, DescribedShareTopic, ShareOffsetsGroup, ShareOffsetsTopic,
};
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_protocol::{
    ErrorCode, LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TopicId, TopicPartition,
};
use thalweg_service::api::queues::{DeleteQueueOffsets, ExportQueue, Exported, StartQueue};
use thalweg_service::api::{Failure, Operation, View, groups};

use super::members::only_queue;
use crate::frontend::kafka::asked::{AskedTopic, RequestedPartitions, code_of};
use crate::frontend::kafka::error::kafka_error;
use crate::frontend::kafka::groups::commit_of;
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply, all_failed, error_codes};

/// The code and the message of a result in a response of `api`.
fn outcome(api: ApiKey, failure: Option<&Failure>) -> (kafka::ErrorCode, Option<String>) {
    failure.map_or((kafka::ErrorCode::NONE, None), |failure| {
        (kafka_error(api, failure), Some(failure.message.clone()))
    })
}

impl Translate for DescribeShareGroupOffsetsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let view = context.view.clone();
        if let [ShareOffsetsGroup { group_id, topics: None }] = &self.groups[..]
            && self.with_entries
        {
            let group = group_id.clone();
            let call = ExportQueue { group: group.clone(), marks_outdated: true };
            return context.begin(call, move |result| {
                let codes = Vec::from_iter(result.as_ref().err().map(|failure| failure.code));
                let groups = vec![export(group, result, &view)];
                Reply::new(
                    codes,
                    DescribeShareGroupOffsetsResponse { groups, ..Default::default() },
                )
            });
        }
        let names: Vec<_> = self.groups.iter().map(|group| group.group_id.clone()).collect();
        context.begin(groups::Describe(names.clone()), move |result| {
            let described = result.unwrap_or_else(|failure| all_failed(names, &failure));
            let codes = error_codes(&described);
            let each = self.groups.into_iter().zip(described);
            let groups = each.map(|(asked, (_, group))| describe(asked, group, &view)).collect();
            Reply::new(codes, DescribeShareGroupOffsetsResponse { groups, ..Default::default() })
        })
    }
}

/// As in Kafka, a missing group has no offsets, which is no error.
fn describe(
    asked: ShareOffsetsGroup,
    group: Result<DescribedGroup, Failure>,
    view: &View,
) -> DescribedShareOffsets {
    const API: ApiKey = ApiKey::DescribeShareGroupOffsets;
    let group = group.and_then(only_queue);
    let failure = group.as_ref().err().filter(|failure| failure.code != ErrorCode::UnknownGroup);
    let (error_code, error_message) = outcome(API, failure);
    let offsets = group.map_or_default(|group| group.offsets);
    let known: HashMap<_, _> = offsets.iter().map(|offset| (offset.partition, offset)).collect();
    let topic = |ShareOffsetsTopic { topic_name, partitions }| {
        let found = view.topic_named(Operation::Describe, &topic_name).map_err(Failure::shortened);
        let (error_code, error_message) = outcome(API, found.as_ref().err());
        let topic = found.ok().flatten();
        let topic_id = topic.map_or(TopicId::NONE, |topic| topic.id);
        let partition = |partition_index: PartitionIndex| {
            let offset = known.get(&TopicPartition::new(topic_id, partition_index));
            let offset = offset.filter(|offset| offset.committed.offset >= Offset::ZERO);
            let entry = topic.and_then(|topic| topic.partition(partition_index));
            DescribedSharePartition {
                partition_index,
                start_offset: offset.map_or(Offset::NONE, |it| it.committed.offset),
                leader_epoch: entry.map_or(LeaderEpoch::UNCHECKED, |entry| entry.leader_epoch),
                lag: offset.map_or(-1, |it| it.lag_records),
                error_code,
                error_message: error_message.clone(),
                entries: None,
            }
        };
        DescribedShareTopic {
            partitions: partitions.into_iter().map(partition).collect(),
            topic_name,
            topic_id,
        }
    };
    let topics =
        asked.topics.unwrap_or_else(|| all_topics(&offsets)).into_iter().map(topic).collect();
    DescribedShareOffsets { group_id: asked.group_id, topics, error_code, error_message }
}

/// The response to the copier of a standby.
fn export(
    group_id: String,
    result: Result<Vec<Exported>, Failure>,
    view: &View,
) -> DescribedShareOffsets {
    let failure = result.as_ref().err().filter(|failure| failure.code != ErrorCode::UnknownGroup);
    let (error_code, error_message) = outcome(ApiKey::DescribeShareGroupOffsets, failure);
    let partition = |exported: &Exported| DescribedSharePartition {
        partition_index: exported.topic_partition.partition,
        start_offset: exported.start,
        entries: exported.entries.clone(),
        error_code: if exported.is_outdated {
            kafka::ErrorCode::UNSTABLE_OFFSET_COMMIT
        } else {
            kafka::ErrorCode::NONE
        },
        ..Default::default()
    };
    let topic = |partitions: &[Exported]| {
        let topic = view.topic(partitions.first()?.topic_partition.topic)?;
        Some(DescribedShareTopic {
            topic_name: topic.name.to_string(),
            topic_id: topic.id,
            partitions: partitions.iter().map(partition).collect(),
        })
    };
    let exported = result.unwrap_or_default();
    let topics = exported
        .chunk_by(|a, b| a.topic_partition.topic == b.topic_partition.topic)
        .filter_map(topic)
        .collect();
    DescribedShareOffsets { group_id, topics, error_code, error_message }
}

fn all_topics(offsets: &[DescribedOffset]) -> Vec<ShareOffsetsTopic> {
    let mut topics: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for offset in offsets {
        topics.entry(offset.topic.clone()).or_default().push(offset.partition.partition);
    }
    topics
        .into_iter()
        .map(|(topic_name, partitions)| ShareOffsetsTopic { topic_name, partitions })
        .collect()
}

impl Translate for AlterShareGroupOffsetsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let mut asked = RequestedPartitions::new(context, Operation::Read);
        let mut items = Vec::new();
        for topic in self.topics {
            let id = asked.topic(&context.view, topic.topic_name, TopicId::NONE);
            items.extend(topic.partitions.into_iter().map(|partition| CommitItem {
                partition: asked.partition(id, partition.partition_index),
                offset: partition.start_offset,
                leader_epoch: LeaderEpoch::UNCHECKED,
                metadata: String::new(),
            }));
        }
        let view = context.view.clone();
        let partitions = items.iter().map(|it| it.partition).collect();
        let commit = commit_of(self.group_id, String::new(), None, MemberEpoch::NONE, items);
        context.begin(StartQueue(commit, QueueStart::ResetOrCreate), move |result| {
            let (error_code, error_message) =
                outcome(ApiKey::AlterShareGroupOffsets, result.as_ref().err());
            let results =
                result.unwrap_or_else(|failure| all_failed(partitions, &failure.shortened()));
            let entries = asked.respond(
                Ok(results),
                |partition_index, result| AlteredSharePartition {
                    partition_index,
                    error_code: code_of(&result),
                    error_message: result.err().map(|refused| refused.failure.message),
                },
                |AskedTopic { name, .. }, partitions| {
                    let shown = view
                        .shows(&name)
                        .then(|| view.topic_named(Operation::Describe, &name).ok()?);
                    let topic_id = shown.flatten().map_or(TopicId::NONE, |topic| topic.id);
                    AlteredShareTopic { topic_name: name, topic_id, partitions }
                },
            );
            let responses = entries.topics;
            let response = AlterShareGroupOffsetsResponse {
                throttle_time_ms: 0,
                error_code,
                error_message,
                responses,
            };
            Reply::new(entries.error_codes, response)
        })
    }
}

impl Translate for DeleteShareGroupOffsetsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        const API: ApiKey = ApiKey::DeleteShareGroupOffsets;
        let mut topics = BTreeMap::new();
        let mut partitions = Vec::new();
        for name in self.topics.into_iter().map(|topic| topic.topic_name) {
            topics.entry(name).or_insert_with_key(|name| {
                let unknown = || Failure::new(ErrorCode::UnknownTopic, "there is no such topic");
                let topic = context.view.topic_named(Operation::Read, name)?.ok_or_else(unknown)?;
                partitions.extend(
                    topic.partitions.iter().map(|entry| TopicPartition::new(topic.id, entry.index)),
                );
                Ok::<_, Failure>(topic.id)
            });
        }
        let delete = DeleteQueueOffsets(DeleteOffsets { group: self.group_id, partitions });
        context.begin(delete, move |result| {
            let (error_code, error_message) = outcome(API, result.as_ref().err());
            let mut codes = Vec::from_iter(result.as_ref().err().map(|failure| failure.code));
            let results = result.unwrap_or_default().into_iter();
            let failed: HashMap<_, _> = results
                .filter_map(|(topic_partition, it)| Some((topic_partition.topic, it.err()?)))
                .collect();
            let topic = |(topic_name, found): (String, Result<TopicId, Failure>)| {
                let topic_id = found.as_ref().map_or(TopicId::NONE, |id| *id);
                let failure = found.as_ref().err().or(failed.get(&topic_id));
                codes.extend(failure.map(|failure| failure.code));
                let (error_code, error_message) = outcome(API, failure);
                DeletedShareTopic { topic_name, topic_id, error_code, error_message }
            };
            let responses = topics.into_iter().map(topic).collect();
            Reply::new(
                codes,
                DeleteShareGroupOffsetsResponse {
                    throttle_time_ms: 0,
                    error_code,
                    error_message,
                    responses,
                },
            )
        })
    }
}
