//! The partitions that this broker holds, by topic id and number.
//!
//! A partition in the table is in one of five states:
//! - *working*: its log is open.
//! - *stopped*: its log is open, but a bug has taken the replica out of service.
//! - *unopened*: its disk, folder or log could not be opened or created.
//! - *without space*: it is not created yet, because no log directory has space.
//! - *changing its disk*: its log is closed, and is about to be opened on another disk.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, RwLock};

use thalweg_protocol::{
    BrokerId, DirectoryId, LeaderEpoch, PartitionIndex, TopicId, TopicPartition,
};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::RwLockExt;
use tokio::sync::watch;

use super::partition::Partition;
use super::uncertain_leaderships::UncertainLeaderships;
use super::watch::CommitWatcher;
use crate::disk::directory::Directory;
use crate::error::PartitionError;
use crate::placement::Placement;
use crate::queue_holds::QueueHolds;

/// The state of a replica that this broker should hold.
#[derive(Clone, Debug)]
enum Entry {
    /// Its log is open. It stays open if a bug stops the replica, so that nobody opens it a
    /// second time.
    Open(Arc<Partition>),
    /// Its disk, folder or log cannot be used, with the reason.
    Unopened { name: String, reason: String },
    /// It is not created yet, because no log directory has space, with the reason.
    NoSpace { name: String, reason: String },
    /// Its log is closed for a move to another disk.
    ChangingDisk { name: String },
}

#[derive(Debug, Default)]
struct Entries {
    /// By topic first, so that a lookup compares few of the long topic ids. No topic is empty.
    topics: BTreeMap<TopicId, BTreeMap<PartitionIndex, Entry>>,
    /// The partitions whose entry is [`Entry::Unopened`].
    unopened: BTreeSet<TopicPartition>,
}

impl Entries {
    fn get(&self, topic_partition: TopicPartition) -> Option<&Entry> {
        self.topics.get(&topic_partition.topic)?.get(&topic_partition.partition)
    }

    fn values(&self) -> impl Iterator<Item = &Entry> {
        self.topics.values().flat_map(BTreeMap::values)
    }

    fn insert(&mut self, topic_partition: TopicPartition, entry: Entry) {
        if matches!(entry, Entry::Unopened { .. }) {
            self.unopened.insert(topic_partition);
        } else {
            self.unopened.remove(&topic_partition);
        }
        self.topics
            .entry(topic_partition.topic)
            .or_default()
            .insert(topic_partition.partition, entry);
    }

    fn remove(&mut self, topic_partition: TopicPartition) -> Option<Entry> {
        self.unopened.remove(&topic_partition);
        let partitions = self.topics.get_mut(&topic_partition.topic)?;
        let removed = partitions.remove(&topic_partition.partition);
        if partitions.is_empty() {
            self.topics.remove(&topic_partition.topic);
        }
        removed
    }
}

/// The partitions of this broker. Read by every request, changed when the metadata changes.
#[derive(Debug)]
pub struct PartitionTable {
    me: BrokerId,
    directories: Vec<Arc<Directory>>,
    entries: RwLock<Entries>,
    /// The index of the last image that was applied to the partitions.
    image_applied: watch::Sender<u64>,
    /// The index of the last image for which logs were closed and opened.
    logs_settled: watch::Sender<u64>,
    /// Changes whenever a partition is added, usable or not.
    inserted: watch::Sender<()>,
    placement: Option<Arc<dyn Placement>>,
    uncertain_leaderships: UncertainLeaderships,
}

impl PartitionTable {
    /// An empty table of broker `me`. Finds the directories that share a disk.
    pub fn new(me: BrokerId, directories: Vec<Arc<Directory>>) -> Self {
        for (index, directory) in directories.iter().enumerate() {
            directory.dir().share_disk(directories[..index].iter().map(|it| &**it.dir()));
        }
        Self {
            me,
            directories,
            entries: RwLock::default(),
            image_applied: watch::Sender::default(),
            logs_settled: watch::Sender::default(),
            inserted: watch::Sender::new(()),
            placement: None,
            uncertain_leaderships: UncertainLeaderships::default(),
        }
    }

