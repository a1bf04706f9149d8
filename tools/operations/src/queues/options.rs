//! The options that the creation and the change of a queue share, and the settings for which they
//! stand.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::StartAt;
use thalweg_config::{DEAD_LETTER_TOPIC, GroupSettings};

use crate::failure::Failure;
use crate::read::StartFrom;
use crate::topics::settings::{self, Settings};
use crate::values;
use crate::wording::Wording;

const BACKOFF: &str = "share.retry.backoff.ms";
const BACKOFF_MAX: &str = "share.retry.backoff.max.ms";

/// Values of settings, by name. `None` restores the default.
pub(super) type Changes = BTreeMap<String, Option<String>>;

/// The topics and settings of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct QueueOptions {
    /// Topics whose records become jobs.
    #[serde(default)]
    pub topics: Vec<String>,
    /// Create those of the topics that do not exist.
    #[serde(default)]
    pub create_topics: bool,
    /// Where to start in partitions without an offset of the group: `beginning` (the default),
    /// `end`, a time, or how long ago.
    pub from: Option<String>,
    /// Deliver a record only when all earlier records of its key are finished.
    pub ordered: Option<bool>,
    /// The most deliveries of a record; 0 is unlimited. A new queue has 5.
    #[schemars(range(max = 32_767))]
    pub attempts: Option<u16>,
    /// The time in which a worker must acknowledge a record or renew its lock. A new queue has
    /// `30s`.
    pub lock: Option<String>,
    /// The delay after the first failed attempt, which doubles with each attempt. A new queue has
    /// `1s`. A delay above `share.retry.backoff.max.ms` raises that setting.
    pub backoff: Option<String>,
    /// The topic for records that are rejected or out of attempts; it is created if necessary. An
    /// empty name drops them. A new queue has `dlq.GROUP`.
    pub dead_letter_topic: Option<String>,
    /// Other settings of the group, such as `share.retry.backoff.max.ms`.
    #[serde(default, deserialize_with = "settings::pairs")]
    #[schemars(with = "Settings", default = "serde_json::Map::new")]
    pub configs: Vec<(String, String)>,
}

impl QueueOptions {
    pub(super) fn names_letter_topic(&self) -> bool {
        self.dead_letter_topic.as_ref().is_some_and(|name| !name.is_empty())
    }

    pub(super) fn start(&self) -> Result<StartAt, Failure> {
        let Some(text) = &self.from else { return Ok(StartAt::Earliest) };
        if self.topics.is_empty() {
            return Err(Failure::usage(
                "a start applies only to added topics; `thalweg group reset` moves a queue",
            ));
        }
        let StartFrom(start) = StartFrom::parse_without_last(text)
            .map_err(|expected| invalid("from", text, expected.into()))?;
        Ok(start)
    }

    /// The settings that these options name, in the form in which brokers store them.
    pub fn checked_settings(&self) -> Result<BTreeMap<String, String>, Failure> {
        let mut settings = BTreeMap::new();
        for (key, value) in self.changes(&[])? {
            let stored = GroupSettings::check(&key, value.as_deref()).map_err(Failure::usage)?;
            settings.extend(stored.map(|stored| (key, stored)));
        }
        Ok(settings)
    }

    /// The settings that these options and `resets` name. Each may be named only once.
    pub(super) fn changes(&self, resets: &[String]) -> Result<Changes, Failure> {
        settings::refuse_seconds(&self.configs)?;
        let time = |name: &str, text: Option<&str>| -> Result<Option<String>, Failure> {
            let Some(text) = text else { return Ok(None) };
            let time =
                values::duration_with_unit(text).map_err(|it| invalid(name, text, it.into()))?;
            Ok(Some(time.as_millis().to_string()))
        };
        let named = [
            (
                "share.ordering",
                self.ordered.map(|ordered| if ordered { "key" } else { "none" }.to_owned()),
            ),
            ("share.delivery.count.limit", self.attempts.map(|count| count.to_string())),
            ("share.record.lock.duration.ms", time("lock", self.lock.as_deref())?),
            (BACKOFF, time("backoff", self.backoff.as_deref())?),
            (DEAD_LETTER_TOPIC, self.dead_letter_topic.clone()),
        ];
        let named = named.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
        let set = named.chain(self.configs.clone()).map(|(key, value)| (key, Some(value)));
        let mut changes = Changes::new();
        for (key, value) in set.chain(resets.iter().map(|key| (key.clone(), None))) {
            if changes.insert(key.clone(), value).is_some() {
                return Err(Failure::usage(format!("the setting {key} is given twice")));
            }
        }
        Ok(changes)
    }
}

/// The setting that lets a new first delay take effect, if the longest back-off would shorten that
/// delay. A longest back-off that the changes name stays.
pub(super) fn longer_backoff_max(
    before: &BTreeMap<String, String>,
    changes: &Changes,
) -> Option<(String, String)> {
    let first = changes.get(BACKOFF)?.clone().filter(|_| !changes.contains_key(BACKOFF_MAX))?;
    let first = GroupSettings::of(&BTreeMap::from([(BACKOFF.to_owned(), first)])).backoff;
    let is_shortened = first > GroupSettings::of(before).backoff_max;
    is_shortened.then(|| (BACKOFF_MAX.to_owned(), first.as_millis().to_string()))
}

fn invalid(name: &str, text: &str, problem: Wording) -> Failure {
    Failure::usage(problem.after(&format!("{name} is {text:?}: ")))
}
