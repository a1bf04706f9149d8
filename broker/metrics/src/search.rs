//! Metrics of searches for records.

use metrics::{Counter, Gauge};

use super::names;
use super::registry::Registry;

#[derive(Debug)]
pub struct SearchMetrics {
    /// Running and waiting requests.
    pub searches: Gauge,
    /// Of logs and key indexes.
    pub read_bytes: Counter,
    /// Not read, because a key index ruled them out.
    pub skipped_offsets: Counter,
}

impl SearchMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        Self {
            searches: registry.gauge(names::SEARCHES, &[]),
            read_bytes: registry.counter(names::SEARCH_READ_BYTES, &[]),
            skipped_offsets: registry.counter(names::SEARCH_SKIPPED_OFFSETS, &[]),
        }
    }
}
