//! The options that select what is copied. A `Choice` has the options of one command. A `Scope`
//! combines them with the stored choices of the *continuous* copiers, which run until they are
//! stopped.
//!
//! A continuous copier follows only its own options, and stores them. No other command replaces a
//! setting of a stored `--config` with the source's value. The stored rates add up; a batch that is
//! larger than five seconds' worth exceeds the rate.
//!
//! A choice outlasts its copier. A copier that starts with more or with fewer of the same topics
//! replaces that choice.

use std::collections::BTreeMap;

use regex::Regex;
use serde::{Deserialize, Serialize};
use thalweg_operations::migration::{MigrationState, StateEntry, StateEntryChange};
use thalweg_operations::values;
use thalweg_protocol::native::SCHEMAS_TOPIC;

/// Topics that begin like this usually belong to the source's own machinery.
const RESERVED_PREFIXES: [&str; 3] = ["__", "_confluent", "_redpanda"];

/// Reserved names that begin like this are known to have no records of applications.
const VENDOR_PREFIXES: [&str; 14] = [
    "__amazon_msk_canary",
    "__consumer_timestamps",
    "__CruiseControl",
    "__KafkaCruiseControl",
    "__redpanda",
    "__strimzi",
    "_confluent-command",
    "_confluent-controlcenter",
    "_confluent-license",
    "_confluent-metrics",
    "_confluent-monitoring",
    "_confluent-telemetry",
    "_confluent_balancer",
    "_redpanda",
];

/// All characters that the name of a topic may have.
const NAME_CHARACTERS: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

/// A regular expression that must match the whole name of a topic.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct NamePattern {
    text: String,
    whole: Regex,
}

impl NamePattern {
    pub fn parse(text: &str) -> Result<Self, String> {
        let whole = Regex::new(text).and_then(|_| Regex::new(&format!("^(?:{text})$")));
        whole.map(|whole| Self { text: text.to_owned(), whole }).map_err(|error| {
            format!("expected a regular expression such as orders or 'shop-.*': {error}")
        })
    }

    pub(crate) fn any_matches(patterns: &[Self], name: &str) -> bool {
        patterns.iter().any(|pattern| pattern.whole.is_match(name))
    }

    /// Whether the pattern leaves out no topic, as far as samples of names can tell.
    pub(crate) fn matches_all_names(&self) -> bool {
        let mut samples = NAME_CHARACTERS.split_inclusive(|_: char| true).chain([NAME_CHARACTERS]);
        samples.all(|name| self.whole.is_match(name))
    }

    /// Whether the pattern is a bare `.*` or `.+`.
    fn is_wildcard(&self) -> bool {
        matches!(self.text.trim_start_matches('^').trim_end_matches('$'), ".*" | ".+")
    }
}

impl From<NamePattern> for String {
    fn from(pattern: NamePattern) -> Self {
        pattern.text
    }
}

impl TryFrom<String> for NamePattern {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

pub(crate) fn is_vendor_topic(name: &str) -> bool {
    VENDOR_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// The effect of the options on a topic. If several choices differ, the greatest variant counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TopicChoice {
    /// No `--topic` matches.
    Unnamed,
    Excluded,
    /// Only its prefix leaves the topic out.
    Reserved,
    Selected,
}

/// The options of one command. Those of a continuous copier are stored in the target.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Choice {
    /// Without a pattern, all topics.
    pub topics: Vec<NamePattern>,
    pub excluded: Vec<NamePattern>,
    /// Settings of new mirrors, which are not taken from the source.
    pub settings: Vec<(String, String)>,
    /// The groups whose offsets may differ.
    pub excluded_groups: Vec<String>,
    pub skips_acls: bool,
    pub skips_quotas: bool,
    pub skips_groups: bool,
    /// The most bytes per second to fetch.
    pub rate: Option<u64>,
}

impl StateEntry for Choice {
    const KIND: &'static str = "choice";
}

impl Choice {
    /// Only an exclusion leaves out the schemas, because the records of any topic may need them.
    fn selection(&self, name: &str) -> TopicChoice {
        let mut naming =
            self.topics.iter().filter(|pattern| pattern.whole.is_match(name)).peekable();
        let is_named = self.topics.is_empty() || name == SCHEMAS_TOPIC || naming.peek().is_some();
        let is_reserved = RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        if NamePattern::any_matches(&self.excluded, name) {
            TopicChoice::Excluded
        } else if !is_named {
            TopicChoice::Unnamed
        } else if is_reserved && naming.all(NamePattern::is_wildcard) {
            TopicChoice::Reserved
        } else {
            TopicChoice::Selected
        }
    }

    /// The options that select topics, as on a command line. They are the name of the stored entry.
    pub(crate) fn name(&self) -> String {
        self.topic_options().join(" ")
    }

