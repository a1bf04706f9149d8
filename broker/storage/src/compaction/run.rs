//! One compaction run: several passes up to the planned end, each over groups of segments.
//!
//! A pass reads keys from the end of the last pass, as many as the memory limit allows, and then
//! rewrites all segments below that point. Each group of neighbouring segments becomes one segment,
//! oldest first. A tombstone or marker may be removed after its [delete horizon](super::rewrite).
//! Because of that order, all records older than a tombstone are durably removed before the
//! tombstone's batch gets its horizon, and so are all batches of a transaction before its marker
//! gets one. A horizon counts only once a pass has recorded its end above the batch, so the pass
//! after a crash sets the horizon again.
//!
//! A run may take hours. So each group replaces its segments only if the log's options still permit
//! that, and are known to be current.

use std::cell::Cell;
use std::collections::HashSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_protocol::{Offset, ProducerId};
use thalweg_safeguards::defects::{Defect, planted};

use super::error::CompactionError;
use super::keys::map_keys;
use super::output::CompactedFile;
use super::plan::{CompactionPlan, LogState, SegmentState, plan};
use super::producers::remembered_batches;
use super::request::{CompactionRequest, CompactionStats, TombstonesKeptFrom, WithLog};
use super::rewrite::{Rewrite, Rules};
use super::source::CompactionInput;
use super::swap::{FileChain, exchange};
use super::transactions::{Aborts, KeptTransactions};
use crate::error::LogError;
use crate::fs::is_full;
use crate::log::{CompactionOptions, Log, LogOptions};
use crate::producer::Abort;
use crate::read::{LogReader, ScrubPosition};
use crate::segment::{Segment, Segments, Tombstones};
use crate::state::CompactionProgress;
use crate::state::checkpoint::CheckpointError;

impl LogReader {
    pub fn plan_compaction(
        &self,
        options: &CompactionOptions,
        request: &CompactionRequest,
    ) -> CompactionPlan {
        let log_end = self.log_end();
        let segments = self.segments();
        let state = |(place, segment): (usize, &Arc<Segment>)| SegmentState {
            base: segment.base_offset(),
            end: segments.end_of(place, log_end),
            bytes: segment.visible(),
            newest: segment.newest_given().max(segment.last_append()),
            last_append: segment.last_append(),
            tombstones: segment.tombstones(),
        };
        let states: Vec<_> = segments.as_slice().iter().enumerate().map(state).collect();
        let mut last_stable = self.last_stable_offset(request.high_watermark);
        if planted(Defect::CompactOpenTransaction) {
            last_stable = request.high_watermark;
        }
        let log = LogState {
            cleaned_end: self.cleaned_end(),
            stable_end: last_stable.min(self.recovery_point()),
            now: request.now,
            uncertainty_ms: request.uncertainty_ms,
        };
        plan(&states, options, &log, request.is_asked)
    }

    /// The size of the segments with records that were never compacted, including the active one.
    pub fn uncompacted_bytes(&self) -> u64 {
        let cleaned_end = self.cleaned_end();
        let log_end = self.log_end();
        let segments = self.segments();
        let newest_first = segments.as_slice().iter().enumerate().rev();
        let dirty =
            newest_first.take_while(|(index, _)| segments.end_of(*index, log_end) > cleaned_end);
        dirty.map(|(_, segment)| segment.visible()).sum()
    }
}

/// Compacts a log. `with_log` holds the writer's lock only briefly. `pace` gets the number of bytes
/// read and written; it may wait, and returns false to stop the run.
pub fn compact(
    reader: &LogReader,
    with_log: WithLog<'_>,
    kept_from: TombstonesKeptFrom<'_>,
    request: &CompactionRequest,
    pace: &mut dyn FnMut(u64) -> bool,
) -> Result<CompactionStats, CompactionError> {
    compact_below(reader, with_log, kept_from, request, None, pace)
}

