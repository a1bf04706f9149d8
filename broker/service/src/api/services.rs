//! The handlers' access to the rest of the broker.

use std::sync::{Arc, Mutex};

use thalweg_tiering::Cache;
use tokio_util::sync::CancellationToken;

use super::pacing::Pacer;
use super::search_pool::SearchPool;
use super::validation::Validator;
use crate::auth::Auth;
use crate::base::{Clock, GuardedClock, ReadPool};
use crate::cluster::{ClusterChecker, Downtimes, Heartbeats, ImageWatches, MetadataHandle};
use crate::config::{AppliedDefaults, BrokerConfig, Defaults};
use crate::coordinator::{Coordinator, SchemaRegistry};
use crate::metrics::ClientMetrics;
use crate::partition::{CompactorHandle, Decompressor, Recompression, Table};
use crate::queues::Queues;
use crate::replication::{LeaderSessions, Purger};
use crate::tiering::TieringReport;

/// The parts of the broker that handlers use.
pub(crate) struct Services {
    pub(crate) table: Arc<Table>,
    pub(crate) metadata: MetadataHandle,
    pub(crate) watches: Arc<ImageWatches>,
    /// Knows whether this broker's view of the cluster is current.
    pub(crate) lease: Arc<Heartbeats>,
    pub(crate) checker: Arc<ClusterChecker>,
    pub(crate) downtimes: Arc<Downtimes>,
    /// Knows what the followers of partitions led here have fetched.
    pub(crate) followers: Arc<LeaderSessions>,
    pub(crate) groups: Coordinator,
    pub(crate) queues: Queues,
    pub(crate) registry: Arc<SchemaRegistry>,
    pub(crate) validator: Validator,
    pub(crate) compactor: CompactorHandle,
    pub(crate) purger: Purger,
    /// Checks batches that decompress to many bytes.
    pub(crate) decompressor: Decompressor,
    /// Compresses batches for topics that have a codec of their own.
    pub(crate) recompression: Recompression,
    pub(crate) pacer: Pacer,
    /// Runs reads that may wait for the disk.
    pub(crate) reads: ReadPool,
    /// The store with its cache; `None` without `tiering.url`.
    pub(crate) cache: Option<Cache>,
    pub(crate) tiering: Arc<Mutex<TieringReport>>,
    pub(crate) searches: SearchPool,
    /// Counts the connections of clients.
    pub(crate) clients: Arc<ClientMetrics>,
    pub(crate) auth: Arc<Auth>,
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) clock: Arc<dyn Clock>,
    /// The same clock, for an operator's confirmation.
    pub(crate) guarded_clock: Arc<GuardedClock>,
    /// Cancelled when the broker stops. Long polls then end with the data that they have.
    pub(crate) stop: CancellationToken,
}

impl Services {
    /// The defaults for topics that apply on this broker now.
    pub(crate) fn defaults(&self) -> AppliedDefaults {
        self.metadata.image().settings().applied_defaults(&Defaults::of_broker(&self.config))
    }
}
