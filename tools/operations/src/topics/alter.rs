//! Changes the settings of a topic, its number of partitions and its number of replicas.

use std::borrow::Cow;
use std::str::FromStr;

use futures_util::future::BoxFuture;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thalweg_client::{Admin, AlterTopic};
use thalweg_config::SCHEMA_REGISTRY;

use super::key_order::moved_keys_note;
use super::protection::{kept_retention_note, retention_to_keep};
use super::settings::{self, MINIMUM, Settings, minimum_warning, no_spare_warning, refuse_seconds};
use crate::cluster::FullDisks;
use crate::failure::Failure;
use crate::results::Warned;
use crate::schemas::fault_warnings;
use crate::values::printable;

/// Changes to a topic.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TopicChange {
    /// The new number of partitions. It can only grow, and many keys then belong to other
    /// partitions.
    #[schemars(range(min = 1))]
    pub partitions: Option<i32>,
    /// The new number of replicas of each partition. With `auto`, it grows with the cluster.
    pub replication_factor: Option<Factor>,
    /// Settings to change, such as `retention.ms`.
    #[serde(default, deserialize_with = "settings::pairs")]
    #[schemars(with = "Settings", default = "serde_json::Map::new")]
    pub configs: Vec<(String, String)>,
    /// Settings to reset to their defaults.
    #[serde(default)]
    pub resets: Vec<String>,
    /// Only check whether the change is possible.
    #[serde(default)]
    pub validate: bool,
}

/// A replication factor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Value")]
pub enum Factor {
    Fixed(i16),
    Automatic,
}

impl FromStr for Factor {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.parse::<i16>() {
            Ok(count @ 1..) => Ok(Self::Fixed(count)),
            _ if text == "auto" => Ok(Self::Automatic),
            _ => Err(format!("expected a number from 1 to {}, or auto", i16::MAX)),
        }
    }
}

impl TryFrom<Value> for Factor {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        let parsed = value.as_str().map_or_else(|| value.to_string().parse(), str::parse);
        parsed.map_err(|problem| format!("replication_factor: {problem}"))
    }
}

impl JsonSchema for Factor {
    fn schema_name() -> Cow<'static, str> {
        "Factor".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "anyOf": [{ "type": "integer", "minimum": 1, "maximum": i16::MAX }, { "const": "auto" }]
        })
    }
}

/// The confirmation of a change to a topic.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicDone {
    pub topic: String,
    /// `altered` or `could alter`.
    pub done: &'static str,
}

impl TopicChange {
    pub const fn is_empty(&self) -> bool {
        let has_counts = self.partitions.is_some() || self.replication_factor.is_some();
        !has_counts && self.configs.is_empty() && self.resets.is_empty()
    }

    fn concerns_retention(&self) -> bool {
        let mut keys = self.configs.iter().map(|(key, _)| key).chain(&self.resets);
        keys.any(|key| key.starts_with("retention."))
    }

    fn changes_minimum(&self) -> bool {
        self.configs.iter().map(|(key, _)| key).chain(&self.resets).any(|key| key == MINIMUM)
    }

    /// Call this before the change. It needs no right to describe the topic, so errors are ignored.
    async fn lower_factor_warning(&self, admin: &Admin, topic: &str) -> Option<String> {
        let Some(Factor::Fixed(count)) = self.replication_factor else { return None };
        if self.changes_minimum() {
            return None;
        }
        let described = admin.describe_topic_metadata(topic).await.ok()?;
        no_spare_warning(&described, usize::from(count.unsigned_abs()))
    }

    fn request(&self, topic: &str) -> AlterTopic {
        let mut change = AlterTopic::new(topic);
        if let Some(count) = self.partitions {
            change = change.partitions(count);
        }
        change = match self.replication_factor {
            Some(Factor::Fixed(count)) => change.replication_factor(count),
            Some(Factor::Automatic) => change.automatic_replication_factor(),
            None => change,
        };
        change = self.configs.iter().fold(change, |change, (key, value)| change.set(key, value));
        self.resets.iter().fold(change, AlterTopic::reset)
    }
}

/// The caller must have the user's consent to the [`losses`](super::losses) of the change.
pub fn alter<'a>(
    admin: &'a Admin,
    topic: &'a str,
    change: &'a TopicChange,
) -> BoxFuture<'a, Result<Warned<TopicDone>, Failure>> {
    Box::pin(async move {
        if change.is_empty() {
            return Err(Failure::usage(
                "nothing to change: give partitions, replication_factor, configs or resets",
            ));
        }
        settings::check_counts(change.partitions, None)?;
        refuse_seconds(&change.configs)?;
        let may_delete = !change.validate && change.concerns_retention();
        let full_disks =
            if may_delete { Some(FullDisks::of_topic(admin, topic).await) } else { None };
        let factor_warning = change.lower_factor_warning(admin, topic).await;
        let mut kept = retention_to_keep(admin, Some(topic), &change.configs).await;
        kept.retain(|key, _| !change.resets.contains(key));
        let request = change.request(topic);
        let request = kept.iter().fold(request, |request, (key, value)| request.set(key, value));
        let (altered, done) = if change.validate {
            (admin.validate_alter(request).await, "could alter")
        } else {
            (admin.alter_topic(request).await, "altered")
        };
        altered?;
        let mut warnings = Vec::from_iter(change.partitions.map(|_| moved_keys_note(topic)));
        warnings.extend(factor_warning);
        warnings.extend(kept_retention_note(topic, &kept));
        let sets_minimum = change.configs.iter().any(|(key, _)| key == MINIMUM);
        if !change.validate && (sets_minimum || change.replication_factor.is_some()) {
            // The change is complete, so ignore errors.
            let described = admin.describe_topic(topic).await.ok();
            warnings.extend(described.as_ref().and_then(minimum_warning));
        }
        let takes_over =
            |(key, value): &(String, String)| key == SCHEMA_REGISTRY && value == "true";
        if !change.validate && change.configs.iter().any(takes_over) {
            let faults = fault_warnings(admin).await;
            warnings.extend(faults.iter().map(|fault| format!("warning: {}", printable(fault))));
        }
        if let Some(full_disks) = full_disks {
            warnings.extend(full_disks.not_freed(admin).await);
        }
        Ok(Warned { result: TopicDone { topic: topic.to_owned(), done }, warnings })
    })
}
