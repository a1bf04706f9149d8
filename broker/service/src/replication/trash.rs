//! Purges topics from the trash, and measures the trash on this broker's disks.
//!
//! [`due_purges`] decides. This file gathers its facts every second, and sends its requests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_auth::{Audit, AuditEvent, AuditOutcome, Resource};
use thalweg_cluster::request::KeepTrash;
use thalweg_cluster::{
    Each, Image, MetadataError, MetadataHandle, Purge, PurgeFacts, PurgeReason, Rules, TrashOnDisk,
    due_purges,
};
use thalweg_metrics::Metrics;
use thalweg_partition::PartitionTable;
use thalweg_protocol::access::Operation;
use thalweg_runtime::{Clock, Outage, run_blocking};
use thalweg_storage::LogDir;
use tokio::time::{Instant, sleep, timeout_at};

use super::holds::HoldAges;
use super::usage::disk_usage;

const INTERVAL: Duration = Duration::from_secs(1);

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The longest wait for the files of deleted topics to go. A folder that cannot be removed must not
/// keep a full disk from being freed.
const REMOVAL_WAIT_MAX: Duration = Duration::from_secs(30);

const REMOVAL_POLL: Duration = Duration::from_millis(100);

/// The disks that are not offline, each with its part of the trash. Never touches a disk.
pub fn measure_trash(table: &PartitionTable, image: &Image) -> Vec<TrashOnDisk> {
    let measure = |dir: &LogDir| {
        let usage = disk_usage(table, dir)?;
        let mut bytes: BTreeMap<_, u64> = BTreeMap::new();
        for partition in table.on_disk(dir.disk_id()) {
            let topic = partition.topic_partition().topic;
            if image.is_trashed(topic) {
                *bytes.entry(topic).or_default() += partition.reader().bytes_on_disk();
            }
        }
        Some(TrashOnDisk { usage, is_read_only: dir.is_full(), bytes })
    };
    table.disks().iter().filter_map(|disk| disk.iter().find_map(|it| measure(it.dir()))).collect()
}

/// The text of a purge in the audit log.
pub(crate) fn purge_detail(purge: &Purge) -> String {
    format!("purge the topic from the trash (id={}, reason={})", purge.topic, purge.reason.name())
}

/// Carries out purges, and records each in the log and the metrics.
#[derive(Clone)]
pub struct Purger {
    pub table: Arc<PartitionTable>,
    pub metadata: MetadataHandle,
    pub clock: Arc<dyn Clock>,
    pub metrics: Arc<Metrics>,
    pub audit: Audit,
    pub rules: Arc<Rules>,
}

impl Purger {
    /// Runs as long as the broker.
    pub async fn run(&self, is_controller: impl Fn() -> bool) {
        let outage = Outage::default();
        // Lost changes may have restored a topic that this metadata has in the trash.
        let mut is_outdated = self.table.has_lost_metadata() && self.metadata.image().has_trash();
        let mut holds = HoldAges::default();
        loop {
            sleep(INTERVAL).await;
            self.release_overdue(&mut holds).await;
            let round = if is_outdated {
                let keep = KeepTrash { broker: self.table.me() };
                self.metadata.execute(keep, REQUEST_TIMEOUT).await
            } else {
                self.purge_due(is_controller()).await
            };
            match round {
                Ok(()) => {
                    is_outdated = false;
                    outage.end();
                }
                Err(error) => {
                    thalweg_runtime::warn_or_debug!(outage.failed(), %error, "cannot purge the trash yet");
                }
            }
        }
    }

    /// Every broker does this, so a new controller delays no release. A failure is tried again.
    async fn release_overdue(&self, holds: &mut HoldAges) {
        for release in holds.overdue(&self.metadata.image(), Instant::now()) {
            let id = release.newer;
            if self.metadata.execute(release, REQUEST_TIMEOUT).await.is_ok() {
                tracing::warn!(%id, "a merge has not finished, so its newer topic is open again; repeat the merge");
            }
        }
    }

