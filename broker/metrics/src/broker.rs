//! All metrics of one broker, and those of the broker as a whole.

use std::path::Path;
use std::sync::{Arc, LazyLock};

use metrics::{Counter, Gauge};
use thalweg_config::{BrokerConfig, MetricsConfig};
use thalweg_protocol::{PartitionIndex, TimestampMs, TopicName};
use thalweg_runtime::metrics::{Labelled, Metric, Registry};
use thalweg_runtime::{BackgroundWork, Clock, SystemClock, declare_metrics};

use crate::background::BackgroundMetrics;
use crate::clients::{ClientMetrics, OpenConnections};
use crate::compaction::{CompactionMetrics, LogGauges};
use crate::connections::ConnectionMetrics;
use crate::coordinator::{CoordinatorMetrics, QueueMetrics, TransactionMetrics};
use crate::directories::{DirectoryMetrics, JournalMetrics, RecoveryMetrics, SyncMetrics};
use crate::erasure::ErasureMetrics;
use crate::groups::{GroupMetrics, GroupSeries};
use crate::process::{self, ProcessMetrics};
use crate::queue::QueueGauges;
use crate::replication::{BalanceMetrics, LagMetrics, ReplicationMetrics};
use crate::requests::{HttpMetrics, RequestMetrics};
use crate::schemas::SchemaMetrics;
use crate::search::SearchMetrics;
use crate::security::SecurityMetrics;
use crate::tiering::{StoreMetrics, StoreRequestMetrics, TieringMetrics};
use crate::topics::{
    PartitionGauges, PartitionMetrics, Partitions, SeriesOfTopics, TopicMetrics, TopicSeries,
};
use crate::users::{UserMetrics, UserSeries};

/// The declarations of all metrics, in the order of the manual's reference.
pub static ALL: LazyLock<Vec<&'static Metric>> = LazyLock::new(|| {
    [
        BrokerMetrics::METRICS,
        Partitions::METRICS,
        ReplicationMetrics::METRICS,
        HealthMetrics::METRICS,
        BalanceMetrics::METRICS,
        LagMetrics::METRICS,
        ProcessMetrics::METRICS,
        ConnectionMetrics::METRICS,
        OpenConnections::METRICS,
        RequestMetrics::METRICS,
        ClientMetrics::METRICS,
        UserMetrics::METRICS,
        HttpMetrics::METRICS,
        TopicMetrics::METRICS,
        PartitionGauges::METRICS,
        DirectoryMetrics::METRICS,
        SyncMetrics::METRICS,
        JournalMetrics::METRICS,
        RecoveryMetrics::METRICS,
        BackgroundMetrics::METRICS,
        CompactionMetrics::METRICS,
        LogGauges::METRICS,
        SearchMetrics::METRICS,
        ErasureMetrics::METRICS,
        SchemaMetrics::METRICS,
        StoreRequestMetrics::METRICS,
        StoreMetrics::METRICS,
        CoordinatorMetrics::METRICS,
        GroupSeries::METRICS,
        GroupMetrics::METRICS,
        QueueGauges::METRICS,
        QueueMetrics::METRICS,
        TransactionMetrics::METRICS,
        SecurityMetrics::METRICS,
        TieringMetrics::METRICS,
    ]
    .concat()
});

#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    topics: SeriesOfTopics,
    partitions: Partitions,
    lazy_request_histograms: bool,
    pub broker: BrokerMetrics,
    pub connections: Arc<ConnectionMetrics>,
    pub users: Arc<UserSeries>,
    pub http: Arc<HttpMetrics>,
    pub compaction: Arc<CompactionMetrics>,
    pub schemas: Arc<SchemaMetrics>,
    pub search: Arc<SearchMetrics>,
    pub erasure: Arc<ErasureMetrics>,
    pub store: StoreMetrics,
    pub tiering: Arc<TieringMetrics>,
    pub replication: Arc<ReplicationMetrics>,
    pub balance: Arc<BalanceMetrics>,
    pub health: Arc<HealthMetrics>,
    pub security: Arc<SecurityMetrics>,
    pub coordinator: Arc<CoordinatorMetrics>,
    /// Of single groups, with their lag.
    pub groups: Arc<GroupSeries>,
}

