//! All metrics of a broker.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! A metric is one row of a [`declare_metrics!`](thalweg_runtime::declare_metrics) in the file of
//! its subject; a new struct also joins [`ALL`]. Names follow the conventions of Prometheus: snake
//! case, ending in the unit, and counters in `_total`.
//!
//! Each broker has its own [`Metrics`], even if several run in one process. Handles are created
//! together with the counted object, so that counting needs no lookup, lock or allocation. Requests
//! and batches are counted, never single records.
//!
//! Invariants: settings bound the number of series. The series of a topic, partition or group end
//! with it. Rendering takes no lock that a request waits for.

mod background;
mod broker;
mod buckets;
mod clients;
mod compaction;
mod connections;
mod coordinator;
mod directories;
mod erasure;
mod groups;
mod process;
mod queue;
mod replication;
mod requests;
mod schemas;
mod search;
mod security;
mod tiering;
mod topics;
mod users;

pub use background::BackgroundMetrics;
pub use broker::{ALL, BrokerMetrics, HealthMetrics, Metrics};
pub use clients::{ClientMetrics, KafkaRequests, OpenConnection, OpenConnections};
pub use compaction::CompactionMetrics;
pub use connections::ConnectionMetrics;
pub use coordinator::{CoordinatorMetrics, QueueMetrics, TransactionMetrics};
pub use directories::{
    DirectoryMetrics, DirectoryState, JournalMetrics, RecoveryMetrics, SyncMetrics,
};
pub use erasure::ErasureMetrics;
pub use groups::{GROUP_STATES, GroupSeries, GroupShown, GroupUpdate, LagShown};
pub use replication::{BalanceMetrics, LagMetrics, ReplicationMetrics};
pub use requests::{HttpMetrics, Phase, RequestMetrics};
pub use schemas::SchemaMetrics;
pub use search::SearchMetrics;
pub use security::{LoginOutcome, QuotaKind, SecurityMetrics, TlsFailure};
pub use thalweg_runtime::metrics::{
    CONTENT_TYPE, Histogram, Metric, MetricKind, MetricUnit, UnderWay, amount,
};
pub use tiering::{StoreMetrics, StoreRequestMetrics, TieringMetrics};
pub use topics::{PartitionFigures, PartitionMetrics, TopicMetrics, TopicSeries};
pub use users::{UserMetrics, UserSeries};

#[cfg(test)]
mod tests;
