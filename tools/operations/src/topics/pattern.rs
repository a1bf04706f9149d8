//! Chooses topics by name, or by a regular expression.

use std::fmt;
use std::str::FromStr;

use regex::Regex;
use thalweg_client::{Admin, ErrorCode};
use thalweg_protocol::mirror::MIGRATION_TOPIC;
use thalweg_protocol::native::SCHEMAS_TOPIC;

use crate::{Failure, FailureKind};

/// A regular expression for the whole name of a topic.
#[derive(Clone, Debug)]
pub struct TopicRegex {
    text: String,
    whole_name: Regex,
}

/// One topic, or all that match a pattern.
#[derive(Clone, Debug)]
pub enum ChosenTopics {
    Named(String),
    Matching { pattern: TopicRegex, excluded: Vec<TopicRegex> },
}

impl ChosenTopics {
    /// The sorted names; at least one. A pattern selects only topics that this user may see, and
    /// none of the cluster's own.
    pub async fn names(&self, admin: &Admin) -> Result<Vec<String>, Failure> {
        let pattern = match self {
            Self::Named(name) => return Ok(vec![name.clone()]),
            Self::Matching { pattern, .. } => pattern,
        };
        let listed = admin.list_topics().await?.into_iter().filter(|topic| !topic.internal);
        let mut names: Vec<_> = listed.map(|topic| topic.name).collect();
        names
            .retain(|name| self.contains(name) && name != SCHEMAS_TOPIC && name != MIGRATION_TOPIC);
        names.sort();
        if names.is_empty() {
            let text = format!("the pattern {pattern} selects no topic");
            return Err(Failure::new(FailureKind::Refused(ErrorCode::UnknownTopic), text)
                .with_hint("it must match a whole name; `thalweg topic list` shows the names"));
        }
        Ok(names)
    }

    pub(crate) fn contains(&self, topic: &str) -> bool {
        match self {
            Self::Named(name) => name == topic,
            Self::Matching { pattern, excluded } => {
                pattern.matches(topic) && !excluded.iter().any(|it| it.matches(topic))
            }
        }
    }
}

impl TopicRegex {
    pub fn matches(&self, topic: &str) -> bool {
        self.whole_name.is_match(topic)
    }
}

impl FromStr for TopicRegex {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // On its own, too: `a)|(b` would otherwise escape from the anchors.
        let whole_name = Regex::new(text).and_then(|_| Regex::new(&format!("^(?:{text})$")));
        let explain =
            |error| format!("expected a regular expression, such as 'shop\\..*': {error}");
        Ok(Self { text: text.to_owned(), whole_name: whole_name.map_err(explain)? })
    }
}

impl fmt::Display for TopicRegex {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_matches_whole_names() {
        let pattern: TopicRegex = "orders|shop\\..*".parse().unwrap();
        assert!(pattern.matches("orders") && pattern.matches("shop.carts"));
        assert!(!pattern.matches("orders.dead") && !pattern.matches("old-shop.carts"));
        assert!("a)|(b".parse::<TopicRegex>().is_err());
    }
}