    /// Sets the source for leaders of partitions that the table does not have.
    #[must_use]
    pub fn with_placement(mut self, placement: Arc<dyn Placement>) -> Self {
        self.placement = Some(placement);
        self
    }

    pub(crate) fn placement(&self) -> Option<&dyn Placement> {
        self.placement.as_deref()
    }

    /// Whether the metadata has lost changes. Its settings may then be outdated, so nothing is
    /// deleted by them.
    pub fn has_lost_metadata(&self) -> bool {
        self.directories.iter().any(|directory| directory.dir().has_lost_metadata())
    }

    /// Makes the local retention of tiered partitions wait for [`Partition::confirm_objects`],
    /// except on a full disk. Call it before retention starts.
    pub fn require_object_checks(&self) {
        for directory in &self.directories {
            directory.awaits_object_checks.store(true, Ordering::Release);
        }
    }

    /// Makes the default retention and compaction wait for `holds`. Call it once, before anything
    /// removes records.
    pub fn wait_for_queues(&self, holds: &Arc<QueueHolds>) {
        for directory in &self.directories {
            directory.queue_holds.get_or_init(|| Arc::clone(holds));
        }
    }

    pub fn queue_holds(&self) -> Option<&Arc<QueueHolds>> {
        self.directories.first()?.queue_holds.get()
    }

    pub const fn me(&self) -> BrokerId {
        self.me
    }

    pub fn directories(&self) -> &[Arc<Directory>] {
        &self.directories
    }

    /// The directories of each file system.
    pub fn disks(&self) -> Vec<Vec<&Arc<Directory>>> {
        let on_disk = |first: &Arc<Directory>| {
            let id = first.dir().directory_id();
            self.directories.iter().filter(|other| other.dir().disk_id() == id).collect::<Vec<_>>()
        };
        self.directories.iter().map(on_disk).filter(|disk| !disk.is_empty()).collect()
    }

    /// See [`LogDir::has_current_settings`](thalweg_storage::LogDir::has_current_settings).
    pub fn has_current_settings(&self) -> bool {
        self.directories.iter().all(|directory| directory.dir().has_current_settings())
    }

    /// Lets `check` decide [whether the settings are current](Self::has_current_settings). Call it
    /// once, before anything removes records.
    pub fn check_settings_by(&self, check: impl Fn() -> bool + Clone + Send + Sync + 'static) {
        for directory in &self.directories {
            directory.dir().check_settings_by(check.clone());
        }
    }

    /// The leaderships that another broker may have taken over.
    pub const fn uncertain_leaderships(&self) -> &UncertainLeaderships {
        &self.uncertain_leaderships
    }

    /// The partition if its log is open, or else the reason. A stopped partition is returned too,
    /// and refuses the requests itself.
    pub fn get(&self, topic_partition: TopicPartition) -> Result<Arc<Partition>, PartitionError> {
        let entries = self.entries.read_locked();
        match entries.get(topic_partition) {
            Some(Entry::Open(partition)) => Ok(Arc::clone(partition)),
            Some(Entry::Unopened { name, reason }) => {
                Err(PartitionError::Offline { name: name.clone(), reason: reason.clone() })
            }
            Some(Entry::NoSpace { name, reason }) => {
                Err(PartitionError::NoSpace { name: name.clone(), reason: reason.clone() })
            }
            Some(Entry::ChangingDisk { name }) => {
                Err(PartitionError::ChangesDisk { name: name.clone() })
            }
            None => {
                Err(self
                    .not_here(topic_partition, entries.topics.contains_key(&topic_partition.topic)))
            }
        }
    }

    fn not_here(&self, topic_partition: TopicPartition, knows_topic: bool) -> PartitionError {
        let elsewhere =
            self.placement.as_ref().and_then(|placement| placement.find(topic_partition));
        match elsewhere.filter(|found| found.leader != self.me) {
            Some(found) => PartitionError::NotLeader {
                name: found.name,
                leader: found.leader,
                epoch: found.epoch,
            },
            None if knows_topic => PartitionError::UnknownPartition { topic_partition },
            None => PartitionError::UnknownTopic { topic_partition },
        }
    }

