//! Metrics of the coordinator of groups and transactions as a whole.

use std::time::Duration;

use metrics::{Counter, Gauge};

use super::histogram::Histogram;
use super::names;
use super::registry::{Registry, amount};

/// A shard is one partition of `__consumer_offsets`.
#[derive(Debug)]
pub struct CoordinatorMetrics {
    loads: Counter,
    load_records: Counter,
    load_seconds: Gauge,
    pub load_failures: Counter,
    /// Shards that were loaded again after a failed write.
    pub reloads: Counter,
    /// Fenced members.
    pub fenced: Counter,
    pub transactions: TransactionMetrics,
    pub queues: QueueMetrics,
}

/// The work of all queues in the partitions that this broker leads.
#[derive(Debug)]
pub struct QueueMetrics {
    pub accepted: Counter,
    pub released: Counter,
    pub rejected: Counter,
    pub expired: Counter,
    pub returned: Counter,
    pub dead: Counter,
    pub letter_failures: Counter,
    pub lost: Counter,
    pub rescanned_bytes: Counter,
    pub paused_scans: Counter,
}

/// The transactions that this broker coordinates.
#[derive(Debug)]
pub struct TransactionMetrics {
    pub committed: Counter,
    pub aborted: Counter,
    pub timed_out: Counter,
    pub fenced: Counter,
    pub commit_time: Histogram,
    /// Transactions whose pending offsets were orphans.
    pub orphans: Counter,
    /// Ids that have expired early because of the limit.
    pub displaced_ids: Counter,
    ids: Gauge,
    open: Gauge,
    oldest: Gauge,
}

impl CoordinatorMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let counter = |metric| registry.counter(metric, &[]);
        Self {
            loads: counter(names::SHARD_LOADS),
            load_records: counter(names::SHARD_LOAD_RECORDS),
            load_seconds: registry.gauge(names::SHARD_LOAD_SECONDS, &[]),
            load_failures: counter(names::SHARD_LOAD_FAILURES),
            reloads: counter(names::SHARD_RELOADS),
            fenced: counter(names::FENCED_MEMBERS),
            transactions: TransactionMetrics::new(registry),
            queues: QueueMetrics::new(registry),
        }
    }

    /// A shard was loaded.
    pub fn loaded(&self, records: u64, took: Duration) {
        self.loads.increment(1);
        self.load_records.increment(records);
        self.load_seconds.set(took);
    }
}

impl QueueMetrics {
    fn new(registry: &Registry) -> Self {
        let counter = |metric| registry.counter(metric, &[]);
        let ended = |outcome| registry.counter(names::QUEUE_OUTCOMES, &[outcome]);
        Self {
            accepted: ended("accepted"),
            released: ended("released"),
            rejected: ended("rejected"),
            expired: ended("expired"),
            returned: ended("returned"),
            dead: counter(names::QUEUE_DEAD),
            letter_failures: counter(names::QUEUE_LETTER_FAILURES),
            lost: counter(names::QUEUE_LOST),
            rescanned_bytes: counter(names::QUEUE_RESCANNED),
            paused_scans: counter(names::QUEUE_PAUSED_SCANS),
        }
    }
}

impl TransactionMetrics {
    fn new(registry: &Registry) -> Self {
        let decided = |outcome| registry.counter(names::TRANSACTIONS, &[outcome]);
        Self {
            committed: decided("committed"),
            aborted: decided("aborted"),
            timed_out: decided("timed_out"),
            fenced: decided("fenced"),
            commit_time: registry.histogram(names::TRANSACTION_COMMIT, &[]),
            orphans: registry.counter(names::ORPHANED_OFFSETS, &[]),
            displaced_ids: registry.counter(names::DISPLACED_IDS, &[]),
            ids: registry.gauge(names::TRANSACTIONAL_IDS, &[]),
            open: registry.gauge(names::OPEN_TRANSACTIONS, &[]),
            oldest: registry.gauge(names::OLDEST_TRANSACTION, &[]),
        }
    }

    /// Sets the gauges to the figures of all shards.
    pub fn show(&self, ids: usize, open: usize, oldest: Duration) {
        self.ids.set(amount(ids as u64));
        self.open.set(amount(open as u64));
        self.oldest.set(oldest);
    }
}
