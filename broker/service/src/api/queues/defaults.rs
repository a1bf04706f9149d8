//! Gives a new queue its [safe settings](GroupSettings::of_new_queue) and its dead-letter topic,
//! whoever creates it.
//!
//! The settings are stored before the queue exists, so it never runs without them, and a creation
//! that fails can be repeated. Values that the name has already stay. Nothing happens before
//! metadata version 9.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_cluster::request::ChangeGroupConfigs;
use thalweg_cluster::{NewTopic, SAFE_DEFAULTS_SINCE, inherit_from_trash};
use thalweg_config::{
    DEAD_LETTER_COPY, DEAD_LETTER_ENABLE, DEAD_LETTER_TOPIC, EARLIEST_UNLESS_READ, GroupSettings,
    QUEUE_AUTO_CREATED, QUEUE_OFFSET_RESET,
};
use thalweg_groups::{GroupError, GroupKind, Request, ShardResponse, check_queue_name};
use thalweg_protocol::ErrorCode;

use crate::api::groups::refused;
use crate::api::topic_limits::{nearest_allowed, rules_for};
use crate::api::{Context, Failure, Guard, Operation, Resource, Services, begin_checked, topics};
use crate::coordinator::CoordinatorError;

type Stored = BTreeMap<String, String>;

/// New values by name; `None` removes a stored value.
type Changes = Vec<(String, Option<String>)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum QueueCreator {
    /// Its join creates a missing queue.
    ShareConsumer,
    /// A request that sets start offsets, from a tool or from any client's admin API.
    Administrator,
}

/// The group that has the name of a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NameUse {
    Free,
    Queue,
    /// A group without members, which may become a queue.
    IdleGroup,
    ActiveGroup,
}

pub(super) fn has_safe_defaults(services: &Services) -> bool {
    services.metadata.image().metadata_version() >= SAFE_DEFAULTS_SINCE
}

/// Fails unless this broker coordinates the group.
pub(super) async fn name_use(
    services: &Services,
    context: &Context,
    group: &str,
) -> Result<NameUse, Failure> {
    check_queue_name(group)?;
    match services.groups.ask(Request::Describe(group.to_owned()), context.timeout).await {
        Ok(ShardResponse::Described(it)) if it.kind == GroupKind::Queue => Ok(NameUse::Queue),
        Ok(ShardResponse::Described(it)) if it.members.is_empty() => Ok(NameUse::IdleGroup),
        Ok(ShardResponse::Described(_)) => Ok(NameUse::ActiveGroup),
        Err(CoordinatorError::Group(GroupError::UnknownGroup { .. })) => Ok(NameUse::Free),
        other => Err(refused(other)),
    }
}

/// Prepares a queue that is about to be created. The caller needs no right to change settings.
pub(super) async fn prepare_queue(
    services: &Arc<Services>,
    context: &Context,
    group: &str,
    creator: QueueCreator,
) -> Result<(), Failure> {
    // The group's settings may have reached the controller, but not this broker yet.
    change(services, context, group, Vec::new()).await?;
    let stored = services.metadata.image().group_configs().of(group).clone();
    let default_topic = GroupSettings::default_letter_topic(group);
    let letter_topic = stored.get(DEAD_LETTER_TOPIC).unwrap_or(&default_topic);
    let may_copy = may_copy_to(services, context, group, letter_topic).await?;
    if may_copy && *letter_topic == default_topic {
        create_letter_topic(services, context, group, letter_topic).await?;
    }
    change(services, context, group, first_settings(group, &stored, creator, may_copy)).await
}

/// An administrator's creation of an existing queue shows that the queue is meant to last.
pub(super) async fn adopt_queue(
    services: &Services,
    context: &Context,
    group: &str,
) -> Result<(), Failure> {
    if !GroupSettings::of(services.metadata.image().group_configs().of(group)).is_auto_created {
        return Ok(());
    }
    change(services, context, group, vec![(QUEUE_AUTO_CREATED.to_owned(), None)]).await
}

/// After the deletion of a queue that a share consumer has created, removes the settings that
/// nobody has chosen. They would otherwise count towards the limit of groups with settings.
pub(in crate::api) async fn forget_defaults(services: &Services, context: &Context, group: &str) {
    let stored = services.metadata.image().group_configs().of(group).clone();
    if !GroupSettings::of(&stored).is_auto_created {
        return;
    }
    let mut given = first_settings(group, &Stored::new(), QueueCreator::ShareConsumer, false);
    given.retain(|(key, value)| stored.get(key) == value.as_ref());
    let removed = given.iter().map(|(key, _)| (key.clone(), None)).collect();
    let mut result = change(services, context, group, removed).await;
    // A worker may have created the queue again meanwhile.
    if name_use(services, context, group).await.is_ok_and(|name| name == NameUse::Queue) {
        result = change(services, context, group, given).await;
    }
    if let Err(Failure { message, .. }) = result {
        tracing::warn!(
            queue = group,
            error = message,
            "cannot update the settings of a deleted queue"
        );
    }
}

