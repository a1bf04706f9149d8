//! Applies metadata images to the replicas of this broker, in order.
//!
//! For each image the order is: resign, lead, follow, create and open, remove. So clients that wait for a new leader do not
//! wait for a disk, and a deleted topic delays no failover. Synchronous: the driver supplies the images and sends the
//! requests to the controller.
//!
//! Invariants: images without this start's registration are ignored; a folder is created only for a replica that never
//! had a directory, or when the controller has ordered a new one; nothing is appended to a replica before its directory
//! is committed.

mod changes;
mod create;
mod folders;
mod former_disks;
mod lost_frames;
mod lost_groups;
mod moved;
mod plan;
mod strays;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use thalweg_protocol::{
    BrokerEpoch, BrokerId, DirectoryId, ErrorCode, LeaderEpoch, TopicPartition,
};
use thalweg_storage::{JournalLimits, Log, LogDir, RecoveryReport};

use self::changes::Changes;
use self::lost_frames::log_lost_records;
use self::moved::MovedFolders;
use self::plan::{Local, Plan, Wanted};
use self::strays::{restore_metadata, restore_stray};
use crate::base::{Clock, parallel_for_each};
use crate::cluster::{ControllerRequest, Image, OPERATIONS_SINCE, Topic};
use crate::config::{BrokerConfig, Defaults, TopicConfig, TopicOverrides};
use crate::metrics::Metrics;
use crate::partition::{
    Directory, Durability, FollowerEvents, Following, IsrRequests, Leadership, Member, Partition,
    PartitionError, Parts, Replica, Settings, Table,
};

#[derive(Debug)]
pub struct AssignmentOptions {
    pub broker: BrokerId,
    /// The epoch of its registration.
    pub epoch: BrokerEpoch,
    pub config: Arc<BrokerConfig>,
    pub table: Arc<Table>,
    pub clock: Arc<dyn Clock>,
    pub metrics: Arc<Metrics>,
    /// Receives proposals for ISRs.
    pub isr_requests: Arc<dyn IsrRequests>,
    /// Receives the synced ends of followers.
    pub follower_events: Arc<dyn FollowerEvents>,
    /// The maximum number of logs that are opened or created concurrently. With 1, no thread is started.
    pub threads_max: usize,
}

/// The replicas of this broker, according to the images applied so far.
pub struct Assignment {
    options: AssignmentOptions,
    /// The last applied image.
    done: Arc<Image>,
    /// The defaults for topics that apply, according to the newest image.
    defaults: TopicOverrides,
    created: BTreeMap<TopicPartition, Created>,
    /// Replicas that could not be created yet, for example because a disk is full, or whose role could not be changed yet,
    /// because a disk hangs.
    pending: BTreeSet<TopicPartition>,
    /// Lost partitions of groups that the operator gives up, until the controller has ordered new ones.
    lost_groups: BTreeSet<TopicPartition>,
    /// The replicas that were on this broker's former disks when it started with other ones.
    former_replicas: BTreeSet<TopicPartition>,
    /// Folders whose files must be removed.
    deleted: Vec<(Arc<LogDir>, PathBuf)>,
    moved: MovedFolders,
    /// The replicas whose leader has changed since [`Assignment::take_followed`], with the new leader.
    followed: Vec<(TopicPartition, BrokerId)>,
    /// Changes to log when the image was applied.
    changes: Changes,
}

/// A replica with a folder, whose directory is not committed yet.
struct Created {
    directory: Arc<Directory>,
    log: Log,
}

impl Assignment {
    pub fn new(options: AssignmentOptions) -> Self {
        let (done, created, pending, lost_groups) = Default::default();
        let (former_replicas, deleted, moved, followed, changes) = Default::default();
        Self {
            options,
            done,
            defaults: TopicOverrides::new(),
            created,
            pending,
            lost_groups,
            former_replicas,
            deleted,
            moved,
            followed,
            changes,
        }
    }

    /// Applies an image. The returned requests commit the directories of new replicas; a later image that contains
    /// these directories makes the replicas usable. Call it again after a pause, even with the same image, while
    /// something is [pending](Self::is_pending). Reads the disk; after a crash it reads everything above the recovery
    /// points.
    pub fn apply(&mut self, image: &Arc<Image>) -> Vec<ControllerRequest> {
        let plan = self.take_roles(image);
        plan.map(|plan| self.change_folders(image, &plan)).unwrap_or_default()
    }

