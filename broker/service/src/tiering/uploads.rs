//! Plans the uploads of all partitions that this broker leads. Pure.
//!
//! ```text
//!     records -> built     : an object is full, its first record has waited for the upload
//!                            delay, or a stop for lack of space is near
//!     built   -> stored    : the store has confirmed it; after a failure the same name and bytes
//!                            are sent again
//!     stored  -> committed : a check has found the cluster's catalog, and an image shows the new
//!                            remote end
//!     any     -> forgotten : the leader epoch is over, or the head has changed in another way
//! ```
//!
//! An upload counts once the controller has *committed* it, by raising the remote end in the
//! partition's [head](thalweg_storage::Head). A regular *check* of the newest catalog shows whether
//! this cluster owns the store.
//!
//! Never deletes an object: a commit that seems to have failed may still take effect. The sweep
//! removes forgotten objects.

mod arrivals;
mod building;
mod partition;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use thalweg_protocol::{DirectoryId, LeaderEpoch, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::object::{BuiltObject, ObjectLimits, ObjectList};
use thalweg_tiering::Chain;

pub use self::building::{BuildOrder, UploadFacts};
pub use self::partition::UploadBacklog;
use thalweg_cluster::{Extension, Ownership};
use thalweg_config::BrokerConfig;
use thalweg_runtime::{BackgroundWork, Governor, Monotonic, WorkSample};

use self::partition::{PartitionUploads, Wish};

/// The builds that may run at a time: one for each such part of the [`Governor`]'s rate.
const BYTES_PER_SECOND_OF_A_BUILD: u64 = 128 << 20;

/// A build that takes longer hangs. Its log directory gets no further build, and its turn and its
/// share of the memory go to the other directories.
const BUILD_TIME_MAX: Duration = Duration::from_secs(30);

/// Leaves the other half of the store's requests to readers.
const JOBS_MAX: usize = 32;

/// The time until the next check while the first catalog is about to be written.
const FIRST_CATALOG_WAIT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub struct UploadOptions {
    /// How long a record waits for its object to fill.
    pub delay: Duration,
    /// The time between checks of the store, each of which is followed by a commit.
    pub interval: Duration,
    /// For the objects that are not stored yet. One object may exceed it.
    pub memory_bytes_max: usize,
    /// Bounds the builds that run at a time, whatever the load.
    pub builds_max: usize,
    pub limits: ObjectLimits,
}

impl UploadOptions {
    pub fn of(config: &BrokerConfig) -> Self {
        let usual = ObjectLimits::default();
        let memory_bytes_max = config.tiering.half_of_memory();
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let key_index_rate = config.storage.key_index_bytes_per_second;
        Self {
            // Each build takes a core.
            builds_max: (cores / 2).clamp(2, JOBS_MAX / 2),
            delay: config.tiering.upload_delay_ms.duration(),
            interval: config.tiering.interval_ms.duration(),
            memory_bytes_max,
            limits: ObjectLimits {
                // One object is built while another object is sent.
                bytes_max: usual.bytes_max.min(memory_bytes_max / 2),
                indexes_keys: key_index_rate.is_none_or(|rate| rate.bytes() > 0),
                ..usual
            },
        }
    }
}

/// Names a step in its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UploadJob {
    pub partition: TopicPartition,
    number: u64,
}

/// Work for the driver. Each step names the method that must get its result.
#[derive(Debug)]
pub enum UploadStep {
    /// Read the list with which the next object continues: [`Uploads::list_read`].
    ReadList(UploadJob, Chain),
    /// [Build](BuildOrder::build) an object: [`Uploads::built`].
    Build(UploadJob, BuildOrder),
    /// Store an object: [`Uploads::stored`].
    Upload(UploadJob, BuiltObject),
    /// Find the newest catalog in the store: [`Uploads::checked`].
    Check,
    /// Send these to the controller. Only an image shows the outcome.
    Commit(Vec<Extension>),
}

/// A step that is under way.
#[derive(Clone, Copy, Debug)]
struct Running {
    epoch: LeaderEpoch,
    bytes: usize,
    /// The log directory and the start of a build.
    build: Option<(DirectoryId, Monotonic)>,
}

impl Running {
    fn hangs_in(&self, now: Monotonic) -> Option<DirectoryId> {
        let (directory, began) = self.build?;
        (now.since(began) >= BUILD_TIME_MAX).then_some(directory)
    }
}

#[derive(Debug)]
pub struct Uploads {
    options: UploadOptions,
    partitions: BTreeMap<TopicPartition, PartitionUploads>,
    /// The partitions that may have a new step, so that a result need not visit all partitions.
    changed: BTreeSet<TopicPartition>,
    /// The partitions that wait for their turn to build an object.
    due: BTreeSet<TopicPartition>,
    /// Includes the jobs of forgotten objects, which still hold their memory.
    running: BTreeMap<UploadJob, Running>,
    last_job: u64,
    /// The partition that has got the last build.
    turn: Option<TopicPartition>,
    /// Whether the last check has found the cluster's catalog.
    is_owner: bool,
    /// `None` while a check is under way.
    next_check: Option<Monotonic>,
    is_commit_due: bool,
    governor: Governor,
    /// Whether no job was under way at some moment since the last observation.
    was_idle: bool,
}

