//! The dependencies and settings that all shards share.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{Heartbeats, MetadataHandle, SAFE_DEFAULTS_SINCE};
use thalweg_metrics::CoordinatorMetrics;
use thalweg_partition::PartitionTable;
use thalweg_problems::Readiness;
use thalweg_protocol::TopicPartition;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_runtime::{Clock, Tasks};
use thalweg_tiering::Cache;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, Semaphore, broadcast, mpsc};

use super::counts::{ShardCounts, ShardTotals};
use super::leader_offsets::LeaderOffsets;
use super::shares::{BrokerShares, ShardShares};
use super::topics::ImageTopics;
use super::writer::Released;
use thalweg_groups::{GroupContext, GroupOptions, ShardState, TransactionOptions};

/// The dependencies and settings of a shard.
#[derive(Clone, Debug)]
pub(super) struct ShardOptions {
    pub(super) groups: Arc<GroupOptions>,
    pub(super) transactions: TransactionOptions,
    pub(super) cleanup_interval: Duration,
    /// Whether to load the shard even if its log is damaged.
    pub(super) skip_damage: bool,
    pub(super) table: Arc<PartitionTable>,
    pub(super) cache: Option<Cache>,
    pub(super) leader_offsets: LeaderOffsets,
    pub(super) metadata: MetadataHandle,
    pub(super) lease: Option<Arc<Heartbeats>>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) data: Handle,
    pub(super) tasks: Tasks,
    pub(super) readiness: Readiness,
    pub(super) log_limiter: Arc<LogRateLimiter>,
    /// Limits the number of shards that are loaded concurrently.
    pub(super) loads: Arc<Semaphore>,
    /// Held from reading `totals` and `shares` until updating them, by a round that may raise them.
    pub(super) growth: Arc<Mutex<()>>,
    pub(super) totals: Arc<ShardTotals>,
    pub(super) shares: Arc<BrokerShares>,
    /// Takes the markers whose decisions are committed.
    pub(super) markers: mpsc::Sender<Released>,
    /// Takes the wake-ups for the queues in the partitions that are led here.
    pub(super) wakes: broadcast::Sender<(String, Vec<TopicPartition>)>,
    /// The largest batch that a client can fetch.
    pub(super) frame_bytes_max: usize,
    pub(super) metrics: Arc<CoordinatorMetrics>,
}

impl ShardOptions {
    pub(super) fn empty_state(&self) -> ShardState {
        ShardState::new(Arc::clone(&self.groups), self.transactions)
    }

    pub(super) fn topics(&self) -> ImageTopics {
        // The lease first: another thread renews it, and a later one may vouch for a newer image.
        let is_current = self.lease.as_ref().is_none_or(|lease| lease.is_current());
        ImageTopics { image: self.metadata.image(), table: Arc::clone(&self.table), is_current }
    }

    pub(super) fn context<'a>(
        &self,
        topics: &'a ImageTopics,
        counts: &ShardCounts,
        shares: &'a ShardShares,
    ) -> GroupContext<'a> {
        let elsewhere = counts.elsewhere();
        let expiry_time = self.clock.expiry_time();
        let wall = self.clock.stamp();
        GroupContext {
            now: self.clock.now(),
            wall,
            uncertainty_ms: expiry_time.map(|time| wall.since(time)),
            topics,
            groups_elsewhere: elsewhere.groups,
            members_elsewhere: elsewhere.members,
            classic_bytes_elsewhere: elsewhere.classic_bytes,
            transactional_ids_elsewhere: elsewhere.transactional_ids,
            save_bytes_elsewhere: elsewhere.save_bytes,
            has_safe_defaults: topics.image.metadata_version() >= SAFE_DEFAULTS_SINCE,
            other_shards: Some(shares),
            user: None,
            connection: None,
            has_current_lease: topics.is_current,
        }
    }
}
