//! The trash: deleted topics that can still be restored.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::native::{
    DeleteTopicRequest, ListTrashRequest, ListTrashResponse, PurgeTopicRequest,
    RestoreTopicRequest, RestoreTopicResponse, TrashEntry,
};
use thalweg_protocol::{ErrorCode, TimestampMs, TopicId};

use super::Admin;
use crate::error::AdminError;
use crate::router::TargetBroker;

/// The deletion of a topic, for [`Admin::delete_topic`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DeleteTopic {
    wire: DeleteTopicRequest,
}

impl DeleteTopic {
    /// Deletes the topic into the trash, unless its `trash.ms` is 0.
    pub fn new(name: impl Into<String>) -> Self {
        Self { wire: DeleteTopicRequest { name: name.into(), purge: false, validate_only: false } }
    }

    /// Whether the records go at once, so that the deletion is final.
    #[must_use]
    pub const fn purge(mut self, purge: bool) -> Self {
        self.wire.purge = purge;
        self
    }

    /// Whether to delete nothing, and only to tell what the deletion would do.
    #[must_use]
    pub const fn validate_only(mut self, validate_only: bool) -> Self {
        self.wire.validate_only = validate_only;
        self
    }
}

impl<S: AsRef<str> + ?Sized> From<&S> for DeleteTopic {
    fn from(name: &S) -> Self {
        Self::new(name.as_ref())
    }
}

/// The result of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeletedTopic {
    /// The time until which the topic can be restored; `None` if the deletion is final.
    pub expiry: Option<TimestampMs>,
    /// Whether the deletion is final only because a disk needs the space.
    pub is_space_needed: bool,
    /// Whether the user lacks the right to restore the topic.
    pub is_restore_denied: bool,
}

impl DeletedTopic {
    const FINAL: Self = Self { expiry: None, is_space_needed: false, is_restore_denied: false };
}

/// A deleted topic that can be restored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TrashedTopic {
    /// Its id, which tells it from other topics of the same name.
    pub id: TopicId,
    /// Its name before the deletion.
    pub name: String,
    /// The time of the deletion.
    pub deleted: TimestampMs,
    /// The time at which it is purged. After a recovery it is `None`, and only
    /// [`Admin::purge_topic`] purges the topic.
    pub expiry: Option<TimestampMs>,
    /// Its number of partitions.
    pub partitions: u32,
    /// The size of all its replicas and stored objects, by the brokers that have responded.
    pub bytes: u64,
    /// Whether it is about to be purged, because a disk needs the space.
    pub is_space_needed: bool,
    /// Whether the user lacks the right to restore it.
    pub is_restore_denied: bool,
}

/// The restore of a topic, for [`Admin::restore_topic`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RestoreTopic {
    wire: RestoreTopicRequest,
}

impl RestoreTopic {
    /// Restores the topic with this id under its former name.
    pub const fn new(topic: TopicId) -> Self {
        let wire = RestoreTopicRequest {
            topic,
            name: None,
            displaced_name: None,
            check_groups_only: false,
        };
        Self { wire }
    }

    /// Restores the topic under another name.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.wire.name = Some(name.into());
        self
    }

    /// Gives `name` to a newer topic that has the name of the restored topic. It keeps its records.
    #[must_use]
    pub fn displace(mut self, name: impl Into<String>) -> Self {
        self.wire.displaced_name = Some(name.into());
        self
    }
}

/// The trash.
impl Admin {
    /// Deletes a topic and all its records, and tells until when [`Self::restore_topic`] can bring
    /// it back. Takes a name or a [`DeleteTopic`].
    pub async fn delete_topic(
        &self,
        topic: impl Into<DeleteTopic>,
    ) -> Result<DeletedTopic, AdminError> {
        self.ask_to_delete(topic.into().wire).await
    }

