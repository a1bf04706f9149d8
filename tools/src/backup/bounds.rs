//! The start and the end of many logs, requested together before their copies begin.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Duration;

use thalweg_client::{Admin, Offset, TopicName};
use thalweg_operations::clock::Started;
use thalweg_protocol::TopicPartition;

/// A copy that begins later asks again, so that it includes the records that have arrived since.
const AGE_MAX: Duration = Duration::from_secs(5);

pub(super) struct LogBounds {
    requested: Started,
    logs: HashMap<TopicPartition, Range<Offset>>,
}

impl LogBounds {
    pub(super) async fn fetch(admin: &Admin, topics: &[TopicName]) -> Self {
        let requested = Started::now();
        let logs = if topics.is_empty() { HashMap::new() } else { admin.log_bounds(topics).await };
        Self { requested, logs }
    }

    /// From the log start to the high watermark. `None` if they are unknown, or too old.
    pub(super) fn of(&self, topic_partition: TopicPartition) -> Option<Range<i64>> {
        let log = self.logs.get(&topic_partition).filter(|_| self.requested.elapsed() < AGE_MAX)?;
        Some(log.start.get()..log.end.get())
    }
}
