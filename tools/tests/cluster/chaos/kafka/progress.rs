//! The records, positions and restarts of the producer and the group so far.

use std::collections::{BTreeMap, BTreeSet};

use tokio::sync::watch;

pub const TOPIC: &str = "latest";
pub const GROUP: &str = "latest";

/// A record at its place in the topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PlacedRecord {
    pub partition: i32,
    pub offset: i64,
    /// The record's value. No number is sent twice.
    pub number: u64,
}

impl PlacedRecord {
    pub fn new(partition: i32, offset: i64, value: Option<&[u8]>) -> Self {
        let number = str::from_utf8(value.unwrap()).unwrap().parse().unwrap();
        Self { partition, offset, number }
    }
}

#[derive(Default)]
pub struct KafkaProgress {
    /// The producer writes to this many partitions. The others are quiet.
    pub busy_partitions: i32,
    pub acknowledged: BTreeSet<PlacedRecord>,
    pub read: BTreeSet<PlacedRecord>,
    /// The group's latest position in each partition.
    pub positions: BTreeMap<i32, i64>,
    /// The offset of the group's first commit, which is in partition 0.
    pub first_commit: Option<i64>,
    pub restarts: u64,
    /// The producer stops, and no further partition becomes busy.
    pub is_ending: bool,
}

impl KafkaProgress {
    /// Whether the newest busy partition has an acknowledged record.
    pub fn has_written_everywhere(&self) -> bool {
        self.acknowledged.last().is_some_and(|last| last.partition + 1 == self.busy_partitions)
    }
}

pub type SharedProgress = watch::Sender<KafkaProgress>;