/// Like [`compact`], but no record from `keys_end` on replaces another. The run ends there like a
/// pass whose memory is full, so that offset may lie inside a segment.
pub fn compact_below(
    reader: &LogReader,
    with_log: WithLog<'_>,
    kept_from: TombstonesKeptFrom<'_>,
    request: &CompactionRequest,
    keys_end: Option<Offset>,
    pace: &mut dyn FnMut(u64) -> bool,
) -> Result<CompactionStats, CompactionError> {
    // Load this first, to notice every truncation from here on.
    let truncation_steps = reader.shared.ends.truncation_steps();
    let mut known = None;
    with_log(&mut |log| {
        known = Some((log.options().clone(), log.producers().ids().collect()));
    });
    let Some((options, producers)) = known else { return Err(CompactionError::Closed) };
    let Some(rules) = options.compaction else { return Ok(CompactionStats::default()) };
    let plan = reader.plan_compaction(&rules, request);
    let (mut from, end) =
        if plan.clean_bytes + plan.dirty_bytes > 0 && (plan.is_due || request.is_asked) {
            (plan.from, plan.end)
        } else if plan.has_due_tombstone_below(kept_from()) {
            // Leave the dirty segments out. Their tombstones would soon make the next run due.
            (plan.clean_end, plan.clean_end)
        } else {
            return Ok(CompactionStats::default());
        };
    let keys_end = keys_end.map_or(end, |keys_end| keys_end.max(from).min(end));
    let mut run = Run {
        reader,
        with_log,
        kept_from,
        request,
        keys_end,
        options,
        producers,
        truncation_steps,
        rewrite: Rewrite::default(),
        totals: CompactionStats::default(),
    };
    // Run at least one pass: already compacted segments may contain tombstones that have expired
    // since.
    while from < keys_end || run.totals.passes == 0 {
        let segments = reader.shared.segments.load_full();
        let pass = run.pass(&segments, (from, end), &rules, pace);
        if let Err(error) = &pass {
            record_damage(reader, &segments, error);
        }
        from = pass.map_err(|error| interrupted_if_deleted(&segments, run.unless_closed(error)))?;
    }
    Ok(run.totals)
}

/// The state of a run.
struct Run<'a> {
    reader: &'a LogReader,
    with_log: WithLog<'a>,
    kept_from: TombstonesKeptFrom<'a>,
    request: &'a CompactionRequest,
    /// The end of the last pass.
    keys_end: Offset,
    options: LogOptions,
    producers: HashSet<ProducerId>,
    /// The truncation counter of the log when the run began.
    truncation_steps: u64,
    rewrite: Rewrite,
    totals: CompactionStats,
}

