//! Lists topics.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, TopicId};

use crate::failure::Failure;
use crate::migration::mirror_source;

/// The name and the dimensions of a topic.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicSummary {
    #[serde(flatten)]
    pub names: TopicNames,
    pub partitions: i64,
    pub replication_factor: i64,
}

/// A topic in a list.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ListedTopic {
    #[serde(flatten)]
    pub summary: TopicSummary,
    /// Whether only brokers may write to the topic.
    pub internal: bool,
    /// Whether the topic is a read-only mirror of another cluster.
    pub mirror: bool,
}

/// The JSON fields for a topic's name and id: those that all commands share, and those that were
/// released first.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicNames {
    pub topic: String,
    pub topic_id: String,
    /// The released name of `topic`.
    pub name: String,
    /// The released name of `topic_id`.
    pub id: String,
}

impl TopicNames {
    pub(super) fn new(topic: String, id: TopicId) -> Self {
        let topic_id = id.to_string();
        Self { name: topic.clone(), id: topic_id.clone(), topic, topic_id }
    }
}

impl TopicSummary {
    pub(super) fn new(
        name: String,
        id: TopicId,
        partitions: impl TryInto<i64>,
        replication_factor: impl TryInto<i64>,
    ) -> Self {
        let partitions = partitions.try_into().unwrap_or(i64::MAX);
        let replication_factor = replication_factor.try_into().unwrap_or(i64::MAX);
        Self { names: TopicNames::new(name, id), partitions, replication_factor }
    }
}

/// The topics that the user may see, by name.
pub async fn list(admin: &Admin) -> Result<Vec<ListedTopic>, Failure> {
    let described = admin.describe_topics().await?;
    let mirrors = described.iter().filter(|topic| mirror_source(topic).is_some());
    let mirrors: BTreeSet<_> = mirrors.map(|topic| topic.id).collect();
    let topics = admin.list_topics().await?.into_iter().map(|topic| ListedTopic {
        mirror: mirrors.contains(&topic.id),
        summary: TopicSummary::new(
            topic.name,
            topic.id,
            topic.partitions,
            topic.replication_factor,
        ),
        internal: topic.internal,
    });
    Ok(topics.collect())
}