    /// The first half of [`apply`](Self::apply): makes open logs lead or follow. Does not wait for a disk, so that
    /// followers can fetch before folders are created and removed.
    pub(super) fn take_roles(&mut self, image: &Arc<Image>) -> Option<Plan> {
        let (me, epoch) = (self.options.broker, self.options.epoch);
        let registered = image.broker(me).map(|known| known.epoch);
        if registered != Some(epoch) {
            let was_removed = registered.is_none() && !self.done.is_empty();
            if was_removed || registered > Some(epoch) {
                // The cluster has removed this broker, or another process has registered as it. Records that this one
                // acknowledged from now on would be lost.
                self.options.table.online().iter().for_each(|partition| partition.resign());
            }
            return None;
        }
        if self.done.is_empty() {
            self.compare_folders(image);
            self.find_former_disks(image);
        }
        let pending = std::mem::take(&mut self.pending);
        let mut plan = Plan::between(&self.done, image, me, pending, |at| self.local(at));
        if self.adopt_defaults(image) && !self.done.is_empty() {
            plan.alter = image.topics().cloned().collect();
        }
        for wanted in plan.lead.iter().chain(&plan.serve).chain(&plan.open) {
            self.count_changes(wanted);
        }
        for topic in &plan.alter {
            self.require_syncs(topic);
        }
        // Clients of a replica that has moved away must not wait until all new folders are created.
        for partition in plan.remove.iter().filter_map(|at| self.options.table.get(*at).ok()) {
            partition.resign();
        }
        for wanted in plan.lead.iter().chain(&plan.follow) {
            self.take_role(wanted);
        }
        for (at, head) in image.tiering().heads_since(self.done.tiering()) {
            if let Ok(partition) = self.options.table.get(at) {
                partition.set_head(head);
            }
        }
        Some(plan)
    }

    /// Returns whether the defaults for topics have changed.
    fn adopt_defaults(&mut self, image: &Image) -> bool {
        let own = Defaults::of_broker(&self.options.config);
        let defaults = image.settings().applied_defaults(&own).topics();
        std::mem::replace(&mut self.defaults, defaults) != self.defaults
    }

    /// The second half: opens, creates and removes logs.
    pub(super) fn change_folders(
        &mut self,
        image: &Arc<Image>,
        plan: &Plan,
    ) -> Vec<ControllerRequest> {
        // The request that first unfences a broker names the logs that lack records.
        let has_reported = image.broker(self.options.broker).is_some_and(|it| it.was_unfenced);
        for directory in self.options.table.directories() {
            if has_reported {
                directory.dir().forget_lost_frame(|| self.unreported(directory.dir(), image));
            }
            directory.dir().set_producer_next(image.producer_next());
            if image.metadata_version() >= OPERATIONS_SINCE && image.topics().next().is_some() {
                directory.allow_journal(self.journal_limits(directory.dir()));
            }
        }
        for topic in &plan.alter {
            self.alter(topic);
        }
        self.serve_created(&plan.serve);
        let may_open = plan.open.iter().filter(|wanted| !self.awaits_restart(wanted));
        self.open(&may_open.cloned().collect::<Vec<_>>());
        self.discard(&plan.rebuild);
        for wanted in [&plan.rebuild, &plan.create] {
            self.create(wanted);
            self.examine_strays(wanted.iter().map(|it| it.at), image);
        }
        self.remove(&plan.remove);
        self.examine_strays(plan.remove.iter().copied(), image);
        self.changes.log();
        self.done = Arc::clone(image);
        self.options.table.notify_image_applied(image.index().get());
        let requests =
            [self.to_replace(), self.to_copy_again(image), self.to_report(image), self.to_assign()];
        requests.into_iter().flatten().collect()
    }

    /// A log in a journal keeps its file open, so the directories share the limit of open files. A quarter stays
    /// for reads, which would otherwise open and map a file each time.
    fn journal_limits(&self, dir: &LogDir) -> JournalLimits {
        let pinned_max = dir.open_files().counts().open_max * 3 / 4;
        let logs_max = pinned_max / self.options.table.directories().len();
        JournalLimits::new(self.options.config.storage.journal_bytes_max.bytes(), logs_max)
    }

