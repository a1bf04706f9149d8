//! The figures of a consumer, for other tasks than the reading one.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::consumed::Lag;
use super::options::ConsumerOptions;
use super::shared::ConsumerShared;

/// Reads the figures of a [`Consumer`](crate::Consumer) from any task. Cheap to clone. Does not
/// keep the consumer in its group.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ConsumerMetrics {
    pub(super) options: Arc<ConsumerOptions>,
    pub(super) shared: Arc<ConsumerShared>,
    pub(super) stop: CancellationToken,
}

/// The figures of a consumer. The counts begin when it is built.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConsumerStats {
    /// The records that were read. A batch counts with all its records.
    pub records: u64,
    /// The calls of a handler that have failed or panicked.
    pub handler_failures: u64,
    /// The records that were sent to another topic after a failure.
    pub dead_letters: u64,
    /// The commits that have failed.
    pub failed_commits: u64,
    /// How often a [`Work`](crate::Work) was dropped without being finished.
    pub abandoned: u64,
    /// The records that are in progress now, or wait for a handler.
    pub unfinished: usize,
    /// The size of the prefetched data, in bytes.
    pub prefetched_bytes: usize,
}

impl ConsumerMetrics {
    /// The consumer's group.
    pub fn group(&self) -> Option<&str> {
        self.options.group.group.as_deref()
    }

    /// Whether the consumer was closed or dropped.
    pub fn is_closed(&self) -> bool {
        self.stop.is_cancelled()
    }

    /// Position and lag of each partition, also of a paused one.
    pub fn lag(&self) -> Vec<Lag> {
        let buffer = self.shared.buffer();
        let lag = buffer.assigned().map(|state| {
            let position = state.progress.position();
            // With manual commits, a program may store its offsets elsewhere and mark no record.
            let unfinished = if self.options.group.auto_commit.is_some() {
                state.progress.unfinished().limit(position)
            } else {
                state.progress.unfinished().limit_by_work(position)
            };
            Lag {
                topic: state.topic.clone(),
                partition: state.partition,
                position,
                high_watermark: state.high_watermark,
                records: state.high_watermark.map(|end| end.since(unfinished).max(0)),
            }
        });
        lag.collect()
    }

    /// The current figures.
    pub fn stats(&self) -> ConsumerStats {
        let counters = &self.shared.counters;
        let buffer = self.shared.buffer();
        let open = buffer.partitions.iter().map(|state| state.progress.unfinished().open_count());
        ConsumerStats {
            records: counters.records.get(),
            handler_failures: counters.handler_failures.get(),
            dead_letters: counters.dead_letters.get(),
            failed_commits: counters.failed_commits.get(),
            abandoned: counters.abandoned.get(),
            unfinished: open.sum(),
            prefetched_bytes: buffer.buffered_bytes(),
        }
    }

    pub(crate) fn count_handler_failure(&self) {
        self.shared.counters.handler_failures.add(1);
    }

    pub(crate) fn count_dead_letter(&self) {
        self.shared.counters.dead_letters.add(1);
    }
}
