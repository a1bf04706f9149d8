//! The compactor without a thread, for simulations.

use std::sync::Arc;

use thalweg_base::Clock;
use thalweg_metrics::CompactionMetrics;
use thalweg_protocol::TopicPartition;

use super::asked::Shared;
use super::{Compactor, CompactorOptions, Worker};
use crate::driver::table::Table;

/// Compacts logs on the caller's thread.
pub struct SteppedCompactor(Worker);

impl Compactor {
    /// Starts no thread. If `options` limit the speed, a run blocks the caller's thread.
    pub fn stepped(
        options: CompactorOptions,
        table: Arc<Table>,
        clock: Arc<dyn Clock>,
        metrics: Arc<CompactionMetrics>,
    ) -> SteppedCompactor {
        SteppedCompactor(Worker {
            options,
            table,
            clock,
            metrics,
            shared: Arc::new(Shared::default()),
        })
    }
}

impl SteppedCompactor {
    /// Compacts the logs that are due, and returns them.
    pub fn run(&self) -> Vec<TopicPartition> {
        let due = self.0.due();
        for partition in &due {
            self.0.compact(partition, false);
        }
        due.iter().map(|partition| partition.at()).collect()
    }
}
