//! Followers delete the records that their leaders have deleted by retention or on request.
//!
//! A leader answers a request to delete records once all in-sync replicas have reported the new log start. So a follower
//! makes its log start durable before its next fetch. Retention deletes in hundreds of logs at the same time; these share one
//! write of their directory's checkpoint.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, Offset};

use super::partition::Partition;
use crate::error::PartitionError;
use crate::state::history::ReplicaPosition;
use crate::state::replica::Input;

/// A follower whose leader's log starts later than its own.
#[derive(Clone, Debug)]
pub struct Deletion {
    pub partition: Arc<Partition>,
    /// The epoch of the leader that sent the log start.
    pub epoch: LeaderEpoch,
    /// The leader's log start.
    pub log_start: Offset,
}

/// Deletes the records below the leaders' log starts. The results have the order of `deletions`.
pub fn delete_as_leaders(deletions: &[Deletion]) -> Vec<Result<ReplicaPosition, PartitionError>> {
    let mut done: Vec<_> = deletions.iter().map(Deletion::delete).collect();
    let mut directories = BTreeMap::new();
    for Deletion { partition, .. } in deletions {
        let dir = partition.dir();
        directories.entry(dir.directory_id()).or_insert_with(|| Arc::clone(dir));
    }
    for (id, dir) in directories {
        let here = || deletions.iter().filter(|it| it.partition.dir().directory_id() == id);
        // Filter under the checkpoint's lock, under which a deleted topic removes its rows. Otherwise a removed row could be
        // written again.
        let living = here().filter(|it| !it.partition.is_deleted());
        let starts = living.filter_map(|it| it.partition.log_start_row());
        let Err(error) = dir.write_log_starts(starts) else { continue };
        for (deletion, done) in deletions.iter().zip(&mut done) {
            if deletion.partition.dir().directory_id() == id && done.is_ok() {
                let (name, reason) = (deletion.partition.to_string(), error.to_string());
                *done = Err(PartitionError::Offline { name, reason });
            }
        }
    }
    let answer = |(deletion, done): (&Deletion, Result<(), PartitionError>)| {
        done?;
        let Deletion { partition, epoch, .. } = deletion;
        let log_start = partition.reader().log_start();
        partition.step(&Input::Deleted { epoch: *epoch, log_start }, |_| {})?;
        Ok(partition.position())
    };
    deletions.iter().zip(done).map(answer).collect()
}

impl Deletion {
    fn delete(&self) -> Result<(), PartitionError> {
        let Self { partition, epoch, log_start } = self;
        let mut guard = partition.lock_log()?;
        partition.check_follows(*epoch)?;
        let log = partition.open(&mut guard)?;
        let removed = log.delete_below((*log_start).min(log.log_end()));
        // Read the log start even after an error, which may have occurred after the deletion: the leader deletes only
        // committed records.
        let log_start = partition.reader().log_start();
        partition.step(&Input::LogStartRaised { log_start }, |_| {})?;
        let removed = removed.map_err(|error| partition.log_failed(error))?;
        drop(guard);
        partition.count_removed(&removed);
        Ok(())
    }
}
