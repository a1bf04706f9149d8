//! Computes the changes that make a topic match a file. Pure.

use serde::Serialize;
use thalweg_client::{AlterTopic, DescribedTopic, NewTopic, TopicId};
use thalweg_config::Durability;
use thalweg_operations::topics::{Factor, TopicChange};

use super::wanted::WantedTopic;

/// The changes to one topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct Difference {
    pub(super) topic: String,
    #[serde(rename = "new")]
    pub(super) is_new: bool,
    /// The settings that change.
    pub(super) settings: Vec<Setting>,
    #[serde(skip)]
    pub(super) wanted: WantedTopic,
    /// `None` for a new topic.
    #[serde(skip)]
    pub(super) id: Option<TopicId>,
}

/// A changed setting, or a changed number of partitions or replicas.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct Setting {
    pub(super) key: String,
    pub(super) before: Option<String>,
    pub(super) after: String,
}

/// The request that makes the changes.
pub(super) enum TopicAlteration {
    Create(NewTopic),
    Alter(AlterTopic),
}

const PARTITIONS: &str = "partitions";
const REPLICAS: &str = "replication_factor";

impl Difference {
    /// Compares the requested topic with the existing one. The error describes an impossible
    /// change.
    pub(super) fn of(wanted: &WantedTopic, found: Option<&DescribedTopic>) -> Result<Self, String> {
        let count = found.map(|topic| topic.partitions.len());
        if let (Some(count), Some(partitions)) = (count, wanted.partitions)
            && usize::try_from(partitions).is_ok_and(|partitions| partitions < count)
        {
            return Err(format!(
                "topic {} has {count} partitions, the file says {partitions}: partitions cannot be removed without \
                 their records. Write {PARTITIONS} = {count}, or use another topic",
                wanted.name
            ));
        }
        let replicas = found.map(DescribedTopic::replication_factor);
        let numbers = [
            (PARTITIONS, count, wanted.partitions.map(|it| it.to_string())),
            (REPLICAS, replicas, wanted.replication_factor.map(|it| it.to_string())),
        ];
        let numbers = numbers.into_iter().filter_map(|(key, before, after)| {
            let before = before.map(|it| it.to_string());
            after.map(|after| Setting { key: key.to_owned(), before, after })
        });
        let configs = wanted.configs.iter().map(|(key, value)| {
            let before = found.and_then(|topic| value_of(topic, key));
            Setting { key: key.clone(), before, after: value.clone() }
        });
        let mut settings: Vec<Setting> = numbers.chain(configs).collect();
        settings.retain(|setting| setting.before.as_ref() != Some(&setting.after));
        if found.is_none() && settings.is_empty() {
            let after = "the broker's default".to_owned();
            settings.push(Setting { key: PARTITIONS.to_owned(), before: None, after });
        }
        let topic = wanted.name.clone();
        let is_new = found.is_none();
        let id = found.map(|topic| topic.id);
        Ok(Self { topic, is_new, settings, wanted: wanted.clone(), id })
    }

    /// Whether an existing topic gets more partitions.
    pub(super) fn adds_partitions(&self) -> bool {
        !self.is_new && self.settings.iter().any(|it| it.key == PARTITIONS)
    }

    /// The change of an existing topic.
    pub(super) fn as_change(&self) -> TopicChange {
        TopicChange {
            partitions: self.wanted.partitions,
            replication_factor: self.wanted.replication_factor.map(Factor::Fixed),
            configs: self.changed_configs(),
            ..TopicChange::default()
        }
    }

    /// The settings that the request names, with their new values.
    pub(super) fn changed_configs(&self) -> Vec<(String, String)> {
        let is_config = |setting: &&Setting| ![PARTITIONS, REPLICAS].contains(&&*setting.key);
        let configs = self.settings.iter().filter(is_config);
        configs.map(|setting| (setting.key.clone(), setting.after.clone())).collect()
    }

    /// Makes the topic itself set a value that it has from a default.
    pub(super) fn keep(&mut self, key: String, value: String) {
        self.wanted.configs.insert(key.clone(), value.clone());
        self.settings.push(Setting { key, before: None, after: value });
    }

    /// Whether there is anything to do.
    pub(super) const fn is_change(&self) -> bool {
        !self.settings.is_empty()
    }

    /// The request that makes the changes.
    pub(super) fn change(&self) -> TopicAlteration {
        let WantedTopic { name, partitions, replication_factor, configs } = &self.wanted;
        if self.is_new {
            let mut topic = NewTopic::new(name);
            if let Some(count) = partitions {
                topic = topic.partitions(*count);
            }
            if let Some(count) = replication_factor {
                topic = topic.replication_factor(*count);
            }
            let topic = configs.iter().fold(topic, |topic, (key, value)| topic.config(key, value));
            return TopicAlteration::Create(topic);
        }
        let mut topic = AlterTopic::new(name);
        for setting in &self.settings {
            topic = match setting.key.as_str() {
                PARTITIONS => topic.partitions(partitions.unwrap_or_default()),
                REPLICAS => topic.replication_factor(replication_factor.unwrap_or_default()),
                key => topic.set(key, &setting.after),
            };
        }
        TopicAlteration::Alter(topic)
    }
}

/// The value of a setting. A `flush.messages` that is not set, or was stored as `durability`, is
/// not described.
fn value_of(topic: &DescribedTopic, key: &str) -> Option<String> {
    let described = |key: &str| topic.configs.iter().find(|config| config.key == key);
    match described(key) {
        None if key == "flush.messages" => {
            let durability: Durability = described("durability")?.value.parse().ok()?;
            Some(durability.flush_messages().to_string())
        }
        config => config.map(|config| config.value.clone()),
    }
}
