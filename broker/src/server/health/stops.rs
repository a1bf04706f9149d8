//! The driver of [`DiskSharing`]: measures this broker's disks, gives the topics their allowances,
//! and reports the stops to the controller.
//!
//! A measurement visits all logs of a disk, so an idle disk is not measured.
//!
//! | a disk is measured | if |
//! |---|---|
//! | at once | an append asks for it, the cluster's settings change, or the disk has stops and the metadata changes |
//! | after a second | it has changed, and is 75 % full, has limits, or has lost a sixteenth of its free space |
//! | after 20 seconds | it has changed |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use thalweg_cluster::request::ReportSpaceStops;
use thalweg_cluster::{
    DiskSharing, DiskUsage, Image, LimitUse, MeasuredDisk, MetadataHandle, SpaceStop, StopCause,
    StopsInForce,
};
use thalweg_metrics::amount;
use thalweg_partition::{Directory, PartitionTable};
use thalweg_protocol::{BrokerEpoch, DirectoryId, TopicId};
use thalweg_runtime::{Clock, Outage};
use thalweg_storage::LogDir;
use thalweg_units::readable_size;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

const INTERVAL: Duration = Duration::from_secs(1);
const RELAXED_INTERVAL: Duration = Duration::from_secs(20);

/// The longest pause that keeps measurements from taking much of their thread.
const PAUSE_MAX: Duration = Duration::from_millis(200);

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// A flood is stopped only for topics that were written within this time.
const WRITTEN_WITHIN_MS: i64 = 7 * 24 * 60 * 60 * 1_000;

/// The stops that this broker has decided, by disk.
type Decided = watch::Sender<BTreeMap<DirectoryId, Vec<SpaceStop>>>;

pub(in crate::server) struct StopDriver {
    pub(in crate::server) table: Arc<PartitionTable>,
    pub(in crate::server) metadata: MetadataHandle,
    /// The epoch of this broker's registration.
    pub(in crate::server) epoch: BrokerEpoch,
    pub(in crate::server) clock: Arc<dyn Clock>,
}

/// The measurements of one disk.
struct WatchedDisk<'a> {
    table: &'a PartitionTable,
    /// All directories on the file system. The first gives the disk its id, path and metrics.
    directories: Vec<&'a Arc<Directory>>,
    clock: &'a dyn Clock,
    sharing: DiskSharing,
    /// The stops that this broker's leaders know from the metadata.
    obeyed: Vec<SpaceStop>,
    /// The patterns that have a series in the metrics.
    shown_patterns: BTreeSet<String>,
}

/// The circumstances of the last measurement of a disk.
struct LastMeasurement {
    time: Instant,
    usage: DiskUsage,
    /// The index of the image.
    index: u64,
}

impl StopDriver {
    /// Runs as long as the broker.
    pub(in crate::server) async fn run(&self) {
        // A disk whose logs are not open yet would seem empty, and lose its stops.
        drop(self.table.watch_logs_settled().wait_for(|index| *index > 0).await);
        let image = self.metadata.image();
        let mut stops = BTreeMap::new();
        let mut disks = Vec::new();
        for directories in self.table.disks() {
            let sharing =
                DiskSharing::resume(&image, self.table.me(), directories[0].dir().disk_id());
            let obeyed = sharing.stops().to_vec();
            let shown_patterns = BTreeSet::new();
            let disk = WatchedDisk {
                table: &self.table,
                directories,
                clock: &*self.clock,
                sharing,
                obeyed,
                shown_patterns,
            };
            stops.insert(disk.first().dir().disk_id(), disk.stops_of_directories());
            disks.push(disk);
        }
        drop(image);
        let decided = watch::Sender::new(stops);
        let watches = join_all(disks.into_iter().map(|disk| self.watch(disk, &decided)));
        tokio::join!(watches, self.report(&decided));
    }

