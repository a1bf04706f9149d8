//! The description of a topic in JSON, with the source of each setting.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{ConfigSource, TopicLimits};
use thalweg_client::{DescribedPartition, DescribedTopic};

use super::list::TopicNames;
use super::validation::Validation;
use crate::clients::ShownClient;
use crate::remote::Tiers;
use crate::values;

/// A topic with its partitions and all its settings.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicDescription {
    #[serde(flatten)]
    pub names: TopicNames,
    /// Whether only brokers may write to the topic.
    pub internal: bool,
    pub replication_factor: usize,
    /// Whether the replication factor grows with the cluster.
    pub automatic_factor: bool,
    pub partitions: Vec<PartitionDescription>,
    pub configs: Vec<TopicSetting>,
    /// Absent unless the topic demands schemas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validation: Option<Validation>,
    /// The heaviest writers and readers of the last hour, with their bytes in this topic. Absent
    /// without the right to describe the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clients: Option<Vec<ShownClient>>,
    /// The cluster's rules for its name, such as `space_limit.team-a.*=200GiB`. Absent without any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<String>,
    /// Why the topic takes no records, with the remedy. Absent unless it is stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop: Option<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct PartitionDescription {
    pub partition: i32,
    /// -1 if the partition has no leader.
    pub leader: i32,
    pub leader_epoch: i32,
    /// The brokers with a replica, the preferred leader first. During a move, both the former and
    /// the new brokers.
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    /// Replicas that are not in sync, but have every committed record.
    pub eligible: Vec<i32>,
    /// The brokers after the move that is under way.
    pub moving_to: Option<Vec<i32>>,
    /// Whether an operator has placed the replicas.
    pub pinned: bool,
    pub log_start: i64,
    pub high_watermark: i64,
    /// The offset of the next record.
    pub log_end: i64,
    pub log_bytes: i64,
    /// Of a tiered topic: the first offset on the leader's disk.
    pub local_start: Option<i64>,
    /// Of a tiered topic: the store has the records below this offset.
    pub remote_end: Option<i64>,
    /// Of a tiered topic: the catalog lists the records below this offset, so the disks may delete
    /// them.
    pub saved_end: Option<i64>,
    /// Of a tiered topic: the size of its records in the store.
    pub remote_bytes: Option<u64>,
    /// The reason why the offsets and the size are -1.
    pub error: Option<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicSetting {
    pub key: String,
    pub value: String,
    /// `default`, `topic`, `cluster` or `broker`.
    pub source: &'static str,
    pub doc: String,
}

impl TopicDescription {
    pub fn of(
        topic: DescribedTopic,
        tiers: &Tiers,
        validation: Option<Validation>,
        clients: Option<Vec<ShownClient>>,
        limits: TopicLimits,
    ) -> Self {
        let partition = |described: DescribedPartition| PartitionDescription {
            partition: described.partition.get(),
            leader: described.leader.get(),
            leader_epoch: described.leader_epoch.get(),
            replicas: values::broker_numbers(&described.replicas),
            isr: values::broker_numbers(&described.isr),
            eligible: values::broker_numbers(&described.eligible),
            moving_to: described.moving.map(|moving| values::broker_numbers(&moving.to)),
            pinned: described.is_pinned,
            log_start: described.log_start.get(),
            high_watermark: described.high_watermark.get(),
            log_end: described.log_end.get(),
            log_bytes: described.log_bytes,
            local_start: tiers.local_start(described.partition),
            remote_end: tiers.remote_end(described.partition),
            saved_end: tiers.saved_end(described.partition),
            remote_bytes: tiers.remote_bytes(described.partition),
            error: described.error.map(|error| error.to_string()),
        };
        let replication_factor = topic.replication_factor();
        let configs = topic.configs.into_iter().map(|config| TopicSetting {
            source: source_name(config.source),
            key: config.key,
            value: config.value,
            doc: config.doc,
        });
        Self {
            names: TopicNames::new(topic.name, topic.id),
            internal: topic.internal,
            replication_factor,
            automatic_factor: topic.factor.is_some_and(|factor| factor.is_automatic),
            partitions: topic.partitions.into_iter().map(partition).collect(),
            configs: configs.collect(),
            validation,
            clients,
            rules: limits.rules,
            stop: limits.stop,
        }
    }
}

/// The word for the origin of a setting's value.
pub const fn source_name(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::Default => "default",
        ConfigSource::Topic => "topic",
        ConfigSource::Broker => "broker",
        ConfigSource::Cluster => "cluster",
    }
}
