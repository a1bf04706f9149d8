//! Creates a queue, or changes its topics and settings. All checks come before the first change.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::admin::DescribedGroup;
use thalweg_client::{Admin, NewQueue};
use thalweg_config::{
    DEAD_LETTER_COPY, DEAD_LETTER_ENABLE, DEAD_LETTER_TOPIC, EARLIEST_UNLESS_READ, GroupSettings,
    QUEUE_AUTO_CREATED, QUEUE_OFFSET_RESET,
};

use super::conversion::find_existing;
use super::options::{Changes, QueueOptions, longer_backoff_max};
use super::topics::{missing_dead_letter_topic, missing_topics, unfit};
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::groups::QueueSettings;
use crate::results::Warned;
use crate::topics::{Losses, losses_of_letters};
use crate::values::{self, ms};

const NAME_BYTES_MAX: usize = 255;

/// A queue to create.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct QueueRequest {
    /// The name. A consumer group with this name and without members becomes the queue, at the same
    /// offsets, which needs `yes=true`.
    #[schemars(length(min = 1))]
    pub group: String,
    /// Succeed if the queue exists already with the requested topics, order and dead letters. It is
    /// not changed, unless a share consumer has created it.
    #[serde(default)]
    pub if_not_exists: bool,
    #[serde(flatten)]
    pub options: QueueOptions,
}

impl QueueRequest {
    /// Makes the checks that need no cluster.
    pub fn check(&self) -> Result<(), Failure> {
        if !(1..=NAME_BYTES_MAX).contains(&self.group.len()) {
            return Err(Failure::usage(format!(
                "the name of a queue has 1 to {NAME_BYTES_MAX} bytes"
            )));
        }
        if self.options.topics.is_empty() {
            return Err(Failure::usage("a queue needs at least one topic"));
        }
        self.options.start().map(drop)
    }
}

/// Changes to a queue. Its topics stay, and the named topics are added.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct QueueChange {
    /// Settings to reset to the values of a new queue.
    #[serde(default)]
    pub resets: Vec<String>,
    #[serde(flatten)]
    pub options: QueueOptions,
}

/// A queue after its creation or change.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct QueueDone {
    pub group: String,
    /// False if the queue existed already.
    pub created: bool,
    pub topics: BTreeSet<String>,
    /// The topics that this request has created, including the dead-letter topic.
    pub created_topics: Vec<String>,
    /// Whether each key stays in order.
    pub ordered: bool,
    /// Whether the queue delivers no jobs until it is resumed.
    pub paused: bool,
    /// 0 is unlimited.
    pub attempts: u16,
    pub lock_ms: u64,
    pub backoff_ms: u64,
    pub backoff_max_ms: u64,
    /// Null if dead records are dropped.
    pub dead_letter_topic: Option<String>,
}

/// The group before the change.
pub(super) struct Before {
    pub(super) topics: BTreeSet<String>,
    /// The settings that are not at their defaults.
    pub(super) settings: BTreeMap<String, String>,
}

pub fn create<'a>(
    admin: &'a Admin,
    request: &'a QueueRequest,
) -> BoxFuture<'a, Result<Warned<QueueDone>, Failure>> {
    Box::pin(async move {
        let QueueRequest { group, if_not_exists, options } = request;
        request.check()?;
        let mut changes = options.changes(&[])?;
        let (existing, is_queue) = find_existing(admin, group).await?;
        if is_queue && !is_auto_created(admin, group).await {
            if !*if_not_exists {
                let queue = values::shell_word(group);
                let text = format!(
                    "queue {queue} exists already; `thalweg queue alter {queue}` changes it"
                );
                return Err(Failure::new(FailureKind::Conflict, text));
            }
            let Before { topics, settings } = Before::read(admin, group, existing.as_ref()).await?;
            let result = QueueDone::new(group, topics, &settings);
            result.check_has(options)?;
            return Ok(Warned { result, warnings: Vec::new() });
        }
        let mut before = Before::read(admin, group, existing.as_ref()).await?;
        before.forget_first_join();
        // The broker would store these values, too, but not yet during an upgrade. Naming them
        // also has the user's rights on the dead-letter topic checked before anything changes.
        let defaults = GroupSettings::of_new_queue(group);
        let kept = before.settings.iter().filter(|(key, value)| {
            !changes.contains_key(*key) && defaults.get(*key) != Some(*value)
        });
        let mut warnings: Vec<_> =
            kept.map(|(key, value)| kept_setting_warning(group, key, value)).collect();
        let name = values::printable(group);
        if is_queue {
            warnings.push(format!(
                "note: a share consumer had created queue {name}, which continues at its offsets. If \
                 another group was reading a topic, they left out its earlier records; `thalweg group reset` changes them"
            ));
        } else if existing.is_some() {
            warnings
                .push(format!("note: the queue continues at the offsets of consumer group {name}"));
        }
        for (key, value) in
            defaults.into_iter().filter(|(key, _)| !before.settings.contains_key(key))
        {
            changes.entry(key).or_insert(Some(value));
        }
        let done = apply(admin, group, options, changes, before).await?;
        warnings.extend(done.warnings);
        Ok(Warned { result: QueueDone { created: true, ..done.result }, warnings })
    })
}

