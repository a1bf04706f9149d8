//! Creates a topic.

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::{Admin, CreatedTopic, DescribedTopic, ErrorCode, NewTopic};

use super::existing::check_existing;
use super::list::TopicSummary;
use super::protection::{kept_retention_note, retention_to_keep};
use super::settings::{self, Settings, insync_replicas_min, minimum_warning, refuse_seconds};
use crate::failure::Failure;
use crate::results::Warned;

/// A topic to create.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TopicRequest {
    /// The name: letters, digits, `.`, `_` and `-`.
    #[schemars(length(min = 1))]
    pub topic: String,
    /// By default the broker's `default_partitions`.
    #[schemars(range(min = 1))]
    pub partitions: Option<i32>,
    /// By default a replica on each broker, but at most three.
    #[schemars(range(min = 1))]
    pub replication_factor: Option<i16>,
    /// Settings that differ from the default, such as `retention.ms`.
    #[serde(default, deserialize_with = "settings::pairs")]
    #[schemars(with = "Settings", default = "serde_json::Map::new")]
    pub configs: Vec<(String, String)>,
    /// Succeed if the topic exists already, unless it keeps less than requested, or lacks the
    /// requested compaction, protection or validation. The topic is not changed.
    #[serde(default)]
    pub if_not_exists: bool,
    /// Only check whether the topic could be created.
    #[serde(default)]
    pub validate: bool,
}

/// A topic that was asked for.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicCreation {
    #[serde(flatten)]
    pub summary: TopicSummary,
    /// False if the topic existed already, or was only validated.
    pub created: bool,
    #[serde(skip)]
    pub existed: bool,
    /// Of a created topic, if a broker has described it.
    #[serde(skip)]
    pub insync_replicas_min: Option<usize>,
}

impl TopicRequest {
    fn new_topic(&self) -> Result<NewTopic, Failure> {
        settings::check_counts(self.partitions, self.replication_factor)?;
        let mut topic = NewTopic::new(&self.topic);
        if let Some(count) = self.partitions {
            topic = topic.partitions(count);
        }
        if let Some(count) = self.replication_factor {
            topic = topic.replication_factor(count);
        }
        Ok(self.configs.iter().fold(topic, |topic, (key, value)| topic.config(key, value)))
    }
}

pub fn create<'a>(
    admin: &'a Admin,
    request: &'a TopicRequest,
) -> BoxFuture<'a, Result<Warned<TopicCreation>, Failure>> {
    Box::pin(async move {
        refuse_seconds(&request.configs)?;
        let mut warnings = Vec::new();
        let topic = request.new_topic()?;
        let kept = retention_to_keep(admin, None, &request.configs).await;
        let topic = kept.iter().fold(topic, |topic, (key, value)| topic.config(key, value));
        let created = if request.validate {
            admin.validate_topic(topic).await
        } else {
            admin.create_topic(topic).await
        };
        let CreatedTopic { name, id, partitions, replication_factor } = match created {
            Err(error) if request.if_not_exists && error.code() == Some(ErrorCode::TopicExists) => {
                let described = admin.describe_topic(&request.topic).await?;
                warnings.extend(check_existing(&described, &request.configs)?);
                return Ok(Warned { result: existing(described), warnings });
            }
            created => created?,
        };
        warnings.extend(kept_retention_note(&name, &kept));
        // The topic is created, so ignore errors and leave out details that are not available.
        let described =
            if request.validate { None } else { admin.describe_topic(&name).await.ok() };
        if let Some(error) = described.as_ref().and_then(offline) {
            warnings.push(format!(
                "warning: nothing can be written to topic {name}: {error}; `thalweg cluster status` shows the disks"
            ));
        }
        warnings.extend(described.as_ref().and_then(minimum_warning));
        let result = TopicCreation {
            summary: TopicSummary::new(name, id, partitions, replication_factor),
            created: !request.validate,
            existed: false,
            insync_replicas_min: described.as_ref().map(insync_replicas_min),
        };
        Ok(Warned { result, warnings })
    })
}

fn existing(topic: DescribedTopic) -> TopicCreation {
    let partitions = topic.partitions.len();
    let replication_factor = topic.replication_factor();
    TopicCreation {
        summary: TopicSummary::new(topic.name, topic.id, partitions, replication_factor),
        created: false,
        existed: true,
        insync_replicas_min: None,
    }
}

/// The reason why a partition has no usable disk, if there is such a partition.
fn offline(topic: &DescribedTopic) -> Option<&str> {
    let mut errors = topic.partitions.iter().filter_map(|it| it.error.as_ref());
    errors.find(|error| error.code == ErrorCode::StorageOffline).map(|it| it.message.as_str())
}
