//! All metrics of a broker, and their text for Prometheus.
//!
//! Owns the name, unit, help and labels of each metric, declared once in `names`. Each broker has
//! its own [`Metrics`], even if several run in one process. Handles are created together with the
//! counted object, so that counting needs no lookup, lock or allocation. Requests and batches are
//! counted, never single records.
//!
//! Invariants: settings bound the number of series. The series of a topic, partition or group end
//! with it. Rendering takes no lock that a request waits for.

mod balance;
mod broker;
mod clients;
mod compaction;
mod connections;
mod coordinator;
mod directories;
mod groups;
mod health;
mod histogram;
mod http;
mod journal;
mod names;
mod number;
mod process;
mod queue;
mod registry;
mod replication;
mod requests;
mod schemas;
mod search;
mod security;
mod store;
mod text;
mod tiering;
mod topics;

pub use balance::BalanceMetrics;
pub use broker::{BrokerMetrics, Metrics};
pub use clients::{ClientMetrics, KafkaRequests, OpenConnection, OpenConnections};
pub use compaction::CompactionMetrics;
pub use connections::{ConnectionMetrics, UnderWay};
pub use coordinator::{CoordinatorMetrics, QueueMetrics, TransactionMetrics};
pub use directories::{DirectoryMetrics, DirectoryState, RecoveryMetrics, SyncMetrics};
pub use groups::{GROUP_STATES, GroupSeries, GroupShown, GroupUpdate, LagShown};
pub use health::HealthMetrics;
pub use histogram::Histogram;
pub use http::HttpMetrics;
pub use journal::JournalMetrics;
pub use names::{ALL, Kind, Metric, Unit};
pub use registry::{CONTENT_TYPE, amount};
pub use replication::{LagMetrics, ReplicationMetrics};
pub use requests::{Phase, RequestMetrics};
pub use schemas::SchemaMetrics;
pub use search::SearchMetrics;
pub use security::{LoginOutcome, QuotaKind, SecurityMetrics, TlsFailure};
pub use store::{StoreMetrics, StoreRequestMetrics};
pub use tiering::TieringMetrics;
pub use topics::{PartitionFigures, PartitionMetrics, TopicMetrics, TopicSeries};