    async fn watch(&self, mut disk: WatchedDisk<'_>, decided: &Decided) {
        let id = disk.first().dir().disk_id();
        let mut applied = self.table.watch_image_applied();
        while disk.online().next().is_some() {
            let time = Instant::now();
            let applied_index = *applied.borrow_and_update();
            let image = self.metadata.image();
            if applied_index >= image.changed().get() {
                disk.obeyed = image.space_stops(self.table.me()).to_vec();
            }
            let last = LastMeasurement { time, usage: disk.measure(&image), index: applied_index };
            decided.send_modify(|stops| drop(stops.insert(id, disk.stops_of_directories())));
            sleep((time.elapsed() * 9).min(PAUSE_MAX)).await;
            self.wait_until_due(&disk, &last, image, &mut applied).await;
        }
        for directory in &disk.directories {
            directory.shares().end_measurement(None, false, Vec::new());
        }
        disk.first().metrics().space_stops.set(0);
        decided.send_modify(|stops| drop(stops.remove(&id)));
    }

    async fn wait_until_due(
        &self,
        disk: &WatchedDisk<'_>,
        last: &LastMeasurement,
        mut image: Arc<Image>,
        applied: &mut watch::Receiver<u64>,
    ) {
        let mut ticks = tokio::time::interval_at(last.time + INTERVAL, INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let wanted = disk.directories.iter().map(|it| Box::pin(it.shares().wanted()));
            tokio::select! {
                _ = select_all(wanted) => return,
                Ok(()) = applied.changed() => {
                    let former = std::mem::replace(&mut image, self.metadata.image());
                    let has_same_settings = std::ptr::eq(former.settings(), image.settings());
                    if !has_same_settings || !disk.sharing.stops().is_empty() {
                        return;
                    }
                }
                _ = ticks.tick() => {
                    if disk.is_due(last, *applied.borrow()) {
                        return;
                    }
                }
            }
        }
    }

    /// Keeps the metadata equal to the decisions. Measurements go on while the controller is away.
    async fn report(&self, decided: &Decided) {
        let broker = self.table.me();
        let outage = Outage::default();
        let mut changes = decided.subscribe();
        loop {
            let stops: Vec<_> = changes.borrow_and_update().values().flatten().cloned().collect();
            if self.metadata.image().space_stops(broker) != stops {
                let request = ReportSpaceStops { broker, broker_epoch: self.epoch, stops };
                if let Err(error) = self.metadata.execute(request, REQUEST_TIMEOUT).await {
                    thalweg_runtime::warn_or_debug!(outage.failed(), %error, "cannot report the stopped topics yet");
                    sleep(INTERVAL).await;
                    continue;
                }
                outage.end();
            }
            changes.changed().await.expect("the caller has the sender");
        }
    }
}

