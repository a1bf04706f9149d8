//! Frees space on full disks: applies retention inside segments, and removes deleted records that
//! share a segment with others. Does not wait for the interval of retention.
//!
//! On a disk with space, it removes such records only from the partitions that retention names.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::TopicPartition;
use thalweg_runtime::Clock;
use thalweg_storage::{LogDir, Reclaiming};

use crate::driver::partition::Partition;
use crate::driver::table::PartitionTable;
use crate::error::PartitionError;

/// After this time a round leaves the rest of its work to the next round, because checkpoints wait.
const ROUND_MAX: Duration = Duration::from_secs(1);

/// A pass over the partitions of a full disk. Retention comes first, because it copies nothing.
#[derive(Debug, Default)]
pub(crate) struct Emptying {
    /// Partitions whose retention is due.
    due: Vec<Arc<Partition>>,
    /// Partitions whose oldest segment has deleted records, by the share of these records.
    candidates: BTreeMap<(u64, TopicPartition), Arc<Partition>>,
    /// Partitions that have begun to split the deleted records off a segment. They continue even if
    /// there is space again.
    begun: BTreeMap<TopicPartition, Arc<Partition>>,
}

impl Emptying {
    /// Works for up to `ROUND_MAX`. Begins a new pass if the disk is full and the last pass has
    /// ended.
    pub(crate) fn round(&mut self, table: &PartitionTable, dir: &LogDir, clock: &dyn Clock) {
        if dir.is_full() && self.due.is_empty() && self.candidates.is_empty() {
            self.due = table.held_by(dir.directory_id());
        }
        let began = clock.now();
        let mut waiting = BTreeMap::new();
        while clock.now().since(began) < ROUND_MAX {
            if let Some(partition) = self.due.pop() {
                self.retain(partition, clock);
            } else if let Some((topic_partition, partition)) = self.begun.pop_first() {
                match partition.reclaim() {
                    Ok(Reclaiming::Done) => {}
                    Ok(Reclaiming::Continues) => {
                        drop(self.begun.insert(topic_partition, partition));
                    }
                    Ok(Reclaiming::Waits) => drop(waiting.insert(topic_partition, partition)),
                    Err(error) => report(&partition, &error),
                }
            } else if let Some(((_, topic_partition), partition)) = self.candidates.pop_last() {
                partition.dir().check_space();
                if partition.dir().is_full() {
                    self.begun.insert(topic_partition, partition);
                }
            } else {
                break;
            }
        }
        self.begun.append(&mut waiting);
    }

    /// Has the next rounds free the deleted records of this partition.
    pub(crate) fn begin(&mut self, partition: Arc<Partition>) {
        self.begun.insert(partition.topic_partition(), partition);
    }

    fn retain(&mut self, partition: Arc<Partition>, clock: &dyn Clock) {
        retain_exactly(&partition, clock);
        if let Some(share) = partition.deleted_share() {
            self.candidates.insert((share, partition.topic_partition()), partition);
        }
    }
}

pub(super) fn retain_exactly(partition: &Arc<Partition>, clock: &dyn Clock) {
    if let Err(error) = partition.retain_exactly(clock) {
        report(partition, &error);
    }
}

/// Each pass tries again, and a directory logs its own changes of state, so do not warn each time.
fn report(partition: &Partition, error: &PartitionError) {
    tracing::debug!(%partition, %error, "cannot free space yet");
}
