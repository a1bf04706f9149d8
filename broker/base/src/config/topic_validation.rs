//! The settings with which a topic demands registered schemas, under Confluent's and Redpanda's
//! names. If a topic has both names of a setting, Confluent's name counts.
//!
//! They have no default for all topics, which would break the topics of Connect and Streams.

use std::collections::BTreeMap;

pub(super) const KEY_VALIDATION: [&str; 2] =
    ["confluent.key.schema.validation", "redpanda.key.schema.id.validation"];
pub(super) const KEY_STRATEGY: [&str; 2] =
    ["confluent.key.subject.name.strategy", "redpanda.key.subject.name.strategy"];
pub(super) const VALUE_VALIDATION: [&str; 2] =
    ["confluent.value.schema.validation", "redpanda.value.schema.id.validation"];
pub(super) const VALUE_STRATEGY: [&str; 2] =
    ["confluent.value.subject.name.strategy", "redpanda.value.subject.name.strategy"];
pub(super) const VALIDATION_ACTION: &str = "schema.validation.action";

/// The names of all settings for validation.
pub const VALIDATION_SETTINGS: [&str; 9] = [
    KEY_VALIDATION[0],
    KEY_STRATEGY[0],
    VALUE_VALIDATION[0],
    VALUE_STRATEGY[0],
    KEY_VALIDATION[1],
    KEY_STRATEGY[1],
    VALUE_VALIDATION[1],
    VALUE_STRATEGY[1],
    VALIDATION_ACTION,
];

/// The Java package of Confluent's strategies.
const STRATEGY_PACKAGE: &str = "io.confluent.kafka.serializers.subject.";

/// Decides which subjects belong to a topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SubjectStrategy {
    /// `TOPIC-key` or `TOPIC-value`.
    #[default]
    TopicName,
    /// Every subject that begins with `TOPIC-`.
    TopicRecordName,
    /// Every subject.
    RecordName,
}

impl SubjectStrategy {
    pub(super) fn parse(text: &str) -> Option<Self> {
        match text.strip_prefix(STRATEGY_PACKAGE).unwrap_or(text) {
            "TopicNameStrategy" => Some(Self::TopicName),
            "TopicRecordNameStrategy" => Some(Self::TopicRecordName),
            "RecordNameStrategy" => Some(Self::RecordName),
            _ => None,
        }
    }
}

/// The fate of a batch with an invalid record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValidationAction {
    Reject,
    /// The batch is stored, and its invalid records are counted.
    Count,
}

/// The validation of a topic that checks its keys, its values, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SchemaValidation {
    /// `None` if keys are not checked.
    pub key: Option<SubjectStrategy>,
    /// `None` if values are not checked.
    pub value: Option<SubjectStrategy>,
    pub action: ValidationAction,
}

impl SchemaValidation {
    /// Reads the topic's own settings. `None` if the topic checks nothing.
    pub fn of(own: &BTreeMap<String, String>) -> Option<Self> {
        let text = |names: &[&str]| names.iter().find_map(|name| Some(own.get(*name)?.trim()));
        let says = |names: &[&str], word: &str| {
            text(names).is_some_and(|text| text.eq_ignore_ascii_case(word))
        };
        let strategy =
            |names: &[&str]| text(names).and_then(SubjectStrategy::parse).unwrap_or_default();
        let key = says(&KEY_VALIDATION, "true").then(|| strategy(&KEY_STRATEGY));
        let value = says(&VALUE_VALIDATION, "true").then(|| strategy(&VALUE_STRATEGY));
        let counts = says(&[VALIDATION_ACTION], "count");
        let action = if counts { ValidationAction::Count } else { ValidationAction::Reject };
        key.or(value).map(|_| Self { key, value, action })
    }
}

#[cfg(test)]
mod tests {
    use super::SubjectStrategy::{RecordName, TopicName, TopicRecordName};
    use super::*;
    use crate::config::{TopicConfig, TopicOverrides};

    fn read(settings: &str) -> Result<Option<SchemaValidation>, String> {
        let entries = settings.split_whitespace().map(|it| it.split_once('=').unwrap());
        let own = TopicOverrides::from_entries(entries).map_err(|error| error.to_string())?;
        Ok(TopicConfig::resolve(&TopicOverrides::new(), &own).validation)
    }

    #[test]
    fn both_vendors_names_switch_validation_on() {
        let check = |settings: &str, key, value| {
            let expected = SchemaValidation { key, value, action: ValidationAction::Reject };
            assert_eq!(read(settings), Ok(Some(expected)), "{settings}");
        };
        check("confluent.value.schema.validation=TRUE", None, Some(TopicName));
        check("redpanda.key.schema.id.validation=true", Some(TopicName), None);
        check(
            "confluent.key.schema.validation=true redpanda.value.schema.id.validation=true \
             redpanda.key.subject.name.strategy=RecordNameStrategy \
             confluent.value.subject.name.strategy=\
             io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
            Some(RecordName),
            Some(TopicRecordName),
        );
    }

    #[test]
    fn confluents_name_counts_first() {
        let both =
            "confluent.value.schema.validation=false redpanda.value.schema.id.validation=true";
        assert_eq!(read(both), Ok(None));
    }

    #[test]
    fn action_alone_validates_nothing() {
        assert_eq!(read("schema.validation.action=count"), Ok(None));
        let counting = read("schema.validation.action=count confluent.key.schema.validation=true");
        assert_eq!(counting.unwrap().unwrap().action, ValidationAction::Count);
    }

    #[test]
    fn wrong_words_are_refused_with_the_right_words() {
        assert!(read("schema.validation.action=drop").unwrap_err().contains("reject or count"));
        let refused = read("confluent.key.subject.name.strategy=com.example.Own").unwrap_err();
        assert!(refused.contains("TopicRecordNameStrategy"), "{refused}");
    }
}
