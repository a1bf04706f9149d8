//! The effects of a change on a topic, and the list of losses to which a user consents.
//!
//! The figures in a loss change with each record. So the consent is tied to the topics and to the
//! rules by which they lose records, not to the sentences.

use std::hash::Hash;

use thalweg_client::DescribedTopic;

use super::count::RecordCount;
use crate::preview::{Fingerprint, Preview};

/// The end of a sentence about a topic.
pub(super) struct TopicEffect {
    /// Such as `keeps records for only 2h`.
    pub(super) rule: String,
    /// The amount that the rule deletes now.
    pub(super) figures: Option<String>,
}

impl TopicEffect {
    pub(super) fn of(rule: impl Into<String>) -> Self {
        Self { rule: rule.into(), figures: None }
    }

    pub(super) fn with_figures(rule: impl Into<String>, figures: String) -> Self {
        Self { rule: rule.into(), figures: Some(figures) }
    }
}

/// The [losses](super::losses) by one change.
#[derive(Clone, Debug, Default)]
pub struct Losses {
    pub sentences: Vec<String>,
    facts: Vec<Fingerprint>,
}

impl Losses {
    pub const fn is_empty(&self) -> bool {
        self.sentences.is_empty()
    }

    /// Ties the consent to this topic with its present partitions, even if it loses nothing.
    pub(super) fn concern(&mut self, topic: &DescribedTopic) {
        self.facts.push(Fingerprint::of(&(topic.id, topic.partitions.len())));
    }

    /// `facts` are the parts of the sentence that do not change by themselves.
    pub(super) fn add(&mut self, facts: &impl Hash, sentence: String) {
        self.facts.push(Fingerprint::of(facts));
        self.sentences.push(sentence);
    }

    /// A topic without records loses nothing.
    pub(super) fn add_effects(&mut self, topic: &DescribedTopic, effects: Vec<TopicEffect>) {
        let records = RecordCount::of(topic);
        if records.is_zero() {
            return;
        }
        for TopicEffect { rule, figures } in effects {
            let figures = figures.map_or_default(|figures| format!(": {figures}"));
            let sentence = format!("Topic {}, with {records}, {rule}{figures}.", topic.name);
            self.add(&(topic.id, rule), sentence);
        }
    }
}

impl Preview for Losses {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&self.facts)
    }
}
