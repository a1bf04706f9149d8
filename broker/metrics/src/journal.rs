//! Metrics of a log directory's journal.

use metrics::{Counter, Gauge};

use super::names;
use super::registry::Registry;

#[derive(Debug)]
pub struct JournalMetrics {
    pub size_bytes: Gauge,
    pub used_bytes: Gauge,
    pub waiting_logs: Gauge,
    pub written_bytes: Counter,
    pub overflows: Counter,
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
}
