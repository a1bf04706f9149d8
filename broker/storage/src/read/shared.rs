//! The state that the writer of a log shares with the log's readers.
//!
//! The writer publishes an append in this order: the list of segments, the visible length of the
//! active segment, the log end. Readers load them in the opposite order, so the segments that they
//! see contain everything below the log end that they see.
//!
//! Locks are taken in these orders:
//!
//! - the writer's lock before [`LogShared::exchange()`];
//! - `syncing` before [`SharedEpochs::begin_save`].

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use arc_swap::{ArcSwap, ArcSwapOption};
use thalweg_protocol::erasure::ErasedOffsets;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_safeguards::MutexExt;

use super::shared_parts::{
    RecoveryFindings, SharedCompaction, SharedEpochs, SharedProducers, SharedTimes,
};
use crate::error::LogError;
use crate::log_dir::LogDir;
use crate::segment::{PartitionDir, Preallocation, RecentBatches, Segments};
use crate::state::{EpochTable, FileKind, FileName};
use crate::sync::{FolderNames, LogEnds};

/// State shared by the writer of a log and its readers.
#[derive(Debug)]
pub(crate) struct LogShared {
    // The place of the log.
    pub(crate) dir: Arc<LogDir>,
    pub(crate) partition: TopicPartition,
    pub(crate) partition_dir: Arc<PartitionDir>,

    // The records.
    pub(crate) segments: ArcSwap<Segments>,
    pub(crate) log_start: AtomicI64,
    pub(crate) ends: LogEnds,
    pub(crate) recent: RecentBatches,

    // Facts about the records.
    pub(crate) epochs: SharedEpochs,
    pub(crate) times: SharedTimes,
    pub(crate) producers: SharedProducers,
    pub(crate) compaction: SharedCompaction,
    pub(crate) recovery: RecoveryFindings,
    /// The records that no new copy of a segment may have.
    pub(crate) erased: ArcSwapOption<ErasedOffsets>,

    // Work on the files that runs beside the writer.
    /// Allows one sync at a time.
    pub(super) syncing: Mutex<()>,
    /// Whether the names in the folder are on stable storage.
    pub(crate) folder_names: FolderNames,
    /// Whether the next checkpoint has to visit this log.
    pub(super) has_changed: AtomicBool,
    /// Blocks and files prepared for the writer.
    pub(crate) preallocation: Preallocation,
    /// Locked while compaction replaces files, and by truncations and deletions.
    pub(crate) exchange: Mutex<()>,
}

impl LogShared {
    /// The state of a log whose segments were recovered. The later steps of the opening restore its
    /// times, its producers and the progress of compaction.
    pub(crate) fn new(
        dir: &Arc<LogDir>,
        partition_dir: &Arc<PartitionDir>,
        segments: Segments,
        log_start: Offset,
        ends: LogEnds,
        epochs: EpochTable,
    ) -> Self {
        let partition = partition_dir.partition;
        Self {
            dir: Arc::clone(dir),
            partition,
            partition_dir: Arc::clone(partition_dir),
            segments: ArcSwap::from_pointee(segments),
            log_start: AtomicI64::new(log_start.get()),
            ends,
            recent: RecentBatches::default(),
            epochs: SharedEpochs::new(epochs),
            times: SharedTimes::new(partition),
            producers: SharedProducers::new(partition_dir),
            compaction: SharedCompaction::default(),
            recovery: RecoveryFindings::of_new_log(),
            erased: ArcSwapOption::empty(),
            syncing: Mutex::new(()),
            folder_names: FolderNames::default(),
            has_changed: AtomicBool::new(false),
            preallocation: Preallocation::default(),
            exchange: Mutex::new(()),
        }
    }

    pub(crate) fn local_start(&self) -> Offset {
        Offset::new(self.log_start.load(Ordering::Acquire))
    }

    pub(crate) fn log_end(&self) -> Offset {
        self.ends.log_end()
    }

    pub(crate) fn path_of(&self, offset: Offset, kind: FileKind) -> PathBuf {
        FileName::new(offset, kind).path(&self.partition_dir.path)
    }

    /// Waits until no files are being replaced, and prevents that until the guard is dropped.
    pub(crate) fn exchange(&self) -> MutexGuard<'_, ()> {
        // Guards no value, and after a failed replacement the directory is offline, so poisoning
        // can be ignored.
        self.exchange.locked()
    }

    /// Reports a failed file operation to the directory: a full disk makes it read-only, any other
    /// error takes it offline.
    pub(crate) fn failed(&self, action: &'static str, path: &Path, error: io::Error) -> LogError {
        self.dir.failed(&format!("cannot {action} {}", path.display()), &error);
        LogError::io(action, path, error)
    }
}
