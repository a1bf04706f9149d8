//! The names of objects and their folders in a store.

use std::fmt;

use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};

/// The folder of the catalogs.
pub const CATALOG_FOLDER: &str = "catalog";

/// The folder of the copies of the schema registry.
pub const SCHEMAS_FOLDER: &str = "schemas";

/// The folder of a partition's objects.
pub fn partition_folder(partition: TopicPartition) -> String {
    format!("{}/{}", partition.topic, partition.partition)
}

/// The name of an object. Names sort by their first offset, also as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectName {
    /// The first batch may begin below this offset.
    pub first: Offset,
    pub end: Offset,
    /// The epoch of the leader that built the object.
    pub epoch: LeaderEpoch,
    /// Keeps a late upload from replacing another object.
    pub random: u64,
}

impl ObjectName {
    /// `None` for a name that no broker has written.
    pub fn parse(name: &str) -> Option<Self> {
        let mut parts = name.split('-');
        let parsed = Self {
            first: Offset::new(parts.next()?.parse().ok()?),
            end: Offset::new(parts.next()?.parse().ok()?),
            epoch: LeaderEpoch::new(parts.next()?.parse().ok()?),
            random: parts.next()?.parse().ok()?,
        };
        (parsed.first < parsed.end && parsed.to_string() == name).then_some(parsed)
    }

    /// The name with its folder.
    pub fn key(&self, partition: TopicPartition) -> String {
        format!("{}/{self}", partition_folder(partition))
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = self.first.get();
        let end = self.end.get();
        let epoch = self.epoch.get();
        write!(f, "{first:020}-{end:020}-{epoch:020}-{:020}", self.random)
    }
}
