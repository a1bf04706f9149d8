//! Creates topics.

use std::collections::{BTreeMap, HashMap};

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::{Admin, AdminError, CreatedTopic, DescribedTopic, ErrorCode, NewTopic};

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

/// The parts of a [`TopicRequest`] that several topics can share.
#[derive(Clone, Copy, Debug)]
pub struct CreationOptions<'a> {
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    pub configs: &'a [(String, String)],
    pub if_not_exists: bool,
    pub validate: bool,
}

impl CreationOptions<'_> {
    fn new_topic(&self, name: &str, kept: &BTreeMap<String, String>) -> NewTopic {
        let mut topic = NewTopic::new(name);
        if let Some(count) = self.partitions {
            topic = topic.partitions(count);
        }
        if let Some(count) = self.replication_factor {
            topic = topic.replication_factor(count);
        }
        let topic = self.configs.iter().fold(topic, |topic, (key, value)| topic.config(key, value));
        kept.iter().fold(topic, |topic, (key, value)| topic.config(key, value))
    }
}

pub fn create<'a>(
    admin: &'a Admin,
    request: &'a TopicRequest,
) -> BoxFuture<'a, Result<Warned<TopicCreation>, Failure>> {
    let options = CreationOptions {
        partitions: request.partitions,
        replication_factor: request.replication_factor,
        configs: &request.configs,
        if_not_exists: request.if_not_exists,
        validate: request.validate,
    };
    let names = std::slice::from_ref(&request.topic);
    Box::pin(async move { create_all(admin, names, options).await?.remove(0) })
}

type Creation = Result<Warned<TopicCreation>, Failure>;

/// Creates topics with these different names. Each topic succeeds or fails on its own.
pub fn create_all<'a>(
    admin: &'a Admin,
    names: &'a [String],
    options: CreationOptions<'a>,
) -> BoxFuture<'a, Result<Vec<Creation>, Failure>> {
    Box::pin(async move {
        refuse_seconds(options.configs)?;
        settings::check_counts(options.partitions, options.replication_factor)?;
        let kept = retention_to_keep(admin, None, options.configs).await;
        let topics = names.iter().map(|name| options.new_topic(name, &kept)).collect();
        let results = if options.validate {
            admin.validate_topics(topics).await
        } else {
            admin.create_topics(topics).await
        };
        let is_accepted = |error: &AdminError| {
            options.if_not_exists && error.code() == Some(ErrorCode::TopicExists)
        };
        let present = names
            .iter()
            .zip(&results)
            .filter(|(_, result)| result.as_ref().map_or_else(is_accepted, |_| !options.validate));
        let present: Vec<_> = present.map(|(name, _)| name.clone()).collect();
        let described = admin.describe_named_topics(&present).await.map(|topics| {
            topics.into_iter().map(|topic| (topic.name.clone(), topic)).collect::<HashMap<_, _>>()
        });
        let creation = |(name, result): (&String, Result<CreatedTopic, AdminError>)| {
            let found = described.as_ref().map(|described| described.get(name));
            match (result, found) {
                // The topic is created, so leave out the details that are not available.
                (Ok(topic), found) => Ok(created(options, topic, found.ok().flatten(), &kept)),
                (Err(error), Ok(Some(topic))) if is_accepted(&error) => {
                    let warnings = check_existing(topic, options.configs)?.into_iter().collect();
                    Ok(Warned { result: existing(topic), warnings })
                }
                (Err(error), Err(cause)) if is_accepted(&error) => Err(cause.clone().into()),
                (Err(error), _) => Err(error.into()),
            }
        };
        Ok(names.iter().zip(results).map(creation).collect())
    })
}

fn created(
    options: CreationOptions<'_>,
    CreatedTopic { name, id, partitions, replication_factor }: CreatedTopic,
    described: Option<&DescribedTopic>,
    kept: &BTreeMap<String, String>,
) -> Warned<TopicCreation> {
    let mut warnings = Vec::from_iter(kept_retention_note(&name, kept));
    if let Some(error) = described.and_then(offline) {
        warnings.push(format!(
            "warning: nothing can be written to topic {name}: {error}; `thalweg cluster status` shows the disks"
        ));
    }
    warnings.extend(described.and_then(minimum_warning));
    let result = TopicCreation {
        summary: TopicSummary::new(name, id, partitions, replication_factor),
        created: !options.validate,
        existed: false,
        insync_replicas_min: described.map(insync_replicas_min),
    };
    Warned { result, warnings }
}

fn existing(topic: &DescribedTopic) -> TopicCreation {
    let partitions = topic.partitions.len();
    let replication_factor = topic.replication_factor();
    TopicCreation {
        summary: TopicSummary::new(topic.name.clone(), topic.id, partitions, replication_factor),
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
