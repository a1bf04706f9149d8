//! Names partitions in a message, as far as the user may see their topics.

use std::collections::BTreeSet;
use std::fmt;

use thalweg_base::Problem;
use thalweg_protocol::PartitionIndex;

/// The number of partitions that a message names. It counts the others.
const NAMED_MAX: usize = 3;

/// A number of partitions, and the names of the first few.
#[derive(Default)]
pub(super) struct Partitions {
    count: usize,
    names: Vec<String>,
    topics: BTreeSet<String>,
}

impl Partitions {
    pub(super) fn add(&mut self, topic: &str, index: PartitionIndex) {
        self.count += 1;
        if self.names.len() < NAMED_MAX {
            self.names.push(format!("{topic}:{index}"));
        }
        if self.topics.len() < Problem::TOPICS_MAX && !self.topics.contains(topic) {
            self.topics.insert(topic.to_owned());
        }
    }

    pub(super) const fn add_unnamed(&mut self, count: usize) {
        self.count += count;
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(super) fn into_topics(self) -> Vec<String> {
        self.topics.into_iter().collect()
    }
}

impl fmt::Display for Partitions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names.join(", "))?;
        match self.count - self.names.len() {
            0 => Ok(()),
            1 if self.names.is_empty() => f.write_str("1 partition that you may not see"),
            all if self.names.is_empty() => write!(f, "{all} partitions that you may not see"),
            more => write!(f, " and {more} more"),
        }
    }
}
