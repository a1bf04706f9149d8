//! A transactional id for people and programs.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::TimestampMs;
use thalweg_client::admin::DescribedTransaction;

use crate::preview::{Fingerprint, Preview};
use crate::sorting::sort_by;
use crate::values;

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownTransaction {
    pub transactional_id: String,
    /// `open`, `committing`, `aborting`, `committed`, `aborted` or `empty`.
    pub state: &'static str,
    pub producer: i64,
    pub producer_epoch: i16,
    pub timeout_ms: u32,
    /// Null if no transaction is open or ending.
    pub started_at: Option<i64>,
    /// The time since `started_at`, by the clock of the machine that asks.
    pub age_ms: Option<u64>,
    pub partitions: Vec<TransactionPartition>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TransactionPartition {
    pub topic: String,
    pub partition: i32,
    /// Only `thalweg transaction describe` asks the leaders.
    #[serde(flatten)]
    pub ends: Option<ReadableEnds>,
}

/// How far a partition can be read; null if its leader does not answer.
#[derive(Clone, Copy, Debug, Default, Serialize, JsonSchema)]
pub struct ReadableEnds {
    /// Readers of committed records read below it. Only a description has this field and the high
    /// watermark; both are null if the leader does not answer.
    pub last_stable_offset: Option<i64>,
    pub high_watermark: Option<i64>,
}

/// An abort applies to one transaction, and not to the next one of the same producer.
impl Preview for ShownTransaction {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&(self.state, self.producer, self.producer_epoch, self.started_at))
    }
}

impl ShownTransaction {
    pub fn new(described: DescribedTransaction, now: TimestampMs) -> Self {
        let mut partitions = Vec::new();
        for topic in &described.topics {
            partitions.extend(topic.partitions.iter().map(|partition| TransactionPartition {
                topic: topic.name.clone(),
                partition: partition.get(),
                ends: None,
            }));
        }
        sort_by(&mut partitions, |a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        // The coordinator's clock may be ahead of this machine's.
        let age_ms = |start| u64::try_from(now.since(start)).unwrap_or(0);
        Self {
            transactional_id: described.transactional_id,
            state: described.state.name(),
            producer: described.producer.get(),
            producer_epoch: described.epoch.get(),
            timeout_ms: described.timeout_ms,
            started_at: described.start_time.map(TimestampMs::get),
            age_ms: described.start_time.map(age_ms),
            partitions,
        }
    }

    /// The id, safe for a terminal.
    pub fn id(&self) -> String {
        values::printable(&self.transactional_id)
    }

    pub fn age(&self) -> String {
        self.age_ms.map_or_else(|| "-".to_owned(), |ms| values::age(Duration::from_millis(ms)))
    }

    pub fn timeout(&self) -> String {
        values::age(Duration::from_millis(self.timeout_ms.into()))
    }

    pub fn partition_names(&self) -> String {
        if self.partitions.is_empty() {
            return "-".to_owned();
        }
        values::partitions(
            self.partitions.iter().map(|written| (written.topic.as_str(), written.partition)),
        )
    }
}