    /// Calls `question` with the partition. If the partition is removed meanwhile, returns the
    /// error for a missing partition instead of an error of its files.
    pub fn ask<T>(
        &self,
        topic_partition: TopicPartition,
        question: impl FnOnce(&Arc<Partition>) -> Result<T, PartitionError>,
    ) -> Result<T, PartitionError> {
        question(&self.get(topic_partition)?)
            .map_err(|error| self.get(topic_partition).err().unwrap_or(error))
    }

    /// Waits until the partition can be used and this broker leads it in `epoch` or a later one.
    /// Passes the reason to `unusable` while it is here and cannot be used.
    pub async fn wait_until_led(
        &self,
        topic_partition: TopicPartition,
        epoch: LeaderEpoch,
        unusable: impl Fn(&PartitionError),
    ) -> Arc<Partition> {
        let mut inserted = self.inserted.subscribe();
        loop {
            inserted.mark_unchanged();
            let partition = match self.get(topic_partition) {
                Ok(partition) => partition,
                Err(error) => {
                    // A second lookup could find a partition that was added after the error.
                    let is_here = matches!(
                        error,
                        PartitionError::Offline { .. } | PartitionError::NoSpace { .. }
                    );
                    if is_here {
                        unusable(&error);
                    }
                    inserted.changed().await.expect("the table has the sender");
                    continue;
                }
            };
            let reader = CommitWatcher::new(vec![Arc::clone(&partition)]);
            if partition.leads_in(epoch) {
                return partition;
            }
            tokio::select! {
                () = reader.changed() => {}
                // The partition may have been removed and created again.
                changed = inserted.changed() => changed.expect("the table has the sender"),
            }
        }
    }

    /// Whether the partition is here, usable or not.
    pub fn contains(&self, topic_partition: TopicPartition) -> bool {
        self.entries.read_locked().get(topic_partition).is_some()
    }

    /// Whether the partition is stopped or unopened. False while it only waits for space.
    pub fn is_offline(&self, topic_partition: TopicPartition) -> bool {
        match self.entries.read_locked().get(topic_partition) {
            Some(Entry::Open(partition)) => partition.offline_reason().is_some(),
            entry => matches!(entry, Some(Entry::Unopened { .. })),
        }
    }

    /// Whether the partition is led or followed here in this epoch or a later one, or is known not
    /// to work: stopped, unopened or without space.
    pub fn is_served(&self, topic_partition: TopicPartition, epoch: LeaderEpoch) -> bool {
        match self.entries.read_locked().get(topic_partition) {
            Some(Entry::Open(partition)) => {
                partition.leads_in(epoch)
                    || partition.follows_in(epoch)
                    || partition.offline_reason().is_some()
            }
            Some(Entry::Unopened { .. } | Entry::NoSpace { .. }) => true,
            Some(Entry::ChangingDisk { .. }) | None => false,
        }
    }

    /// Announces that the open logs have the roles and settings of the image with this index.
    pub fn notify_image_applied(&self, index: u64) {
        self.image_applied.send_replace(index);
    }

    /// The index of the last image that was applied. Notifies after each
    /// [`PartitionTable::notify_image_applied`].
    pub fn watch_image_applied(&self) -> watch::Receiver<u64> {
        self.image_applied.subscribe()
    }

    /// Announces that the logs which this image removes are closed, and that its existing logs are
    /// open or marked as unopened. New logs may still be missing.
    pub fn notify_logs_settled(&self, index: u64) {
        self.logs_settled.send_replace(index);
    }

    /// The index of the last [`PartitionTable::notify_logs_settled`].
    pub fn watch_logs_settled(&self) -> watch::Receiver<u64> {
        self.logs_settled.subscribe()
    }

    /// The partitions whose disk, folder or log could not be opened or created. Visits no others.
    pub fn unopened(&self) -> Vec<TopicPartition> {
        self.entries.read_locked().unopened.iter().copied().collect()
    }

