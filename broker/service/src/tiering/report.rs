//! The latest observations of the drivers, for requests that describe the store.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_cluster::{CatalogName, Image, StoreProblem};
use thalweg_partition::Partition;
use thalweg_protocol::{LeaderEpoch, TimestampMs, TopicId, TopicPartition};

use super::block_checks::SavedChecks;
use super::losses::LossSearches;
use super::sweep::Sweep;
use super::uploads::UploadBacklog;

/// The result of this broker's last check of the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum StoreState {
    /// The cluster has never had a tiered topic.
    #[default]
    Idle,
    /// The controller has not written the first catalog yet.
    Starting,
    Ready,
    Unusable(StoreProblem),
}

impl StoreState {
    pub(crate) const fn problem(self) -> Option<StoreProblem> {
        if let Self::Unusable(problem) = self { Some(problem) } else { None }
    }

    /// The word for programs.
    pub(crate) const fn code(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Starting => "starting",
            Self::Ready => "ready",
            Self::Unusable(problem) => problem.code(),
        }
    }
}

#[derive(Debug, Default)]
pub struct TieringReport {
    pub(crate) state: StoreState,
    /// The error of the last check, if it has failed.
    pub(crate) check_error: Option<String>,
    /// Why the controller cannot store its catalog.
    pub(crate) catalog_error: Option<String>,
    /// Why the leader of `_schemas` cannot store its copy.
    pub(crate) schemas_error: Option<String>,
    /// Why a leader cannot store missing objects again.
    pub(crate) mending_error: Option<String>,
    /// The end of the hold after the last take-over, while this broker is the controller.
    pub(crate) hold_end: Option<TimestampMs>,
    pub(crate) newest_catalog: Option<CatalogName>,
    /// Whether that catalog or its copy of the schemas is damaged; `None` before the first check.
    pub(crate) is_catalog_damaged: Option<bool>,
    /// The last sweep of this broker, with the time of its end.
    pub(crate) sweep: Option<(TimestampMs, Sweep)>,
    /// The topics whose sweep was requested, until a catalog has given up their objects.
    pub(crate) topics_to_sweep: BTreeSet<TopicId>,
    pub(crate) backlogs: BTreeMap<TopicPartition, UploadBacklog>,
    /// See [`Uploads::oldest_epochs`](super::Uploads::oldest_epochs).
    pub(crate) upload_epochs: BTreeMap<TopicPartition, LeaderEpoch>,
    pub(crate) remote_bytes: BTreeMap<TopicPartition, u64>,
    pub(crate) loss_searches: LossSearches,
    pub(crate) block_checks: SavedChecks,
}

impl TieringReport {
    pub(crate) fn catalog_damage(&self) -> Option<&'static str> {
        let text = "the newest catalog or its copy of the schemas is damaged or missing";
        (self.is_catalog_damaged == Some(true)).then_some(text)
    }

    /// The addition to a report of damage, if the cluster may not mark that damage in the store.
    pub(crate) fn damage_caveat(&self, image: &Image) -> Option<&'static str> {
        let text = "this cluster only reads the store, so it repairs nothing, and a restart forgets \
                    damaged blocks; run `thalweg remote verify --records` on the store's owner";
        let is_fenced = self.state.problem() == Some(StoreProblem::UnknownCatalog);
        (is_fenced || image.tiering().claim().written.is_none()).then_some(text)
    }

    /// Why the catalog or the schemas cannot be stored.
    pub(crate) fn write_error(&self) -> Option<&String> {
        self.catalog_error.as_ref().or(self.schemas_error.as_ref())
    }

    /// The backlog of a partition that this broker leads. Its size is never 0 while records wait,
    /// although the last measurement may be older than those records, or than the leadership.
    pub(crate) fn backlog(&self, partition: &Partition) -> UploadBacklog {
        let mut backlog =
            self.backlogs.get(&partition.topic_partition()).cloned().unwrap_or_default();
        let uploads = partition.settings().tiering.is_some_and(|tiering| tiering.uploads);
        if uploads && backlog.bytes == 0 {
            backlog.bytes = estimate_backlog_bytes(partition);
        }
        backlog
    }
}

/// Assumes records of equal size, because a measurement may block on the disk.
fn estimate_backlog_bytes(partition: &Partition) -> u64 {
    let reader = partition.reader();
    let local_start = reader.local_start();
    let first_waiting =
        partition.head().map_or(local_start, |head| head.remote_end.max(local_start));
    let log_end = reader.log_end();
    if first_waiting >= log_end {
        return 0;
    }
    let local_records = log_end.since(local_start).unsigned_abs();
    let waiting_records = log_end.since(first_waiting).unsigned_abs();
    let record_bytes = (reader.bytes_on_disk() / local_records).max(1);
    record_bytes * waiting_records
}
