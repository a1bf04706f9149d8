//! Handles folders without a replica: removes those of deleted topics, and sets unknown ones aside.
//!
//! A folder may be unknown because the image comes from an older copy of the metadata. Unless the image knows that the
//! topic was deleted, the folder therefore keeps its files under the name `….stray`, and is restored when a later image
//! knows it. `moved.rs` deletes it if the replica turns out to have been moved away.

use std::path::PathBuf;
use std::sync::Arc;

use thalweg_protocol::{BrokerId, TopicPartition};
use thalweg_storage::LogDir;

use super::Assignment;
use super::plan::Wanted;
use super::strays::{remove_stray, set_aside};
use crate::base::parallel_for_each;
use crate::cluster::Image;

/// The folders that may wait for a moment without images. Beyond that, images wait for their removal.
const DELETED_MAX: usize = 16_384;

impl Assignment {
    /// Sets aside unknown folders, and collects folders whose removal was interrupted by a shutdown.
    pub(super) fn compare_folders(&mut self, image: &Image) {
        let me = self.options.broker;
        let table = Arc::clone(&self.options.table);
        let mut unneeded = Vec::new();
        for directory in table.directories() {
            let dir = directory.dir();
            let found = match dir.folders() {
                Ok(found) => found,
                Err(error) => {
                    tracing::warn!(dir = %dir.path().display(), %error, "cannot list the log directory");
                    continue;
                }
            };
            for at in found.partitions.keys() {
                if self.belongs_in(dir, *at, image) {
                    continue;
                }
                if image.was_deleted(at.topic) {
                    unneeded.push(*at);
                } else {
                    set_aside(dir, *at);
                    self.moved.examine(dir, *at, image, me);
                }
            }
            for at in found.strays.keys() {
                if image.was_deleted(at.topic) {
                    remove_stray(dir, *at, "the topic was deleted");
                } else {
                    self.moved.examine(dir, *at, image, me);
                }
            }
            let deleted = found.deleted.into_iter().map(|folder| (Arc::clone(dir), folder));
            self.deleted.extend(deleted);
            for path in &found.strangers {
                tracing::warn!(path = %path.display(), "ignored a file that is not the broker's");
            }
        }
        self.remove(&unneeded);
    }

    /// Whether this broker has the replica, and has not rebuilt it in another directory while this one was offline.
    fn belongs_in(&self, dir: &Arc<LogDir>, at: TopicPartition, image: &Image) -> bool {
        let replica = image.partition(at).and_then(|it| it.replica(self.options.broker));
        let Some(replica) = replica else { return false };
        let committed = self.directory(replica.directory).map(|it| it.dir());
        committed.is_none_or(|it| Arc::ptr_eq(it, dir) || !it.fs().exists(&it.folder(at)))
    }

    /// Closes open replicas for which the controller has ordered new folders. The files of an offline replica are set aside,
    /// because they show what went wrong.
    pub(super) fn discard(&mut self, rebuilt: &[Wanted]) {
        let rebuilt: Vec<_> = rebuilt.iter().map(|wanted| wanted.at).collect();
        for partition in rebuilt.iter().filter_map(|at| self.options.table.get(*at).ok()) {
            if partition.offline_reason().is_some() {
                // The log may be too damaged to close cleanly.
                drop(partition.close());
                set_aside(partition.dir(), partition.at());
            }
        }
        self.remove(&rebuilt);
    }

    /// Examines the old folders that were set aside for replicas that have just been created or removed: a replica may have moved
    /// away and back, or may have been rebuilt before it moved away.
    pub(super) fn examine_strays(
        &mut self,
        partitions: impl Iterator<Item = TopicPartition>,
        image: &Image,
    ) {
        for at in partitions {
            for directory in self.options.table.directories() {
                self.moved.examine(directory.dir(), at, image, self.options.broker);
            }
        }
    }

    /// Closes replicas and renames their folders. The files are removed later, one folder at a time; readers that pin
    /// slices of them keep them.
    pub(super) fn remove(&mut self, removed: &[TopicPartition]) {
        for at in removed {
            self.followed.push((*at, BrokerId::NONE));
            drop(self.created.remove(at));
        }
        // Close them concurrently, because one sync serves all logs that wait for it, and an election may be next.
        let folders = parallel_for_each(removed, self.options.threads_max, |at| {
            if let Some(partition) = self.options.table.remove(*at)
                && let Err(error) = partition.delete()
            {
                tracing::warn!(%partition, %error, "cannot close a deleted partition cleanly");
            }
            self.delete_folders(*at)
        });
        let folders: Vec<_> = removed.iter().zip(folders).collect();
        for dir in self.options.table.directories().iter().map(|it| it.dir()) {
            let is_here =
                |deleted: &[(Arc<LogDir>, _)]| deleted.iter().any(|(it, _)| Arc::ptr_eq(it, dir));
            let here = folders.iter().filter(|(_, deleted)| is_here(deleted));
            let here: Vec<_> = here.map(|(at, _)| **at).collect();
            // Each checkpoint has the rows of all partitions, so it is written once and not for each of thousands.
            if let Err(error) = dir.forget_points(&here) {
                tracing::warn!(dir = %dir.path().display(), %error, "cannot remove deleted partitions from the checkpoints");
            }
        }
        self.deleted.extend(folders.into_iter().flat_map(|(_, deleted)| deleted));
        while self.deleted.len() > DELETED_MAX {
            self.remove_deleted();
        }
    }

    /// Renames the folders of a replica to deleted ones, in all directories: the image with its committed directory may
    /// never have been applied here.
    fn delete_folders(&self, at: TopicPartition) -> Vec<(Arc<LogDir>, PathBuf)> {
        let mut deleted = Vec::new();
        for directory in self.options.table.directories() {
            let dir = directory.dir();
            if !dir.fs().exists(&dir.folder(at)) {
                continue;
            }
            match dir.mark_deleted(at) {
                Ok(folder) => deleted.extend(folder.map(|folder| (Arc::clone(dir), folder))),
                Err(error) => {
                    tracing::warn!(partition = %at, %error, "cannot mark the folder as deleted");
                }
            }
        }
        deleted
    }

    /// Removes the files of one deleted or moved replica. Returns false if none is left. May take long, so call it only while no
    /// image is waiting.
    pub fn remove_deleted(&mut self) -> bool {
        let Some((dir, folder)) = self.deleted.pop() else {
            return self.moved.remove_one(&self.done, self.options.broker);
        };
        if let Err(error) = dir.remove_folder(&folder) {
            tracing::warn!(folder = %folder.display(), %error, "cannot remove a deleted folder; the next start retries");
        }
        true
    }
}
