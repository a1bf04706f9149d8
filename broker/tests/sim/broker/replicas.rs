//! The replicas of a registered broker: applies metadata images, syncs logs, writes checkpoints.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use thalweg_cluster::{ControllerRequest, Image, Lease, MetadataIndex, OFFSETS_TOPIC};
use thalweg_config::BrokerConfig;
use thalweg_metrics::Metrics;
use thalweg_partition::{
    Compactor, CompactorOptions, Directory, DueSync, Follower, FollowerEvents, IsrProposal,
    IsrRequests, Partition, PartitionTable, RemovalReason, SteppedCompactor, SteppedDirectory,
    WrittenSync,
};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use thalweg_runtime::{Clock, GuardedClock, Monotonic};
use thalweg_service::replication::{
    Assignment, AssignmentOptions, Eraser, IsrReporter, LogReports, SyncedEnd,
};
use thalweg_storage::{DirState, LogDir};

use super::coordinator::SimulatedCoordinator;
use super::fetchers::Fetchers;
use super::mirroring::Mirroring;
use super::queue::QueueDriver;
use super::registry::RegistryDriver;
use super::serving::Serving;
use super::validation::ValidationDriver;
use crate::machine::DiskSpeed;

const TICK: Duration = Duration::from_millis(100);
const CHECKPOINT: Duration = Duration::from_secs(1);
const RETRY: Duration = Duration::from_secs(1);

const COMPACTION: CompactorOptions =
    CompactorOptions { interval: Duration::ZERO, memory_bytes_max: 1 << 16, cores: 1 };

/// Receives the ISR proposals of the leaders on this broker.
#[derive(Debug, Default)]
pub struct Proposals {
    reporter: Mutex<IsrReporter>,
    /// Replicas that a leader proposed to remove from the ISR because they lagged.
    lagging: Mutex<Vec<(TopicPartition, BrokerId)>>,
}

impl IsrRequests for Proposals {
    fn propose(&self, partition: TopicPartition, proposal: IsrProposal) {
        let lags = |it: &&(BrokerId, RemovalReason)| it.1 == RemovalReason::Lag;
        let lagging = proposal.removed.iter().filter(lags).map(|(broker, _)| (partition, *broker));
        self.lagging.lock().unwrap().extend(lagging);
        self.reporter.lock().unwrap().propose(partition, proposal);
    }
}

impl Proposals {
    pub fn with<T>(&self, then: impl FnOnce(&mut IsrReporter) -> T) -> T {
        then(&mut self.reporter.lock().unwrap())
    }

    pub fn take_lagging(&self) -> Vec<(TopicPartition, BrokerId)> {
        std::mem::take(&mut self.lagging.lock().unwrap())
    }
}

/// Receives the synced end offsets of the followers on this broker.
#[derive(Debug, Default)]
pub struct SyncedEnds(Mutex<BTreeMap<TopicPartition, SyncedEnd>>);

impl FollowerEvents for SyncedEnds {
    fn synced(&self, topic_partition: TopicPartition, leader_epoch: LeaderEpoch, offset: Offset) {
        self.0.lock().unwrap().insert(topic_partition, SyncedEnd { leader_epoch, offset });
    }
}

impl SyncedEnds {
    pub fn take(&self) -> BTreeMap<TopicPartition, SyncedEnd> {
        std::mem::take(&mut self.0.lock().unwrap())
    }
}

