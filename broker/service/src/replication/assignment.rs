//! Applies metadata images to the replicas of this broker, in order.
//!
//! An image takes effect at once on the open logs: they resign, lead, follow and get their
//! settings. Logs that must be removed, opened or created go to the backlog, and from there into
//! [jobs](AssignmentJob), which run on another thread. So no election waits for the folder of
//! another log. Synchronous: the driver supplies the images, runs the jobs and sends the requests.
//!
//! A replica's directory is committed once the metadata names it. The *table* has the replicas in
//! service.
//!
//! Invariants: images without this start's registration are ignored; a folder is created only for a
//! replica that never had a directory, or when the controller has ordered a new one; nothing is
//! appended to a replica before its directory is committed.

mod backlog;
mod changes;
mod create;
mod folders;
mod former_disks;
mod job;
mod lost_frames;
mod lost_groups;
mod moved;
mod open;
mod plan;
mod space_stops;
mod strays;
mod switch;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_protocol::{
    BrokerEpoch, BrokerId, DirectoryId, ErrorCode, LeaderEpoch, TopicPartition,
};
use thalweg_storage::{JournalLimits, LogDir, WritePriority};

use self::backlog::AssignmentBacklog;
use self::changes::Changes;
use self::folders::{Folders, OpenLog, Removal};
pub(super) use self::job::{AssignmentJob, FinishedJob};
use thalweg_cluster::{ControllerRequest, Image, StopsInForce, Topic};
use thalweg_config::{BrokerConfig, Defaults, TopicConfig, TopicOverrides};
use thalweg_metrics::Metrics;
use thalweg_partition::{
    Directory, FollowerEvents, Following, IsrRequests, Leadership, Naming, Partition,
    PartitionError, PartitionParts, PartitionSettings, PartitionTable, ProposedMember, Replica,
    ReplicaDurability,
};
use thalweg_runtime::Clock;

use self::plan::{AssignmentPlan, Local, WantedReplica};
use self::switch::Switch;
use super::disks::ReadyCopy;

#[derive(Debug)]
pub struct AssignmentOptions {
    pub broker: BrokerId,
    /// The epoch of its registration.
    pub epoch: BrokerEpoch,
    pub config: Arc<BrokerConfig>,
    pub table: Arc<PartitionTable>,
    pub clock: Arc<dyn Clock>,
    pub metrics: Arc<Metrics>,
    /// Receives proposals for ISRs.
    pub isr_requests: Arc<dyn IsrRequests>,
    /// Receives the synced ends of followers.
    pub follower_events: Arc<dyn FollowerEvents>,
    /// The maximum number of logs that are opened or created concurrently. With 1, no thread is
    /// started.
    pub threads_max: usize,
}

impl AssignmentOptions {
    fn directory(&self, id: DirectoryId) -> Option<&Arc<Directory>> {
        self.table.directories().iter().find(|dir| dir.dir().directory_id() == id)
    }

    /// Compaction copies a segment before it frees that segment. So the copy must fit into half of
    /// the space that is left when a flood is stopped.
    fn compacted_segment_bytes_max(&self) -> u32 {
        let disks = self.table.directories().iter().filter_map(|it| it.dir().last_space());
        let smallest = disks.map(|space| space.total).min().unwrap_or(u64::MAX);
        u32::try_from(smallest / 32).unwrap_or(u32::MAX)
    }

    fn settings(&self, topic: &Topic, defaults: &TopicOverrides) -> PartitionSettings {
        let defaults = if topic.internal { &defaults.for_internal_topics() } else { defaults };
        let mut config = TopicConfig::resolve(defaults, &topic.configs);
        if topic.internal {
            // The save of a queue is one record of up to 1 MiB, and a refused append reloads its
            // whole shard.
            config.max_message_bytes =
                config.max_message_bytes.max(TopicConfig::default().max_message_bytes);
        }
        let mut settings = PartitionSettings::new(&self.config, &config);
        settings.log.priority = write_priority(topic);
        if settings.log.compaction.is_some() {
            let bytes_max = self.compacted_segment_bytes_max().max(settings.log.batch_bytes_max);
            settings.log.segment_bytes = settings.log.segment_bytes.min(bytes_max);
        }
        settings.may_have_jobs = !topic.internal;
        settings.has_default_retention = config.has_default_retention(defaults);
        // A merge reads its copies back.
        if self.table.has_lost_metadata() && !topic.internal || topic.merge().is_some() {
            settings.keep_all_records();
        }
        settings
    }
}