impl Run<'_> {
    /// Runs one pass with the keys from `from` on. Returns the offset up to which they fitted into
    /// memory.
    fn pass(
        &mut self,
        segments: &Segments,
        (from, end): (Offset, Offset),
        rules: &CompactionOptions,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<Offset, CompactionError> {
        let shared = &self.reader.shared;
        let memory = self.request.memory_bytes_max;
        let aborts = self.reader.aborts_between(segments, Offset::ZERO, end);
        let aborts =
            aborts.map_err(|error| CompactionError::unknown_aborts(self.reader.folder(), error))?;
        let aborts = Aborts::new(&aborts);
        let offsets = (from, self.keys_end);
        let (keys, map_end) = map_keys(self.reader, segments, &aborts, memory, offsets, pace)?;
        if from < self.keys_end {
            shared.compaction.end_after_pass.store(map_end.get(), Ordering::Release);
        }
        self.totals.passes += 1;
        self.rewrite.transactions = KeptTransactions::default();
        let range: Vec<_> =
            segments.as_slice().iter().take_while(|it| it.base_offset() < map_end).collect();
        let range_end = segments.end_of(range.len().saturating_sub(1), self.reader.log_end());
        let remembered = remembered_batches(segments, range_end, &self.producers)
            .map_err(|error| CompactionError::io("read", &shared.partition_dir.path, error))?;
        let rules = Rules {
            keys: &keys,
            cleaned_end: from,
            map_end,
            aborts: &aborts,
            remembered: &remembered,
            now: self.request.now,
            uncertainty_ms: self.request.uncertainty_ms,
            delete_retention_ms: rules.delete_retention_ms,
            tombstones_kept_from: (self.kept_from)(),
        };
        let mut left = range.as_slice();
        while !left.is_empty() {
            let (group, rest) = left.split_at(group_size(left, &self.options));
            let next = rest.first().map_or(range_end, |next| next.base_offset());
            self.group(group, next, &rules, pace)?;
            left = rest;
        }
        self.record_progress(CompactionProgress {
            cleaned_end: map_end,
            ..CompactionProgress::NOTHING
        })?;
        Ok(map_end)
    }

    /// Records the progress, unless the log was truncated since the run began: other records may
    /// have these offsets now. A concurrent truncation waits for the lock and then lowers the
    /// recorded offsets.
    fn record_progress(&self, to: CompactionProgress) -> Result<(), CompactionError> {
        let shared = &self.reader.shared;
        let exclusive = shared.exchange();
        if shared.ends.truncation_steps() != self.truncation_steps {
            return Err(CompactionError::Interrupted);
        }
        let known = shared.compaction.progress();
        let raised = shared.compaction.progress().max(to);
        if raised != known {
            let partition_dir = &shared.partition_dir;
            let tag = partition_dir.tag(Offset::ZERO);
            if let Err(error) = raised.save(&*partition_dir.fs, &partition_dir.path, tag) {
                // Release the exchange lock first: `is_closed` takes the writer's lock, and the
                // writer may be waiting for this one (deadlock).
                drop(exclusive);
                return Err(self.report_checkpoint_error(error));
            }
            shared.compaction.set_progress(raised);
        }
        drop(exclusive);
        Ok(())
    }

    /// Rewrites neighbouring segments into one that ends at `next`, and replaces them by it.
    fn group(
        &mut self,
        group: &[&Arc<Segment>],
        next: Offset,
        rules: &Rules<'_>,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), CompactionError> {
        let Some(first) = group.first() else { return Ok(()) };
        if group.iter().any(|segment| segment.is_retired() || segment.is_dirty()) {
            return Err(CompactionError::Interrupted);
        }
        let shared = &self.reader.shared;
        // The last check may have counted the copy of the previous group as used space.
        shared.dir.check_space();
        if self.may_use_full_disk(group) {
            shared.dir.before_delete()?;
        } else {
            shared.dir.before_write_with(self.options.priority)?;
        }
        let chain = FileChain::new(&shared.partition_dir, first.base_offset(), next);
        let path = chain.cleaned();
        let output = CompactedFile::create(first, &path, self.options.index_interval_bytes);
        let mut output = output.map_err(|error| self.write_failed(&path, error))?;
        output.tombstones = Tombstones::Absent;
        output.bytes_max = self.room();
        let read_before = self.totals.read_bytes;
        let written = self.write_group(group, first, rules, &mut output, pace);
        if written.is_err() || (!output.is_changed && group.len() == 1) {
            // If this fails, the next start deletes the file.
            drop(shared.partition_dir.fs.remove(&path));
            return written.map(|()| first.set_tombstones(output.tombstones));
        }
        // Record this before the tombstones are removed, so that every replica that was away can be
        // told, even after a crash.
        let removed_tombstones_end = self.rewrite.removed_tombstones_end;
        if removed_tombstones_end > self.reader.removed_tombstones_end() {
            let noted =
                CompactionProgress { removed_tombstones_end, ..CompactionProgress::NOTHING };
            self.record_progress(noted)
                .inspect_err(|_| drop(shared.partition_dir.fs.remove(&path)))?;
        }
        // Ask again after recording it: a replica that came back before is included here, and one
        // that comes back later sees the recorded offset.
        if (self.kept_from)() < removed_tombstones_end {
            drop(shared.partition_dir.fs.remove(&path));
            return Err(CompactionError::Interrupted);
        }
        let bytes = output.bytes();
        self.exchange_if_permitted(group, &chain, output)?;
        self.totals.groups += 1;
        self.totals.before_bytes += self.totals.read_bytes - read_before;
        self.totals.after_bytes += bytes;
        Ok(())
    }

    /// The most bytes of a new file: all but the reserve, or half of a smaller rest.
    fn room(&self) -> u64 {
        let dir = &self.reader.shared.dir;
        let room = |free: u64| free - dir.free_bytes_min().min(free / 2);
        dir.last_space().map_or(u64::MAX, |space| room(space.free))
    }

    /// Only compaction can free a disk that a compacted log has filled. Its new file takes at most
    /// half of the space that is kept free for groups and checkpoints.
    fn may_use_full_disk(&self, group: &[&Arc<Segment>]) -> bool {
        let bytes: u64 = group.iter().map(|segment| segment.visible()).sum();
        let space = self.reader.shared.dir.last_space();
        self.request.is_asked && space.is_some_and(|space| bytes <= space.free / 2)
    }

    /// Replaces the segments. Checks the settings under the writer's lock, under which they change.
    fn exchange_if_permitted(
        &self,
        group: &[&Arc<Segment>],
        chain: &FileChain<'_>,
        output: CompactedFile,
    ) -> Result<(), CompactionError> {
        let refusal = Cell::new(None);
        let with_checked_log = |replace: &mut dyn FnMut(&mut Log)| {
            (self.with_log)(&mut |log| match self.check_settings(log) {
                Ok(()) => replace(log),
                Err(error) => refusal.set(Some(error)),
            })
        };
        let keeps = |abort: &Abort| self.rewrite.transactions.has_batches(abort);
        let exchanged = exchange(self.reader, &with_checked_log, group, chain, output, &[], keeps);
        refusal.take().map_or(exchanged, Err)
    }

    fn check_settings(&self, log: &Log) -> Result<(), CompactionError> {
        if !self.reader.shared.dir.has_current_settings() {
            return Err(CompactionError::SettingsUnconfirmed);
        }
        if planted(Defect::FinishOutdatedCompaction) {
            return Ok(());
        }
        let present = log.options().compaction;
        let may_continue = self.options.compaction.is_some_and(|it| it.may_continue_under(present));
        if may_continue { Ok(()) } else { Err(CompactionError::SettingsChanged) }
    }

    fn write_group(
        &mut self,
        group: &[&Arc<Segment>],
        first: &Segment,
        rules: &Rules<'_>,
        output: &mut CompactedFile,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), CompactionError> {
        let mut expected = first.base_offset();
        for segment in group {
            let mut source = CompactionInput::open(segment)?;
            if segment.base_offset() != expected {
                return Err(
                    source.corrupt(&format_args!("expected a segment at offset {expected}"))
                );
            }
            let to = (&mut *output, first);
            let done =
                self.rewrite.segment(&mut source, segment, rules, to, &mut self.totals, pace);
            done.map_err(|error| self.report_write_error(error))?;
            expected = source.expected();
        }
        let finished = output.finish(first);
        finished.map_err(|error| self.write_failed(output.path(), error))
    }

    /// Reports a failed write to the directory: a full disk makes it read-only, any other error
    /// takes it offline.
    fn report_write_error(&self, error: CompactionError) -> CompactionError {
        match error {
            CompactionError::Io { action: "write", path, source } => {
                self.write_failed(&path, source)
            }
            other => other,
        }
    }

    /// Once the log is closed, its folder may be deleted. Errors there are then no failure of the
    /// disk.
    fn unless_closed(&self, error: CompactionError) -> CompactionError {
        if self.is_closed() { CompactionError::Closed } else { error }
    }

    fn is_closed(&self) -> bool {
        !(self.with_log)(&mut |_| {})
    }

    fn report_checkpoint_error(&self, error: CheckpointError) -> CompactionError {
        if self.is_closed() {
            return CompactionError::Closed;
        }
        if let CheckpointError::Io { file, source, .. } = &error {
            self.reader.shared.dir.failed(&format!("cannot write {}", file.display()), source);
        }
        LogError::from(error).into()
    }

    fn write_failed(&self, path: &Path, error: io::Error) -> CompactionError {
        if self.is_closed() {
            return CompactionError::Closed;
        }
        let what = format!("cannot write {}", path.display());
        self.reader.shared.dir.failed(&what, &error);
        if is_full(&error) {
            return LogError::StorageFull { action: "write", path: path.to_owned() }.into();
        }
        CompactionError::io("write", path, error)
    }
}