pub fn alter<'a>(
    admin: &'a Admin,
    group: &'a str,
    change: &'a QueueChange,
) -> BoxFuture<'a, Result<Warned<QueueDone>, Failure>> {
    Box::pin(async move {
        let QueueChange { resets, options } = change;
        if resets.is_empty() && *options == QueueOptions::default() {
            return Err(Failure::usage("nothing to change: name a setting, or a topic to add"));
        }
        let mut changes = options.changes(resets)?;
        let queue = admin.describe_queue(group).await?;
        let before = Before::read(admin, group, Some(&queue.group)).await?;
        if options.names_letter_topic() && !before.settings.contains_key(DEAD_LETTER_COPY) {
            changes.entry(DEAD_LETTER_COPY.to_owned()).or_insert(Some("true".to_owned()));
        }
        // The broker would choose the same topic, but would not create it.
        if let Some(topic @ None) = changes.get_mut(DEAD_LETTER_TOPIC) {
            *topic = Some(GroupSettings::default_letter_topic(group));
        }
        apply(admin, group, options, changes, before).await
    })
}

/// The [losses](crate::topics::losses) by a change of a queue.
pub fn losses<'a>(
    admin: &'a Admin,
    group: &'a str,
    change: &'a QueueChange,
) -> BoxFuture<'a, Result<Losses, Failure>> {
    Box::pin(async move {
        let Some(new) = change.options.changes(&change.resets)?.remove(DEAD_LETTER_TOPIC) else {
            return Ok(Losses::default());
        };
        let new = new.unwrap_or_else(|| GroupSettings::default_letter_topic(group));
        match QueueSettings::of(admin.group_settings(group).await?).dead_letter_topic() {
            Some(former) if former != new.trim() => losses_of_letters(admin, former).await,
            _ => Ok(Losses::default()),
        }
    })
}

/// Whether a worker has come before the queue's creation, which then takes the queue over. False
/// for a user who may not see the settings.
async fn is_auto_created(admin: &Admin, group: &str) -> bool {
    let settings = admin.group_settings(group).await;
    settings.is_ok_and(|all| QueueSettings::of(all).effective().is_auto_created)
}

async fn apply(
    admin: &Admin,
    group: &str,
    options: &QueueOptions,
    mut changes: Changes,
    before: Before,
) -> Result<Warned<QueueDone>, Failure> {
    let start = options.start()?;
    let Before { mut topics, mut settings } = before;
    let begun =
        topics.iter().filter(|topic| options.from.is_some() && options.topics.contains(*topic));
    let mut warnings: Vec<_> = begun.map(|topic| kept_offsets_warning(group, topic)).collect();
    topics.extend(options.topics.clone());
    changes.extend(longer_backoff_max(&settings, &changes).map(|(key, max)| (key, Some(max))));
    let mut missing = missing_topics(admin, options).await?;
    let dead_letters =
        changes.get(DEAD_LETTER_TOPIC).map_or(settings.get(DEAD_LETTER_TOPIC), Option::as_ref);
    if let Some(name) = dead_letters.map(|name| name.trim()).filter(|name| !name.is_empty()) {
        if topics.contains(name) {
            return Err(unfit(name, "it is a topic of the queue"));
        }
        // A change of other settings needs no right on that topic.
        if changes.contains_key(DEAD_LETTER_TOPIC) || !options.topics.is_empty() {
            missing.extend(missing_dead_letter_topic(admin, name).await?);
        }
    }
    // The settings come first: the broker checks them, and no record may be delivered without its
    // key order.
    if !changes.is_empty() {
        settings =
            QueueSettings::of(admin.alter_group_settings(group, changes).await?).changed_values();
    }
    let mut created_topics = Vec::new();
    for new in missing {
        let note = new.note();
        if admin.create_topic_if_missing(new.topic).await? {
            created_topics.push(new.name);
            warnings.extend(note);
        }
    }
    if !options.topics.is_empty() {
        let added: BTreeSet<String> = options.topics.iter().cloned().collect();
        let queue = added.into_iter().fold(NewQueue::new(group).start_at(start), NewQueue::topic);
        admin.create_queue(queue).await?;
    }
    let result = QueueDone { created_topics, ..QueueDone::new(group, topics, &settings) };
    Ok(Warned { result, warnings })
}

