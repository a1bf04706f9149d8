//! Queues, and the settings of groups: creation, description and reset.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use thalweg_protocol::native::{
    ConfigChange, ExportQueueRequest, ExportedPartition, GroupSettingValue, GroupSettingsRequest,
    StartQueueRequest,
};
use thalweg_protocol::{ErrorCode, Offset, PartitionIndex, TopicId};

use super::Admin;
use super::group_details::GroupDetails;
use super::groups::{ResetTo, commit_result, lookup_error};
use crate::consumer::{CommitError, CommitOffset, StartAt};
use crate::error::{AdminError, RefusalDetail};
use crate::router::TargetBroker;

/// A queue to create with [`Admin::create_queue`].
#[derive(Clone, Debug)]
#[must_use = "`Admin::create_queue` creates the queue"]
pub struct NewQueue {
    group: String,
    topics: Vec<String>,
    start: StartAt,
    settings: Vec<(String, Option<String>)>,
}

impl NewQueue {
    /// A queue that begins at the first records of its topics. Unless its settings say otherwise,
    /// it skips aborted records, backs off after a failure, and copies its dead jobs to the topic
    /// `dlq.GROUP`, which the broker creates.
    pub fn new(group: impl Into<String>) -> Self {
        Self {
            group: group.into(),
            topics: Vec::new(),
            start: StartAt::Earliest,
            settings: Vec::new(),
        }
    }

    /// Adds a topic, which must exist.
    pub fn topic(mut self, topic: impl Into<String>) -> Self {
        self.topics.push(topic.into());
        self
    }

    /// Sets the position in the partitions in which the group has no offset yet.
    pub const fn start_at(mut self, start: StartAt) -> Self {
        self.start = start;
        self
    }

    /// Sets a setting of the group, such as `share.ordering`.
    pub fn setting(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.settings.push((key.into(), Some(value.into())));
        self
    }
}

/// One setting of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupSetting {
    /// Its name.
    pub key: String,
    /// Its value as text.
    pub value: String,
    /// Whether the group does not set it.
    pub is_default: bool,
    /// The text that explains it.
    pub doc: String,
}

/// The state of a queue in one partition, as [`Admin::export_queue`] returns it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueueEntries {
    /// The topic's id.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// All records below this offset are finished.
    pub start: Offset,
    /// Tells which later records are finished, in a format that only brokers read; empty if none
    /// is. `None` if the user may not read the topic, or if the entries of the queue exceed 32 MiB.
    pub entries: Option<Bytes>,
}

/// Queues, and the settings of groups.
impl Admin {
    /// Creates a queue, or turns a group without members into a queue at the same offsets. For an
    /// existing queue, sets the settings and adds the topics.
    pub async fn create_queue(&self, queue: NewQueue) -> Result<(), AdminError> {
        let NewQueue { group, topics, start, settings } = queue;
        let mut offsets = Vec::new();
        for topic in &topics {
            let planned = self.plan_group_reset(&group, topic, None, ResetTo::At(start)).await?;
            offsets.extend(planned.iter().map(CommitOffset::from));
        }
        // The settings come first, so that no record is delivered without its key order.
        if !settings.is_empty() {
            self.alter_group_settings(&group, settings).await?;
        }
        let operation = format!("create queue {group}");
        let (topics, _) = self.commit_topics(&operation, offsets).await?;
        let request = StartQueueRequest { group: group.clone(), is_reset: false, topics };
        self.router
            .ask_coordinator(&operation, &group, &request, |answer, _| {
                let mut results = answer.topics.into_iter().flat_map(|topic| topic.partitions);
                results.find_map(|result| result.error).map_or(Ok(()), Err)
            })
            .await
    }

