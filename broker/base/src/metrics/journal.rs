//! Metrics of a log directory's journal.

use metrics::{Counter, Gauge};
use thalweg_storage::JournalUsage;

use super::names;
use super::registry::{Registry, amount};

#[derive(Debug)]
pub struct JournalMetrics {
    size_bytes: Gauge,
    used_bytes: Gauge,
    waiting_logs: Gauge,
    written_bytes: Counter,
    overflows: Counter,
    pub replayed_bytes: Gauge,
}

impl JournalMetrics {
    pub(super) fn new(registry: &Registry, labels: &[&str]) -> Self {
        Self {
            size_bytes: registry.gauge(names::JOURNAL_SIZE, labels),
            used_bytes: registry.gauge(names::JOURNAL_USED, labels),
            waiting_logs: registry.gauge(names::JOURNAL_WAITING, labels),
            written_bytes: registry.counter(names::JOURNAL_WRITTEN, labels),
            overflows: registry.counter(names::JOURNAL_OVERFLOWS, labels),
            replayed_bytes: registry.gauge(names::JOURNAL_REPLAYED, labels),
        }
    }

    pub fn show(&self, usage: &JournalUsage) {
        self.size_bytes.set(amount(usage.size_bytes));
        self.used_bytes.set(amount(usage.used_bytes));
        self.waiting_logs.set(amount(usage.waiting_logs));
        self.written_bytes.absolute(usage.written_bytes);
        self.overflows.absolute(usage.overflows);
    }
}
