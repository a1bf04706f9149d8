//! Commits and deletes offsets, and deletes groups.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, CommitError, CommitOffset, ErrorCode, PartitionIndex};
use thalweg_config::GroupSettings;

use super::offsets::{Offsets, committed};
use super::scope::TopicScope;
use super::settings::QueueSettings;
use crate::failure::Failure;

/// The confirmation of a change to a group.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct GroupDone {
    pub group: String,
    /// `committed`, `deleted` or `deleted offsets`.
    pub done: &'static str,
    /// The number of offsets that were committed or deleted.
    pub offsets: usize,
    /// Only for a deleted group with topics that the user may not describe: their number. Their
    /// offsets are deleted too, but not counted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hidden_topics: Option<u32>,
}

/// Commits exactly these offsets. The coordinator refuses all of them while the group has members.
/// If it refuses only some offsets, it commits the others. A queue is reset to these offsets.
pub fn commit<'a>(
    admin: &'a Admin,
    group: &'a str,
    offsets: &'a Offsets,
) -> BoxFuture<'a, Result<GroupDone, Failure>> {
    Box::pin(async move {
        let mut commits = Vec::new();
        for ((topic, partition), offset) in offsets {
            commits.push(CommitOffset::new(topic, *partition, *offset));
        }
        match admin.commit_group_offsets(group, commits.clone()).await {
            Err(CommitError::Refused { code: ErrorCode::GroupKind, .. }) => {
                admin.reset_queue(group, commits).await?;
            }
            committed => committed?,
        }
        Ok(GroupDone {
            group: group.to_owned(),
            done: "committed",
            offsets: offsets.len(),
            hidden_topics: None,
        })
    })
}

/// The settings of a consumer group after a change.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct AlteredGroup {
    pub group: String,
    /// The settings that are not at their defaults.
    pub settings: BTreeMap<String, String>,
}

/// Changes settings of a consumer group. A value of `None` resets its setting.
pub async fn alter(
    admin: &Admin,
    group: &str,
    changes: Vec<(String, Option<String>)>,
) -> Result<AlteredGroup, Failure> {
    let is_for_queues = |key: &str| {
        !key.starts_with("consumer.") && GroupSettings::names().any(|known| known == key)
    };
    if let Some((key, _)) = changes.iter().find(|(key, _)| is_for_queues(key)) {
        return Err(Failure::usage(format!("{key} is a setting of queues"))
            .with_hint("change it with `thalweg queue alter`"));
    }
    let settings = QueueSettings::of(admin.alter_group_settings(group, changes).await?);
    Ok(AlteredGroup { group: group.to_owned(), settings: settings.changed_values() })
}

/// Deletes a group without members, and all its offsets.
pub async fn delete(admin: &Admin, group: &str) -> Result<GroupDone, Failure> {
    let details = admin.describe_group(group).await?;
    let offsets = committed(&details.group).len();
    let hidden_topics = Some(details.hidden_topics).filter(|count| *count > 0);
    admin.delete_group(group).await?;
    Ok(GroupDone { group: group.to_owned(), done: "deleted", offsets, hidden_topics })
}

/// A planned deletion of some offsets of a group.
#[derive(Debug)]
pub struct OffsetDeletion {
    group: String,
    topics: Vec<(String, Vec<PartitionIndex>)>,
    /// The number of selected partitions that have an offset.
    pub offsets: usize,
}

impl OffsetDeletion {
    /// Checks that the group, the topics and their partitions exist.
    pub fn plan<'a>(
        admin: &'a Admin,
        group: &'a str,
        scopes: &'a [TopicScope],
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let known = committed(&admin.describe_group(group).await?.group);
            let mut topics = Vec::new();
            for scope in scopes {
                let partitions = scope.partitions_of(&admin.describe_topic(&scope.topic).await?)?;
                topics.push((scope.topic.clone(), partitions));
            }
            let selected = known.keys().filter(|(topic, partition)| {
                scopes.iter().any(|it| it.contains(topic, *partition))
            });
            Ok(Self { group: group.to_owned(), topics, offsets: selected.count() })
        })
    }

    /// The coordinator refuses a topic to which a member is subscribed.
    pub async fn execute(self, admin: &Admin) -> Result<GroupDone, Failure> {
        for (topic, partitions) in self.topics {
            admin.delete_group_offsets(&self.group, &topic, partitions).await?;
        }
        Ok(GroupDone {
            group: self.group,
            done: "deleted offsets",
            offsets: self.offsets,
            hidden_topics: None,
        })
    }
}