    /// Whether work for the last applied image remains.
    pub fn is_pending(&self) -> bool {
        !self.pending.is_empty()
            || !self.created.is_empty()
            || !self.lost_groups.is_empty()
            || self.to_copy_again(&self.done).is_some()
    }

    /// The replicas whose leader has changed since the last call, with the broker from which to fetch now, or
    /// [`BrokerId::NONE`]. Includes newer epochs of the same leader.
    pub fn take_followed(&mut self) -> Vec<(TopicPartition, BrokerId)> {
        std::mem::take(&mut self.followed)
    }

    fn local(&self, at: TopicPartition) -> Local {
        if self.created.contains_key(&at) {
            Local::Created
        } else if self.options.table.get(at).is_ok() {
            Local::Open
        } else if self.options.table.contains(at) {
            Local::Offline
        } else {
            Local::Absent
        }
    }

    /// Opens logs with a known directory. A missing folder is never created again.
    fn open(&mut self, wanted: &[Wanted]) {
        if wanted.is_empty() {
            return;
        }
        let began = self.options.clock.now();
        let opened = parallel_for_each(wanted, self.options.threads_max, |wanted| {
            let opened = self.open_log(wanted);
            if let Some(dir) = self.directory(wanted.directory) {
                dir.metrics().recovery.seconds.set(self.options.clock.now().since(began));
            }
            opened
        });
        for (wanted, opened) in wanted.iter().zip(opened) {
            match opened {
                Ok(()) => {
                    // An earlier attempt may have failed. The log must not be replaced now that it is in use.
                    self.lost_groups.remove(&wanted.at);
                    self.take_role(wanted);
                }
                Err(reason) if self.gives_up(wanted) => self.give_up(wanted, &reason),
                Err(reason) => {
                    // A recovery may need a new file, which it gets once there are space and inodes.
                    if self.directory(wanted.directory).is_some_and(|it| it.dir().is_full()) {
                        self.pending.insert(wanted.at);
                    }
                    let reason = self.with_remedy(wanted, reason);
                    self.offline(wanted, reason);
                }
            }
        }
    }

    /// Adds to the reason why a log cannot be opened that other replicas can replace it.
    fn with_remedy(&self, wanted: &Wanted, reason: String) -> String {
        if wanted.entry.replicas.len() == 1 {
            return reason;
        }
        format!(
            "{reason} (this replica is copied again from another broker after `heal_after_ms`, or at once by \
             `thalweg cluster rebuild {}`)",
            self.options.broker
        )
    }

    fn open_log(&self, wanted: &Wanted) -> Result<(), String> {
        let id = wanted.directory;
        let directory = self.directory(id).ok_or_else(|| {
            format!("its log directory {id} is not among data_dirs; is the disk mounted?")
        })?;
        let settings = self.settings(&wanted.topic);
        restore_stray(directory.dir(), wanted.at);
        restore_metadata(directory.dir(), wanted);
        let now = self.options.clock.stamp();
        let opened = Log::open(directory.dir(), wanted.at, settings.log.clone(), now);
        let (log, report) = opened.map_err(|error| error.to_string())?;
        self.recovered(wanted, directory, &report);
        self.serve(wanted, directory, log, settings);
        Ok(())
    }

    /// Makes created logs usable once their directories are committed.
    fn serve_created(&mut self, wanted: &[Wanted]) {
        for wanted in wanted {
            let Some(Created { directory, mut log }) = self.created.remove(&wanted.at) else {
                continue;
            };
            // The settings may have changed since the log was created.
            let settings = self.settings(&wanted.topic);
            log.set_options(settings.log.clone());
            self.serve(wanted, &directory, log, settings);
            self.take_role(wanted);
        }
    }

    fn serve(&self, wanted: &Wanted, directory: &Arc<Directory>, log: Log, settings: Settings) {
        let AssignmentOptions { broker, epoch, metrics, .. } = &self.options;
        let me = Member { broker: *broker, broker_epoch: *epoch };
        let topic = &wanted.topic.name;
        let noted = directory.dir().high_watermark(wanted.at);
        let lag_max = self.options.config.replica_lag_ms_max.duration();
        let partition = Partition::new(Parts {
            at: wanted.at,
            topic: topic.clone(),
            high_watermark: noted.unwrap_or_else(|| log.local_start()),
            log,
            replica: Replica::new(me, settings.durability).with_lag_max(lag_max),
            settings,
            directory: Arc::clone(directory),
            traffic: metrics.topic(topic),
            figures: metrics.partition(topic, wanted.entry.index),
            isr_requests: Arc::clone(&self.options.isr_requests),
            follower_events: Arc::clone(&self.options.follower_events),
        });
        self.options.table.insert(Arc::new(partition));
    }

