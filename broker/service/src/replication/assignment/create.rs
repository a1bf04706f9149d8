//! Creates new replicas: chooses their directories and creates their folders.
//!
//! A folder that the metadata does not know is *set aside*: renamed to a [stray
//! folder](super::strays), with its files intact.
//!
//! All folders of one job are created and synced, several concurrently. One request commits their
//! directories, and nothing is appended to the replicas before an image contains them.
//!
//! A single broker has the only copy of each partition. If its metadata was restored from an older
//! copy, and a partition is added again, it therefore gets the folder that was set aside. In a
//! cluster another replica may have other records under the same leader epochs, so the folder stays
//! aside.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_cluster::{
    AssignedReplica, ControllerRequest, CreatedReplica, DiskUsage, Image, ReplicaReport,
};
use thalweg_config::TopicOverrides;
use thalweg_partition::{Directory, no_directory, on_threads};
use thalweg_protocol::{BrokerId, ErrorCode, TopicId, TopicPartition};
use thalweg_runtime::parallel_for_each;
use thalweg_storage::{Log, LogError, PartitionMetadata};

use super::folders::{Folders, OpenLog};
use super::plan::WantedReplica;
use super::strays::{has_stray, restore_metadata, restore_stray, set_aside};
use super::{Assignment, write_priority};
use crate::replication::disks::{Arrival, CandidateDisk, choose_disk};
use crate::replication::usage::disk_usage;

/// A new log, or the code and the reason of the failure.
pub(super) type Created = Result<OpenLog, (ErrorCode, String)>;

impl Assignment {
    /// Schedules another attempt for a replica that could not be created.
    pub(super) fn not_created(&mut self, wanted: &WantedReplica, code: ErrorCode, reason: String) {
        self.pending.insert(wanted.topic_partition);
        if code == ErrorCode::StorageFull {
            self.note_offline(wanted, &reason);
            self.options.table.insert_without_space(wanted.topic_partition, wanted.name(), reason);
        } else {
            self.offline(wanted, reason);
        }
    }

    /// The request to raise the leader epochs of created replicas above those in their logs. Only
    /// metadata that was restored from an older copy can have lower epochs than a log.
    pub(super) fn to_report(&self, image: &Image) -> Option<ControllerRequest> {
        let broker = self.options.broker;
        let broker_epoch = self.options.epoch;
        // A fenced broker reports all of its logs before it is unfenced.
        if image.broker(broker).is_none_or(|it| it.fenced) {
            return None;
        }
        let report = |(topic_partition, created): (&TopicPartition, &OpenLog)| {
            let last_epoch = created.log.latest_epoch()?;
            let is_behind =
                image.partition(*topic_partition).is_some_and(|it| it.leader_epoch < last_epoch);
            let log_end = created.log.log_end();
            let report = ReplicaReport {
                partition: *topic_partition,
                last_epoch,
                log_end,
                lacks_records: false,
            };
            is_behind.then_some(report)
        };
        let replicas: Vec<_> = self.created.iter().filter_map(report).collect();
        (!replicas.is_empty()).then_some(ControllerRequest::ChangeFence {
            broker,
            broker_epoch,
            fenced: false,
            replicas,
        })
    }

    /// The request to commit the directories of created replicas.
    pub(super) fn to_assign(&self) -> Option<ControllerRequest> {
        let created = |(topic_partition, created): (&TopicPartition, &OpenLog)| {
            let directory = created.directory.dir().directory_id();
            let leader_epoch = self.done.partition(*topic_partition)?.leader_epoch;
            let TopicPartition { topic, partition } = *topic_partition;
            let replica = AssignedReplica { topic, partition, directory };
            Some(CreatedReplica { replica, leader_epoch })
        };
        let broker = self.options.broker;
        let broker_epoch = self.options.epoch;
        let replicas: Vec<_> = self.created.iter().filter_map(created).collect();
        (!replicas.is_empty()).then_some(ControllerRequest::AssignDirectories {
            broker,
            broker_epoch,
            replicas,
        })
    }
}

impl Folders {
    /// Creates the folders of new replicas. Returns one result for each replica.
    pub(super) fn create(
        &mut self,
        wanted: &[WantedReplica],
        defaults: &TopicOverrides,
    ) -> Vec<Created> {
        if wanted.is_empty() {
            return Vec::new();
        }
        let directories = self.place(wanted);
        let placed = wanted.iter().zip(&directories);
        let placed: Vec<_> =
            placed.filter_map(|(wanted, directory)| Some((wanted, directory.clone()?))).collect();
        let mut logs = self.create_logs(&placed, defaults).into_iter();
        let results = directories.into_iter().map(|directory| {
            let directory =
                directory.ok_or_else(|| no_directory(self.options.table.directories()))?;
            match logs.next().expect("one result for each placed replica") {
                Ok(log) => Ok(self.hold(directory, log)),
                Err(error) => Err((error.code(), error.to_string())),
            }
        });
        results.collect()
    }

    fn create_logs(
        &self,
        placed: &[(&WantedReplica, Arc<Directory>)],
        defaults: &TopicOverrides,
    ) -> Vec<Result<Log, LogError>> {
        let threads_max = self.options.threads_max;
        let existing = parallel_for_each(placed, threads_max, |(wanted, directory)| {
            self.existing_log(wanted, directory, defaults).transpose()
        });
        let mut missing = Vec::new();
        for ((wanted, directory), existing) in placed.iter().zip(&existing) {
            if existing.is_none() {
                let name = wanted.topic.public_name().to_string();
                let metadata = PartitionMetadata { topic: wanted.topic_partition.topic, name };
                missing.push((self.wanted_log(wanted, directory, defaults), metadata));
            }
        }
        let now = self.options.clock.stamp();
        let mut new = Log::create_many(&missing, now, &on_threads(threads_max)).into_iter();
        let logs = existing.into_iter().map(|existing| existing.or_else(|| new.next()));
        logs.map(|log| log.expect("one result for each missing log")).collect()
    }