/// The changes for a new queue whose name has the `stored` settings.
fn first_settings(group: &str, stored: &Stored, creator: QueueCreator, may_copy: bool) -> Changes {
    let mut values = GroupSettings::of_new_queue(group);
    if creator == QueueCreator::ShareConsumer {
        values.insert(QUEUE_OFFSET_RESET.to_owned(), EARLIEST_UNLESS_READ.to_owned());
        values.insert(QUEUE_AUTO_CREATED.to_owned(), "true".to_owned());
    }
    if !may_copy && stored.contains_key(DEAD_LETTER_TOPIC) {
        // The user who has named that topic has allowed only letters without records.
        values.remove(DEAD_LETTER_COPY);
    } else if !may_copy {
        values.insert(DEAD_LETTER_ENABLE.to_owned(), "false".to_owned());
    }
    values.retain(|key, _| !stored.contains_key(key));
    let mut changes: Changes = values.into_iter().map(|(key, value)| (key, Some(value))).collect();
    if creator == QueueCreator::Administrator && stored.contains_key(QUEUE_AUTO_CREATED) {
        changes.push((QUEUE_AUTO_CREATED.to_owned(), None));
    }
    changes
}

/// Whether the caller has the rights with which it could name this dead-letter topic itself.
async fn may_copy_to(
    services: &Services,
    context: &Context,
    group: &str,
    letter_topic: &str,
) -> Result<bool, Failure> {
    let Some(view) = Guard::new(services, context).view_to_check(Operation::Write) else {
        return Ok(true);
    };
    let topics = services.groups.topics_of(group, context.timeout).await?;
    let may_read = |topic| view.name_for(Operation::Read, topic).is_some();
    Ok(view.allows(Operation::Write, Resource::Topic(letter_topic))
        && topics.into_iter().all(may_read))
}

/// A refusal stops no queue: its dead jobs stay until the topic exists.
async fn create_letter_topic(
    services: &Arc<Services>,
    context: &Context,
    group: &str,
    name: &str,
) -> Result<(), Failure> {
    let image = services.metadata.image();
    if image.topic_named(name).is_some() {
        return Ok(());
    }
    let defaults = services.defaults().topics();
    let ruled = nearest_allowed(&defaults, &rules_for(&image, name));
    let mut configs: Vec<_> = ruled.into_iter().map(|entry| (entry.key, entry.value)).collect();
    // The cluster's default may be compaction.
    configs.push(("cleanup.policy".to_owned(), "delete".to_owned()));
    let mut topic = NewTopic { name: name.to_owned(), configs, ..NewTopic::default() };
    inherit_from_trash(&image, &defaults, &mut topic);
    let create = topics::Create { topics: vec![topic], validate_only: false, is_automatic: false };
    let created = begin_checked(create, Arc::clone(services), context.clone()).response().await;
    match created.map_err(|failure| not_ready(group, &failure.message))?.topics.pop() {
        Some((_, Err(failure))) if failure.code != ErrorCode::TopicExists => {
            tracing::warn!(
                queue = group,
                topic = name,
                error = failure.message,
                "cannot create the dead-letter topic of a new queue; its dead jobs stay until you create that topic"
            );
        }
        _ => {}
    }
    Ok(())
}

/// Returns once this broker's image has the change, and all earlier changes.
async fn change(
    services: &Services,
    context: &Context,
    group: &str,
    changes: Changes,
) -> Result<(), Failure> {
    let change = ChangeGroupConfigs { group: group.to_owned(), changes, validate_only: false };
    match services.metadata.execute(change, context.timeout).await.map_err(Failure::from) {
        Ok(()) => Ok(()),
        Err(failure) if failure.code == ErrorCode::InvalidConfig => Err(failure),
        Err(failure) => Err(not_ready(group, &failure.message)),
    }
}

/// A failure after which every client asks the same coordinator again.
pub(super) fn not_ready(group: &str, reason: &str) -> Failure {
    let message = format!("queue {group:?} cannot be created yet; retry: {reason}");
    Failure::new(ErrorCode::CoordinatorLoading, message)
}