    /// Makes the replica lead or follow, according to the image.
    fn take_role(&mut self, wanted: &Wanted) {
        let Wanted { at, entry, .. } = wanted;
        let Ok(partition) = self.options.table.get(*at) else { return };
        let now = self.options.clock.now();
        let (leader, epoch) = (entry.leader, entry.leader_epoch);
        partition.set_joining(!entry.isr.contains(&self.options.broker));
        partition.set_head(wanted.head);
        partition.set_pending_markers(&wanted.pending_markers);
        let (taken, fetch_from) = if leader == self.options.broker {
            let leadership = Leadership {
                epoch,
                partition_epoch: entry.partition_epoch.get(),
                replicas: entry.brokers().collect(),
                isr: entry.isr.clone(),
                eligible: entry.eligible.clone(),
                unfit: wanted.unfit.clone(),
                insync_replicas_min: wanted.topic.insync_replicas_min(),
                awaits_sync: entry.awaits_sync,
                unclean_epoch: entry.unclean_epoch,
                mirror: wanted.topic.mirror().state,
            };
            (partition.lead(&leadership, now), BrokerId::NONE)
        } else {
            let unclean_epoch = entry.unclean_epoch;
            (partition.follow(&Following { leader, epoch, unclean_epoch }, now), leader)
        };
        if matches!(taken, Err(PartitionError::DiskHangs { .. })) {
            self.pending.insert(*at);
            return;
        }
        self.followed.push((*at, fetch_from));
        if let Err(error) = taken {
            tracing::error!(%partition, %error, "cannot change its role");
            // A full disk may have kept a new leader from aligning its log with the store.
            if wanted.head.is_some() && error.code() == ErrorCode::StorageFull {
                self.pending.insert(*at);
            }
        }
    }

    /// Counts the election of this broker, or changes of the ISR that it leads, since the previous image.
    fn count_changes(&mut self, wanted: &Wanted) {
        let Wanted { at, entry, .. } = wanted;
        let metrics = &self.options.metrics.replication;
        if entry.leader != self.options.broker {
            return;
        }
        let before = self.done.partition(*at).filter(|it| it.leader_epoch == entry.leader_epoch);
        let Some(before) = before else {
            let is_unclean = entry.unclean_epoch == entry.leader_epoch;
            if is_unclean {
                let log_end =
                    self.options.table.get(*at).ok().map(|it| it.reader().log_end().get());
                let (partition, epoch) = (wanted.name(), entry.leader_epoch);
                let cause = if wanted.head.is_some() {
                    "an attachment of the store or an unclean election; records that were not uploaded"
                } else {
                    "an unclean election; committed records"
                };
                tracing::warn!(partition, %epoch, log_end, "leads after {cause} may be missing");
            }
            let former = self.done.partition(*at).map(|it| it.leader);
            self.changes.elected(former.filter(|it| *it != self.options.broker));
            let elections =
                if is_unclean { &metrics.unclean_elections } else { &metrics.clean_elections };
            return elections.increment(1);
        };
        let missing = |from: &[BrokerId], other: &[BrokerId]| {
            from.iter().filter(|broker| !other.contains(broker)).count() as u64
        };
        metrics.joined.increment(missing(&entry.isr, &before.isr));
        metrics.left.increment(missing(&before.isr, &entry.isr));
    }

    /// Applies `synced` before the roles of the same image, so that a new leader does not commit by the old setting.
    fn require_syncs(&self, topic: &Topic) {
        if self.settings(topic).durability != Durability::Synced {
            return;
        }
        for entry in &topic.partitions {
            let at = TopicPartition::new(topic.id, entry.index);
            let Ok(partition) = self.options.table.get(at) else { continue };
            if partition.durability() != Durability::Synced
                && let Err(error) = partition.require_syncs()
            {
                tracing::error!(%partition, %error, "cannot apply the new durability");
            }
        }
    }

