//! The limits on adding a topic to a queue that has dead letters.
//!
//! A dead letter may contain a copy of its failed record. Brokers write the letters without
//! checking any rights. So if a queue makes copies, a user who adds a topic needs the right to
//! write to the dead-letter topic. `configs/group_settings.rs` checks the user who switches the
//! copies on.

use thalweg_config::{DEAD_LETTER_TOPIC, GroupSettings};
use thalweg_groups::{Commit, QueueStart};
use thalweg_protocol::{ErrorCode, TopicId, TopicName};

use crate::api::{Context, Failure, Guard, Operation, Resource, Services};

/// The dead-letter topic, if the queue copies records to it and the caller may not write it.
pub(super) fn forbidden_copies(
    services: &Services,
    context: &Context,
    group: &str,
) -> Option<TopicName> {
    let view = Guard::new(services, context).view_to_check(Operation::Write)?;
    let settings = GroupSettings::of(services.metadata.image().group_configs().of(group));
    let copies = settings.copies_dead_records && settings.writes_letters;
    let topic = settings.dead_letter_topic.filter(|_| copies)?;
    (!view.allows(Operation::Write, Resource::Topic(topic.as_str()))).then_some(topic)
}

/// The queue's dead-letter topic, and the reason why the queue must not read it.
pub(super) fn own_letters(services: &Services, group: &str) -> Option<(TopicId, String)> {
    let image = services.metadata.image();
    let name = image.group_configs().of(group).get(DEAD_LETTER_TOPIC)?;
    let message = format!(
        "queue {group:?} may not read its own dead-letter topic {name}, or its workers would run the letters as jobs; use another group"
    );
    Some((image.topic_named(name)?.id, message))
}

/// Fails if setting these start offsets could add a topic that the caller may not add. A group that
/// becomes a queue brings all its topics.
pub(in crate::api) async fn check_start(
    services: &Services,
    context: &Context,
    commit: &Commit,
    start: QueueStart,
) -> Result<(), Failure> {
    if let Some((letters, message)) = own_letters(services, &commit.group)
        && commit.items.iter().any(|item| item.partition.topic == letters)
    {
        // An earlier release may have added that topic. Its queue can still be reset.
        let known = services.groups.topics_of(&commit.group, context.timeout).await?;
        if !known.contains(&letters) {
            return Err(Failure::new(ErrorCode::InvalidRequest, message));
        }
    }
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
