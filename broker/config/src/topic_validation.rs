//! The settings with which a topic demands registered schemas, under Confluent's and Redpanda's
//! names. Either vendor's `true` switches a check on. Of two strategies, Confluent's counts.
//!
//! They have no default for all topics, which would break the topics of Connect and Streams.

use std::collections::BTreeMap;

pub(crate) const KEY_VALIDATION: [&str; 2] =
    ["confluent.key.schema.validation", "redpanda.key.schema.id.validation"];
pub(crate) const KEY_STRATEGY: [&str; 2] =
    ["confluent.key.subject.name.strategy", "redpanda.key.subject.name.strategy"];
pub(crate) const VALUE_VALIDATION: [&str; 2] =
    ["confluent.value.schema.validation", "redpanda.value.schema.id.validation"];
pub(crate) const VALUE_STRATEGY: [&str; 2] =
    ["confluent.value.subject.name.strategy", "redpanda.value.subject.name.strategy"];
pub(crate) const VALIDATION_ACTION: &str = "schema.validation.action";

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
    pub(crate) fn parse(text: &str) -> Option<Self> {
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
        let text = |name: &&str| own.get(*name).map(|text| text.trim());
        let says = |names: &[&str], word: &str| {
            names.iter().filter_map(text).any(|text| text.eq_ignore_ascii_case(word))
        };
        let strategy = |names: &[&str]| {
            names.iter().find_map(text).and_then(SubjectStrategy::parse).unwrap_or_default()
        };
        let key = says(&KEY_VALIDATION, "true").then(|| strategy(&KEY_STRATEGY));
        let value = says(&VALUE_VALIDATION, "true").then(|| strategy(&VALUE_STRATEGY));
        let counts = says(&[VALIDATION_ACTION], "count");
        let action = if counts { ValidationAction::Count } else { ValidationAction::Reject };
        key.or(value).map(|_| Self { key, value, action })
    }
}

/// The settings for validation that a topic keeps when `new` replaces all its `former` settings. A
/// tool may not know these settings, so their absence is no decision. Either vendor's name of a
/// setting replaces both names.
pub fn omitted_validation(
    former: &BTreeMap<String, String>,
    new: &BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let settings: [&[&str]; 5] =
        [&KEY_VALIDATION, &KEY_STRATEGY, &VALUE_VALIDATION, &VALUE_STRATEGY, &[VALIDATION_ACTION]];
    let is_omitted = |names: &&[&str]| names.iter().all(|name| !new.contains_key(*name));
    let names = settings.into_iter().filter(is_omitted).flatten();
    let entries = names.filter_map(|name| former.get_key_value(*name));
    let omitted: BTreeMap<_, _> =
        entries.map(|(key, value)| (key.clone(), value.clone())).collect();
    let mut merged = new.clone();
    merged.extend(omitted.clone());
    if SchemaValidation::of(&merged).is_some() { omitted } else { BTreeMap::new() }
}

/// Whether the records of the topic with these settings of its own may name the schemas of the
/// subject with this name, which has no context.
pub fn is_subject_of(subject: &str, topic: &str, own: &BTreeMap<String, String>) -> bool {
    let ending = subject.strip_prefix(topic).and_then(|rest| rest.strip_prefix('-'));
    let validation = SchemaValidation::of(own);
    let uses = |strategy| validation.is_some_and(|it| [it.key, it.value].contains(&Some(strategy)));
    matches!(ending, Some("key" | "value"))
        || (ending.is_some() && uses(SubjectStrategy::TopicRecordName))
        || uses(SubjectStrategy::RecordName)
}

#[cfg(test)]
mod tests {
    use super::SubjectStrategy::{RecordName, TopicName, TopicRecordName};
    use super::*;
    use crate::{TopicConfig, TopicOverrides};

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
    fn true_of_either_vendor_counts() {
        for both in [
            "confluent.value.schema.validation=false redpanda.value.schema.id.validation=true",
            "confluent.value.schema.validation=true redpanda.value.schema.id.validation=false",
        ] {
            assert_eq!(read(both).unwrap().unwrap().value, Some(TopicName), "{both}");
        }
    }

    #[test]
    fn strategy_decides_which_subjects_a_topic_has() {
        let subjects = |strategy: &str| {
            let own = [(VALUE_VALIDATION[0], "true"), (VALUE_STRATEGY[0], strategy)];
            let own = own.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            ["a-key", "a-value", "a-shop.Order", "ab-value"].map(|it| is_subject_of(it, "a", &own))
        };
        assert_eq!(subjects("TopicNameStrategy"), [true, true, false, false]);
        assert_eq!(subjects("TopicRecordNameStrategy"), [true, true, true, false]);
        assert_eq!(subjects("RecordNameStrategy"), [true; 4]);
        assert!(is_subject_of("a-value", "a", &BTreeMap::new()));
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