    fn alter(&mut self, topic: &Arc<Topic>) {
        for entry in &topic.partitions {
            let at = TopicPartition::new(topic.id, entry.index);
            let Ok(partition) = self.options.table.get(at) else { continue };
            // A replica that is about to be rebuilt, or whose disk hung, may still lead an earlier epoch. With another
            // durability it could commit records that the next leader need not have.
            if partition.leads_in(LeaderEpoch::FIRST) && !partition.leads_in(entry.leader_epoch) {
                partition.resign();
            }
            if let Err(error) = partition.alter(self.settings(topic)) {
                tracing::error!(%partition, %error, "cannot apply the new settings");
            }
        }
    }

    fn directory(&self, id: DirectoryId) -> Option<&Arc<Directory>> {
        self.options.table.directories().iter().find(|dir| dir.dir().directory_id() == id)
    }

    fn settings(&self, topic: &Topic) -> Settings {
        let defaults =
            if topic.internal { &self.defaults.for_internal_topics() } else { &self.defaults };
        let mut config = TopicConfig::resolve(defaults, &topic.configs);
        if topic.internal {
            // The save of a queue is one record of up to 1 MiB, and a refused append reloads its whole shard.
            config.max_message_bytes =
                config.max_message_bytes.max(TopicConfig::default().max_message_bytes);
        }
        let mut settings = Settings::new(&self.options.config, &config);
        if self.options.table.has_lost_metadata() && !topic.internal {
            settings.keep_all_records();
        }
        settings
    }

    fn offline(&mut self, wanted: &Wanted, reason: String) {
        self.note_offline(wanted, &reason);
        self.options.table.insert_offline(wanted.at, wanted.name(), reason);
    }

    fn note_offline(&mut self, wanted: &Wanted, reason: &str) {
        tracing::debug!(partition = wanted.name(), id = %wanted.at, reason, "partition is offline");
        // Log a partition only once, even if opening it is tried repeatedly.
        if self.local(wanted.at) != Local::Offline {
            self.changes.offline(wanted.name(), reason);
        }
    }

    fn recovered(&self, wanted: &Wanted, directory: &Directory, report: &RecoveryReport) {
        let was_clean = directory.dir().was_clean();
        let recovery = &directory.metrics().recovery;
        recovery.opened(was_clean, report.truncated_bytes, report.bad_ranges.len());
        let is_sole = wanted.entry.is_only_copy(self.options.broker);
        if !was_clean && is_sole && wanted.entry.leader == self.options.broker {
            self.options.metrics.broker.unclean_starts.increment(1);
        }
        log_lost_records(wanted, directory.dir(), report);
        if report.has_corrected_epochs {
            tracing::warn!(
                partition = wanted.name(),
                "leader-epoch-checkpoint was damaged, and is rebuilt from the batches; check the disk",
            );
        }
        for base_offset in &report.outdated_segments {
            tracing::error!(
                partition = wanted.name(),
                %base_offset,
                "a segment from before a compaction is back, and may have deleted keys; it is set aside as a .cut file. \
                 Restore only whole data folders, into an empty folder",
            );
        }
        if let Some(missing) = report.missing_start {
            tracing::error!(
                partition = wanted.name(),
                from = %missing.from,
                next_good = %missing.next_good,
                "segment files are missing, and no deletion explains that; their records are copied from another replica. \
                 If none has them, stop the broker and restore the files, or give the records up with \
                 `thalweg topic delete-records --before {}`",
                missing.next_good,
            );
        }
        if report.truncated_bytes > 0
            || report.bad_ranges.iter().any(|range| Some(*range) != report.missing_start)
            || report.may_have_lost_suffix
        {
            let finding = if report.truncated_bytes > 0 {
                "the truncated bytes were saved beside it"
            } else {
                "records are missing or damaged, so check the disk"
            };
            tracing::warn!(
                partition = wanted.name(),
                kept_batches = report.kept_batches,
                cut_bytes = report.truncated_bytes,
                may_have_lost_suffix = report.may_have_lost_suffix,
                bad_ranges = ?report.bad_ranges,
                "recovered the log; {finding}",
            );
        }
    }
}

#[cfg(test)]
mod tests;