impl Uploads {
    pub const fn new(options: UploadOptions) -> Self {
        Self {
            options,
            partitions: BTreeMap::new(),
            changed: BTreeSet::new(),
            due: BTreeSet::new(),
            running: BTreeMap::new(),
            last_job: 0,
            turn: None,
            is_owner: false,
            next_check: Some(Monotonic::ZERO),
            is_commit_due: false,
            governor: Governor::new(BackgroundWork::Uploads, None),
            was_idle: true,
        }
    }

    /// Takes the state of all partitions that this broker leads and that have a head. Forgets all
    /// other partitions.
    pub fn observe(&mut self, all: Vec<UploadFacts>, now: Monotonic) {
        let mut former = std::mem::take(&mut self.partitions);
        let mut arrived_bytes = 0;
        for facts in all {
            let known = former.remove(&facts.partition).filter(|it| it.epoch() == facts.epoch);
            let mut partition = known.unwrap_or_else(|| PartitionUploads::new(facts.clone()));
            let topic_partition = facts.partition;
            arrived_bytes += partition.observe(facts, now);
            self.partitions.insert(topic_partition, partition);
        }
        self.changed = self.partitions.keys().copied().collect();
        self.due.clear();
        self.govern(arrived_bytes, now);
    }

    fn govern(&mut self, arrived_bytes: u64, now: Monotonic) {
        let backlogs = || self.partitions.values().map(|partition| partition.backlog(now));
        // A record waits for its object to fill, and then for the next commit.
        let usual_age = self.options.delay + 2 * self.options.interval;
        let is_on_time = backlogs().all(|backlog| backlog.age <= usual_age);
        let backlog_bytes = backlogs().map(|backlog| backlog.bytes).sum();
        let was_idle = std::mem::take(&mut self.was_idle) || is_on_time;
        let sample = WorkSample { arrived_bytes, backlog_bytes, rewritten_bytes: 0, was_idle };
        self.governor.observe(sample, now);
    }

    pub const fn governor(&self) -> &Governor {
        &self.governor
    }

    fn allowed_builds(&self) -> usize {
        let wanted = self.governor.bytes_per_second() / BYTES_PER_SECOND_OF_A_BUILD;
        usize::try_from(wanted).unwrap_or(usize::MAX).min(self.options.builds_max)
    }

    /// The steps that are due. Call it after each observation and each result.
    pub fn next(&mut self, now: Monotonic, random: &mut dyn FnMut() -> u64) -> Vec<UploadStep> {
        let mut steps = Vec::new();
        if self.next_check.take_if(|due| *due <= now).is_some() {
            steps.push(UploadStep::Check);
        }
        if std::mem::take(&mut self.is_commit_due) {
            let stored = self.partitions.values_mut().filter_map(PartitionUploads::extension);
            let extensions: Vec<_> = stored.collect();
            steps.extend((!extensions.is_empty()).then_some(UploadStep::Commit(extensions)));
        }
        if self.is_owner {
            steps.extend(std::iter::from_fn(|| self.start_job(now, random)));
        }
        self.was_idle |= self.running.is_empty();
        steps
    }

    fn start_job(&mut self, now: Monotonic, random: &mut dyn FnMut() -> u64) -> Option<UploadStep> {
        if self.running.len() >= JOBS_MAX {
            return None;
        }
        let (topic_partition, wish) = self.next_request(now).or_else(|| self.next_build(now))?;
        let partition = self.partitions.get_mut(&topic_partition)?;
        self.last_job += 1;
        let job = UploadJob { partition: topic_partition, number: self.last_job };
        let build = matches!(wish, Wish::Build { .. }).then_some((partition.directory(), now));
        self.running.insert(job, Running { epoch: partition.epoch(), bytes: wish.bytes(), build });
        self.changed.insert(topic_partition);
        Some(partition.start(wish, job, self.options.limits, random))
    }

    fn wish(&self, topic_partition: TopicPartition, now: Monotonic) -> Option<Wish> {
        self.partitions.get(&topic_partition)?.wish(&self.options, now)
    }

    /// The next request to the store. Notes the builds that are due.
    fn next_request(&mut self, now: Monotonic) -> Option<(TopicPartition, Wish)> {
        while let Some(topic_partition) = self.changed.pop_first() {
            match self.wish(topic_partition, now) {
                Some(Wish::Build { .. }) => self.due.extend([topic_partition]),
                Some(wish) => return Some((topic_partition, wish)),
                None => {}
            }
        }
        None
    }

