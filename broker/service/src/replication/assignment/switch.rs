//! Switches a replica to its copy on another disk of this broker.
//!
//! | step | thread | after a crash |
//! |---|---|---|
//! | the replica leaves the table, and its log is synced and closed | folders | the source is used |
//! | the rest is copied, and the copy gets its final name | folders | the source is used, and the unused copy is deleted |
//! | the controller names the target, in a new leader epoch | | the copy is used |
//! | the copy is opened, and only then the source is deleted | folders | the same; the source is deleted |
//! | the copy loses its mark, and takes records | | the same |
//!
//! The last two steps are those of every start. If the copy fails, or an election comes between,
//! they find the source in the metadata, and delete the copy instead.
//!
//! Invariant: a closed log is opened, on either disk, only by an image with a later leader epoch.
//! Until then a request that is under way could still change the directory.

use std::sync::Arc;

use thalweg_cluster::{ControllerRequest, DirectoryChange};
use thalweg_partition::Partition;
use thalweg_protocol::{BrokerId, DirectoryId, LeaderEpoch, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::{Log, LogDir, RecoveryReport};
use tokio::sync::mpsc;

use super::Assignment;
use super::folders::Folders;
use super::plan::WantedReplica;
use super::strays::set_aside;
use crate::replication::disks::ReadyCopy;

/// A replica whose log is closed for a switch.
pub(super) struct Switch {
    /// The leader epoch in which it was closed.
    pub(super) leader_epoch: LeaderEpoch,
    /// The directory to request; `None` while the rest is copied.
    directory: Option<DirectoryId>,
    /// Keeps the mover waiting.
    _failure: Option<mpsc::Sender<String>>,
}

/// The end of the job that copies the rest.
pub(super) enum LastCopy {
    /// The log is closed, and complete in this directory: the target, or the source after an error.
    Closed { partition: TopicPartition, directory: DirectoryId },
    /// The log could not be synced, and is still open.
    StillOpen(Arc<Partition>),
}

impl Assignment {
    /// Takes a copy for the next job. A copy whose replica has changed meanwhile is dropped.
    pub fn offer_copy(&mut self, ready: ReadyCopy) {
        self.ready_copy = Some(ready);
    }

    /// Takes the replica of the offered copy out of service.
    pub(super) fn begin_switch(&mut self) -> Option<ReadyCopy> {
        let ready = self.ready_copy.take()?;
        let replica = &ready.replica;
        let partition = replica.topic_partition();
        let table = &self.options.table;
        table.get(partition).ok().filter(|current| Arc::ptr_eq(current, replica))?;
        let leader_epoch = self.done.partition(partition)?.leader_epoch;
        table.insert_changing_disk(partition, replica.to_string());
        self.followed.push((partition, BrokerId::NONE));
        let failure = Some(ready.failure.clone());
        self.switches
            .insert(partition, Switch { leader_epoch, directory: None, _failure: failure });
        Some(ready)
    }

    /// Returns the replica, which has to be planned again.
    pub(super) fn finish_last_copy(&mut self, last_copy: LastCopy) -> TopicPartition {
        match last_copy {
            LastCopy::Closed { partition, directory } => {
                if let Some(switch) = self.switches.get_mut(&partition) {
                    switch.directory = Some(directory);
                }
                partition
            }
            LastCopy::StillOpen(replica) => {
                let partition = replica.topic_partition();
                if self.switches.remove(&partition).is_some() {
                    self.options.table.insert(replica);
                } else {
                    // It was removed meanwhile, and a later job deletes its folder.
                    drop(replica.delete());
                }
                partition
            }
        }
    }

    /// The request that ends the leader epochs in which logs were closed.
    pub(super) fn to_switch(&self) -> Option<ControllerRequest> {
        let change = |(partition, switch): (&TopicPartition, &Switch)| {
            let leader_epoch = switch.leader_epoch;
            self.done.partition(*partition).filter(|it| it.leader_epoch == leader_epoch)?;
            Some(DirectoryChange {
                partition: *partition,
                leader_epoch,
                directory: switch.directory?,
            })
        };
        let changes: Vec<_> = self.switches.iter().filter_map(change).collect();
        let broker = self.options.broker;
        let broker_epoch = self.options.epoch;
        let is_due = !changes.is_empty();
        is_due.then_some(ControllerRequest::ChangeDirectories { broker, broker_epoch, changes })
    }

    /// The only other directory with a folder of a replica whose own directory has none.
    pub(super) fn folder_elsewhere(&self, wanted: &WantedReplica) -> Option<&Arc<LogDir>> {
        let dirs = self.options.table.directories().iter().map(|directory| directory.dir());
        let mut holders = dirs.filter(|dir| dir.fs().exists(&dir.folder(wanted.topic_partition)));
        let holder = holders.next().filter(|dir| dir.directory_id() != wanted.directory)?;
        holders.next().is_none().then_some(holder)
    }

    /// Repeats a switch that the metadata has lost, because it was restored from an older copy.
    /// Returns false unless this broker has the only copy: other replicas are a better source.
    pub(super) fn repeat_lost_switch(&mut self, wanted: &WantedReplica) -> bool {
        let may_be_lost = wanted.is_only_copy && self.options.table.has_lost_metadata();
        if !may_be_lost {
            return false;
        }
        let is_in_use =
            |dir: &&Arc<LogDir>| !dir.is_offline() && !dir.has_unused_copy(wanted.topic_partition);
        let Some(dir) = self.folder_elsewhere(wanted).filter(is_in_use) else { return false };
        tracing::warn!(
            partition = wanted.name(),
            dir = %dir.path().display(),
            "the metadata has lost the move of a replica to another disk; using its folder there"
        );
        let directory = Some(dir.directory_id());
        let leader_epoch = wanted.entry.leader_epoch;
        self.options.table.insert_changing_disk(wanted.topic_partition, wanted.name());
        self.switches
            .insert(wanted.topic_partition, Switch { leader_epoch, directory, _failure: None });
        true
    }
}

impl Folders {
    /// Closes the log, and copies its rest.
    pub(super) fn copy_rest(&mut self, ready: ReadyCopy) -> LastCopy {
        let ReadyCopy { replica, copy, failure } = ready;
        let partition = replica.topic_partition();
        let log = match replica.give_up_log() {
            Ok(log) => log,
            Err(error) => {
                drop(failure.try_send(error.to_string()));
                return LastCopy::StillOpen(replica);
            }
        };
        self.release(partition);
        let target = copy.dir().directory_id();
        let completed = copy.complete(log, replica.high_watermark(), self.options.clock.stamp());
        replica.dir().faulty_logs().remove(partition);
        if let Err(error) = completed {
            drop(failure.try_send(error.to_string()));
            return LastCopy::Closed { partition, directory: replica.dir().directory_id() };
        }
        if planted(Defect::DeleteSourceBeforeSwitch) {
            self.delete_in(replica.dir(), partition);
        }
        LastCopy::Closed { partition, directory: target }
    }

    /// Whether the folder in `dir` and the folder that the metadata names are the two sides of a
    /// switch.
    pub(super) fn is_twin(dir: &LogDir, committed: &LogDir, partition: TopicPartition) -> bool {
        dir.directory_id() != committed.directory_id()
            && dir.fs().exists(&dir.folder(partition))
            && (dir.has_unused_copy(partition) || committed.has_unused_copy(partition))
    }

    /// Deletes the other side of a switch, now that `log` is open, and prepares `log` for its first
    /// append. If that side may have records that `log` lacks, it is only set aside.
    pub(super) fn end_switch(&mut self, log: &Log, report: &RecoveryReport) -> Result<(), String> {
        let reader = log.reader();
        let partition = log.partition();
        let is_intact = report.truncated_bytes == 0
            && report.bad_ranges.is_empty()
            && !report.may_have_lost_suffix;
        let table = Arc::clone(&self.options.table);
        for dir in table.directories().iter().map(|directory| directory.dir()) {
            if dir.is_offline() || !Self::is_twin(dir, reader.dir(), partition) {
                continue;
            }
            if is_intact && dir.synced_end(partition) <= log.log_end() {
                self.delete_in(dir, partition);
            } else {
                set_aside(dir, partition);
            }
        }
        reader.dir().mark_copy_used(partition).map_err(|error| error.to_string())
    }
}
