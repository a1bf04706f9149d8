//! Metrics of tiered storage: uploads, their backlog, catalogs and sweeps.

use metrics::{Counter, Gauge};

use super::names;
use super::registry::Registry;

#[derive(Debug)]
pub struct TieringMetrics {
    pub uploaded_objects: Counter,
    pub uploaded_bytes: Counter,
    pub upload_failures: Counter,
    pub mended_objects: Counter,
    pub lost_offsets: Counter,
    pub backlog_bytes: Gauge,
    pub backlog_seconds: Gauge,
    pub upload_delay: Gauge,
    pub remote_bytes: Gauge,
    pub store_unusable: Gauge,
    pub unknown_catalog: Gauge,
    pub awaiting_topics: Gauge,
    pub catalog_age: Gauge,
    pub catalogs: Counter,
    pub catalog_failures: Counter,
    pub sweeps: Counter,
    pub sweep_failures: Counter,
    pub swept_objects: Counter,
    pub missing_objects: Gauge,
    pub unknown_folders: Gauge,
}

impl TieringMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let counter = |metric| registry.counter(metric, &[]);
        let gauge = |metric| registry.gauge(metric, &[]);
        Self {
            uploaded_objects: counter(names::TIERING_UPLOADED_OBJECTS),
            uploaded_bytes: counter(names::TIERING_UPLOADED_BYTES),
            upload_failures: counter(names::TIERING_UPLOAD_FAILURES),
            mended_objects: counter(names::TIERING_MENDED_OBJECTS),
            lost_offsets: counter(names::TIERING_LOST_OFFSETS),
            backlog_bytes: gauge(names::TIERING_BACKLOG_BYTES),
            backlog_seconds: gauge(names::TIERING_BACKLOG_SECONDS),
            upload_delay: gauge(names::TIERING_UPLOAD_DELAY),
            remote_bytes: gauge(names::TIERING_REMOTE_BYTES),
            store_unusable: gauge(names::TIERING_STORE_UNUSABLE),
            unknown_catalog: gauge(names::TIERING_UNKNOWN_CATALOG),
            awaiting_topics: gauge(names::TIERING_AWAITING_TOPICS),
            catalog_age: gauge(names::TIERING_CATALOG_AGE),
            catalogs: counter(names::TIERING_CATALOGS),
            catalog_failures: counter(names::TIERING_CATALOG_FAILURES),
            sweeps: counter(names::TIERING_SWEEPS),
            sweep_failures: counter(names::TIERING_SWEEP_FAILURES),
            swept_objects: counter(names::TIERING_SWEPT_OBJECTS),
            missing_objects: gauge(names::TIERING_MISSING_OBJECTS),
            unknown_folders: gauge(names::TIERING_UNKNOWN_FOLDERS),
        }
    }
}
