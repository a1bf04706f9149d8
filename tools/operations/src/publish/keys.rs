//! Notices a key that a compacted topic may have in other bytes.
//!
//! Partitioners and compaction compare bytes, which include the id of the key's schema. A topic may
//! have keys of each version of a subject, so no version is right for all keys. Only the registry
//! is asked, because a user may have no right to read the topic.

use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::Client;
use thalweg_schemas::{KEY_SCHEMA_HEADER, Registry, SchemaId, VersionName, escaped, schema_id};

use super::check::TopicRules;
use super::draft::Draft;
use super::shape::Shape;
use crate::Failure;
use crate::schemas::subjects_of_topic;

const WAIT_MAX: Duration = Duration::from_secs(5);

/// The warning if a single record may miss the key that it should replace or delete.
pub async fn missed_key(
    client: &Client,
    shape: &Shape,
    draft: &Draft<'_>,
) -> Result<Option<String>, Failure> {
    let rules = TopicRules::fetch(client, shape).await?;
    let check = KeyCheck::new(client, shape, rules).filter(|check| check.concerns(draft));
    let Some(check) = check else { return Ok(None) };
    Ok(check.warning().await)
}

#[derive(Debug)]
pub(super) struct KeyCheck {
    client: Client,
    topic: String,
    /// The version that encodes the keys.
    version: Option<(VersionName, SchemaId)>,
}

impl KeyCheck {
    /// `None` if the topic has no key that a record could replace.
    pub(super) fn new(client: &Client, shape: &Shape, rules: TopicRules) -> Option<Self> {
        rules.may_have_keys.then(|| Self {
            client: client.clone(),
            topic: shape.topic.clone(),
            version: shape.encoders.key_version(),
        })
    }

    /// False for a key that was copied together with its schema. A plain key counts only in a
    /// tombstone, so that publishing without schemas does not wait for the registry.
    pub(super) fn concerns(&self, draft: &Draft<'_>) -> bool {
        let Some(key) = &draft.key else { return false };
        let is_plain = schema_id(key).is_none() && draft.header(KEY_SCHEMA_HEADER).is_none();
        self.version.is_some() || (is_plain && draft.value.is_none())
    }

    /// `None` also if the registry does not answer.
    pub(super) fn warning(&self) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move {
            let other = tokio::time::timeout(WAIT_MAX, self.other_version()).await.ok()??;
            let own = match &self.version {
                Some((name, _)) => format!("of {name}"),
                None => "without a schema".to_owned(),
            };
            Some(format!(
                "topic {} is compacted, and a key {own} neither replaces nor deletes the same key \
                 of {other}; name the schema and version that the stored key has",
                self.topic
            ))
        })
    }

    /// The newest version with another id, in the named subject or in that of the topic's keys.
    async fn other_version(&self) -> Option<VersionName> {
        let registry = Registry::of_cluster(self.client.admin());
        let mut subjects = subjects_of_topic(&registry, &self.topic).await;
        subjects.retain(|subject| subject.ends_with("-key"));
        subjects.extend(self.version.as_ref().map(|(name, _)| name.subject.clone()));
        subjects.dedup();
        let own_id = self.version.as_ref().map(|(_, id)| id.get());
        for subject in subjects {
            let path = format!("/subjects/{}/versions?deleted=true", escaped(&subject));
            let numbers: Vec<i32> = registry.get(&path).await.unwrap_or_default();
            for number in numbers.into_iter().rev() {
                let name = VersionName::new(&subject, number);
                let version = registry.version(&name, true).await.ok()?;
                if version.is_some_and(|version| Some(version.id) != own_id) {
                    return Some(name);
                }
            }
        }
        None
    }
}