fn kept_setting_warning(group: &str, key: &str, value: &str) -> String {
    let kept = format!("{key}={value} was set for this name before, and stays");
    if key != DEAD_LETTER_TOPIC || value.is_empty() {
        return format!("note: {kept}");
    }
    format!(
        "warning: {kept}, so the readers of that topic can see failed jobs; \
         `thalweg queue alter {queue} --dead-letter-topic TOPIC` chooses another topic",
        queue = values::shell_word(group)
    )
}

fn kept_offsets_warning(group: &str, topic: &str) -> String {
    format!(
        "warning: the start does not apply where the queue has offsets in topic {topic}; `thalweg group reset {queue}` moves them",
        queue = values::shell_word(group)
    )
}

impl Before {
    pub(super) async fn read(
        admin: &Admin,
        group: &str,
        described: Option<&DescribedGroup>,
    ) -> Result<Self, Failure> {
        let topics =
            described.iter().flat_map(|it| &it.offsets).map(|it| it.name.clone()).collect();
        let settings = QueueSettings::of(admin.group_settings(group).await?).changed_values();
        Ok(Self { topics, settings })
    }

    /// Leaves out the values that a queue has only because a share consumer has created it, so
    /// that they are replaced.
    pub(super) fn forget_first_join(&mut self) {
        self.settings.remove(QUEUE_AUTO_CREATED);
        self.settings.retain(|key, it| key != QUEUE_OFFSET_RESET || it != EARLIEST_UNLESS_READ);
        if self.settings.remove(DEAD_LETTER_ENABLE).is_some_and(|value| value == "false") {
            self.settings.remove(DEAD_LETTER_TOPIC);
        }
    }
}

impl QueueDone {
    /// Fails if this queue would not run, order or keep the jobs as the options ask.
    fn check_has(&self, wanted: &QueueOptions) -> Result<(), Failure> {
        let settings = wanted.checked_settings()?;
        let missing = wanted.topics.iter().filter(|topic| !self.topics.contains(*topic));
        let mut lacking: Vec<_> =
            missing.map(|topic| format!("--topic {}", values::shell_word(topic))).collect();
        if GroupSettings::of(&settings).orders_by_key && !self.ordered {
            lacking.push("--ordered".to_owned());
        }
        let letter_topic = settings.get(DEAD_LETTER_TOPIC).filter(|name| !name.is_empty());
        if let Some(topic) = letter_topic.filter(|_| self.dead_letter_topic.is_none()) {
            lacking.push(format!("--dead-letter-topic {topic}"));
        }
        if lacking.is_empty() {
            return Ok(());
        }
        let queue = values::shell_word(&self.group);
        let options = lacking.join(" ");
        let text = format!("queue {queue} exists already, but differs from the requested queue");
        Err(Failure::new(FailureKind::Conflict, text)
            .with_hint(format!("`thalweg queue alter {queue} {options}` changes it")))
    }

    fn new(group: &str, topics: BTreeSet<String>, settings: &BTreeMap<String, String>) -> Self {
        let settings = GroupSettings::of(settings);
        Self {
            group: group.to_owned(),
            created: false,
            topics,
            created_topics: Vec::new(),
            ordered: settings.orders_by_key,
            paused: settings.is_paused,
            attempts: settings.attempts_max,
            lock_ms: ms(settings.lock_duration),
            backoff_ms: ms(settings.backoff),
            backoff_max_ms: ms(settings.backoff_max),
            dead_letter_topic: settings.dead_letter_topic.map(|name| name.to_string()),
        }
    }
}
