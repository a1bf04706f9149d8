//! The part of a replica in tiered storage: its head, the records that may be uploaded, and those
//! that may leave the disk.
//!
//! Never uses the store. The head comes from the image, on leaders and on followers.

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_storage::object::{BlockRead, PendingMarker};
use thalweg_storage::{Head, Log, ReadError};

use super::Partition;
use crate::error::PartitionError;

/// The offsets that limit the deletion of local records.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DeletionBounds {
    /// The records below it are deleted for clients, and need not stay on the disk.
    pub(crate) deleted_end: Offset,
    /// Retention may delete the records below it.
    pub(crate) retention_end: Offset,
}

/// A read that only the store can serve.
#[derive(Clone, Copy, Debug)]
pub struct RemoteRead {
    pub partition: TopicPartition,
    /// Its objects have the first offset of `read`.
    pub head: Head,
    pub leader_epoch: LeaderEpoch,
    pub read: BlockRead,
    /// The next offset that the disk has.
    local_next: Offset,
}

impl Partition {
    /// Turns to the store after `read` has failed on the disk with `error`. Only the head decides
    /// that an offset is out of range. It is read after the failure, so it has all records that
    /// local retention has deleted.
    pub(crate) fn remote_read(
        &self,
        read: BlockRead,
        error: ReadError,
    ) -> Result<RemoteRead, PartitionError> {
        let offset = read.from;
        let Some(head) = self.head() else { return Err(self.read_failed(error)) };
        let (local_next, is_deleted) = match error {
            ReadError::OutOfRange { log_start, .. } if offset < log_start => (log_start, true),
            ReadError::Corrupt { next_good, .. } if offset < head.remote_end => (next_good, false),
            error => return Err(self.read_failed(error)),
        };
        // The head of a follower may be older than its local start.
        let leader_epoch = self.check_leads(LeaderEpoch::UNCHECKED)?;
        if offset < head.log_start {
            return Err(self.out_of_range(offset));
        }
        if is_deleted && offset >= head.remote_end {
            // The disk has lost these records before their upload. A lost range will take their
            // place in the store.
            let path = self.reader.folder().to_owned();
            return Err(self.read_failed(ReadError::Corrupt {
                path,
                from: offset,
                next_good: local_next,
                is_lost: true,
            }));
        }
        Ok(RemoteRead { partition: self.at(), head, leader_epoch, read, local_next })
    }

    /// The error for a read that has failed in the store. A reader that skips a damaged object
    /// continues on the disk.
    pub fn remote_failed(&self, read: &RemoteRead, mut error: ReadError) -> PartitionError {
        if let ReadError::Corrupt { next_good, .. } = &mut error {
            *next_good = read.local_next.min(*next_good);
        }
        self.read_failed(error)
    }

    /// `None` without tiering, and until the first leader has created the head.
    pub fn head(&self) -> Option<Head> {
        self.head.get()
    }

    /// Sets the head of an image. Call it before [`lead`](Self::lead) gets the epoch of the same
    /// image.
    pub fn set_head(&self, head: Option<Head>) {
        let has_new_start = self.head.set(head);
        if has_new_start {
            self.waiters.wake_readers();
        }
    }

    /// Sets the pending markers of the head. Call it with [`set_head`](Self::set_head) before
    /// [`lead`](Self::lead).
    pub fn set_pending_markers(&self, markers: &[PendingMarker]) {
        self.head.set_pending_markers(markers);
    }

    /// Gives the log of a new leader the outcomes that the store shows. After an error the replica
    /// must not lead.
    pub(crate) fn end_stored_transactions(
        &self,
        head: &Head,
        epoch: LeaderEpoch,
        log: &mut Log,
    ) -> Result<(), PartitionError> {
        let pending = self.head.pending_markers();
        let now = self.directory.flusher().stamp();
        let appended = log.append_pending_markers(&pending, head.remote_end, epoch, now);
        if let transactions @ 1.. = appended.map_err(|error| self.append_failed(error))? {
            tracing::info!(partition = %self, transactions, "wrote the markers of the store's last transactions again");
        }
        Ok(())
    }

    /// The first offset that clients can read. The records below the
    /// [local start](thalweg_storage::LogReader::local_start) are only in the store.
    pub fn log_start(&self) -> Offset {
        self.head.log_start().unwrap_or_else(|| self.reader.local_start())
    }

    /// The records below it are synced, committed and decided, so no object that has them is ever
    /// contradicted.
    pub fn uploadable_end(&self) -> Offset {
        let mut committed_end = self.high_watermark();
        let mut decided_end = self.reader.last_stable_offset(committed_end);
        if planted(Defect::UploadUncommitted) {
            committed_end = self.reader.log_end();
            decided_end = self.reader.log_end();
        }
        if planted(Defect::UploadUndecided) {
            decided_end = committed_end;
        }
        decided_end.min(committed_end).min(self.reader.synced_end())
    }

    /// Whether settings or head show tiering. While it is switched on or off, one of them is ahead.
    fn is_tiered(&self) -> bool {
        self.settings.load().tiering.is_some() || self.head().is_some()
    }

    /// Call it under the `log` lock, under which the settings change.
    pub(crate) fn deletion_bounds(&self) -> DeletionBounds {
        let high_watermark = self.high_watermark();
        if !self.is_tiered() {
            return DeletionBounds { deleted_end: Offset::ZERO, retention_end: high_watermark };
        }
        let head = self.head().unwrap_or(Head::at(Offset::ZERO));
        // The disks may have the last copy of objects that the store lacks.
        let mut saved_end = if head.suspicion.is_some() { Offset::ZERO } else { head.saved_end };
        if planted(Defect::TrimUnsaved) {
            saved_end = head.remote_end;
        }
        if planted(Defect::TrimUnuploaded) {
            saved_end = high_watermark;
        }
        DeletionBounds {
            deleted_end: head.log_start.min(high_watermark),
            retention_end: saved_end.max(self.reader.local_start()).min(high_watermark),
        }
    }

    /// Refuses to delete the local records below `before` until the head has that log start.
    /// Otherwise the next leader would offer records that are gone. Call it under the `log` lock.
    pub(super) fn check_start_is_committed(
        &self,
        before: Offset,
        epoch: LeaderEpoch,
    ) -> Result<(), PartitionError> {
        let log_start = self.log_start();
        let mut is_committed = !self.is_tiered() || before <= log_start;
        if planted(Defect::DeleteBeforeRaise) {
            is_committed = true;
        }
        if is_committed {
            return Ok(());
        }
        Err(PartitionError::StartNotCommitted { name: self.to_string(), epoch, log_start: before })
    }
}
