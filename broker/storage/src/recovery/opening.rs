//! The steps that open one log, whether it is new or not.
//!
//! Owns the order of steps: check the folder's identity, remove leftovers, recover the segments
//! (see `recover.rs` and `start.rs`), then epochs and producers. A missing folder is an error and
//! never created again.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use thalweg_protocol::{Offset, TimestampMs, TopicPartition};
use thalweg_safeguards::MutexExt;

use super::ages::restore_ages;
use super::checkpointed_state::CheckpointedState;
use super::epochs::StoredEpochs;
use super::inventory::Inventory;
use super::recover::{DataFile, Recovery, RecoveryReport};
use super::start::{StoredStart, missing_segment};
use crate::error::LogError;
use crate::fs::{Syncs, is_full};
use crate::log::{ActiveSegment, Log, LogOptions, TailRewrite};
use crate::log_dir::{LastStop, LogDir};
use crate::read::LogShared;
use crate::segment::{PartitionDir, Segment, Segments};
use crate::state::{
    CompactionProgress, EPOCH_FILE, EpochTable, METADATA_FILE, PartitionMetadata, checkpoint,
};
use crate::sync::LogEnds;

/// A log to create or to open.
#[derive(Clone, Debug)]
pub struct WantedLog {
    pub dir: Arc<LogDir>,
    pub partition: TopicPartition,
    pub options: LogOptions,
}

/// A log between the steps that open it. Each step relies on the syncs of the step before.
pub(super) struct Opening {
    log: Log,
    report: RecoveryReport,
    inventory: Inventory,
    stored: StoredEpochs,
    /// Batches that have another epoch than the file.
    suspects: Vec<Offset>,
    /// Whether the epochs wait in their temporary file.
    has_epochs_aside: bool,
}

impl Opening {
    pub(super) fn recover_segments(
        wanted: &WantedLog,
        checkpointed: &CheckpointedState,
        now: TimestampMs,
        syncs: &Syncs,
    ) -> Result<Self, LogError> {
        let WantedLog { ref dir, partition, ref options } = *wanted;
        let folder = dir.existing_folder(partition)?;
        check_identity(dir, &folder, partition)?;
        let fs = Arc::clone(dir.fs());
        let files = Arc::clone(dir.open_files());
        let partition_dir = Arc::new(PartitionDir {
            fs,
            files,
            partition,
            path: folder,
            deleted: Arc::clone(dir.deleted_files()),
            faulty: Arc::clone(dir.faulty_logs()),
            has_had_damage: AtomicBool::new(false),
        });
        let failed = |error| not_recovered(dir, &partition_dir.path, error);
        let mut inventory = Inventory::take(&partition_dir).map_err(failed)?;
        let found = inventory.data_files(&partition_dir)?;
        if found.is_empty() {
            // No release deletes the last segment of a log, so a gap cannot be an unfinished
            // deletion.
            inventory.start.ensure_mark(&partition_dir, checkpointed.log_start).map_err(failed)?;
        }
        let start = inventory.start;
        let stored = StoredEpochs::read(&partition_dir, checkpointed, start.saved_epochs_end());
        let recovered =
            recover(&partition_dir, found, &inventory, &stored, wanted, checkpointed, syncs);
        let Recovered { segments, log_start, ends, epochs, suspects, names_synced, mut report } =
            recovered.map_err(failed)?;
        let log_end = ends.log_end();
        let tag = partition_dir.tag(Offset::ZERO);
        let compaction_progress =
            CompactionProgress::load(&*partition_dir.fs, &partition_dir.path, tag, log_end)
                .map_err(failed)?;
        let shared =
            Arc::new(LogShared::new(dir, &partition_dir, segments, log_start, ends, epochs));
        restore_ages(&shared, checkpointed, now);
        shared.compaction.set_progress(compaction_progress);
        if !names_synced {
            shared.folder_names.changed();
        }
        // Without a file that records the log start, missing first segments may have been deleted
        // on purpose. Such a gap is flagged for the leader to decide, and left out of the report.
        let is_unexplained = report.missing_start.take_if(|_| start.mark.is_none()).is_some();
        shared.recovery.has_unexplained_gap.store(is_unexplained, Ordering::Release);
        if let Some(end) = report.lost_end {
            shared.recovery.lost_end.get_or_init(|| end);
        }
        report.bad_ranges.splice(..0, report.missing_start);
        let active = resume_active(&shared, now);
        let log = Log::new(shared, options.clone(), active, start.mark);
        Ok(Self { log, report, inventory, stored, suspects, has_epochs_aside: false })
    }