declare_metrics! {
    #[derive(Debug)]
    pub struct BrokerMetrics {
        build_info: Labelled<Gauge> = "thalweg_build_info", Count, ["version"],
            "Always 1; the label names the release.";
        pub ready: Gauge = "thalweg_ready", Count, [],
            "1 when the broker is ready, 0 when /readyz gives reasons why not.";
        pub task_panics: Counter = "thalweg_task_panics_total", Count, [],
            "Tasks and threads that ended by a panic: each one is a defect.";
        pub invariant_violations: Counter = "thalweg_invariant_violations_total", Count, [],
            "Violated invariants of replicas, logs, groups and metadata: each one is a defect, and the log names it.";
        pub topics: Gauge = "thalweg_topics", Count, [],
            "Topics in the cluster.";
        pub trash_bytes: Gauge = "thalweg_trash_bytes", Bytes, [],
            "Size of this broker's replicas of deleted topics that can still be restored.";
        pub purges_for_time for ["time"],
        pub purges_for_space for ["space"],
        pub purges_for_limits for ["limits"],
        pub purges_on_request for ["request"]: Counter = "thalweg_trash_purges_total", Count, ["reason"],
            "Topics that this broker has purged from the trash.";
        pub partitions_leading for ["leading"],
        pub partitions_following for ["following"],
        pub partitions_read_only for ["read_only"],
        pub partitions_offline for ["offline"]: Gauge = "thalweg_partitions", Count, ["state"],
            "Replicas on this broker, each in one state; those that are read-only may lead, too.";
        pub unclean_starts: Counter = "thalweg_unclean_sole_leader_starts_total", Count, [],
            "Partitions that lead again after an unclean start because no other replica was there.";
        pub metadata_queue: Gauge = "thalweg_metadata_queue_requests", Count, [],
            "Changes of the metadata that wait to be made.";
        pub metadata_lost: Gauge = "thalweg_metadata_lost", Count, [],
            "1 while retention and compaction are off because the metadata has lost changes.";
        pub metadata_replay_failures: Counter = "thalweg_metadata_skipped_entries_total", Count, [],
            "Metadata entries that all brokers have skipped because they did not fit: each one is a defect.";
        pub differing_defaults: Gauge = "thalweg_differing_defaults", Count, [],
            "Defaults for topics in which the brokers differ, plus one if a change that keeps less awaits its confirmation; `thalweg cluster check` names them.";
        pub cold_reads: Gauge = "thalweg_cold_reads", Count, [],
            "Reads from disk that are running or waiting.";
        pub paced_requests: Counter = "thalweg_paced_requests_total", Count, [],
            "Small produce requests that have waited for a shared round, because the cores were busy.";
        pub recent_batches_bytes: Gauge = "thalweg_recent_batches_bytes", Bytes, [],
            "Memory for copies of the newest small batches of all logs.";
        pub scrub_last_pass: Gauge = "thalweg_scrub_last_pass_timestamp_seconds", Seconds, [],
            "When the scrub last finished checking all logs, in seconds since 1970; 0 if never.";
        pub open_files: Gauge = "thalweg_open_log_files", Count, [],
            "Log files held open, mapped or not, in all log directories.";
    }
}

impl Metrics {
    /// The metrics of a broker that starts now.
    pub fn new(config: &BrokerConfig) -> Arc<Self> {
        let started = SystemClock::new().wall();
        Self::of(&config.metrics, env!("CARGO_PKG_VERSION"), started)
    }

