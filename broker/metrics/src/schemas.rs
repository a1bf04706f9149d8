//! Metrics of the schema registry. Its gauges are 0 except at the leader of `_schemas`.

use metrics::{Counter, Gauge};

use super::names;
use super::registry::Registry;

#[derive(Debug)]
pub struct SchemaMetrics {
    pub versions: Gauge,
    pub memory_bytes: Gauge,
    pub load_failed: Gauge,
    pub faults: Gauge,
    pub changes: Counter,
    pub skipped_records: Counter,
}

impl SchemaMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        Self {
            versions: registry.gauge(names::REGISTRY_VERSIONS, &[]),
            memory_bytes: registry.gauge(names::REGISTRY_MEMORY_BYTES, &[]),
            load_failed: registry.gauge(names::REGISTRY_LOAD_FAILED, &[]),
            faults: registry.gauge(names::REGISTRY_FAULTS, &[]),
            changes: registry.counter(names::REGISTRY_CHANGES, &[]),
            skipped_records: registry.counter(names::REGISTRY_SKIPPED_RECORDS, &[]),
        }
    }
}
