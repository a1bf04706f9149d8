//! Translates requests about topics.

use std::sync::Arc;

use thalweg_cluster::{CreatedTopic, NewTopic, Partition, Topic, TopicChange, TopicSelector};
use thalweg_config::{DescribedSetting, SettingSource};
use thalweg_protocol::native;
use thalweg_protocol::{Offset, TopicId};
use thalweg_service::api::native_fields::{endpoint, error, split};
use thalweg_service::api::{Failure, describe_topics, metadata, topics};

use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::{Reply, error_codes};

impl Translate for native::CreateTopicsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let topic = |topic: native::NewTopic| NewTopic {
            name: topic.name,
            partitions: (topic.partitions != -1).then_some(topic.partitions),
            replication_factor: (topic.replication_factor != -1)
                .then_some(topic.replication_factor),
            configs: topic.configs.into_iter().map(|entry| (entry.key, entry.value)).collect(),
            ..NewTopic::default()
        };
        let topics = self.topics.into_iter().map(topic).collect();
        context.change(
            topics::Create { topics, validate_only: self.validate_only, is_automatic: false },
            created,
        )
    }
}

fn created(response: topics::Created) -> Reply<native::CreateTopicsResponse> {
    let codes = error_codes(&response.topics);
    let topic = |(name, outcome): (String, Result<CreatedTopic, Failure>)| {
        let (topic, failed) = split(outcome);
        native::CreatedTopic {
            name,
            error: failed,
            id: topic.as_ref().map_or(TopicId::NONE, |topic| topic.id),
            partitions: topic.as_ref().map_or(-1, |topic| topic.partitions),
            replication_factor: topic.as_ref().map_or(-1, |topic| topic.replication_factor),
        }
    };
    let message =
        native::CreateTopicsResponse { topics: response.topics.into_iter().map(topic).collect() };
    Reply::new(codes, message)
}

impl Translate for native::DeleteTopicsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let topics = self.names.into_iter().map(|name| TopicSelector::Name { name }).collect();
        let request = topics::Delete { topics, purge: false, validate_only: false };
        context.change(request, |response| {
            let codes = error_codes(&response.topics);
            let topics =
                response.topics.into_iter().map(|(topic, outcome)| result(topic.name, outcome));
            Reply::new(codes, native::DeleteTopicsResponse { topics: topics.collect() })
        })
    }
}

impl Translate for native::DeleteTopicRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { name, purge, validate_only } = self;
        let topics = vec![TopicSelector::Name { name }];
        context.change(topics::Delete { topics, purge, validate_only }, |response| {
            let codes = error_codes(&response.topics);
            let mut message =
                native::DeleteTopicResponse { error: None, topic: TopicId::NONE, expiry: None };
            if let Some((topic, outcome)) = response.topics.into_iter().next() {
                message.error = outcome.err().map(error);
                message.topic = topic.id;
                message.expiry = topic.expiry;
            }
            Reply::new(codes, message)
        })
    }
}

impl Translate for native::ListTrashRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::RestoreTopicRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, |outcome| {
            let failure = outcome.err();
            let codes = failure.iter().map(|failure| failure.code).collect();
            Reply::new(codes, native::RestoreTopicResponse { error: failure.map(error) })
        })
    }
}

impl Translate for native::PurgeTopicRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, |outcome| {
            let failure = outcome.err();
            let codes = failure.iter().map(|failure| failure.code).collect();
            Reply::new(codes, native::PurgeTopicResponse { error: failure.map(error) })
        })
    }
}

impl Translate for native::AlterTopicsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let topic = |topic: native::AlterTopic| TopicChange {
            name: topic.name,
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            configs: topic
                .configs
                .into_iter()
                .map(|config| (config.key, config.value.into()))
                .collect(),
            ..TopicChange::default()
        };
        let topics = self.topics.into_iter().map(topic).collect();
        context.change(topics::Alter { topics, validate_only: self.validate_only }, |response| {
            let codes = error_codes(&response.topics);
            let topics = response.topics.into_iter().map(|(name, outcome)| result(name, outcome));
            Reply::new(codes, native::AlterTopicsResponse { topics: topics.collect() })
        })
    }
}

fn result(name: String, outcome: Result<(), Failure>) -> native::TopicResult {
    native::TopicResult { name, error: outcome.err().map(error) }
}

impl Translate for native::MetadataRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { names, ids } = self;
        context.read(metadata::Request { names, ids, creates_missing: false }, from_metadata)
    }
}

