//! The dependencies and settings that all shards share.

use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use super::counts::{ShardCounts, Totals};
use super::topics::ImageTopics;
use crate::base::{Clock, Readiness, Tasks};
use crate::cluster::{MetadataHandle, OPERATIONS_SINCE};
use crate::metrics::CoordinatorMetrics;
use crate::partition::Table;
use thalweg_groups::{GroupContext, GroupOptions};

/// The dependencies and settings of a shard.
#[derive(Clone, Debug)]
pub(super) struct ShardOptions {
    pub(super) groups: Arc<GroupOptions>,
    pub(super) cleanup_interval: Duration,
    /// Whether to load the shard even if its log is damaged.
    pub(super) skip_damage: bool,
    pub(super) table: Arc<Table>,
    pub(super) metadata: MetadataHandle,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) data: Handle,
    pub(super) tasks: Tasks,
    pub(super) readiness: Readiness,
    /// Limits the number of shards that are loaded concurrently.
    pub(super) loads: Arc<Semaphore>,
    /// The numbers of groups and members of all shards.
    pub(super) totals: Arc<Totals>,
    pub(super) metrics: Arc<CoordinatorMetrics>,
}

impl ShardOptions {
    pub(super) fn topics(&self) -> ImageTopics {
        ImageTopics { image: self.metadata.image(), table: Arc::clone(&self.table) }
    }

    pub(super) fn context<'a>(
        &self,
        topics: &'a ImageTopics,
        counts: &ShardCounts,
    ) -> GroupContext<'a> {
        GroupContext {
            now: self.clock.now(),
            wall: self.clock.wall(),
            topics,
            groups_elsewhere: counts.groups_elsewhere(),
            members_elsewhere: counts.members_elsewhere(),
            classic_bytes_elsewhere: counts.classic_bytes_elsewhere(),
            transactional_ids_elsewhere: 0,
            has_current_lease: true,
            is_upgraded: topics.image.metadata_version() >= OPERATIONS_SINCE,
        }
    }
}