/// Groups go on on a full disk, even if their topic has to be created first.
const fn write_priority(topic: &Topic) -> WritePriority {
    if topic.internal { WritePriority::Coordinator } else { WritePriority::Ordinary }
}

/// The replicas of this broker, according to the images applied so far.
pub struct Assignment {
    options: Arc<AssignmentOptions>,
    /// The last applied image.
    done: Arc<Image>,
    /// Whether the newest image has this start's registration.
    is_registered: bool,
    /// The defaults for topics that apply, according to the newest image.
    defaults: TopicOverrides,
    /// The stops that apply, according to the newest image.
    space_stops: StopsInForce,
    /// Replicas with a folder, whose directory is not committed yet.
    created: BTreeMap<TopicPartition, OpenLog>,
    /// Replicas that could not be created yet, for example because a disk is full, or whose role
    /// could not be changed yet, because a disk hangs.
    pending: BTreeSet<TopicPartition>,
    /// Lost partitions of groups that the operator gives up, until the controller has ordered new
    /// ones.
    lost_groups: BTreeSet<TopicPartition>,
    /// The replicas that were on this broker's former disks when it started with other ones.
    former_replicas: BTreeSet<TopicPartition>,
    /// A copy on another disk that waits for its switch.
    ready_copy: Option<ReadyCopy>,
    /// The replicas whose logs are closed for a switch, until a job opens them again.
    switches: BTreeMap<TopicPartition, Switch>,
    backlog: AssignmentBacklog,
    /// `None` while a job has them, so only one job runs at a time.
    folders: Option<Folders>,
    /// The replicas whose leader has changed since [`Assignment::take_followed`], with the new
    /// leader.
    followed: Vec<(TopicPartition, BrokerId)>,
    /// Changes to log when the image was applied.
    changes: Changes,
}

impl Assignment {
    pub fn new(options: AssignmentOptions) -> Self {
        let options = Arc::new(options);
        Self {
            folders: Some(Folders::new(Arc::clone(&options))),
            options,
            done: Arc::default(),
            is_registered: false,
            defaults: TopicOverrides::new(),
            space_stops: StopsInForce::default(),
            created: BTreeMap::new(),
            pending: BTreeSet::new(),
            lost_groups: BTreeSet::new(),
            former_replicas: BTreeSet::new(),
            ready_copy: None,
            switches: BTreeMap::new(),
            backlog: AssignmentBacklog::default(),
            followed: Vec::new(),
            changes: Changes::default(),
        }
    }

    /// Applies an image, and runs its job on this thread. After a crash, that reads everything
    /// above the recovery points. Returns the requests to the controller. Call it again after a
    /// pause, even with the same image, while something is [pending](Self::is_pending).
    pub fn apply(&mut self, image: &Arc<Image>) -> Vec<ControllerRequest> {
        let Some(plan) = self.take_roles(image) else { return Vec::new() };
        self.complete(image, &plan);
        if let Some(job) = self.next_job(usize::MAX) {
            self.finish(job.run());
        }
        self.requests()
    }