    fn topic_options(&self) -> Vec<String> {
        let named = self.topics.iter().map(|pattern| option("topic", &pattern.text));
        named.chain(self.excluded.iter().map(|pattern| option("exclude", &pattern.text))).collect()
    }

    /// All options, as on a command line.
    fn command_line(&self) -> String {
        let mut options = self.topic_options();
        let settings = self.settings.iter().map(|(key, value)| format!("{key}={value}"));
        options.extend(settings.map(|setting| option("config", &setting)));
        options.extend(self.excluded_groups.iter().map(|group| option("exclude-group", group)));
        let skips = [
            (self.skips_acls, "acls"),
            (self.skips_quotas, "quotas"),
            (self.skips_groups, "groups"),
        ];
        options.extend(skips.iter().filter(|skip| skip.0).map(|skip| option("skip", skip.1)));
        options.extend(self.rate.map(|rate| option("rate", &rate.to_string())));
        if options.is_empty() { "all topics".to_owned() } else { options.join(" ") }
    }

    /// Whether both choices select a common topic, and one selection contains the other.
    fn replaces<'a>(&self, earlier: &Self, topics: impl Iterator<Item = &'a String>) -> bool {
        let selects = |choice: &Self, name| choice.selection(name) == TopicChoice::Selected;
        let topics = topics.filter(|name| *name != SCHEMAS_TOPIC);
        let pairs: Vec<_> =
            topics.map(|name| (selects(self, name), selects(earlier, name))).collect();
        let each_has_own_topics = pairs.contains(&(true, false)) && pairs.contains(&(false, true));
        pairs.contains(&(true, true)) && !each_has_own_topics
    }

    /// The changes at the start of a continuous copier. A copier that still runs stores its choice
    /// again.
    pub(crate) fn at_start<T>(
        &self,
        state: &MigrationState,
        source: &str,
        topics: &BTreeMap<String, T>,
    ) -> Vec<StateEntryChange> {
        let own_name = self.name();
        let mut changes = vec![StateEntryChange::set(source, &own_name, self)];
        for (name, earlier) in state.of_source::<Self>(source) {
            if name != own_name && self.replaces(&earlier, topics.keys()) {
                changes.push(StateEntryChange::remove::<Self>(source, &name));
            }
        }
        changes
    }
}

fn option(name: &str, value: &str) -> String {
    format!("--{name} {}", values::shell_word(value))
}

/// The things to copy, or to verify.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    pub(crate) own: Choice,
    /// The choices of the continuous copiers.
    pub(crate) stored: Vec<Choice>,
    /// The topics of a promotion, which count whatever the choices say.
    pub(crate) promoting: Vec<String>,
}

impl Scope {
    /// The scope of a command that follows only its own options.
    pub const fn only(own: Choice) -> Self {
        Self { own, stored: Vec::new(), promoting: Vec::new() }
    }

    /// Unless `own` selects topics, the continuous copiers' choices do. Their settings apply in any
    /// case.
    pub fn with_copiers(own: Choice, state: &MigrationState, source: &str) -> Self {
        Self { own, stored: state.of_source(source).into_values().collect(), promoting: Vec::new() }
    }

    pub(crate) fn follows_copiers(&self) -> bool {
        self.own.topics.is_empty() && self.own.excluded.is_empty() && !self.stored.is_empty()
    }

    /// The sentence that names the copiers' choices, if they apply.
    pub fn note(&self) -> Option<String> {
        let choices: Vec<_> = self.stored.iter().map(Choice::command_line).collect();
        self.follows_copiers()
            .then(|| format!("using the copiers' choices: {}", choices.join("; ")))
    }

    fn choices(&self) -> &[Choice] {
        if self.follows_copiers() { &self.stored } else { std::slice::from_ref(&self.own) }
    }

    pub(crate) fn selection(&self, topic: &str) -> TopicChoice {
        let selections = self.choices().iter().map(|choice| choice.selection(topic));
        selections.max().unwrap_or(TopicChoice::Excluded)
    }

    /// The settings that a topic does not take from the source. Of two values, the later counts.
    pub(crate) fn settings(&self, topic: &str) -> Vec<(String, String)> {
        let stored =
            self.stored.iter().filter(|choice| choice.selection(topic) > TopicChoice::Excluded);
        stored.chain([&self.own]).flat_map(|choice| choice.settings.clone()).collect()
    }

    pub(crate) fn excludes_group(&self, group: &str) -> bool {
        let mut excluded = self.stored.iter().chain([&self.own]).flat_map(|it| &it.excluded_groups);
        excluded.any(|name| name == group)
    }

    fn skips(&self, skips: fn(&Choice) -> bool) -> bool {
        skips(&self.own) || self.choices().iter().all(skips)
    }

    pub(crate) fn skips_acls(&self) -> bool {
        self.skips(|choice| choice.skips_acls)
    }

