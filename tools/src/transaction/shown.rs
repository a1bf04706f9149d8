//! A transactional id as the commands print it.

use std::time::Duration;

use serde::Serialize;
use thalweg_client::{DescribedTransaction, TimestampMs};

use crate::values;

#[derive(Debug, Serialize)]
pub(super) struct ShownTransaction {
    pub(super) transactional_id: String,
    pub(super) state: &'static str,
    pub(super) producer: i64,
    pub(super) producer_epoch: i16,
    pub(super) timeout_ms: u32,
    /// `None` if no transaction is open or ending.
    pub(super) started_at: Option<i64>,
    pub(super) age_ms: Option<u64>,
    pub(super) partitions: Vec<ShownPartition>,
}

#[derive(Debug, Serialize)]
pub(super) struct ShownPartition {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// Only `describe` asks the leaders.
    #[serde(flatten)]
    pub(super) ends: Option<Ends>,
}

/// How far a partition can be read; `None` if its leader does not answer.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Ends {
    pub(super) last_stable_offset: Option<i64>,
    pub(super) high_watermark: Option<i64>,
}

impl ShownTransaction {
    pub(super) fn new(described: DescribedTransaction, now: TimestampMs) -> Self {
        let mut partitions = Vec::new();
        for topic in &described.topics {
            partitions.extend(topic.partitions.iter().map(|partition| ShownPartition {
                topic: topic.name.clone(),
                partition: partition.get(),
                ends: None,
            }));
        }
        partitions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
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
    pub(super) fn id(&self) -> String {
        values::printable(&self.transactional_id)
    }

    pub(super) fn age(&self) -> String {
        self.age_ms.map_or_else(|| "-".to_owned(), |ms| values::age(Duration::from_millis(ms)))
    }

    pub(super) fn timeout(&self) -> String {
        values::age(Duration::from_millis(self.timeout_ms.into()))
    }

    pub(super) fn partition_names(&self) -> String {
        if self.partitions.is_empty() {
            return "-".to_owned();
        }
        values::partitions(self.partitions.iter().map(|it| (it.topic.as_str(), it.partition)))
    }
}
