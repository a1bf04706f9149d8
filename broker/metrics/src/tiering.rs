//! Metrics of tiered storage: uploads, their backlog, catalogs, sweeps, and the store.

use metrics::{Counter, Gauge};
use thalweg_runtime::declare_metrics;
use thalweg_runtime::metrics::{Histogram, Registry};

use crate::buckets::RUN_TIMES;

declare_metrics! {
    #[derive(Debug)]
    pub struct TieringMetrics {
        pub uploaded_objects: Counter = "thalweg_tiering_uploaded_objects_total", Count, [],
            "Objects that the store has confirmed.";
        pub uploaded_bytes: Counter = "thalweg_tiering_uploaded_bytes_total", Bytes, [],
            "The size of the objects that the store has confirmed.";
        pub upload_failures: Counter = "thalweg_tiering_upload_failures_total", Count, [],
            "Uploads that have failed, and are repeated.";
        pub lost_offsets: Counter = "thalweg_tiering_lost_offsets_total", Count, [],
            "Offsets that were uploaded as lost, because no replica had their records.";
        pub backlog_bytes: Gauge = "thalweg_tiering_backlog_bytes", Bytes, [],
            "Records above the remote end, in the tiered partitions that this broker leads.";
        pub backlog_seconds: Gauge = "thalweg_tiering_backlog_seconds", Seconds, [],
            "How long the oldest record of the backlog has waited at this leader.";
        pub upload_delay: Gauge = "thalweg_tiering_upload_delay_seconds", Seconds, [],
            "The setting `tiering.upload_delay_ms`, up to which a backlog is normal.";
        pub remote_bytes: Gauge = "thalweg_tiering_remote_bytes", Bytes, [],
            "Records in the store, of the tiered partitions that this broker leads.";
        pub store_unusable: Gauge = "thalweg_tiering_store_unusable", Count, [],
            "1 while there are tiered topics and this broker cannot upload to the store.";
        pub unknown_catalog: Gauge = "thalweg_tiering_unknown_catalog", Count, [],
            "1 while the newest catalog in the store is unknown, so that the cluster only reads the store.";
        pub awaiting_topics: Gauge = "thalweg_tiering_awaiting_topics", Count, [],
            "Tiered topics that get no leaders until the store is attached.";
        pub catalog_age: Gauge = "thalweg_tiering_catalog_age_seconds", Seconds, [],
            "The age of the cluster's newest catalog. It also grows while nothing changes.";
        pub catalogs: Counter = "thalweg_tiering_catalogs_total", Count, [],
            "Catalogs that this broker has stored as the controller.";
        pub catalog_failures: Counter = "thalweg_tiering_catalog_failures_total", Count, [],
            "Catalogs that could not be stored.";
        pub sweeps: Counter = "thalweg_tiering_sweeps_total", Count, [],
            "Sweeps that this broker has run as the controller.";
        pub sweep_failures: Counter = "thalweg_tiering_sweep_failures_total", Count, [],
            "Sweeps that have ended early or skipped a partition.";
        pub swept_objects: Counter = "thalweg_tiering_swept_objects_total", Count, [],
            "Objects and old catalogs that sweeps have deleted.";
        pub mended_objects: Counter = "thalweg_tiering_mended_objects_total", Count, [],
            "Missing or damaged objects that were stored again from the disk.";
        pub rewritten_objects: Counter = "thalweg_tiering_rewritten_objects_total", Count, [],
            "Objects that were stored again without their deleted or erased records.";
        pub rewritten_bytes: Counter = "thalweg_tiering_rewritten_bytes_total", Bytes, [],
            "The new size of those objects.";
        pub pending_erasures: Gauge = "thalweg_tiering_pending_erasures", Count, [],
            "Partitions that this broker leads, and whose erasure the store has not confirmed yet.";
        pub erasure_failures: Counter = "thalweg_tiering_erasure_failures_total", Count, [],
            "Attempts to erase records in the store that have failed, and are repeated.";
        pub missing_objects: Gauge = "thalweg_tiering_missing_objects", Count, [],
            "Objects that the catalog of the last sweep lists, and that the store lacks.";
        pub unknown_folders: Gauge = "thalweg_tiering_unknown_folders", Count, [],
            "Folders in the store that belong to no known topic, as of the last sweep.";
    }
}

declare_metrics! {
    /// The requests to the store, and its cache.
    #[derive(Clone, Debug)]
    pub struct StoreMetrics {
        pub written_bytes: Counter = "thalweg_store_written_bytes_total", Bytes, [],
            "Bytes of objects and catalogs written to the store.";
        pub read_bytes: Counter = "thalweg_store_read_bytes_total", Bytes, [],
            "Bytes read from the store.";
        pub queue_read_bytes: Counter = "thalweg_store_queue_read_bytes_total", Bytes, [],
            "Bytes read from the store for queues, where a retry may load a whole block for one record.";
        pub damaged_reads: Counter = "thalweg_store_damaged_reads_total", Count, [],
            "Reads of records that found an object damaged or missing; the log names the object.";
        pub cache_bytes: Gauge = "thalweg_store_cache_bytes", Bytes, [],
            "Memory of the blocks from the store that are cached or being loaded.";
        pub cache_hits: Counter = "thalweg_store_cache_hits_total", Count, [],
            "Reads of remote records that the cache has served.";
        pub cache_misses: Counter = "thalweg_store_cache_misses_total", Count, [],
            "Reads of remote records that had to wait for the store.";
    } with {
        pub put: StoreRequestMetrics,
        pub get: StoreRequestMetrics,
        pub list: StoreRequestMetrics,
        pub delete: StoreRequestMetrics,
    }
}

declare_metrics! {
    /// The attempts at one kind of request.
    #[derive(Clone, Debug)]
    pub struct StoreRequestMetrics {
        pub time: Histogram = "thalweg_store_request_seconds", Seconds in RUN_TIMES, ["operation"],
            "Time of a request to the store; each attempt counts.";
        pub errors: Counter = "thalweg_store_errors_total", Count, ["operation"],
            "Failed attempts at a request to the store.";
    }
}

impl StoreMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let [put, get, list, delete] = ["put", "get", "list", "delete"]
            .map(|operation| StoreRequestMetrics::register(registry, &[operation]));
        Self::register(registry, &[], put, get, list, delete)
    }
}