pub struct Replicas {
    pub me: Follower,
    pub table: Arc<PartitionTable>,
    /// The time until which the settings may remove records.
    settings_current_until: Arc<Mutex<Option<Monotonic>>>,
    pub proposals: Arc<Proposals>,
    pub fetchers: Fetchers,
    pub serving: Serving,
    pub coordinator: SimulatedCoordinator,
    pub queue: QueueDriver,
    pub mirroring: Mirroring,
    pub registry: RegistryDriver,
    pub validation: ValidationDriver,
    pub eraser: Eraser,
    /// The number of attempts to repair each damaged log.
    pub repair_attempts: BTreeMap<TopicPartition, u32>,
    /// The shards that were led here at the last check. The next check reads the last high
    /// watermark of a shard that has left the table.
    led_shards: Vec<Arc<Partition>>,
    assignment: Assignment,
    background: SteppedDirectory,
    compactor: SteppedCompactor,
    /// Syncs in progress, each with the time when the disk completes it.
    syncing: Vec<(Monotonic, DueSync)>,
    /// Completed syncs, each with the time when its result is published.
    written: Vec<(Monotonic, WrittenSync)>,
    applied: Option<MetadataIndex>,
    retry_at: Monotonic,
    /// Whether an image that was applied during a request to assign directories requires another
    /// request.
    assigns_again: bool,
    /// `None` until all logs are open.
    reports: Option<LogReports>,
    next_tick: Monotonic,
    next_checkpoint: Monotonic,
}

impl Replicas {
    pub fn new(
        me: Follower,
        incarnation: u64,
        dir: &Arc<LogDir>,
        clock: &Arc<GuardedClock>,
        config: &Arc<BrokerConfig>,
        metrics: &Arc<Metrics>,
    ) -> Self {
        let figures = metrics.directory(dir.path());
        let clock = Arc::clone(clock) as Arc<dyn Clock>;
        let (directory, background) =
            Directory::stepped(Arc::clone(dir), Arc::clone(&clock), figures);
        let table = Arc::new(PartitionTable::new(me.broker, vec![Arc::new(directory)]));
        let settings_current_until = Arc::<Mutex<Option<Monotonic>>>::default();
        table.check_settings_by({
            let until = Arc::clone(&settings_current_until);
            let clock = Arc::clone(&clock);
            move || Some(clock.now()) < *until.lock().unwrap()
        });
        let proposals = Arc::<Proposals>::default();
        let ends = Arc::<SyncedEnds>::default();
        let compacted = Arc::clone(&table);
        let ticks = Arc::clone(&clock);
        let compactor =
            Compactor::stepped(COMPACTION, compacted, ticks, Arc::clone(&metrics.compaction));
        let eraser =
            Eraser::new(Arc::clone(&table), Arc::clone(&clock), Arc::clone(&metrics.erasure));
        let options = AssignmentOptions {
            broker: me.broker,
            epoch: me.epoch,
            config: Arc::clone(config),
            table: Arc::clone(&table),
            clock,
            metrics: Arc::clone(metrics),
            isr_requests: Arc::clone(&proposals) as _,
            follower_events: Arc::clone(&ends) as _,
            threads_max: 1,
        };
        Self {
            me,
            fetchers: Fetchers::new(me, Arc::clone(&table), ends),
            serving: Serving::new(Arc::clone(&table)),
            coordinator: SimulatedCoordinator::new(incarnation),
            queue: QueueDriver::default(),
            mirroring: Mirroring::default(),
            registry: RegistryDriver::default(),
            validation: ValidationDriver::default(),
            eraser,
            table,
            settings_current_until,
            proposals,
            repair_attempts: BTreeMap::new(),
            led_shards: Vec::new(),
            assignment: Assignment::new(options),
            background,
            compactor,
            syncing: Vec::new(),
            written: Vec::new(),
            applied: None,
            retry_at: Monotonic::ZERO,
            assigns_again: false,
            reports: None,
            next_tick: Monotonic::ZERO,
            next_checkpoint: Monotonic::ZERO,
        }
    }

    /// Remembers the shards that are led here now, and returns the shards of the previous call.
    pub fn renew_led_shards(&mut self, image: &Image) -> Vec<Arc<Partition>> {
        let topic = image.topic_named(OFFSETS_TOPIC).map(|topic| topic.id);
        let shards =
            self.table.online().into_iter().filter(|it| Some(it.topic_partition().topic) == topic);
        let led = shards.filter(|shard| shard.leads_in(LeaderEpoch::FIRST)).collect();
        std::mem::replace(&mut self.led_shards, led)
    }