    /// Opens the replica's folder if it exists and may be used. Otherwise makes way for a new log.
    fn existing_log(
        &self,
        wanted: &WantedReplica,
        directory: &Directory,
        defaults: &TopicOverrides,
    ) -> Result<Option<Log>, LogError> {
        let dir = directory.dir();
        let topic_partition = wanted.topic_partition;
        // A crash between creating the folder and committing it leaves an empty log, which is used.
        // A log with records was moved away while this broker was offline, or is damaged: the
        // controller has ordered a new one. The exception is a cluster that was recovered from a
        // copy of its metadata without the commit: these records are then compared with those of
        // the other replicas.
        let is_compared = wanted.entry.unclean.contains(&self.options.broker);
        let keeps_records = is_compared || wanted.is_only_copy;
        if wanted.is_only_copy {
            restore_stray(dir, topic_partition);
        }
        if dir.existing_folder(topic_partition).is_ok() {
            restore_metadata(dir, wanted);
            let options = self.options.settings(&wanted.topic, defaults).log;
            match Log::open(dir, topic_partition, options, self.options.clock.stamp()) {
                Ok((log, _)) if keeps_records || log.log_end() == log.local_start() => {
                    dir.mark_copy_used(topic_partition)?;
                    return Ok(Some(log));
                }
                // The log is not damaged, and opens once there are space and inodes.
                Err(error) if error.is_full() => return Err(error),
                // No other broker has these records, and the operator has not given them up.
                Err(error) if wanted.is_only_copy && !wanted.topic.internal => return Err(error),
                opened => {
                    drop(opened);
                    set_aside(dir, topic_partition);
                    if dir.fs().exists(&dir.folder(topic_partition)) {
                        // An earlier folder was already set aside. Delete this one, as if the order
                        // had arrived while the broker was running.
                        let deleted = dir.delete_folder(topic_partition)?;
                        deleted.map_or(Ok(()), |folder| dir.remove_folder(&folder))?;
                    }
                }
            }
        }
        Ok(None)
    }

    /// Chooses a directory for each replica; `None` if no directory admits the replica.
    fn place(&self, wanted: &[WantedReplica]) -> Vec<Option<Arc<Directory>>> {
        let mut loads = self.loads();
        let place = |wanted: &WantedReplica| {
            let arrival = arrival(wanted, self.options.broker);
            let load = choose_directory(&mut loads, wanted, arrival)?;
            *load.topics.entry(wanted.topic_partition.topic).or_default() += 1;
            load.disk.replicas += 1;
            load.disk.new_copies += u64::from(arrival != Arrival::New);
            Some(Arc::clone(&load.directory))
        };
        wanted.iter().map(place).collect()
    }

    fn loads(&self) -> Vec<Load> {
        let table = &self.options.table;
        // A single directory needs no measurements, which cost time for each log.
        let has_choice = table.directories().len() > 1;
        let load = |directory: &Arc<Directory>| {
            let dir = directory.dir();
            let unknown = DiskUsage { directory: dir.directory_id(), log_bytes: 0, free_bytes: 0 };
            let usage = has_choice.then(|| disk_usage(table, dir)).flatten().unwrap_or(unknown);
            let mut topics: BTreeMap<_, usize> = BTreeMap::new();
            for topic_partition in has_choice.then(|| self.held_in(dir)).into_iter().flatten() {
                *topics.entry(topic_partition.topic).or_default() += 1;
            }
            let disk = CandidateDisk {
                usage,
                is_last_choice: dir.is_full() || dir.is_draining(),
                replicas: topics.values().sum(),
                of_topic: 0,
                new_copies: 0,
            };
            Load { directory: Arc::clone(directory), disk, topics }
        };
        table.directories().iter().map(load).collect()
    }
}

/// A log directory with its replicas, including those that the running job has placed there.
struct Load {
    directory: Arc<Directory>,
    disk: CandidateDisk,
    /// The number of its replicas of each topic.
    topics: BTreeMap<TopicId, usize>,
}

fn arrival(wanted: &WantedReplica, me: BrokerId) -> Arrival {
    if wanted.entry.is_added(me) {
        Arrival::Moved
    } else if wanted.entry.is_electable(me) {
        Arrival::New
    } else {
        Arrival::Rebuilt
    }
}

/// Chooses the directory in which a previous start created the folder before a crash or set it
/// aside, or else the best disk.
fn choose_directory<'a>(
    loads: &'a mut [Load],
    wanted: &WantedReplica,
    arrival: Arrival,
) -> Option<&'a mut Load> {
    let has_folder = |load: &Load| {
        let dir = load.directory.dir();
        dir.fs().exists(&dir.folder(wanted.topic_partition))
            || (wanted.is_only_copy && has_stray(dir, wanted.topic_partition))
    };
    let priority = write_priority(&wanted.topic);
    let mut open: Vec<_> =
        loads.iter_mut().filter(|load| load.directory.takes_replicas(priority)).collect();
    let candidate = |load: &&mut Load| {
        let of_topic = load.topics.get(&wanted.topic_partition.topic).copied().unwrap_or(0);
        CandidateDisk { of_topic, ..load.disk }
    };
    let disks: Vec<_> = open.iter().map(candidate).collect();
    let index = open.iter().position(|load| has_folder(load));
    Some(open.swap_remove(index.or_else(|| choose_disk(&disks, arrival))?))
}
