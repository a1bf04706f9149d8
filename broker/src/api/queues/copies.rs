//! The right to add a topic to a queue whose dead letters copy its records.
//!
//! Brokers write the copies without a user. So whoever connects a topic with a dead-letter topic must be able to copy the
//! records too: the user who changes the settings for the present topics, and the user who adds a topic for that topic.

use thalweg_protocol::TopicName;

use crate::api::{Context, Failure, Guard, Operation, Resource, Services};
use crate::config::GroupSettings;
use crate::coordinator::{Commit, QueueStart};

/// The dead-letter topic, if the queue copies records to it and the caller may not write it.
pub(super) fn forbidden_copies(
    services: &Services,
    context: &Context,
    group: &str,
) -> Option<TopicName> {
    let view = Guard::new(services, context).view_to_check(Operation::Write)?;
    let settings = GroupSettings::of(services.metadata.image().group_configs().of(group));
    let topic = settings.dead_letter_topic.filter(|_| settings.copies_dead_records)?;
    (!view.allows(Operation::Write, Resource::Topic(topic.as_str()))).then_some(topic)
}

/// Fails if the start may add a topic, and the caller may not. A group that becomes a queue brings all its topics.
pub(in crate::api) async fn check_start(
    services: &Services,
    context: &Context,
    commit: &Commit,
    start: QueueStart,
) -> Result<(), Failure> {
    let Some(letters) = forbidden_copies(services, context, &commit.group) else { return Ok(()) };
    if start != QueueStart::Create {
        let known = services.groups.topics_of(&commit.group, context.timeout).await?;
        if commit.items.iter().all(|item| known.contains(&item.partition.topic)) {
            return Ok(());
        }
    }
    let view = Guard::new(services, context).view();
    view.require(Operation::Write, Resource::Topic(letters.as_str()))
}