    /// Restores the epochs and the producers.
    pub(super) fn restore_state(
        mut self,
        now: TimestampMs,
        syncs: &Syncs,
    ) -> Result<Self, LogError> {
        let reader = self.log.reader();
        let failed = |error| not_recovered(reader.dir(), reader.folder(), error);
        if syncs.are_shared() {
            reader.save_checksums();
        }
        let suspects = std::mem::take(&mut self.suspects);
        self.report.has_corrected_epochs = self.stored.check(&reader, suspects).map_err(failed)?;
        self.report.bad_ranges.extend(reader.take_new_bad_ranges());
        let skipped = std::mem::take(&mut self.inventory.skipped);
        self.log.restore_producers(skipped, now).map_err(failed)?;
        if syncs.are_shared() && reader.shared.epochs.is_dirty() {
            let path = reader.folder().join(EPOCH_FILE);
            let text = reader.epochs().encode();
            let written =
                checkpoint::write_aside(&**reader.dir().fs(), &path, text.as_bytes(), syncs);
            self.has_epochs_aside = written.is_ok();
        }
        Ok(self)
    }

    /// Only for shared syncs. After a failure, [`finish`](Self::finish) saves the epochs.
    pub(super) fn install_epochs(self, syncs: &Syncs) -> Self {
        let PartitionDir { fs, path, .. } = &*self.log.shared.partition_dir;
        if self.has_epochs_aside
            && checkpoint::install_aside(&**fs, &path.join(EPOCH_FILE), syncs).is_ok()
        {
            self.log.shared.epochs.set_dirty(false);
        }
        self
    }

    pub(super) fn finish(mut self) -> Result<(Log, RecoveryReport), LogError> {
        let reader = self.log.reader();
        let failed = |error| not_recovered(reader.dir(), reader.folder(), error);
        // The epochs of an inherited tail are saved by the sync that raises the recovery point.
        if reader.recovery_point() == reader.log_end() {
            reader.save_epochs().map_err(failed)?;
        }
        if !reader.shared.recovery.has_unexplained_gap.load(Ordering::Acquire) {
            self.log.folder.mark_start(reader.local_start()).map_err(failed)?;
        }
        if let Some(reset) = self.inventory.start.reset {
            reader.dir().fs().sync_folder(reader.folder()).map_err(failed)?;
            self.log.folder.unmark_reset(reset);
        }
        self.close_files();
        let Inventory { finished_exchanges, outdated_segments, .. } = self.inventory;
        Ok((self.log, RecoveryReport { outdated_segments, finished_exchanges, ..self.report }))
    }

    /// Thousands of quiet partitions must keep no file open.
    pub(super) fn close_files(&self) {
        for segment in self.log.shared.segments.load().as_slice() {
            segment.slot().close();
        }
    }
}

fn not_recovered(dir: &LogDir, folder: &Path, error: io::Error) -> LogError {
    // A sync may have failed, so the next start cannot trust what it finds in the page cache.
    dir.distrust_page_cache();
    if is_full(&error) {
        dir.failed("cannot recover a log", &error);
    }
    LogError::io("recover the log in", folder, error)
}

/// Rejects the folder of another topic.
fn check_identity(dir: &LogDir, folder: &Path, partition: TopicPartition) -> Result<(), LogError> {
    let path = folder.join(METADATA_FILE);
    let bytes = dir
        .fs()
        .read_small(&path, PartitionMetadata::BYTES_MAX)
        .map_err(|error| LogError::io("read", &path, error))?;
    let reason = match PartitionMetadata::decode(&bytes) {
        Ok(metadata) if metadata.topic == partition.topic => return Ok(()),
        Ok(metadata) => format!("the folder belongs to topic {}", metadata.topic),
        Err(error) => error.to_string(),
    };
    Err(LogError::Identity { path, reason })
}

/// The result of walking the segments.
struct Recovered {
    segments: Segments,
    log_start: Offset,
    ends: LogEnds,
    epochs: EpochTable,
    /// Batches that have another epoch than the file.
    suspects: Vec<Offset>,
    /// The names in the folder are on stable storage.
    names_synced: bool,
    report: RecoveryReport,
}

