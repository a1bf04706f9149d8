//! The topics that a broker creates at its start, in the notation of the variable
//! `KAFKA_CREATE_TOPICS`.

use std::fmt;

use thalweg_protocol::TopicName;

use super::setting::{Raw, Value};

/// The values of `cleanup.policy`, of which a topic may have both.
pub(crate) const POLICIES: [&str; 2] = ["compact", "delete"];

/// A topic of the setting `create_topics`: `NAME:PARTITIONS[:REPLICAS[:CLEANUP_POLICY]]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedTopic {
    pub name: TopicName,
    pub partitions: i32,
    /// `None` stands for the default.
    pub replication_factor: Option<i16>,
    pub cleanup_policy: Option<String>,
}

impl WantedTopic {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(':');
        let name = TopicName::new(parts.next()?).ok()?;
        let partitions = parts.next()?.parse().ok().filter(|count| *count > 0)?;
        let mut optional = || parts.next().filter(|part| !part.is_empty());
        let replication_factor = match optional() {
            Some(factor) => Some(factor.parse().ok().filter(|factor| *factor > 0)?),
            None => None,
        };
        let cleanup_policy = optional().map(str::to_owned);
        let is_known = cleanup_policy.as_deref().is_none_or(|policy| POLICIES.contains(&policy));
        let topic = Self { name, partitions, replication_factor, cleanup_policy };
        (is_known && parts.next().is_none()).then_some(topic)
    }
}

impl fmt::Display for WantedTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let factor = self.replication_factor.map_or_default(|it| it.to_string());
        let policy = self.cleanup_policy.as_deref().unwrap_or_default();
        let text = format!("{}:{}:{factor}:{policy}", self.name, self.partitions);
        f.write_str(text.trim_end_matches(':'))
    }
}

/// Accepts all usual values of `KAFKA_CREATE_TOPICS_SEPARATOR` at once, because no topic contains
/// them.
impl Value for Vec<WantedTopic> {
    fn read(raw: &Raw) -> Option<Self> {
        let is_separator = |char: char| char.is_whitespace() || ",;|".contains(char);
        let mut topics = Self::new();
        for item in raw.list()? {
            for word in item.text()?.split(is_separator).filter(|word| !word.is_empty()) {
                if POLICIES.contains(&word) {
                    // The comma in `compact,delete` separates no topics.
                    topics.last_mut()?.cleanup_policy.as_mut()?.extend([",", word]);
                } else {
                    topics.push(WantedTopic::parse(word)?);
                }
            }
        }
        Some(topics)
    }

    fn format_value(&self) -> String {
        format!("{:?}", self.iter().map(ToString::to_string).collect::<Vec<_>>())
    }
}