    async fn purge_due(&self, is_controller: bool) -> Result<(), MetadataError> {
        let mut purges = self.due(is_controller);
        if purges.iter().any(|purge| purge.reason == PurgeReason::Space) {
            // Topics that are gone already may free enough.
            self.wait_for_removals().await;
            purges = self.due(is_controller);
        }
        if purges.is_empty() {
            return Ok(());
        }
        let results = self.purge(&purges, REQUEST_TIMEOUT).await?;
        for (purge, _) in purges.iter().zip(results).filter(|(_, result)| result.is_ok()) {
            self.audit_purge(purge);
        }
        Ok(())
    }

    /// The purges that this broker would request now.
    fn due(&self, is_controller: bool) -> Vec<Purge> {
        let has_current_settings = self.table.has_current_settings();
        let image = self.metadata.image();
        if !has_current_settings || !image.has_trash() {
            return Vec::new();
        }
        self.due_on(&image, &measure_trash(&self.table, &image), is_controller)
    }

    /// The purges that this broker would request after this result of [`measure_trash`].
    pub(crate) fn due_on(
        &self,
        image: &Image,
        disks: &[TrashOnDisk],
        is_controller: bool,
    ) -> Vec<Purge> {
        let expiry_time = self.clock.expiry_time();
        let facts = PurgeFacts { is_controller, expiry_time, rules: &self.rules, disks };
        due_purges(image, &facts)
    }

    /// Waits until the files of deleted topics are gone, and measures the free space again.
    async fn wait_for_removals(&self) {
        let deadline = Instant::now() + REMOVAL_WAIT_MAX;
        let index = self.metadata.image().index().get();
        let mut settled = self.table.watch_logs_settled();
        drop(timeout_at(deadline, settled.wait_for(|done| *done >= index)).await);
        loop {
            let table = Arc::clone(&self.table);
            let has_leftovers = run_blocking(move || check_directories(&table)).await;
            if !has_leftovers || Instant::now() >= deadline {
                return;
            }
            sleep(REMOVAL_POLL).await;
        }
    }

    /// Asks the controller for the purges. Each succeeds or fails separately.
    pub(crate) async fn purge(
        &self,
        purges: &[Purge],
        timeout: Duration,
    ) -> Result<Each<()>, MetadataError> {
        let results = self.metadata.execute(Purge::request(purges), timeout).await?;
        let counters = &self.metrics.broker;
        for (purge, _) in purges.iter().zip(&results).filter(|(_, result)| result.is_ok()) {
            let counter = match purge.reason {
                PurgeReason::Time => &counters.purges_for_time,
                PurgeReason::Space => &counters.purges_for_space,
                PurgeReason::Limits => &counters.purges_for_limits,
                PurgeReason::Request => &counters.purges_on_request,
            };
            counter.increment(1);
            tracing::info!(
                topic = %purge.trashed.name,
                id = %purge.topic,
                reason = purge.reason.name(),
                "purged a deleted topic from the trash"
            );
        }
        Ok(results.into_iter().map(|result| result.map(drop)).collect())
    }

    fn audit_purge(&self, purge: &Purge) {
        let detail = purge_detail(purge);
        self.audit.record(&AuditEvent {
            request: "purge_topic",
            operation: Operation::Delete.name(),
            resource: &Resource::Topic(purge.trashed.name.as_str()).label(),
            detail: &detail,
            ..AuditEvent::new(AuditOutcome::Changed)
        });
    }
}

/// Measures the free space. Returns whether folders of deleted replicas were still there before.
fn check_directories(table: &PartitionTable) -> bool {
    let mut has_leftovers = false;
    for dir in table.directories().iter().map(|directory| directory.dir()) {
        if !dir.is_offline() {
            has_leftovers |= dir.folders().is_ok_and(|found| !found.deleted.is_empty());
            dir.check_space();
        }
    }
    has_leftovers
}