    /// Sets start offsets of a queue without members. All records from there on are delivered
    /// again, and all records below them count as finished.
    pub async fn reset_queue(
        &self,
        group: &str,
        offsets: impl IntoIterator<Item = CommitOffset>,
    ) -> Result<(), CommitError> {
        let operation = format!("reset queue {group}");
        let (topics, names) =
            self.commit_topics(&operation, offsets).await.map_err(lookup_error)?;
        let count = topics.iter().map(|topic| topic.partitions.len()).sum();
        let request = StartQueueRequest { group: group.to_owned(), is_reset: true, topics };
        let answered = self
            .router
            .ask_coordinator(&operation, group, &request, |answer, _| Ok(answer.topics))
            .await;
        commit_result(group, answered, &names, count)
    }

    /// Describes a queue. Fails with [`ErrorCode::GroupKind`] for a group of another kind.
    pub async fn describe_queue(&self, group: &str) -> Result<GroupDetails, AdminError> {
        let (code, what, detail) = match self.ask_about(group).await {
            Ok(details) if details.queue.is_some() => return Ok(details),
            Ok(_) => (ErrorCode::GroupKind, "the group is no queue", None),
            Err(error) if error.code() == Some(ErrorCode::UnknownGroup) => (
                ErrorCode::UnknownGroup,
                "there is no such queue",
                Some(RefusalDetail::UnknownQueue),
            ),
            Err(error) => return Err(error),
        };
        let operation = format!("describe queue {group}");
        let message = format!("{what}; create the queue with `thalweg queue create`");
        Err(AdminError::Refused { operation, code, message, detail })
    }

    /// The state of a queue in each partition with a start offset, for a backup or for
    /// [`CopiedOffset::entries`](crate::admin::CopiedOffset::entries).
    pub async fn export_queue(&self, group: &str) -> Result<Vec<QueueEntries>, AdminError> {
        let operation = format!("export queue {group}");
        let request = ExportQueueRequest { group: group.to_owned() };
        let exported = self.router.ask_coordinator(&operation, group, &request, |it, _| Ok(it));
        let state = |ExportedPartition { topic, partition, start, entries }| QueueEntries {
            topic,
            partition,
            start,
            entries,
        };
        Ok(exported.await?.partitions.into_iter().map(state).collect())
    }

    /// All settings of a group, by name. A group has settings even before it exists.
    pub async fn group_settings(&self, group: &str) -> Result<Vec<GroupSetting>, AdminError> {
        self.ask_settings(
            &format!("get the settings of group {group}"),
            self.any(),
            group,
            Vec::new(),
        )
        .await
    }

    /// Changes settings of a group, all together or not at all; `None` restores a default, in a
    /// queue the value of a new queue. Returns all settings. They stay when the group is deleted.
    pub async fn alter_group_settings<K: Into<String>, V: Into<String>>(
        &self,
        group: &str,
        changes: impl IntoIterator<Item = (K, Option<V>)>,
    ) -> Result<Vec<GroupSetting>, AdminError> {
        let change = |(key, value): (K, Option<V>)| ConfigChange {
            key: key.into(),
            value: value.map(Into::into),
        };
        let changes = changes.into_iter().map(change).collect();
        self.ask_settings(
            &format!("change the settings of group {group}"),
            TargetBroker::Controller,
            group,
            changes,
        )
        .await
    }

    fn ask_settings<'a>(
        &'a self,
        operation: &'a str,
        target: TargetBroker<'a>,
        group: &'a str,
        changes: Vec<ConfigChange>,
    ) -> BoxFuture<'a, Result<Vec<GroupSetting>, AdminError>> {
        Box::pin(async move {
            let request = GroupSettingsRequest { group: group.to_owned(), changes };
            let settings = self
                .router
                .ask_cluster(operation, target, &request, |it, _| Ok(it.settings))
                .await?;
            let setting = |GroupSettingValue { key, value, is_default, doc }| GroupSetting {
                key,
                value,
                is_default,
                doc,
            };
            Ok(settings.into_iter().map(setting).collect())
        })
    }
}