fn from_metadata(response: metadata::Response) -> Reply<native::MetadataResponse> {
    let brokers = response.view.listed_brokers(|_| true).map(|broker| {
        let (host, port) = endpoint(broker, &response.listener);
        native::BrokerEndpoint {
            id: broker.id,
            epoch: broker.epoch,
            host,
            port,
            rack: broker.rack.clone(),
        }
    });
    let topic = |topic: Result<Arc<Topic>, metadata::Missing>| match topic {
        Ok(topic) => native::TopicMetadata {
            error: None,
            name: topic.name.to_string(),
            id: topic.id,
            internal: topic.internal,
            partitions: topic.partitions.iter().map(|at| partition(at)).collect(),
            partitioning: native::KeyPartitioning::Murmur2Modulo,
        },
        Err(missing) => native::TopicMetadata {
            error: Some(error(missing.failure)),
            name: missing.name,
            id: missing.id,
            internal: false,
            partitions: Vec::new(),
            partitioning: native::KeyPartitioning::Murmur2Modulo,
        },
    };
    let message = native::MetadataResponse {
        cluster: response.view.cluster(),
        controller: response.view.controller(),
        brokers: brokers.collect(),
        topics: response.topics.into_iter().map(topic).collect(),
    };
    Reply::plain(message)
}

fn partition(partition: &Partition) -> native::PartitionMetadata {
    native::PartitionMetadata {
        partition: partition.index,
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        replicas: partition.brokers().collect(),
        isr: partition.isr.clone(),
        offline: Vec::new(),
    }
}

impl Translate for native::DescribeTopicLimitsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::DescribeTopicsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let respond = if context.header.version < 3 { described_in_version_2 } else { described };
        context.read(describe_topics::Request { names: self.names }, respond)
    }
}

/// Version 2 has no source for the cluster's defaults.
fn described_in_version_2(
    mut response: describe_topics::Response,
) -> Reply<native::DescribeTopicsResponse> {
    let settings = response.topics.iter_mut().flatten().flat_map(|topic| &mut topic.configs);
    for setting in settings.filter(|setting| setting.source == SettingSource::Cluster) {
        setting.source = SettingSource::Broker;
    }
    described(response)
}

fn described(response: describe_topics::Response) -> Reply<native::DescribeTopicsResponse> {
    let topic = |topic: Result<describe_topics::Description, metadata::Missing>| match topic {
        Ok(description) => native::DescribedTopic {
            error: None,
            name: description.topic.name.to_string(),
            id: description.topic.id,
            internal: description.topic.internal,
            partitions: description.partitions.into_iter().map(described_partition).collect(),
            configs: description.configs.into_iter().map(config).collect(),
            factor: Some(native::ReplicationFactor {
                replicas: description.topic.replication_factor().try_into().unwrap_or(u16::MAX),
                is_automatic: description.topic.is_automatic(),
            }),
        },
        Err(missing) => native::DescribedTopic {
            error: Some(error(missing.failure)),
            name: missing.name,
            id: missing.id,
            internal: false,
            partitions: Vec::new(),
            configs: Vec::new(),
            factor: None,
        },
    };
    let message =
        native::DescribeTopicsResponse { topics: response.topics.into_iter().map(topic).collect() };
    Reply::plain(message)
}

fn described_partition(
    described: describe_topics::PartitionDescription,
) -> native::DescribedPartition {
    let (log, failed) = split(described.log);
    let moving = described.partition.moving.as_ref();
    native::DescribedPartition {
        partition: described.partition.index,
        error: failed,
        leader: described.partition.leader,
        leader_epoch: described.partition.leader_epoch,
        replicas: described.partition.brokers().collect(),
        isr: described.partition.isr.clone(),
        log_start: log.map_or(Offset::NONE, |log| log.log_start),
        high_watermark: log.map_or(Offset::NONE, |log| log.high_watermark),
        log_end: log.map_or(Offset::NONE, |log| log.log_end),
        log_bytes: log.map_or(-1, |log| i64::try_from(log.bytes).unwrap_or(i64::MAX)),
        eligible: described.partition.eligible.clone(),
        moving: moving
            .map(|moving| native::ReplicaMove { from: moving.from.clone(), to: moving.to.clone() }),
        is_pinned: described.partition.pinned,
        may_have_markers: log.is_some_and(|log| log.may_have_markers),
    }
}

fn config(config: DescribedSetting) -> native::DescribedConfig {
    native::DescribedConfig {
        key: config.key.to_owned(),
        value: config.value,
        source: match config.source {
            SettingSource::Default => native::ConfigSource::Default,
            SettingSource::Topic => native::ConfigSource::Topic,
            SettingSource::Broker => native::ConfigSource::Broker,
            SettingSource::Cluster => native::ConfigSource::Cluster,
        },
        doc: config.doc.trim().to_owned(),
    }
}
