//! Metrics of the erasure of records.

use metrics::{Counter, Gauge};
use thalweg_runtime::declare_metrics;

declare_metrics! {
    #[derive(Debug)]
    pub struct ErasureMetrics {
        pub open_orders: Gauge = "thalweg_erasure_open_orders", Count, [],
            "Partitions of the cluster whose erasure has not ended.";
        pub oldest_order: Gauge = "thalweg_erasure_oldest_order_seconds", Seconds, [],
            "Age of the cluster's oldest erasure that has not ended, or 0.";
        pub rewritten_segments: Counter = "thalweg_erasure_rewritten_segments_total", Count, [],
            "Segments that this broker has rewritten without erased records.";
        pub removed_records: Counter = "thalweg_erasure_removed_records_total", Count, [],
            "Records removed from those segments, including deleted records below the log start.";
        pub failures: Counter = "thalweg_erasure_failures_total", Count, [],
            "Failed attempts; their segments are unchanged and are tried again.";
    }
}