    pub(crate) fn skips_quotas(&self) -> bool {
        self.skips(|choice| choice.skips_quotas)
    }

    pub(crate) fn skips_groups(&self) -> bool {
        self.skips(|choice| choice.skips_groups)
    }

    /// The most bytes per second to fetch.
    pub(crate) fn rate(&self) -> Option<u64> {
        let rates = self.choices().iter().filter_map(|choice| choice.rate);
        self.own.rate.or(rates.reduce(u64::saturating_add))
    }

    /// A warning for each own pattern that selects none of the source's `topics`.
    pub(crate) fn unmatched<T>(&self, topics: &BTreeMap<String, T>) -> Vec<String> {
        let is_unmatched =
            |pattern: &&NamePattern| !topics.keys().any(|name| pattern.whole.is_match(name));
        let warning = |pattern: &NamePattern| {
            format!(
                "--topic {} matches no topic of the source so far; a pattern must match the whole \
                 name, as 'shop-.*' does",
                values::shell_word(&pattern.text)
            )
        };
        self.own.topics.iter().filter(is_unmatched).map(warning).collect()
    }
}

#[derive(Clone, Debug)]
pub struct CopyOptions {
    pub scope: Scope,
    /// Whether the copier runs until it is stopped, and so stores its choice.
    pub is_continuous: bool,
    /// Whether ACLs and quotas keep following the source.
    pub follows_access: bool,
    /// A tiered partition never pauses while fewer bytes wait for their upload.
    pub unsaved_bytes_min: u64,
    /// The codes that the user has accepted.
    pub accepted: Vec<&'static str>,
}

impl Default for CopyOptions {
    fn default() -> Self {
        Self {
            scope: Scope::default(),
            is_continuous: false,
            follows_access: false,
            unsaved_bytes_min: 256 * 1024 * 1024,
            accepted: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 5] = ["orders", "orders-old", "users", "_schemas", "_confluent-ksql"];

    fn choice(topics: &[&str], excluded: &[&str]) -> Choice {
        let parse =
            |all: &[&str]| all.iter().map(|text| NamePattern::parse(text).unwrap()).collect();
        Choice { topics: parse(topics), excluded: parse(excluded), ..Choice::default() }
    }

    fn selected(scope: &Scope) -> Vec<&'static str> {
        NAMES.into_iter().filter(|name| scope.selection(name) == TopicChoice::Selected).collect()
    }

    #[test]
    fn patterns_match_whole_names() {
        let selected = |topics, excluded| selected(&Scope::only(choice(topics, excluded)));
        assert_eq!(selected(&[], &[]), ["orders", "orders-old", "users", "_schemas"]);
        assert_eq!(selected(&["orders"], &[]), ["orders", "_schemas"]);
        assert_eq!(selected(&[".*"], &["users|.*-old", "_schemas"]), ["orders"]);
        assert_eq!(selected(&[".*ksql"], &[]), ["_schemas", "_confluent-ksql"]);
        assert!(NamePattern::parse("a)|(b").is_err());
    }

    #[test]
    fn command_without_patterns_takes_the_union() {
        let settings = vec![("retention.ms".to_owned(), "-1".to_owned())];
        let first = Choice { settings: settings.clone(), ..choice(&["orders"], &[]) };
        let second = Choice { skips_groups: true, rate: Some(5), ..choice(&["users"], &[]) };
        let mut scope = Scope { stored: vec![first, second], ..Scope::default() };
        assert_eq!(selected(&scope), ["orders", "users", "_schemas"]);
        assert_eq!(scope.settings("users"), []);
        assert_eq!(scope.rate(), Some(5));
        assert!(!scope.skips_groups());
        scope.own = choice(&["orders.*"], &[]);
        assert_eq!(selected(&scope), ["orders", "orders-old", "_schemas"]);
        assert_eq!(scope.settings("orders"), settings);
    }

    #[test]
    fn wider_or_narrower_choice_replaces_the_earlier_choice() {
        let names = NAMES.map(str::to_owned);
        let replaces = |new: Choice, earlier: Choice| new.replaces(&earlier, names.iter());
        assert!(replaces(choice(&[], &["users"]), choice(&[], &[])));
        assert!(replaces(choice(&[], &[]), choice(&["users"], &[])));
        assert!(!replaces(choice(&["orders"], &[]), choice(&["users"], &[])));
        assert!(!replaces(choice(&["orders|users"], &[]), choice(&["orders.*"], &[])));
    }

    #[test]
    fn stored_form_is_pinned() {
        let text = r#"{"topics":["a.*"],"excluded":["ab"],"settings":[["k","v"]],"excluded_groups":["g"],"skips_acls":true,"skips_quotas":false,"skips_groups":false,"rate":9}"#;
        let choice: Choice = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::to_string(&choice).unwrap(), text);
        assert_eq!(choice.name(), "--topic 'a.*' --exclude ab");
    }
}