impl WatchedDisk<'_> {
    fn first(&self) -> &Directory {
        self.directories[0]
    }

    fn online(&self) -> impl Iterator<Item = &LogDir> {
        self.directories.iter().map(|it| &**it.dir()).filter(|dir| !dir.is_offline())
    }

    fn free_bytes(&self) -> u64 {
        self.online().map(|dir| if dir.is_full() { 0 } else { dir.bytes_left() }).min().unwrap_or(0)
    }

    /// The metadata knows only the directory of a replica, so each directory gets all stops.
    fn stops_of_directories(&self) -> Vec<SpaceStop> {
        let mut copies = Vec::new();
        for directory in self.directories.iter().map(|it| it.dir().directory_id()) {
            let stops = self.sharing.reported_stops();
            copies.extend(stops.map(|stop| SpaceStop { directory, ..stop.clone() }));
        }
        copies
    }

    /// Whether a tick measures the disk. `index` is that of the last applied image.
    fn is_due(&self, last: &LastMeasurement, index: u64) -> bool {
        let has_limits = !self.sharing.limits().is_empty();
        let usage = last.usage;
        let free_bytes = self.free_bytes();
        let has_changed = self.directories.iter().any(|it| it.shares().is_written())
            || free_bytes != usage.free_bytes
            || index != last.index;
        let is_urgent = has_limits
            || usage.is_exceeded_by(usage.log_bytes, DiskUsage::FILLED_PERCENT)
            || usage.free_bytes.saturating_sub(free_bytes) > usage.free_bytes / 16;
        // The space of a deleted segment is free only once its readers have finished.
        self.sharing.reported_stops().next().is_some()
            || self.online().next().is_none()
            || has_changed && (is_urgent || last.time.elapsed() >= RELAXED_INTERVAL)
    }

    fn measure(&mut self, image: &Image) -> DiskUsage {
        let dir = self.first().dir();
        let mut shares = Vec::new();
        let mut appended: BTreeMap<_, u64> = BTreeMap::new();
        for (topic, share) in self.directories.iter().flat_map(|it| it.shares().begin_measurement())
        {
            let bytes = share.unmeasured();
            *appended.entry(topic).or_default() += bytes;
            shares.push((topic, share, bytes));
        }
        let replicas = self.table.on_disk(dir.disk_id());
        // The question keeps the lookups of queues going, so only a disk with stops asks it.
        let has_stops = !self.sharing.stops().is_empty();
        let with_jobs = replicas.iter().filter(|replica| has_stops && replica.has_jobs());
        let disk = MeasuredDisk {
            directory: dir.directory_id(),
            path: dir.path().display().to_string(),
            free_bytes: self.free_bytes(),
            logs: replicas
                .iter()
                .map(|it| (it.topic_partition(), it.reader().bytes_on_disk()))
                .collect(),
            appended,
            written: self.written_topics(),
            with_jobs: with_jobs.map(|replica| replica.topic_partition().topic).collect(),
            time: self.clock.now(),
        };
        let former = self.sharing.stops().to_vec();
        let allowances = self.sharing.measure(image, &disk, &self.obeyed);
        for replica in &replicas {
            let allowance = allowances.get(&replica.topic_partition().topic);
            let log_bytes = disk.logs[&replica.topic_partition()];
            replica.set_slack_bytes(allowance.and_then(|it| it.slack_bytes(log_bytes)));
        }
        for (topic, share, measured) in shares {
            let allowance = allowances.get(&topic).cloned().unwrap_or_default();
            share.renew(measured, allowance.bytes_left, allowance.leaves_space);
        }
        let limits = self.sharing.limits();
        let near: Vec<_> = limits.iter().filter(|limit| limit.is_near()).map(in_words).collect();
        let flood_bytes_min = self.sharing.flood_bytes_min();
        for directory in &self.directories {
            directory.shares().end_measurement(flood_bytes_min, !limits.is_empty(), near.clone());
            directory.shares().set_copy_floor(disk.usage().copy_floor());
        }
        self.log_changes(image, &former);
        self.show(image);
        disk.usage()
    }

    /// The logs store the times of their appends, so a restart changes nothing here.
    fn written_topics(&self) -> BTreeSet<TopicId> {
        let since = self.clock.stamp().plus(-WRITTEN_WITHIN_MS);
        let mut replicas = self.table.online();
        replicas.retain(|replica| replica.reader().last_append_time() >= Some(since));
        replicas.iter().map(|replica| replica.topic_partition().topic).collect()
    }

    fn log_changes(&self, image: &Image, former: &[SpaceStop]) {
        let topics = |stop: &SpaceStop| match &stop.cause {
            StopCause::Limit { name, .. } => name.clone(),
            StopCause::Flood { topic: id, .. } => {
                image.topic(*id).map_or_else(|| id.to_string(), |it| it.public_name().to_string())
            }
            StopCause::Full => stop.path.clone(),
        };
        let stops = self.sharing.stops();
        for stop in stops.iter().filter(|stop| !stop.is_among(former)) {
            let explanation = stop.explanation(self.table.me());
            let stop = topics(stop);
            tracing::warn!(stop, "a disk stops new records of {stop}: {explanation}");
        }
        for stop in former.iter().filter(|stop| !stop.is_among(stops)) {
            tracing::info!(stop = topics(stop), directory = stop.path, "a disk has ended a stop");
        }
    }

    fn show(&mut self, image: &Image) {
        let metrics = self.directories[0].metrics();
        let mut in_force = 0;
        if !self.sharing.stops().is_empty() {
            let directory = self.first().dir().directory_id();
            in_force = StopsInForce::of(image).count_on(self.table.me(), directory);
        }
        metrics.space_stops.set(amount(in_force as u64));
        let mut patterns = BTreeSet::new();
        for limit in self.sharing.limits() {
            let pattern = limit.rule.pattern.to_string();
            let ratio = amount(limit.bytes) / amount(limit.bytes_max.max(1));
            metrics.space_limit_ratio.get(&[&pattern]).set(ratio);
            patterns.insert(pattern);
        }
        for ended in self.shown_patterns.difference(&patterns) {
            metrics.space_limit_ratio.remove(&[ended]);
        }
        self.shown_patterns = patterns;
    }
}

fn in_words(limit: &LimitUse) -> String {
    format!("{} of {} are used", readable_size(limit.bytes), limit.rule)
}