/// Whether the log may be used before its tail is rewritten and synced.
fn may_inherit_tail(
    wanted: &WantedLog,
    checkpointed: &CheckpointedState,
    start: StoredStart,
) -> bool {
    let dir = &wanted.dir;
    let was_killed =
        dir.last_stop() == LastStop::Killed && !dir.was_restored_stray(wanted.partition);
    // Otherwise the marks of the log start would rely on epochs that are not saved yet.
    let has_synced_start =
        start.reset.is_none() && checkpointed.log_start <= checkpointed.recovery_point;
    // The file stays pinned, and on some file systems its rewrite needs space.
    let has_resources = !dir.open_files().has_too_many_pinned() && dir.refusal().is_none();
    let is_allowed = wanted.options.tail_rewrite == TailRewrite::Late;
    is_allowed && was_killed && has_synced_start && has_resources
}

fn recover(
    partition_dir: &Arc<PartitionDir>,
    files: Vec<DataFile>,
    inventory: &Inventory,
    stored: &StoredEpochs,
    wanted: &WantedLog,
    checkpointed: &CheckpointedState,
    syncs: &Syncs,
) -> io::Result<Recovered> {
    let map_bytes = u64::from(wanted.options.segment_bytes);
    let start = inventory.start;
    let checkpointed_start = checkpointed.log_start;
    let log_start = checkpointed_start.max(start.recorded());
    let checkpointed = &CheckpointedState { log_start, ..checkpointed.clone() };
    let may_inherit = may_inherit_tail(wanted, checkpointed, start);
    let mut walk =
        Recovery::new(partition_dir, files, &stored.table, checkpointed, map_bytes, may_inherit);
    walk.run(syncs)?;
    let ends = walk.ends();
    let Recovery { mut segments, log_end, tail_epochs, suspects, mut report, resumes, .. } = walk;
    let first = segments.first().map_or(log_end, |first| first.base_offset());
    // The last deletion may be only in the page cache, so a power loss could restore its records.
    let is_interrupted_deletion = log_start.max(first) > checkpointed_start;
    let needs_new_segment = segments.is_empty() || resumes;
    if needs_new_segment {
        let first = Segment::create(partition_dir, log_end, map_bytes)?;
        first.sync_by(syncs)?;
        segments.push(Arc::new(first));
    }
    // After the loss of the newest files, appends may continue within the offsets of a marked
    // segment.
    let active_base = segments.last().map_or(log_end, |active| active.base_offset());
    if inventory.marked_end > Some(active_base) {
        partition_dir.withdraw_rewrite_marks(active_base..Offset::new(i64::MAX))?;
    }
    let goes_further =
        ends.recovery_point() > checkpointed.recovery_point || report.truncated_bytes > 0;
    let syncs_folder =
        needs_new_segment || (!checkpointed.clean && (goes_further || is_interrupted_deletion));
    if syncs_folder {
        syncs.run_or_defer(|| partition_dir.fs.sync_folder(&partition_dir.path))?;
    }
    // The recovery point covers the names of segments that begin below it. A segment that begins at
    // the recovery point is empty, so its name can wait for its first sync. So can the names of a
    // log with an inherited tail.
    let begins_above =
        segments.last().is_some_and(|last| last.base_offset() >= checkpointed.recovery_point);
    let names_wait = begins_above || ends.recovery_point() < log_end;
    let names_synced = checkpointed.clean || syncs_folder || !names_wait;
    report.missing_start = start.gap(log_start, first);
    let log_start = if let Some(gap) = report.missing_start {
        segments.insert(0, missing_segment(partition_dir, gap, map_bytes)?);
        log_start
    } else {
        log_start.max(first).min(log_end)
    };
    let segments = Segments::new(segments);
    let mut epochs = stored.continued_by(&tail_epochs, log_end);
    epochs.trim_below(log_start);
    if start.reset.is_some() && log_start == log_end {
        // The reset may have removed the last batches before the earlier ones, whose epoch is then
        // not the last.
        epochs = EpochTable::new();
    }
    Ok(Recovered { segments, log_start, ends, epochs, suspects, names_synced, report })
}

/// The last segment, ready for appends.
fn resume_active(shared: &LogShared, now: TimestampMs) -> ActiveSegment {
    let segments = shared.segments.load();
    let segment = Arc::clone(segments.active().expect("an open log has a segment"));
    drop(segments);
    let position = segment.visible();
    let mut active = ActiveSegment::new(segment, position);
    if position > 0 {
        let base = active.segment.base_offset();
        let times = shared.times.by_offset.locked();
        let first = times.entries().iter().find(|entry| entry.end > base);
        active.first_append = Some(first.map_or(now, |first| first.time.min(now)));
    }
    active.resume();
    active
}
