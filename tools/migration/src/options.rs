//! The choices of the user about what is copied.

use std::collections::BTreeMap;

use regex::Regex;
use thalweg_operations::values;
use thalweg_protocol::native::SCHEMAS_TOPIC;

/// Topics that begin like this belong to the source's own machinery.
const INTERNAL_PREFIXES: [&str; 3] = ["__", "_confluent", "_redpanda"];

/// A regular expression that must match the whole name of a topic.
#[derive(Clone, Debug)]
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
}

/// The things to copy, or to verify.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    /// Without a pattern, all topics.
    pub topics: Vec<NamePattern>,
    pub excluded: Vec<NamePattern>,
    /// Settings of new mirrors, which are not taken from the source.
    pub settings: Vec<(String, String)>,
    pub skips_acls: bool,
    pub skips_quotas: bool,
    pub skips_groups: bool,
}

impl Scope {
    /// Only an exclusion leaves out the schemas, because the records of any topic may need them.
    pub(crate) fn has_topic(&self, name: &str) -> bool {
        let matches = |patterns: &[NamePattern]| patterns.iter().any(|it| it.whole.is_match(name));
        let is_named = self.topics.is_empty() || name == SCHEMAS_TOPIC || matches(&self.topics);
        let is_internal = INTERNAL_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
        is_named && !is_internal && !matches(&self.excluded)
    }

    /// A warning for each pattern that selects none of the source's `topics`.
    pub(crate) fn unmatched<T>(&self, topics: &BTreeMap<String, T>) -> Vec<String> {
        let is_unmatched = |it: &&NamePattern| !topics.keys().any(|name| it.whole.is_match(name));
        let warning = |it: &NamePattern| {
            format!(
                "--topic {} matches no topic of the source so far; a pattern must match the whole \
                 name, as 'shop-.*' does",
                values::shell_word(&it.text)
            )
        };
        self.topics.iter().filter(is_unmatched).map(warning).collect()
    }
}

#[derive(Clone, Debug)]
pub struct CopyOptions {
    pub scope: Scope,
    /// Whether ACLs and quotas keep following the source.
    pub follows_access: bool,
    /// The most bytes per second to fetch.
    pub rate: Option<u64>,
    /// A tiered partition never pauses while fewer bytes wait for their upload.
    pub unsaved_bytes_min: u64,
}

impl Default for CopyOptions {
    fn default() -> Self {
        let unsaved_bytes_min = 256 * 1024 * 1024;
        Self { scope: Scope::default(), follows_access: false, rate: None, unsaved_bytes_min }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(topics: &[&str], excluded: &[&str]) -> Vec<&'static str> {
        let parse = |all: &[&str]| all.iter().map(|it| NamePattern::parse(it).unwrap()).collect();
        let scope = Scope { topics: parse(topics), excluded: parse(excluded), ..Scope::default() };
        let names =
            ["orders", "orders-old", "_schemas", "__consumer_offsets", "_confluent-metrics"];
        names.into_iter().filter(|name| scope.has_topic(name)).collect()
    }

    #[test]
    fn patterns_match_whole_names() {
        assert_eq!(selected(&[], &[]), ["orders", "orders-old", "_schemas"]);
        assert_eq!(selected(&["orders"], &[]), ["orders", "_schemas"]);
        assert_eq!(selected(&[".*"], &["x|.*-old", "_schemas"]), ["orders"]);
        assert!(NamePattern::parse("a)|(b").is_err());
    }
}