    fn ask_to_delete(
        &self,
        request: DeleteTopicRequest,
    ) -> BoxFuture<'_, Result<DeletedTopic, AdminError>> {
        Box::pin(async move {
            let name = request.name.as_str();
            let operation = format!("delete topic {name}");
            let asked = self.router.ask_cluster(
                &operation,
                TargetBroker::Controller,
                &request,
                |answer, maybe_done| match answer.error {
                    // An earlier attempt deleted it, but the response was lost.
                    Some(error) if maybe_done && error.code == ErrorCode::UnknownTopic => Ok(None),
                    Some(error) => Err(error),
                    None => Ok(Some((answer.topic, answer.expiry))),
                },
            );
            match asked.await {
                Ok(Some((id, Some(expiry)))) if !request.validate_only => {
                    Ok(self.check_space(id, expiry).await)
                }
                Ok(Some((id, Some(expiry)))) => {
                    let is_space_needed = self.is_space_needed_for(id).await.unwrap_or(false);
                    let expiry = (!is_space_needed).then_some(expiry);
                    Ok(DeletedTopic { expiry, is_space_needed, ..DeletedTopic::FINAL })
                }
                Ok(Some((_, None))) => Ok(DeletedTopic::FINAL),
                Ok(None) if request.purge => Ok(DeletedTopic::FINAL),
                Ok(None) => {
                    let trash = self.list_trash().await?;
                    let last = trash.iter().rfind(|topic| topic.name == name);
                    Ok(DeletedTopic {
                        expiry: last.and_then(|it| it.expiry),
                        ..DeletedTopic::FINAL
                    })
                }
                Err(error) => Err(error.about_topic(name)),
            }
        })
    }

    /// Asks the brokers whether they keep a topic that has just gone to the trash.
    async fn check_space(&self, id: TopicId, expiry: TimestampMs) -> DeletedTopic {
        let is_kept = |topic: &TrashedTopic| topic.id == id && !topic.is_space_needed;
        let trash = self.list_trash().await;
        let is_space_needed = trash.as_ref().is_ok_and(|trash| !trash.iter().any(is_kept));
        let is_restore_denied = trash.iter().flatten().any(|topic| topic.is_restore_denied);
        let expiry = (!is_space_needed).then_some(expiry);
        DeletedTopic { expiry, is_space_needed, is_restore_denied }
    }

    /// Whether a broker would purge the live topic with this id right after its deletion, because a
    /// disk needs the space.
    pub async fn is_space_needed_for(&self, topic: TopicId) -> Result<bool, AdminError> {
        let trash = self.collect_trash(Some(topic)).await?;
        Ok(trash.iter().any(|entry| entry.id == topic && entry.is_space_needed))
    }

    /// The deleted topics that can be restored, sorted by name and then by the time of deletion.
    /// Leaves out those whose names the user may not describe.
    pub async fn list_trash(&self) -> Result<Vec<TrashedTopic>, AdminError> {
        self.collect_trash(None).await
    }

    fn collect_trash(
        &self,
        assumed: Option<TopicId>,
    ) -> BoxFuture<'_, Result<Vec<TrashedTopic>, AdminError>> {
        Box::pin(async move {
            let mut lists = Vec::new();
            let mut failure = None;
            for (_, answer) in self.ask_all(&ListTrashRequest { assumed }).await? {
                match answer {
                    Ok(list) => lists.push(list),
                    Err(error) => failure = Some(error),
                }
            }
            match failure.filter(|_| lists.is_empty()) {
                Some(error) => Err(AdminError::after("list the trash", 1, Duration::ZERO, error)),
                None => Ok(combine(&lists)),
            }
        })
    }

    /// Takes a topic out of the trash, with its records, settings, committed offsets and unfinished
    /// jobs.
    ///
    /// Fails with [`ErrorCode::TopicExists`] if another topic has the name, and with
    /// [`ErrorCode::GroupNotEmpty`] while a group with members reads a newer topic of that name.
    pub async fn restore_topic(&self, topic: RestoreTopic) -> Result<(), AdminError> {
        self.ask_to_restore(topic.wire).await
    }

    fn ask_to_restore(
        &self,
        request: RestoreTopicRequest,
    ) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move {
            let operation = format!("restore topic {}", request.topic);
            let check = RestoreTopicRequest { check_groups_only: true, ..request.clone() };
            let objection = |answer: &RestoreTopicResponse| answer.error.clone();
            let answers =
                self.router.ask_every_broker(&operation, self.any(), &check, objection).await?;
            // A shard of the groups has stayed unavailable.
            if let Some(error) = answers.into_iter().find_map(|answer| answer.error) {
                return Err(AdminError::refused(&operation, error));
            }
            self.router
                .ask_cluster(&operation, TargetBroker::Controller, &request, |answer, _| {
                    answer.error.map_or(Ok(()), Err)
                })
                .await
        })
    }

    /// Removes a topic from the trash for good, with all its records.
    pub async fn purge_topic(&self, topic: TopicId) -> Result<(), AdminError> {
        let operation = format!("purge topic {topic}");
        let request = PurgeTopicRequest { topic };
        self.router
            .ask_cluster(&operation, TargetBroker::Controller, &request, |answer, maybe_done| {
                match answer.error {
                    // An earlier attempt purged it, but the response was lost.
                    Some(error) if maybe_done && error.code == ErrorCode::UnknownTopic => Ok(()),
                    Some(error) => Err(error),
                    None => Ok(()),
                }
            })
            .await
    }
}

/// The topics of the newest list, with the figures of all brokers.
fn combine(lists: &[ListTrashResponse]) -> Vec<TrashedTopic> {
    let newest = lists.iter().max_by_key(|list| list.metadata_index);
    let entries = newest.into_iter().flat_map(|list| &list.topics);
    let mut topics: HashMap<_, _> = entries.map(|it| (it.topic, without_figures(it))).collect();
    for topic in topics.values_mut() {
        topic.is_restore_denied = lists.iter().any(|list| list.is_restore_denied);
    }
    for entry in lists.iter().flat_map(|list| &list.topics) {
        if let Some(topic) = topics.get_mut(&entry.topic) {
            topic.bytes = topic.bytes.saturating_add(entry.bytes);
            topic.is_space_needed |= entry.is_space_needed;
        }
    }
    let mut topics: Vec<_> = topics.into_values().collect();
    topics.sort_by(|a, b| (&a.name, a.deleted, a.id).cmp(&(&b.name, b.deleted, b.id)));
    topics
}

fn without_figures(entry: &TrashEntry) -> TrashedTopic {
    TrashedTopic {
        id: entry.topic,
        name: entry.name.clone(),
        deleted: entry.deleted,
        expiry: entry.expiry,
        partitions: entry.partitions,
        bytes: 0,
        is_space_needed: false,
        is_restore_denied: false,
    }
}
