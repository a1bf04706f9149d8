//! [`LogReader`], and its answers about offsets, sizes, epochs and transactions. These answers come
//! from memory. Each other job of the reader has a file of its own.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use arc_swap::Guard;
use thalweg_protocol::{LeaderEpoch, Offset, ProducerId, TopicPartition};

use super::shared::LogShared;
use crate::log_dir::{LogDir, RecoveryMark};
use crate::producer::OpenTransaction;
use crate::segment::{Segment, Segments};
use crate::state::{EpochEnd, EpochTable};

/// The handle of a log for everybody but its writer. It is cheap to clone, and reads through it
/// never wait for the writer.
///
/// Background tasks use the handle, too: they [sync](Self::sync) the log, [prepare](Self::prepare)
/// its next file, index it and compact it. Only the [`Log`](crate::Log) appends and truncates.
#[derive(Clone, Debug)]
pub struct LogReader {
    pub(crate) shared: Arc<LogShared>,
}

impl LogShared {
    pub(crate) fn reader(self: &Arc<Self>) -> LogReader {
        LogReader { shared: Arc::clone(self) }
    }
}

impl LogReader {
    pub fn partition(&self) -> TopicPartition {
        self.shared.partition
    }

    pub fn dir(&self) -> &Arc<LogDir> {
        &self.shared.dir
    }

    /// The partition's folder.
    pub fn folder(&self) -> &Path {
        &self.shared.partition_dir.path
    }

    /// The first offset that can be read from this log. Clients of a tiered topic can read earlier
    /// offsets from the store.
    pub fn local_start(&self) -> Offset {
        self.shared.local_start()
    }

    /// The log start for the directory's checkpoint; call it under the checkpoint's lock. `None`
    /// during a truncation, which writes the new log start before it publishes it.
    pub fn local_start_to_checkpoint(&self) -> Option<Offset> {
        (!self.shared.ends.is_truncating()).then(|| self.local_start())
    }

    /// The offset after the last record.
    pub fn log_end(&self) -> Offset {
        self.shared.ends.log_end()
    }

    /// The offset after the last record that is on stable storage.
    pub fn synced_end(&self) -> Offset {
        self.shared.ends.synced_end()
    }

    /// The offset after the last record that is on stable storage in the log's own files, not only
    /// in the journal.
    pub fn recovery_point(&self) -> Offset {
        self.shared.ends.recovery_point()
    }

    /// The log's row in the checkpoint of recovery points.
    pub fn recovery_mark(&self) -> RecoveryMark {
        let synced_end = self.recovery_point();
        let log_end = self.log_end();
        RecoveryMark { partition: self.partition(), synced_end, log_end }
    }

    /// The first offset of the oldest transaction that is open or whose marker is not committed; at
    /// most `high_watermark`, and at least the log start.
    ///
    /// Forgets the markers below `high_watermark`, so call it whenever the high watermark rises.
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let unstable = self.shared.producers.unstable.first_offset(high_watermark);
        unstable.map_or(high_watermark, |first| first.min(high_watermark)).max(self.local_start())
    }

    /// The open transactions, oldest first.
    pub fn open_transactions(&self) -> Vec<OpenTransaction> {
        self.shared.producers.unstable.open_transactions()
    }

    /// False for a log that has never had a transaction. Such a log has neither markers nor aborted
    /// records.
    pub fn may_have_markers(&self) -> bool {
        self.shared.producers.may_have_markers.load(Ordering::Acquire)
    }

    /// The size of all batches in the segments.
    pub fn bytes_on_disk(&self) -> u64 {
        self.segments().bytes()
    }

    /// The size of the batches in the active segment.
    pub fn active_bytes(&self) -> u64 {
        self.segments().active().map_or(0, |active| active.visible())
    }

    /// The log's *footprint*: the blocks of its segments, including those that are preallocated,
    /// and an estimate for its folder and small files. Thousands of empty logs can fill a disk. The
    /// larger part of the indexes is not counted.
    pub fn footprint_bytes(&self) -> u64 {
        self.segments().footprint_bytes()
    }

    /// Bytes that were written but not yet synced in place. Appends ask for them, so the segments
    /// below the recovery point are not visited.
    pub fn unsynced_bytes(&self) -> u64 {
        let recovery_point = self.recovery_point();
        let segments = self.segments();
        let mut bytes = 0;
        for segment in segments.as_slice().iter().rev() {
            bytes += segment.unsynced_bytes();
            if segment.base_offset() <= recovery_point {
                break;
            }
        }
        bytes
    }

    /// The number of segments, at least 1.
    pub fn segment_count(&self) -> usize {
        self.segments().as_slice().len()
    }

    /// The leader epoch of the last batch; `None` in an empty log.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.shared.epochs.load().latest()
    }

    /// The leader epochs of the log with their first offsets.
    pub fn epochs(&self) -> Arc<EpochTable> {
        self.shared.epochs.load_full()
    }

    /// The largest epoch not above `epoch`, and the offset where it ends; `None` in an empty log.
    pub fn epoch_end(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        // Load the log end first. Otherwise an epoch that begins in between could seem to end
        // before its start.
        let log_end = self.log_end();
        self.shared.epochs.load().epoch_end(epoch, log_end)
    }

    /// The leader epoch of the record at `offset`, if the log still has it.
    pub fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.shared.epochs.load().epoch_at(offset)
    }

    /// Everything below this offset was compacted.
    pub fn cleaned_end(&self) -> Offset {
        self.shared.compaction.cleaned_end()
    }

    /// Expired tombstones and markers below this offset may have been removed. A replica with
    /// records that ends below it must start over: it would otherwise keep records whose deletion
    /// or abort it never saw.
    pub fn removed_tombstones_end(&self) -> Offset {
        self.shared.compaction.progress().removed_tombstones_end
    }

    /// Producers below this id may continue at any sequence. A follower needs it, because it may
    /// have copied the log when the batches of these producers were gone.
    pub fn discarded_producers_end(&self) -> ProducerId {
        ProducerId::new(self.shared.producers.discarded_end.load(Ordering::Acquire))
    }

    pub(crate) fn segments(&self) -> Guard<Arc<Segments>> {
        self.shared.segments.load()
    }

    pub(crate) fn segment_of(&self, offset: Offset) -> Option<Arc<Segment>> {
        let segments = self.segments();
        segments.get(segments.place_of(offset)?).cloned()
    }
}
