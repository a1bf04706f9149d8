//! All metrics of one broker, and those of the broker as a whole.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_protocol::{PartitionIndex, TimestampMs, TopicName};

use super::balance::BalanceMetrics;
use super::compaction::CompactionMetrics;
use super::connections::ConnectionMetrics;
use super::coordinator::CoordinatorMetrics;
use super::directories::DirectoryMetrics;
use super::groups::GroupSeries;
use super::health::HealthMetrics;
use super::http::HttpMetrics;
use super::names;
use super::process;
use super::registry::Registry;
use super::replication::ReplicationMetrics;
use super::requests::RequestMetrics;
use super::schemas::SchemaMetrics;
use super::search::SearchMetrics;
use super::security::SecurityMetrics;
use super::store::StoreMetrics;
use super::tiering::TieringMetrics;
use super::topics::{PartitionMetrics, Partitions, TopicSeries, Topics};
use crate::config::{BrokerConfig, MetricsConfig};
use crate::{Clock, SystemClock};

#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    topics: Topics,
    partitions: Partitions,
    pub broker: BrokerMetrics,
    pub connections: Arc<ConnectionMetrics>,
    pub http: Arc<HttpMetrics>,
    pub compaction: Arc<CompactionMetrics>,
    pub schemas: Arc<SchemaMetrics>,
    pub search: Arc<SearchMetrics>,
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

#[derive(Debug)]
pub struct BrokerMetrics {
    /// 0 or 1.
    pub ready: Gauge,
    pub task_panics: Counter,
    pub invariant_violations: Counter,
    /// Of the whole cluster.
    pub topics: Gauge,
    pub partitions_leading: Gauge,
    pub partitions_following: Gauge,
    /// Their disk is nearly full.
    pub partitions_read_only: Gauge,
    /// Their disk has failed.
    pub partitions_offline: Gauge,
    /// Log files, in all log directories.
    pub open_files: Gauge,
    /// Waiting changes of the metadata.
    pub metadata_queue: Gauge,
    /// Defaults for topics in which the configurations of the brokers differ.
    pub differing_defaults: Gauge,
    /// 1 while the file `metadata.lost` exists.
    pub metadata_lost: Gauge,
    /// Metadata entries that were skipped because they did not fit.
    pub metadata_misfits: Counter,
    /// Running and waiting reads from disk.
    pub cold_reads: Gauge,
    /// Produce requests that have waited for a paced round.
    pub paced_requests: Counter,
    /// The memory of the newest batches of all logs.
    pub recent_batches_bytes: Gauge,
    /// When the scrub last finished, in seconds since 1970.
    pub scrub_last_pass: Gauge,
    /// Sole replicas that lead again after an unclean start.
    pub unclean_starts: Counter,
}

impl Metrics {
    /// The metrics of a broker that starts now.
    pub fn new(config: &BrokerConfig) -> Arc<Self> {
        let started = SystemClock::new().wall();
        Self::of(&config.metrics, env!("CARGO_PKG_VERSION"), started)
    }

    fn of(config: &MetricsConfig, version: &str, started: TimestampMs) -> Arc<Self> {
        let registry = Registry::new();
        registry.gauge(names::BUILD_INFO, &[version]).set(1);
        let since_1970 = Duration::from_millis(u64::try_from(started.get()).unwrap_or_default());
        registry.gauge(names::PROCESS_START, &[]).set(since_1970);
        process::watch(&registry);
        Arc::new(Self {
            topics: Topics::new(registry.clone(), config.topic_series_max),
            partitions: Partitions::new(registry.clone(), config.partition_series_max),
            broker: BrokerMetrics::new(&registry),
            connections: Arc::new(ConnectionMetrics::new(&registry)),
            http: Arc::new(HttpMetrics::new(&registry)),
            compaction: Arc::new(CompactionMetrics::new(&registry, config.partition_series_max)),
            schemas: Arc::new(SchemaMetrics::new(&registry)),
            search: Arc::new(SearchMetrics::new(&registry)),
            store: StoreMetrics::new(&registry),
            tiering: Arc::new(TieringMetrics::new(&registry)),
            replication: Arc::new(ReplicationMetrics::new(&registry)),
            balance: Arc::new(BalanceMetrics::new(&registry)),
            health: Arc::new(HealthMetrics::new(&registry)),
            security: Arc::new(SecurityMetrics::new(&registry)),
            coordinator: Arc::new(CoordinatorMetrics::new(&registry)),
            groups: Arc::new(GroupSeries::new(
                registry.clone(),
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
    pub fn request(&self, door: &'static str, request: &'static str) -> Arc<RequestMetrics> {
        Arc::new(RequestMetrics::new(&self.registry, door, request))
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

    pub fn directory(&self, path: &Path) -> Arc<DirectoryMetrics> {
        Arc::new(DirectoryMetrics::new(&self.registry, path))
    }
}

impl BrokerMetrics {
    fn new(registry: &Registry) -> Self {
        let partitions = |state| registry.gauge(names::PARTITIONS, &[state]);
        Self {
            ready: registry.gauge(names::READY, &[]),
            task_panics: registry.counter(names::TASK_PANICS, &[]),
            invariant_violations: registry.counter(names::INVARIANT_VIOLATIONS, &[]),
            topics: registry.gauge(names::TOPICS, &[]),
            partitions_leading: partitions("leading"),
            partitions_following: partitions("following"),
            partitions_read_only: partitions("read_only"),
            partitions_offline: partitions("offline"),
            open_files: registry.gauge(names::OPEN_FILES, &[]),
            metadata_queue: registry.gauge(names::METADATA_QUEUE, &[]),
            differing_defaults: registry.gauge(names::DEFAULTS_DIFFERING, &[]),
            metadata_lost: registry.gauge(names::METADATA_LOST, &[]),
            metadata_misfits: registry.counter(names::METADATA_MISFITS, &[]),
            cold_reads: registry.gauge(names::COLD_READS, &[]),
            paced_requests: registry.counter(names::PACED_REQUESTS, &[]),
            recent_batches_bytes: registry.gauge(names::RECENT_BATCHES, &[]),
            scrub_last_pass: registry.gauge(names::SCRUB_LAST_PASS, &[]),
            unclean_starts: registry.counter(names::UNCLEAN_STARTS, &[]),
        }
    }
}

#[cfg(test)]
mod tests;