    /// The first half of applying an image: makes open logs resign, lead or follow.
    pub(super) fn take_roles(&mut self, image: &Arc<Image>) -> Option<AssignmentPlan> {
        let me = self.options.broker;
        let epoch = self.options.epoch;
        let registered = image.broker(me).map(|known| known.epoch);
        self.is_registered = registered == Some(epoch);
        if !self.is_registered {
            let was_removed = registered.is_none() && !self.done.is_empty();
            if was_removed || registered > Some(epoch) {
                // The cluster has removed this broker, or another process has registered as it.
                // Records that this one acknowledged from now on would be lost.
                self.options.table.online().iter().for_each(|partition| partition.resign());
            }
            return None;
        }
        if self.done.is_empty() {
            self.folders.as_mut().expect("no job precedes the first image").compare(image);
            self.find_former_disks(image);
        }
        let pending = std::mem::take(&mut self.pending);
        let mut plan = AssignmentPlan::between(&self.done, image, me, pending, |topic_partition| {
            self.local(topic_partition)
        });
        if self.adopt_defaults(image) && !self.done.is_empty() {
            plan.alter = image.topics().cloned().collect();
        }
        for wanted in plan.lead.iter().chain(&plan.serve).chain(&plan.open) {
            self.count_changes(wanted);
        }
        for topic in &plan.alter {
            self.require_syncs(topic);
            if !topic.is_tiered() && self.done.topic(topic.id).is_some_and(|it| it.is_tiered()) {
                tracing::warn!(
                    topic = %topic.name,
                    "tiering was switched off: the records that are only in the store are deleted"
                );
            }
        }
        self.adopt_space_stops(image);
        self.change_roles(&plan);
        for (topic_partition, head) in image.tiering().heads_since(self.done.tiering()) {
            if let Ok(partition) = self.options.table.get(topic_partition) {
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

    fn change_roles(&mut self, plan: &AssignmentPlan) {
        for topic_partition in &plan.remove {
            // Otherwise the end of the running job removes it.
            if !self.backlog.is_running(*topic_partition) {
                self.withdraw(*topic_partition, false);
            }
        }
        for wanted in &plan.rebuild {
            self.withdraw(wanted.topic_partition, true);
        }
        for wanted in plan.lead.iter().chain(&plan.follow) {
            self.take_role(wanted);
        }
    }

    /// Takes a replica out of service. A job closes its log and deletes its folder.
    fn withdraw(&mut self, topic_partition: TopicPartition, is_rebuilt: bool) {
        let partition = self.options.table.remove(topic_partition);
        if let Some(partition) = &partition {
            partition.resign_unless_hanging();
        }
        self.followed.push((topic_partition, BrokerId::NONE));
        drop(self.created.remove(&topic_partition));
        self.switches.remove(&topic_partition);
        self.backlog.remove(Removal { topic_partition, partition, is_rebuilt });
    }

    /// The second half: applies settings, serves created logs, and fills the backlog.
    pub(super) fn complete(&mut self, image: &Arc<Image>, plan: &AssignmentPlan) {
        // The request that first unfences a broker names the logs that lack records.
        let has_reported = image.broker(self.options.broker).is_some_and(|it| it.was_unfenced);
        for directory in self.options.table.directories() {
            if has_reported {
                directory.dir().forget_lost_frame(|| self.unreported(directory.dir(), image));
            }
            directory.dir().set_producer_next(image.producer_next());
            if image.topics().next().is_some() {
                directory.allow_journal(self.journal_limits(directory.dir()));
            }
        }
        for topic in &plan.alter {
            self.alter(topic);
        }
        self.add_replicas(plan);
        self.done = Arc::clone(image);
        self.announce();
    }

    fn add_replicas(&mut self, plan: &AssignmentPlan) {
        for wanted in &plan.serve {
            if let Some(log) = self.created.remove(&wanted.topic_partition) {
                self.serve(wanted, log);
                self.take_role(wanted);
            }
        }
        for wanted in &plan.open {
            self.backlog.open(wanted.topic_partition);
        }
        for wanted in plan.rebuild.iter().chain(&plan.create) {
            self.lost_groups.remove(&wanted.topic_partition);
            self.backlog.create(wanted.topic_partition);
        }
    }

    /// Logs the changes, and wakes the tasks that wait for them.
    fn announce(&mut self) {
        self.changes.log();
        let index = self.done.index().get();
        if self.backlog.has_only_creations() {
            self.options.table.notify_logs_settled(index);
        }
        self.options.table.notify_image_applied(index);
    }

    /// The requests that are due. They commit the directories of new replicas; a later image that
    /// contains these directories makes the replicas usable.
    pub(super) fn requests(&self) -> Vec<ControllerRequest> {
        if !self.is_registered {
            return Vec::new();
        }
        let image = &self.done;
        // In this order: replace lost shards of groups, replace the replicas of former disks, raise
        // outdated leader epochs, and commit directories. A closed log waits for none of them.
        let requests =
            [self.to_replace(), self.to_copy_again(image), self.to_report(image), self.to_assign()];
        self.to_switch().into_iter().chain(requests.into_iter().flatten()).collect()
    }

    /// A log in a journal keeps its file open, so the directories share the limit of open files. A
    /// quarter stays for reads, which would otherwise open and map a file each time.
    fn journal_limits(&self, dir: &LogDir) -> JournalLimits {
        let pinned_max = dir.open_files().counts().open_max * 3 / 4;
        let logs_max = pinned_max / self.options.table.directories().len();
        JournalLimits::new(self.options.config.storage.journal_bytes_max.bytes(), logs_max)
    }

    /// Whether something has to be tried again after a pause.
    pub fn is_pending(&self) -> bool {
        !self.pending.is_empty()
            || !self.created.is_empty()
            || !self.switches.is_empty()
            || !self.lost_groups.is_empty()
            || self.to_copy_again(&self.done).is_some()
    }

    /// The replicas whose leader has changed since the last call, with the broker from which to
    /// fetch now, or [`BrokerId::NONE`]. Includes newer epochs of the same leader.
    pub fn take_followed(&mut self) -> Vec<(TopicPartition, BrokerId)> {
        std::mem::take(&mut self.followed)
    }

    fn local(&self, topic_partition: TopicPartition) -> Local {
        if self.created.contains_key(&topic_partition) {
            return Local::Created;
        }
        if let Some(switch) = self.switches.get(&topic_partition) {
            return Local::Closed(switch.leader_epoch);
        }
        match self.options.table.get(topic_partition) {
            Ok(_) => Local::Open,
            // The running job opens it again.
            Err(PartitionError::ChangesDisk { .. }) => Local::Absent,
            Err(_) if self.options.table.contains(topic_partition) => Local::Offline,
            Err(_) => Local::Absent,
        }
    }

    /// Adds a replica to the table, without a role.
    fn serve(&self, wanted: &WantedReplica, log: OpenLog) {
        let OpenLog { directory, mut log, high_watermark } = log;
        // The settings may have changed since the log was opened.
        let settings = self.settings(&wanted.topic);
        log.set_options(settings.log.clone());
        let AssignmentOptions { broker, epoch, .. } = &*self.options;
        let me = ProposedMember { broker: *broker, broker_epoch: *epoch };
        let lag_max = self.options.config.replica_lag_ms_max.duration();
        let partition = Partition::new(PartitionParts {
            topic_partition: wanted.topic_partition,
            naming: self.naming(&wanted.topic, wanted.topic_partition),
            high_watermark,
            log,
            replica: Replica::new(me, settings.durability).with_lag_max(lag_max),
            settings,
            directory,
            isr_requests: Arc::clone(&self.options.isr_requests),
            follower_events: Arc::clone(&self.options.follower_events),
        });
        partition.set_space_stop(self.space_stop(&wanted.topic, &wanted.entry));
        self.options.table.insert(Arc::new(partition));
    }

    /// Makes the replica lead or follow, according to the image.
    fn take_role(&mut self, wanted: &WantedReplica) {
        let WantedReplica { topic_partition, entry, .. } = wanted;
        let Ok(partition) = self.options.table.get(*topic_partition) else { return };
        let now = self.options.clock.now();
        let leader = entry.leader;
        let epoch = entry.leader_epoch;
        partition.set_joining(!entry.isr.contains(&self.options.broker));
        partition.set_ordered_copy(entry.is_ordered_copy(self.options.broker));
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
                mirror: wanted.writers,
            };
            (partition.lead(&leadership, now), BrokerId::NONE)
        } else {
            let unclean_epoch = entry.unclean_epoch;
            (partition.follow(&Following { leader, epoch, unclean_epoch }, now), leader)
        };
        if matches!(taken, Err(PartitionError::DiskHangs { .. })) {
            self.pending.insert(*topic_partition);
            return;
        }
        self.followed.push((*topic_partition, fetch_from));
        if let Err(error) = taken {
            let is_new = partition.is_new_fault("role", &error);
            thalweg_runtime::error_or_debug!(is_new, %partition, %error, "cannot change its role");
            // A full disk may have kept a new leader from aligning its log with the store.
            if wanted.head.is_some() && error.code() == ErrorCode::StorageFull {
                self.pending.insert(*topic_partition);
            }
        }
    }

    /// Counts the election of this broker, or changes of the ISR that it leads, since the previous
    /// image.
    fn count_changes(&mut self, wanted: &WantedReplica) {
        let WantedReplica { topic_partition, entry, .. } = wanted;
        let metrics = &self.options.metrics.replication;
        if entry.leader != self.options.broker {
            return;
        }
        let before = self
            .done
            .partition(*topic_partition)
            .filter(|before| before.leader_epoch == entry.leader_epoch);
        let Some(before) = before else {
            let is_unclean = entry.unclean_epoch == entry.leader_epoch;
            if is_unclean {
                let log_end = self
                    .options
                    .table
                    .get(*topic_partition)
                    .ok()
                    .map(|it| it.reader().log_end().get());
                let partition = wanted.name();
                let epoch = entry.leader_epoch;
                let cause = if wanted.head.is_some() {
                    "an attachment of the store or an unclean election; records that were not uploaded"
                } else {
                    "an unclean election; committed records"
                };
                tracing::warn!(partition, %epoch, log_end, "leads after {cause} may be missing");
            }
            let former = self.done.partition(*topic_partition).map(|it| it.leader);
            self.changes.elected(former.filter(|it| *it != self.options.broker));
            let elections =
                if is_unclean { &metrics.unclean_elections } else { &metrics.clean_elections };
            return elections.increment(1);
        };
        let count_absent = |from: &[BrokerId], other: &[BrokerId]| {
            from.iter().filter(|broker| !other.contains(broker)).count() as u64
        };
        metrics.joined.increment(count_absent(&entry.isr, &before.isr));
        metrics.left.increment(count_absent(&before.isr, &entry.isr));
    }

    /// Applies `synced` before the roles of the same image, so that a new leader does not commit by
    /// the old setting.
    fn require_syncs(&self, topic: &Topic) {
        if self.settings(topic).durability != ReplicaDurability::Synced {
            return;
        }
        for entry in &topic.partitions {
            let topic_partition = TopicPartition::new(topic.id, entry.index);
            let Ok(partition) = self.options.table.get(topic_partition) else { continue };
            if partition.durability() != ReplicaDurability::Synced
                && let Err(error) = partition.require_syncs()
            {
                let is_new = partition.is_new_fault("settings", &error);
                thalweg_runtime::error_or_debug!(is_new, %partition, %error, "cannot apply the new durability");
            }
        }
    }

    fn alter(&mut self, topic: &Arc<Topic>) {
        for entry in &topic.partitions {
            let topic_partition = TopicPartition::new(topic.id, entry.index);
            let Ok(partition) = self.options.table.get(topic_partition) else { continue };
            if !partition.is_of(topic.name.as_str()) {
                partition.rename(self.naming(topic, topic_partition));
            }
            // `leads_in(epoch)` means in that epoch or a later one. A replica that is about to be
            // rebuilt, or whose disk hung, may still lead an earlier epoch. With another durability
            // it could commit records that the next leader need not have.
            if partition.leads_in(LeaderEpoch::FIRST) && !partition.leads_in(entry.leader_epoch) {
                partition.resign();
            }
            if let Err(error) = partition.alter(self.settings(topic)) {
                let is_new = partition.is_new_fault("settings", &error);
                thalweg_runtime::error_or_debug!(is_new, %partition, %error, "cannot apply the new settings");
            }
        }
    }

    fn settings(&self, topic: &Topic) -> PartitionSettings {
        self.options.settings(topic, &self.defaults)
    }

    fn naming(&self, topic: &Topic, topic_partition: TopicPartition) -> Naming {
        if topic.is_trashed() {
            return Naming::in_trash(&topic.name, topic.public_name());
        }
        Naming::new(&topic.name, topic_partition.partition, &self.options.metrics)
    }

    fn offline(&mut self, wanted: &WantedReplica, reason: String) {
        self.note_offline(wanted, &reason);
        self.options.table.insert_offline(wanted.topic_partition, wanted.name(), reason);
    }

    fn note_offline(&mut self, wanted: &WantedReplica, reason: &str) {
        tracing::debug!(partition = wanted.name(), id = %wanted.topic_partition, reason, "partition is offline");
        // Log a partition only once, even if opening it is tried repeatedly.
        if self.local(wanted.topic_partition) != Local::Offline && !self.awaits_copy(wanted) {
            self.changes.offline(wanted.name(), reason);
        }
    }
}

#[cfg(test)]
mod tests;
