//! Commits and deletes offsets, and deletes groups.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{DescribedMember, GroupDetails};
use thalweg_client::{Admin, CommitError, CommitOffset, ErrorCode, PartitionIndex};
use thalweg_config::GroupSettings;

use super::effect::unfinished_jobs;
use super::offsets::{Offsets, committed, fingerprint};
use super::scope::TopicScope;
use super::settings::QueueSettings;
use super::show;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::preview::{Fingerprint, Preview};
use crate::values;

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

/// Fails if the group has members. `verb` names the step that they prevent.
pub(super) fn check_idle(
    group: &str,
    members: &[DescribedMember],
    verb: &str,
) -> Result<(), Failure> {
    let left_ms =
        |it: &DescribedMember| u64::from(it.session_timeout_ms).saturating_sub(it.heartbeat_age_ms);
    let Some(left_ms) = members.iter().map(left_ms).max() else { return Ok(()) };
    let left = values::age(Duration::from_millis(left_ms));
    let text = format!(
        "group {} has active members: {}; end them first, then {verb}: nothing was changed",
        values::printable(group),
        show::listed(members)
    );
    let hint =
        format!("a member that has crashed stays until its session expires, in at most {left}");
    Err(Failure::new(FailureKind::Refused(ErrorCode::GroupNotEmpty), text).with_hint(hint))
}

/// Deletes a group without members, and all its offsets.
pub async fn delete(admin: &Admin, group: &str) -> Result<GroupDone, Failure> {
    GroupDeletion::plan(admin, group).await?.execute(admin).await
}

/// A planned deletion of a group or a queue.
#[derive(Debug)]
pub struct GroupDeletion {
    group: String,
    /// The number of its offsets, without those in hidden and deleted topics.
    pub offsets: usize,
    /// The number of its topics that the user may not describe.
    pub hidden_topics: u32,
    /// `None` for a consumer group.
    pub unfinished_jobs: Option<u64>,
    members: Vec<DescribedMember>,
    progress: Fingerprint,
}

impl Preview for GroupDeletion {
    fn fingerprint(&self) -> Fingerprint {
        let has_jobs = self.unfinished_jobs.map(|jobs| jobs > 0);
        Fingerprint::of(&(self.progress, self.hidden_topics, has_jobs))
    }
}

impl GroupDeletion {
    pub async fn plan(admin: &Admin, group: &str) -> Result<Self, Failure> {
        Ok(Self::of(&admin.describe_group(group).await?))
    }

    pub(super) fn of(details: &GroupDetails) -> Self {
        let unfinished =
            details.queue.as_ref().map(|partitions| partitions.iter().map(unfinished_jobs).sum());
        Self {
            group: details.group.group.clone(),
            offsets: committed(&details.group).len(),
            hidden_topics: details.hidden_topics,
            unfinished_jobs: unfinished,
            members: details.group.members.clone(),
            progress: fingerprint(&details.group),
        }
    }

    /// `queue` or `group`.
    pub const fn noun(&self) -> &'static str {
        if self.unfinished_jobs.is_some() { "queue" } else { "group" }
    }

    /// Such as `group alerts with its 4 offsets`.
    pub fn subject(&self) -> String {
        let hidden = match self.hidden_topics {
            0 => String::new(),
            topics => format!(
                " and its progress in {} that this user may not describe",
                values::count(topics, "topic")
            ),
        };
        let jobs = self.unfinished_jobs.filter(|jobs| *jobs > 0).map_or_default(|jobs| {
            format!(" (retention then deletes its {}, too)", values::count(jobs, "unfinished job"))
        });
        let name = values::printable(&self.group);
        let offsets = values::count(self.offsets, "offset");
        format!("{} {name} with its {offsets}{hidden}{jobs}", self.noun())
    }

    /// Fails if the group has members.
    pub fn check_idle(&self) -> Result<(), Failure> {
        check_idle(&self.group, &self.members, "delete")
    }

    pub async fn execute(self, admin: &Admin) -> Result<GroupDone, Failure> {
        self.check_idle()?;
        admin.delete_group(&self.group).await?;
        let hidden_topics = Some(self.hidden_topics).filter(|count| *count > 0);
        Ok(GroupDone { group: self.group, done: "deleted", offsets: self.offsets, hidden_topics })
    }
}

/// A planned deletion of some offsets of a group.
#[derive(Debug)]
pub struct OffsetDeletion {
    group: String,
    topics: Vec<(String, Vec<PartitionIndex>)>,
    /// The number of selected partitions that have an offset.
    pub offsets: usize,
    fingerprint: Fingerprint,
}

impl Preview for OffsetDeletion {
    fn fingerprint(&self) -> Fingerprint {
        self.fingerprint
    }
}

impl OffsetDeletion {
    /// Checks that the group, the topics and their partitions exist.
    pub fn plan<'a>(
        admin: &'a Admin,
        group: &'a str,
        scopes: &'a [TopicScope],
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let mut selected = committed(&admin.describe_group(group).await?.group);
            selected.retain(|(topic, partition), _| {
                scopes.iter().any(|it| it.contains(topic, *partition))
            });
            let mut topics = Vec::new();
            let mut ids = Vec::new();
            for scope in scopes {
                let topic = admin.describe_topic(&scope.topic).await?;
                topics.push((scope.topic.clone(), scope.partitions_of(&topic)?));
                ids.push(topic.id);
            }
            let fingerprint = Fingerprint::of(&(ids, &selected));
            Ok(Self { group: group.to_owned(), topics, offsets: selected.len(), fingerprint })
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