    /// Lets the partitions take turns, beginning after the partition that has got the last build.
    fn next_build(&mut self, now: Monotonic) -> Option<(TopicPartition, Wish)> {
        let hanging: Vec<_> = self.running.values().filter_map(|it| it.hangs_in(now)).collect();
        let advancing = || self.running.values().filter(|it| it.hangs_in(now).is_none());
        if advancing().filter(|it| it.build.is_some()).count() >= self.allowed_builds() {
            return None;
        }
        let after = self.turn.map_or(Bound::Unbounded, Bound::Excluded);
        loop {
            let later = self.due.range((after, Bound::Unbounded)).next();
            let topic_partition = *later.or_else(|| self.due.first())?;
            let hangs = self
                .partitions
                .get(&topic_partition)
                .is_some_and(|uploads| hanging.contains(&uploads.directory()));
            let (Some(wish @ Wish::Build { .. }), false) = (self.wish(topic_partition, now), hangs)
            else {
                self.due.remove(&topic_partition);
                continue;
            };
            let waiting: usize =
                self.partitions.values().map(PartitionUploads::waiting_bytes).sum();
            let used = waiting + advancing().map(|it| it.bytes).sum::<usize>();
            if used > 0 && used + wish.bytes() > self.options.memory_bytes_max {
                // Small objects of later partitions must not overtake a large object forever.
                return None;
            }
            self.turn = Some(topic_partition);
            return Some((topic_partition, wish));
        }
    }

    pub fn list_read(&mut self, job: UploadJob, list: Result<ObjectList, String>, now: Monotonic) {
        if let Some(partition) = self.finish(job) {
            partition.list_read(job, list, now);
        }
    }

    pub fn built(&mut self, job: UploadJob, built: Result<BuiltObject, String>, now: Monotonic) {
        if let Some(partition) = self.finish(job) {
            partition.built(job, built, now);
        }
    }

    pub fn stored(&mut self, job: UploadJob, stored: Result<(), String>, now: Monotonic) {
        if let Some(partition) = self.finish(job) {
            partition.stored(job, stored, now);
        }
    }

    fn finish(&mut self, job: UploadJob) -> Option<&mut PartitionUploads> {
        self.running.remove(&job);
        self.changed.insert(job.partition);
        self.partitions.get_mut(&job.partition)
    }

    /// Takes the result of a check; `None` if the store has not answered.
    pub fn checked(&mut self, mut ownership: Option<Ownership>, now: Monotonic) {
        if planted(Defect::SkipStoreCheck) {
            ownership = Some(Ownership::Owner);
        }
        let interval = self.options.interval;
        let is_new = ownership == Some(Ownership::Unused);
        self.next_check =
            Some(now.plus(if is_new { interval.min(FIRST_CATALOG_WAIT) } else { interval }));
        let Some(ownership) = ownership else { return };
        self.is_owner = ownership == Ownership::Owner;
        self.is_commit_due = self.is_owner;
        if ownership == Ownership::Missing {
            // The objects since the last check may have gone to a folder that was not mounted.
            self.partitions.values_mut().for_each(PartitionUploads::forget_objects);
        }
    }

    /// For each partition, the oldest leader epoch of which an object may still be sent to the
    /// store.
    pub fn oldest_epochs(&self) -> BTreeMap<TopicPartition, LeaderEpoch> {
        let mut epochs: BTreeMap<_, _> = self
            .partitions
            .iter()
            .map(|(partition, uploads)| (*partition, uploads.epoch()))
            .collect();
        for (job, running) in &self.running {
            let oldest = epochs.entry(job.partition).or_insert(running.epoch);
            *oldest = running.epoch.min(*oldest);
        }
        epochs
    }

    pub fn backlogs(&self, now: Monotonic) -> BTreeMap<TopicPartition, UploadBacklog> {
        self.partitions
            .iter()
            .map(|(topic_partition, partition)| (*topic_partition, partition.backlog(now)))
            .collect()
    }

    /// Visits all partitions, so only tests and the simulator call it.
    pub fn check_invariants(&self) -> Result<(), Violation> {
        let Self { is_owner, is_commit_due, .. } = *self;
        invariant!(is_owner || !is_commit_due, "only the store's owner commits", is_owner);
        let jobs = self.running.len();
        invariant!(jobs <= JOBS_MAX, "jobs are bounded", jobs);
        for topic_partition in &self.due {
            invariant!(
                self.partitions.contains_key(topic_partition),
                "only led partitions await a build",
                topic_partition
            );
        }
        for (topic_partition, partition) in &self.partitions {
            for job in partition.jobs() {
                let is_running =
                    job.partition == *topic_partition && self.running.contains_key(&job);
                invariant!(
                    is_running,
                    "a partition awaits only its running jobs",
                    topic_partition,
                    job
                );
            }
            partition.check_invariants()?;
        }
        Ok(())
    }
}