/// Has the scrub record the damage that a run has met, so that it is repaired.
fn record_damage(reader: &LogReader, segments: &Segments, error: &CompactionError) {
    let CompactionError::Corrupt { path, position, .. } = error else { return };
    if let Some(segment) = segments.as_slice().iter().find(|it| it.log_path() == *path) {
        // The run fails in any case, and the next run tries again.
        drop(reader.scrub(Some(ScrubPosition::start_of(segment.base_offset())), position + 1));
    }
}

/// Files that were deleted or truncated meanwhile cannot be read, which is not an error.
fn interrupted_if_deleted(segments: &Segments, error: CompactionError) -> CompactionError {
    let is_gone = segments.as_slice().iter().any(|segment| segment.is_retired());
    match error {
        CompactionError::Io { action: "read", .. } if is_gone => CompactionError::Interrupted,
        other => other,
    }
}

/// How many of the first segments are combined into one: as many as fit with their present size.
fn group_size(segments: &[&Arc<Segment>], options: &LogOptions) -> usize {
    let Some(first) = segments.first() else { return 0 };
    let bytes_max = u64::from(options.segment_bytes.min(LogOptions::SEGMENT_BYTES_MAX));
    let mut bytes = 0;
    let mut index_bytes = 0;
    let fits = |segment: &&&Arc<Segment>| {
        bytes += segment.visible();
        index_bytes += segment.offsets().bytes();
        let next = segment.base_offset();
        bytes <= bytes_max
            && index_bytes <= u64::from(options.segment_index_bytes)
            && first.relative(next).is_some_and(|span| span <= (i32::MAX / 2).cast_unsigned())
    };
    segments.iter().take_while(fits).count().max(1)
}
