//! Checks the topics of a queue and its dead-letter topic, and finds those that must be created.

use thalweg_client::{Admin, DescribedTopic, ErrorCode, NewTopic, TopicName};

use super::options::QueueOptions;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::migration::mirror_source;
use crate::wording::{CREATE_TOPICS, OTHER_DEAD_LETTERS};

const CLEANUP_POLICY: &str = "cleanup.policy";

/// A topic that does not exist, and that this user can create.
pub(super) type Missing = (String, NewTopic);

pub(super) async fn missing_topics(
    admin: &Admin,
    options: &QueueOptions,
) -> Result<Vec<Missing>, Failure> {
    let mut missing: Vec<Missing> = Vec::new();
    for name in &options.topics {
        if missing.iter().any(|it| it.0 == *name) {
            continue;
        }
        if find(admin, name, options.create_topics).await?.is_some() {
            continue;
        }
        if !options.create_topics {
            let text = format!("there is no topic {name:?}; {CREATE_TOPICS}");
            return Err(Failure::new(FailureKind::Refused(ErrorCode::UnknownTopic), text));
        }
        admin.validate_topic(NewTopic::new(name)).await?;
        missing.push((name.clone(), NewTopic::new(name)));
    }
    Ok(missing)
}

/// The dead-letter topic to create; `None` if it exists. Refuses a topic that would take no letter,
/// because dead jobs would then hold up their keys.
pub(super) async fn missing_dead_letter_topic(
    admin: &Admin,
    name: &str,
) -> Result<Option<Missing>, Failure> {
    if let Err(error) = TopicName::new(name) {
        return Err(unfit(name, &error.to_string()));
    }
    let advise = |failure: Failure| match failure.kind() {
        FailureKind::Refused(ErrorCode::NotAuthorized) => {
            failure.map_text(|text| format!("{text}\n  hint: {OTHER_DEAD_LETTERS}"))
        }
        _ => failure,
    };
    let Some(topic) = find(admin, name, true).await.map_err(advise)? else {
        // The cluster's default may be compaction.
        let topic = || NewTopic::new(name).config(CLEANUP_POLICY, "delete");
        admin.validate_topic(topic()).await.map_err(|error| advise(error.into()))?;
        return Ok(Some((name.to_owned(), topic())));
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

pub(super) fn unfit(name: &str, why: &str) -> Failure {
    Failure::usage(format!("topic {name:?} cannot take dead letters: {why}; {OTHER_DEAD_LETTERS}"))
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