    /// The open replicas that have had damage, or that are stopped. Visits no others.
    pub fn faulty(&self) -> Vec<Arc<Partition>> {
        let dirs = self.directories.iter().map(|directory| directory.dir());
        let listed: BTreeSet<_> = dirs.flat_map(|dir| dir.faulty_logs().all()).collect();
        listed.into_iter().filter_map(|topic_partition| self.get(topic_partition).ok()).collect()
    }

    /// All partitions with an open log, including the stopped ones. They have the order of their
    /// ids, so that simulations are reproducible.
    pub fn online(&self) -> Vec<Arc<Partition>> {
        let entries = self.entries.read_locked();
        let open = entries.values().filter_map(|entry| match entry {
            Entry::Open(partition) => Some(Arc::clone(partition)),
            Entry::Unopened { .. } | Entry::NoSpace { .. } | Entry::ChangingDisk { .. } => None,
        });
        open.collect()
    }

    /// The partitions with an open log in this directory, including the stopped ones.
    pub fn held_by(&self, directory: DirectoryId) -> Vec<Arc<Partition>> {
        let mut held = self.online();
        held.retain(|partition| partition.dir().directory_id() == directory);
        held
    }

    /// The open replicas in all directories with this
    /// [`disk_id`](thalweg_storage::LogDir::disk_id).
    pub fn on_disk(&self, disk: DirectoryId) -> Vec<Arc<Partition>> {
        let mut held = self.online();
        held.retain(|partition| partition.dir().disk_id() == disk);
        held
    }

    /// The name and the reason of each partition that does not work: stopped, unopened or without
    /// space.
    pub fn offline(&self) -> Vec<(String, String)> {
        let entries = self.entries.read_locked();
        let offline = entries.values().filter_map(|entry| match entry {
            Entry::Unopened { name, reason } | Entry::NoSpace { name, reason } => {
                Some((name.clone(), reason.clone()))
            }
            Entry::Open(partition) => {
                Some((partition.to_string(), partition.offline_reason()?.to_owned()))
            }
            Entry::ChangingDisk { .. } => None,
        });
        offline.collect()
    }

    /// Ticks the replicas that are not idle. Returns when the next tick is due, if that is soon.
    pub fn tick(&self, now: Monotonic) -> Option<Monotonic> {
        let listed = self.directories().iter().flat_map(|directory| directory.ticks.take(now));
        listed.filter_map(|topic_partition| self.get(topic_partition).ok()?.tick_listed(now)).min()
    }

    /// Adds a partition with an open log.
    pub fn insert(&self, partition: Arc<Partition>) {
        let topic_partition = partition.topic_partition();
        let dir = Arc::clone(partition.dir());
        self.put(topic_partition, Entry::Open(partition));
        // Afterwards, because a checkpoint drops the changes of logs that it does not find here.
        dir.add_changed_log(topic_partition);
    }

    /// Marks a partition as unopened.
    pub fn insert_offline(&self, topic_partition: TopicPartition, name: String, reason: String) {
        self.put(topic_partition, Entry::Unopened { name, reason });
    }

    /// Marks a partition as waiting for space in a log directory.
    pub fn insert_without_space(
        &self,
        topic_partition: TopicPartition,
        name: String,
        reason: String,
    ) {
        self.put(topic_partition, Entry::NoSpace { name, reason });
    }

    /// Marks a partition as closed for a move to another disk.
    pub fn insert_changing_disk(&self, topic_partition: TopicPartition, name: String) {
        self.put(topic_partition, Entry::ChangingDisk { name });
    }

    /// Removes a partition, and returns it if its log was open.
    pub fn remove(&self, topic_partition: TopicPartition) -> Option<Arc<Partition>> {
        match self.entries.write_locked().remove(topic_partition)? {
            Entry::Open(partition) => Some(partition),
            Entry::Unopened { .. } | Entry::NoSpace { .. } | Entry::ChangingDisk { .. } => None,
        }
    }

    fn put(&self, topic_partition: TopicPartition, entry: Entry) {
        self.entries.write_locked().insert(topic_partition, entry);
        self.inserted.send_replace(());
    }
}
