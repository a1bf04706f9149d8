//! The logs of a directory that may need a repair, so that nothing has to ask all logs.

use std::collections::BTreeSet;
use std::sync::Mutex;

use thalweg_protocol::TopicPartition;
use thalweg_safeguards::MutexExt;

/// The logs that have had damage or another fault since they were opened. A log stays listed after
/// its repair, so damage that is found at the same moment cannot be missed.
#[derive(Debug, Default)]
pub struct FaultyLogs(Mutex<BTreeSet<TopicPartition>>);

impl FaultyLogs {
    pub fn insert(&self, partition: TopicPartition) {
        self.0.locked().insert(partition);
    }

    /// Call this when the log is deleted.
    pub fn remove(&self, partition: TopicPartition) {
        self.0.locked().remove(&partition);
    }

    pub fn all(&self) -> BTreeSet<TopicPartition> {
        self.0.locked().clone()
    }
}