    fn of(config: &MetricsConfig, version: &str, started: TimestampMs) -> Arc<Self> {
        let registry = Registry::new(&ALL);
        let broker = BrokerMetrics::register(&registry, &[]);
        broker.build_info.get(&[version]).set(1);
        process::watch(&registry, started);
        Arc::new(Self {
            topics: SeriesOfTopics::new(registry.clone(), config.topic_series_max),
            partitions: Partitions::new(&registry, config.partition_series_max),
            lazy_request_histograms: config.lazy_request_histograms,
            broker,
            connections: Arc::new(ConnectionMetrics::new(&registry)),
            users: Arc::new(UserSeries::new(&registry, config.user_series_max)),
            http: Arc::new(HttpMetrics::register(&registry, &[])),
            compaction: Arc::new(CompactionMetrics::new(&registry, config.partition_series_max)),
            schemas: Arc::new(SchemaMetrics::register(&registry, &[])),
            search: Arc::new(SearchMetrics::register(&registry, &[])),
            erasure: Arc::new(ErasureMetrics::register(&registry, &[])),
            store: StoreMetrics::new(&registry),
            tiering: Arc::new(TieringMetrics::register(&registry, &[])),
            replication: Arc::new(ReplicationMetrics::new(&registry)),
            balance: Arc::new(BalanceMetrics::register(&registry, &[])),
            health: Arc::new(HealthMetrics::register(&registry, &[])),
            security: Arc::new(SecurityMetrics::new(&registry)),
            coordinator: Arc::new(CoordinatorMetrics::new(&registry)),
            groups: Arc::new(GroupSeries::new(
                &registry,
                config.group_series_max,
                config.group_partition_series_max,
            )),
            registry,
        })
    }

    /// The text for Prometheus.
    pub fn render(&self) -> String {
        self.registry.render()
    }

    /// Calls `collect` before each rendering, to set gauges that are not updated continuously.
    pub fn before_render(&self, collect: impl Fn() + Send + Sync + 'static) {
        self.registry.before_render(collect);
    }

    /// One kind of request of one protocol, such as `("native", "produce")`.
    pub fn request(&self, protocol: &'static str, request: &'static str) -> Arc<RequestMetrics> {
        let metrics = RequestMetrics::new(&self.registry, protocol, request);
        if !self.lazy_request_histograms {
            metrics.times();
        }
        Arc::new(metrics)
    }

    /// All callers share a topic's series, which end when the last one drops them. Topics beyond
    /// `topic_series_max` share the series `(other)`.
    pub fn topic(&self, name: &TopicName) -> TopicSeries {
        self.topics.get(name)
    }

    /// Drop it with the partition. Partitions beyond `partition_series_max` have no series.
    pub fn partition(&self, topic: &TopicName, partition: PartitionIndex) -> PartitionMetrics {
        self.partitions.get(topic, partition)
    }

    pub fn background(&self, work: BackgroundWork) -> BackgroundMetrics {
        BackgroundMetrics::register(&self.registry, &[work.label()])
    }

    pub fn directory(&self, path: &Path) -> Arc<DirectoryMetrics> {
        Arc::new(DirectoryMetrics::new(&self.registry, path))
    }
}

/// The values of the label `cause`.
const CAUSES: [&str; 7] = [
    "cut_off",
    "flapping",
    "hanging_disk",
    "packet_loss",
    "slow_disk",
    "stuck_metadata",
    "unreachable",
];

declare_metrics! {
    #[derive(Debug)]
    pub struct HealthMetrics {
        sick for CAUSES: [Gauge; CAUSES.len()] = "thalweg_sick", Count, ["cause"],
            "1 for the cause for which this broker is sick and not ready.";
        pub clock_difference: Gauge = "thalweg_clock_difference_seconds", Seconds, [],
            "How far this broker's wall clock differs from the controller's, in either direction.";
        pub expiry_paused: Gauge = "thalweg_expiry_paused", Count, [],
            "1 while expiry by age pauses on this broker, or its clock may be wrong by more than five minutes.";
        pub control_delay_max: Gauge = "thalweg_control_delay_max_seconds", Seconds, [],
            "The longest delay of the thread that sends heartbeats and accepts connections, in the last one to two minutes. From about a second on, brokers lose their roles.";
    }
}

impl HealthMetrics {
    /// Shows why the broker is sick; `None` if it is well.
    pub fn set_cause(&self, cause: Option<&str>) {
        debug_assert!(cause.is_none_or(|cause| CAUSES.contains(&cause)), "{cause:?} has a series");
        for (label, gauge) in CAUSES.iter().zip(&self.sick) {
            gauge.set(u32::from(cause == Some(*label)));
        }
    }
}

#[cfg(test)]
mod tests;