    /// Applies the image if it is new, or again if an earlier attempt left work pending.
    pub fn apply(
        &mut self,
        image: &Arc<Image>,
        is_assigning: bool,
        now: Monotonic,
    ) -> Vec<ControllerRequest> {
        let is_newer = !self.has_applied(image);
        let is_retried = self.assignment.is_pending() && self.retry_at <= now;
        if !is_newer && !is_retried && (is_assigning || !self.assigns_again) {
            return Vec::new();
        }
        self.applied = Some(image.index());
        self.retry_at = now.plus(RETRY);
        self.fetchers.rate.adopt(image, self.me.broker);
        let requests = self.assignment.apply(image);
        self.assigns_again = is_assigning && !requests.is_empty();
        self.fetchers.follow(self.assignment.take_followed());
        while self.assignment.remove_deleted() {}
        requests
    }

    pub fn confirm_settings(&self, lease: &Lease, image: &Image) {
        let applied = MetadataIndex::new(*self.table.watch_image_applied().borrow());
        *self.settings_current_until.lock().unwrap() =
            lease.settings_current_until(image.index(), applied);
    }

    pub fn has_applied(&self, image: &Image) -> bool {
        self.applied == Some(image.index())
    }

    /// Called when every log that the first image assigns to this broker is open and its directory
    /// is committed.
    pub fn opened(&mut self) {
        if self.reports.is_none() {
            let table = Arc::clone(&self.table);
            self.reports = Some(LogReports::of_opened(self.me.broker, table));
        }
    }

    /// The reports that the controller needs before it unfences this broker; `None` until all logs
    /// are open and follow the image.
    pub fn reports(&self, image: &Image) -> Option<&LogReports> {
        self.reports.as_ref().filter(|_| self.has_applied(image))
    }

    /// Whether the log of one of these partitions is open.
    pub fn has_any(&self, partitions: &[TopicPartition]) -> bool {
        self.table.online().iter().any(|it| partitions.contains(&it.topic_partition()))
    }

    /// Whether a log is damaged or has just been repaired, or a follower waits at a leader's
    /// damage.
    pub fn needs_healing(&self) -> bool {
        !self.repair_attempts.is_empty()
            || self.fetchers.is_stopped_by_damage()
            || self.table.online().iter().any(|partition| partition.is_damaged())
    }

    /// The state of this broker's log directory.
    pub fn directory_state(&self) -> DirState {
        self.table.directories()[0].dir().state()
    }

    /// Completes and publishes the syncs that are due, and starts new ones.
    pub fn sync(&mut self, now: Monotonic, disk: DiskSpeed, rng: &mut Rng) {
        while let Some(position) = self.syncing.iter().position(|(until, _)| *until <= now) {
            let (_, due) = self.syncing.remove(position);
            self.written
                .push((now.plus(disk.publish_delay(rng)), self.background.flusher.write(due)));
        }
        while let Some(position) = self.written.iter().position(|(until, _)| *until <= now) {
            let (_, written) = self.written.remove(position);
            self.background.flusher.publish(written);
        }
        for due in self.background.flusher.begin() {
            self.syncing.push((now.plus(disk.sync_time(rng)), due));
        }
        self.background.flusher.maintain_journal();
        while self.background.preparer.prepare() {}
    }

    /// When the next sync begins, ends or is published.
    pub fn next_sync(&self) -> Option<Monotonic> {
        let ends = self.syncing.iter().map(|(until, _)| *until);
        let ends = ends.chain(self.written.iter().map(|(until, _)| *until));
        ends.chain(self.background.flusher.next_due()).min()
    }

    /// Compacts the logs that are due, and returns their partitions.
    pub fn compact(&self) -> Vec<TopicPartition> {
        self.compactor.run()
    }

    /// The work of the maintenance thread.
    pub fn maintain(&mut self, now: Monotonic) {
        if now >= self.next_tick {
            for directory in self.table.directories() {
                directory.dir().check_space();
            }
            let due = self.table.tick(now);
            self.next_tick = due.unwrap_or(now.plus(TICK)).min(now.plus(TICK));
        }
        if now >= self.next_checkpoint {
            self.next_checkpoint = now.plus(CHECKPOINT);
            for directory in self.table.directories() {
                self.table.checkpoint(directory);
            }
        }
    }
}
