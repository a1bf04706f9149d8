//! Compares the options of a queue with the cluster, and changes nothing.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_config::{DEAD_LETTER_COPY, DEAD_LETTER_TOPIC, GroupSettings};

use super::change::{Before, QueueChange, QueueDone, QueueRequest, alter, create, losses};
use super::conversion::{GroupConversion, find_existing};
use super::options::{QueueOptions, longer_backoff_max};
use super::topics::{missing_dead_letter_topic, unfit};
use crate::failure::Failure;
use crate::results::Warned;

/// The changes that give a queue the topics and the settings of some options.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct QueueDifference {
    pub group: String,
    #[serde(rename = "new")]
    pub is_new: bool,
    /// Whether a consumer group of this name becomes the queue, at the same offsets.
    pub converts_group: bool,
    /// The topics that the queue gets.
    pub added_topics: Vec<String>,
    /// The topics of the queue that the options do not name. They stay.
    pub unlisted_topics: Vec<String>,
    /// The settings that change.
    pub settings: Vec<ChangedQueueSetting>,
    /// After the change; null if the queue drops its dead jobs.
    pub dead_letter_topic: Option<String>,
    #[serde(skip)]
    options: QueueOptions,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ChangedQueueSetting {
    pub key: String,
    /// Null for a new queue.
    pub before: Option<String>,
    pub after: String,
}

impl QueueDifference {
    /// Fails if the change is impossible. The caller may create topics before the queue, so it
    /// checks those of the options, and [the dead-letter topic](Self::creates_letter_topic).
    pub fn find<'a>(
        admin: &'a Admin,
        group: &'a str,
        options: &'a QueueOptions,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let (described, is_queue) = find_existing(admin, group).await?;
            let mut before = Before::read(admin, group, described.as_ref()).await?;
            let is_new = !is_queue || GroupSettings::of(&before.settings).is_auto_created;
            if is_new {
                before.forget_first_join();
            }
            let mut after =
                if is_new { GroupSettings::of_new_queue(group) } else { BTreeMap::new() };
            after.extend(before.settings.clone());
            after.extend(options.checked_settings()?);
            after.extend(longer_backoff_max(&before.settings, &options.changes(&[])?));
            if options.names_letter_topic() {
                after.entry(DEAD_LETTER_COPY.to_owned()).or_insert_with(|| "true".to_owned());
            }
            let is_added = |topic: &&String| is_new || !before.topics.contains(*topic);
            let unlisted = before.topics.iter().filter(|topic| !options.topics.contains(topic));
            let difference = Self {
                group: group.to_owned(),
                is_new,
                converts_group: !is_queue && described.is_some(),
                added_topics: options.topics.iter().filter(is_added).cloned().collect(),
                unlisted_topics: unlisted.cloned().collect(),
                settings: changed_settings((!is_new).then_some(&before.settings), &after),
                dead_letter_topic: after.remove(DEAD_LETTER_TOPIC).filter(|name| !name.is_empty()),
                options: options.clone(),
            };
            let letter_topic = difference.dead_letter_topic.as_ref();
            if let Some(name) = letter_topic.filter(|_| difference.is_change())
                && (options.topics.contains(name) || before.topics.contains(name))
            {
                return Err(unfit(name, "it is a topic of the queue"));
            }
            Ok(difference)
        })
    }

    /// Whether the change may create the dead-letter topic. Fails if that topic could not be
    /// created, or would take no letter.
    pub fn creates_letter_topic<'a>(
        &'a self,
        admin: &'a Admin,
    ) -> BoxFuture<'a, Result<bool, Failure>> {
        Box::pin(async move {
            match self.dead_letter_topic.as_ref().filter(|_| self.is_change()) {
                Some(name) => Ok(missing_dead_letter_topic(admin, name).await?.is_some()),
                None => Ok(false),
            }
        })
    }

    pub const fn is_change(&self) -> bool {
        self.is_new || !self.added_topics.is_empty() || !self.settings.is_empty()
    }

    /// The [losses](crate::topics::losses) by the changes.
    pub async fn losses(&self, admin: &Admin) -> Result<Vec<String>, Failure> {
        if self.converts_group {
            return Ok(GroupConversion::find(admin, &self.group).await?.losses);
        }
        let change = QueueChange { resets: Vec::new(), options: self.options.clone() };
        Ok(losses(admin, &self.group, &change).await?.sentences)
    }

    /// Makes the changes. The start of the options applies only to the added topics.
    pub async fn execute(&self, admin: &Admin) -> Result<Warned<QueueDone>, Failure> {
        let from = self.options.from.clone().filter(|_| !self.added_topics.is_empty());
        let options =
            QueueOptions { topics: self.added_topics.clone(), from, ..self.options.clone() };
        if self.is_new {
            let request = QueueRequest { group: self.group.clone(), if_not_exists: false, options };
            return create(admin, &request).await;
        }
        alter(admin, &self.group, &QueueChange { resets: Vec::new(), options }).await
    }
}

/// Both maps leave out the defaults. `before` is `None` for a new queue.
fn changed_settings(
    before: Option<&BTreeMap<String, String>>,
    after: &BTreeMap<String, String>,
) -> Vec<ChangedQueueSetting> {
    let described = before.map_or_default(GroupSettings::describe);
    let changed = after.iter().filter_map(|(key, after)| {
        let before = described.iter().find(|setting| setting.key == key);
        let before = before.map(|setting| setting.value.clone());
        let setting = ChangedQueueSetting { key: key.clone(), before, after: after.clone() };
        (setting.before.as_ref() != Some(after)).then_some(setting)
    });
    changed.collect()
}
