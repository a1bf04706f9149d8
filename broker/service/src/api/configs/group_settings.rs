//! Lists and changes the settings of a group.

use std::time::Duration;

use thalweg_cluster::SAFE_DEFAULTS_SINCE;
use thalweg_cluster::request::ChangeGroupConfigs;
use thalweg_config::{
    DEAD_LETTER_COPY, DEAD_LETTER_ENABLE, DEAD_LETTER_TOPIC, GroupSettings, SettingSource,
};
use thalweg_protocol::native::{GroupSettingValue, GroupSettingsRequest, GroupSettingsResponse};

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Resource, Services, Started,
};

impl Call for GroupSettingsRequest {
    type Response = GroupSettingsResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let reads = self.changes.is_empty();
        let operation = if reads { Operation::DescribeConfigs } else { Operation::AlterConfigs };
        guard.whole(operation, Resource::Group(&self.group))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            if !self.changes.is_empty() {
                let changes =
                    self.changes.into_iter().map(|change| (change.key, change.value)).collect();
                let change =
                    ChangeGroupConfigs { group: self.group.clone(), changes, validate_only: false };
                change_group(&services, &context, change, context.timeout).await?;
            }
            let described =
                GroupSettings::describe(services.metadata.image().group_configs().of(&self.group));
            let settings = described.into_iter().map(|setting| GroupSettingValue {
                key: setting.key.to_owned(),
                value: setting.value,
                is_default: setting.source == SettingSource::Default,
                doc: setting.doc.to_owned(),
            });
            Ok(GroupSettingsResponse { settings: settings.collect() })
        })
    }
}

/// Has the controller store the change, and audits it with the old values.
pub(super) async fn change_group(
    services: &Services,
    context: &Context,
    mut change: ChangeGroupConfigs,
    timeout: Duration,
) -> Result<(), Failure> {
    complete_change(services, &mut change, timeout).await?;
    check_dead_letters(services, context, &change, timeout).await?;
    let before = services.metadata.image();
    let group = change.group.clone();
    let changes = change.changes.clone();
    let intents = changes.iter().map(|(name, value)| {
        let detail = format!("set {name} to {}", shown(value.as_ref()));
        Intent::new(Operation::AlterConfigs, Resource::Group(&group), detail)
    });
    let mut audited = AuditedChanges::begin(context, change.validate_only, intents);
    audited.check(services.metadata.execute(change, timeout).await)?;
    let after = services.metadata.image();
    audited.conclude(changes.iter().map(|(name, _)| {
        let [old, new] = [&before, &after].map(|image| image.group_configs().of(&group).get(name));
        let changed =
            (old != new).then(|| format!("set {name} to {} (was {})", shown(new), shown(old)));
        AuditedEffect::StoredAs(Vec::from_iter(changed))
    }));
    Ok(())
}

/// In a queue, a reset must not bring back a default of Kafka that skips or drops jobs: it stores
/// the value of a new queue. Naming a dead-letter topic lets the queue write to it.
async fn complete_change(
    services: &Services,
    ChangeGroupConfigs { group, changes, .. }: &mut ChangeGroupConfigs,
    timeout: Duration,
) -> Result<(), Failure> {
    let image = services.metadata.image();
    if image.metadata_version() < SAFE_DEFAULTS_SINCE {
        // Kafka's `AlterConfigs` resets all settings, and an earlier controller lacks some.
        changes.retain(|(key, value)| {
            value.is_some() || !GroupSettings::needs_safe_defaults(key, None)
        });
        return Ok(());
    }
    let stored = image.group_configs().of(group);
    let names = |name: &str| changes.iter().any(|(key, _)| key == name);
    if stored.contains_key(DEAD_LETTER_ENABLE)
        && names(DEAD_LETTER_TOPIC)
        && !names(DEAD_LETTER_ENABLE)
    {
        changes.push((DEAD_LETTER_ENABLE.to_owned(), None));
    }
    let mut safe = GroupSettings::of_new_queue(group);
    safe.retain(|key, _| stored.contains_key(key));
    let resets_safe_value = changes.iter().any(|(key, it)| it.is_none() && safe.contains_key(key));
    // The settings of a deleted queue can be removed.
    if resets_safe_value && !services.groups.topics_of(group, timeout).await?.is_empty() {
        for (key, value) in changes.iter_mut().filter(|(_, value)| value.is_none()) {
            *value = safe.remove(key);
        }
    }
    Ok(())
}

/// Dead letters disclose the records of a queue, and the brokers write them without a user. So
/// naming their topic, or switching on copies, needs the rights to write that topic and to read the
/// topics of the queue. `queues::copies` checks the topics that are added later.
async fn check_dead_letters(
    services: &Services,
    context: &Context,
    change: &ChangeGroupConfigs,
    timeout: Duration,
) -> Result<(), Failure> {
    let Some(view) = Guard::new(services, context).view_to_check(Operation::Read) else {
        return Ok(());
    };
    let mut stored = services.metadata.image().group_configs().of(&change.group).clone();
    let mut discloses = false;
    for (name, value) in &change.changes {
        // The controller refuses an invalid change.
        let Ok(value) = GroupSettings::check(name, value.as_deref()) else { continue };
        discloses |= name == DEAD_LETTER_TOPIC
            || name == DEAD_LETTER_ENABLE && value.as_deref() != Some("false")
            || name == DEAD_LETTER_COPY && value.as_deref() == Some("true");
        stored.remove(name);
        stored.extend(value.map(|value| (name.clone(), value)));
    }
    if !discloses {
        return Ok(());
    }
    let settings = GroupSettings::of(&stored);
    if let Some(topic) = &settings.dead_letter_topic {
        view.require(Operation::Write, Resource::Topic(topic.as_str()))?;
    } else if !settings.copies_dead_records {
        return Ok(());
    }
    let topics = services.groups.topics_of(&change.group, timeout).await?;
    let image = services.metadata.image();
    // The offsets of a deleted topic stay for a minute.
    let mut existing = topics.into_iter().filter(|id| !image.was_deleted(*id));
    existing.try_for_each(|id| match image.topic(id) {
        // The queue continues in a topic of the trash once that topic is restored.
        Some(topic) if topic.is_trashed() => {
            let name = topic.public_name().as_str();
            view.require_concealed(Operation::Read, name, "a deleted topic of the queue")
        }
        _ => view.require_by_id(Operation::Read, id),
    })
}

fn shown(value: Option<&String>) -> String {
    value.map_or_else(|| "the default".to_owned(), |value| format!("{value:?}"))
}
