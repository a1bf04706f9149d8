//! Checks the topics of a queue and its dead-letter topic, and finds those that must be created.

use std::collections::BTreeMap;

use thalweg_client::{Admin, AdminError, DescribedTopic, ErrorCode, NewTopic, TopicName};

use super::options::QueueOptions;
use crate::failure::{Failure, FailureSubject};
use crate::failure_kind::FailureKind;
use crate::migration::mirror_source;
use crate::remedy::{CREATE_TOPICS, OTHER_DEAD_LETTERS};

const CLEANUP_POLICY: &str = "cleanup.policy";

/// A topic that does not exist, and that this user can create. It inherits from its namesake in the
/// trash, as a topic that the broker creates automatically.
pub(super) struct MissingTopic {
    pub(super) name: String,
    pub(super) topic: NewTopic,
    /// The settings that the topic gets because the cluster's rules forbid their defaults.
    ruled_configs: Vec<(String, String)>,
}

impl MissingTopic {
    pub(super) fn note(&self) -> Option<String> {
        let configs = self.ruled_configs.iter().map(|(key, value)| format!("{key}={value}"));
        let configs = configs.collect::<Vec<_>>().join(", ");
        let name = &self.name;
        (!configs.is_empty())
            .then(|| format!("note: topic {name} has {configs}, as the cluster's rules demand"))
    }
}

pub(super) async fn missing_topics(
    admin: &Admin,
    options: &QueueOptions,
) -> Result<Vec<MissingTopic>, Failure> {
    let mut missing: Vec<MissingTopic> = Vec::new();
    for name in &options.topics {
        if missing.iter().any(|topic| topic.name == *name) {
            continue;
        }
        if find(admin, name, options.create_topics).await?.is_some() {
            continue;
        }
        if !options.create_topics {
            let text = CREATE_TOPICS.after(&format!("there is no topic {name:?}; "));
            let failure = Failure::new(FailureKind::Refused(ErrorCode::UnknownTopic), text);
            return Err(failure.about(FailureSubject::UnknownTopic(name.clone())));
        }
        let topic = with_configs(name, admin.topic_limits(name).await?.inherited_configs);
        admin.validate_topic(topic.clone()).await?;
        missing.push(MissingTopic { name: name.clone(), topic, ruled_configs: Vec::new() });
    }
    Ok(missing)
}

/// The dead-letter topic to create; `None` if it exists. Refuses a topic that would take no letter,
/// because dead jobs would then hold up their keys.
pub(super) async fn missing_dead_letter_topic(
    admin: &Admin,
    name: &str,
) -> Result<Option<MissingTopic>, Failure> {
    if let Err(error) = TopicName::new(name) {
        return Err(unfit(name, &error.to_string()));
    }
    let advise = |failure: Failure| match failure.kind() {
        FailureKind::Refused(ErrorCode::NotAuthorized) => failure.with_hint(OTHER_DEAD_LETTERS),
        _ => failure,
    };
    let Some(topic) = find(admin, name, true).await.map_err(advise)? else {
        let missing = new_dead_letter_topic(admin, name).await;
        return missing.map(Some).map_err(|error| advise(error.into()));
    };
    if topic
        .configs
        .iter()
        .any(|config| config.key == CLEANUP_POLICY && config.value.contains("compact"))
    {
        return Err(unfit(name, "it is compacted"));
    }
    if mirror_source(&topic).is_some() {
        return Err(unfit(name, "it is a read-only mirror until `thalweg migrate promote`"));
    }
    Ok(None)
}

/// The user has no way to give this topic settings, so a default that a rule forbids gives way to
/// the nearest allowed value.
async fn new_dead_letter_topic(admin: &Admin, name: &str) -> Result<MissingTopic, AdminError> {
    let limits = admin.topic_limits(name).await?;
    let topic = |ruled: &[(String, String)]| {
        // The cluster's default may be compaction.
        let policy = [(CLEANUP_POLICY.to_owned(), "delete".to_owned())];
        with_configs(name, [&limits.inherited_configs[..], &policy, ruled].concat())
    };
    let ruled_configs = match admin.validate_topic(topic(&[])).await {
        Ok(_) => Vec::new(),
        Err(error) if error.code() == Some(ErrorCode::PolicyViolation) => {
            let configs = limits.creation_configs.clone();
            admin.validate_topic(topic(&configs)).await?;
            configs
        }
        Err(error) => return Err(error),
    };
    Ok(MissingTopic { name: name.to_owned(), topic: topic(&ruled_configs), ruled_configs })
}

/// Of several values for a setting, the last applies.
fn with_configs(name: &str, configs: Vec<(String, String)>) -> NewTopic {
    let distinct = BTreeMap::from_iter(configs);
    distinct.into_iter().fold(NewTopic::new(name), |topic, (key, value)| topic.config(key, value))
}

pub(super) fn unfit(name: &str, why: &str) -> Failure {
    Failure::usage(
        OTHER_DEAD_LETTERS.after(&format!("topic {name:?} cannot take dead letters: {why}; ")),
    )
}

async fn find(
    admin: &Admin,
    name: &str,
    may_create: bool,
) -> Result<Option<DescribedTopic>, Failure> {
    if may_create && is_free(admin, name).await {
        return Ok(None);
    }
    match admin.describe_topic_metadata(name).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopic) => Ok(None),
        described => Ok(Some(described?)),
    }
}

/// Whether the controller would create the topic. A description takes half a second to report a
/// missing topic, because its broker may be behind.
async fn is_free(admin: &Admin, name: &str) -> bool {
    // The list comes first, so that an existing topic causes no denied creation in the audit log.
    let topics = admin.list_topics().await;
    let is_unlisted = topics.is_ok_and(|topics| topics.iter().all(|topic| topic.name != name));
    is_unlisted && admin.validate_topic(NewTopic::new(name)).await.is_ok()
}
