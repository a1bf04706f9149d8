//! Metrics of the requests to the store of tiered topics, and of its cache.

use metrics::{Counter, Gauge};

use super::histogram::Histogram;
use super::names;
use super::registry::Registry;

#[derive(Clone, Debug)]
pub struct StoreMetrics {
    pub put: StoreRequestMetrics,
    pub get: StoreRequestMetrics,
    pub list: StoreRequestMetrics,
    pub delete: StoreRequestMetrics,
    pub written_bytes: Counter,
    pub read_bytes: Counter,
    /// The part of `read_bytes` that was loaded for queues.
    pub queue_read_bytes: Counter,
    pub damaged_reads: Counter,
    pub cache_bytes: Gauge,
    pub cache_hits: Counter,
    pub cache_misses: Counter,
}

/// The attempts at one kind of request.
#[derive(Clone, Debug)]
pub struct StoreRequestMetrics {
    pub errors: Counter,
    pub time: Histogram,
}

impl StoreMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let requests = |operation| StoreRequestMetrics {
            errors: registry.counter(names::STORE_ERRORS, &[operation]),
            time: registry.histogram(names::STORE_REQUEST_TIME, &[operation]),
        };
        Self {
            put: requests("put"),
            get: requests("get"),
            list: requests("list"),
            delete: requests("delete"),
            written_bytes: registry.counter(names::STORE_WRITTEN_BYTES, &[]),
            read_bytes: registry.counter(names::STORE_READ_BYTES, &[]),
            queue_read_bytes: registry.counter(names::STORE_QUEUE_READ_BYTES, &[]),
            damaged_reads: registry.counter(names::STORE_DAMAGED_READS, &[]),
            cache_bytes: registry.gauge(names::STORE_CACHE_BYTES, &[]),
            cache_hits: registry.counter(names::STORE_CACHE_HITS, &[]),
            cache_misses: registry.counter(names::STORE_CACHE_MISSES, &[]),
        }
    }
}
