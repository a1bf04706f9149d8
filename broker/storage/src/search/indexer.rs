//! Chooses the next step of indexing a log. The choice needs no file, so an idle log costs nearly
//! nothing.
//!
//! | state of a segment | step |
//! |---|---|
//! | its index was not examined yet, or a search or a write has failed | keep the runs that match the segment |
//! | enough committed bytes follow the last run, or the rest of a closed or quiet segment | append a run |
//! | it is closed and indexed, but its runs are not merged | merge one group of runs |
//!
//! Nothing is synced, and no failure changes the state of the log directory.

use std::io;
use std::sync::Arc;

use thalweg_protocol::{Offset, TimestampMs};

use super::collect::append_run;
use super::index_file::{IndexFile, path_of};
use super::merge::merge_runs;
use super::target::SearchedSegment;
use super::zones;
use crate::error::ReadError;
use crate::fs::is_full;
use crate::index::KEY_INDEX_SUFFIX;
use crate::read::LogReader;
use crate::segment::{KeyProgress, MergeProgress, Segments};

/// An index with this number of runs gets no more short runs for a quiet segment, because a lookup
/// reads from every run.
const QUIET_RUNS_MAX: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyIndexOptions {
    /// The bytes of a segment that one step reads, and that an active segment must have gained
    /// since its last run.
    pub run_bytes: u64,
    /// Smaller segments get no index, because a scan is as fast.
    pub segment_bytes_min: u64,
    /// Runs are merged up to this number of entries. A merge needs 24 bytes of memory for each.
    pub merged_entries_max: u32,
    /// An active segment without an append after this time is quiet, and needs only
    /// `segment_bytes_min` for a run. Otherwise every search of a resting topic would scan the end
    /// of each partition.
    pub quiet_since: Option<TimestampMs>,
}

impl Default for KeyIndexOptions {
    fn default() -> Self {
        Self {
            run_bytes: 8 << 20,
            segment_bytes_min: 64 << 10,
            merged_entries_max: 1 << 20,
            quiet_since: None,
        }
    }
}

/// The result of [`LogReader::index_keys`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyIndexStep {
    /// No work is due.
    Idle,
    /// More work may be due.
    Worked { bytes_read: u64 },
    /// Work is due, but the log directory is full or offline.
    Paused,
}

#[derive(Clone, Copy, Debug)]
enum Work {
    Examine,
    Append(KeyProgress),
    Merge(KeyProgress),
}

impl LogReader {
    /// Takes one step of indexing the committed and synced records, in the newest segment that
    /// needs a step. Blocks on the disk; run one step of a log at a time. After an error, the other
    /// segments come first.
    pub fn index_keys(
        &self,
        high_watermark: Offset,
        options: &KeyIndexOptions,
    ) -> Result<KeyIndexStep, ReadError> {
        let view = LogView::of(self, high_watermark);
        let due = view.due_work(options);
        let due = due.min_by_key(|(_, target)| target.segment.key_progress().failed_steps());
        let Some((work, target)) = due else { return Ok(KeyIndexStep::Idle) };
        if self.dir().refusal().is_some() {
            return Ok(KeyIndexStep::Paused);
        }
        let done = perform(&target, work, options);
        match &done {
            Ok((progress, _)) => target.segment.key_progress().set(*progress),
            Err(_) => target.segment.key_progress().fail(),
        }
        match done {
            Ok((_, bytes_read)) => Ok(KeyIndexStep::Worked { bytes_read }),
            Err(_) if !target.is_in_log() => Ok(KeyIndexStep::Worked { bytes_read: 0 }),
            Err(error) if is_full(&error) => Ok(KeyIndexStep::Paused),
            Err(error) => {
                Err(ReadError::io("index the keys of", &target.segment.log_path(), error))
            }
        }
    }

    /// Like [`Self::index_keys`], for the zone maps.
    pub fn index_times(&self, options: &KeyIndexOptions) -> Result<KeyIndexStep, ReadError> {
        let view = LogView::of(self, self.log_end());
        let due = view.targets().find(|target| zones::is_due(target, options.segment_bytes_min));
        let Some(target) = due else { return Ok(KeyIndexStep::Idle) };
        if self.dir().refusal().is_some() {
            return Ok(KeyIndexStep::Paused);
        }
        match zones::step(&target, options.run_bytes) {
            Ok(bytes_read) => Ok(KeyIndexStep::Worked { bytes_read }),
            Err(_) if !target.is_in_log() => Ok(KeyIndexStep::Worked { bytes_read: 0 }),
            Err(error) => {
                Err(ReadError::io("index the times of", &target.segment.log_path(), error))
            }
        }
    }

    /// The bytes that wait for a step. A segment whose index was not examined yet counts as a
    /// whole. Never blocks on the disk.
    pub fn unindexed_bytes(&self, high_watermark: Offset, options: &KeyIndexOptions) -> u64 {
        let waiting = |(work, target): (Work, SearchedSegment<'_>)| match work {
            Work::Examine => target.segment.visible(),
            Work::Append(progress) => target.segment.visible().saturating_sub(progress.position),
            Work::Merge(_) => 0,
        };
        LogView::of(self, high_watermark).due_work(options).map(waiting).sum()
    }
}

/// The segments of a log at one moment.
struct LogView<'a> {
    reader: &'a LogReader,
    stable_end: Offset,
    log_end: Offset,
    segments: Arc<Segments>,
}

impl<'a> LogView<'a> {
    fn of(reader: &'a LogReader, high_watermark: Offset) -> Self {
        // Load the ends before the list, so that it covers everything below them.
        let stable_end = high_watermark.min(reader.synced_end());
        let log_end = reader.log_end();
        Self { reader, stable_end, log_end, segments: reader.shared.segments.load_full() }
    }

    /// The segments that need a step, newest first.
    fn due_work(
        &self,
        options: &KeyIndexOptions,
    ) -> impl Iterator<Item = (Work, SearchedSegment<'_>)> {
        self.targets().filter_map(move |target| Some((due_work(&target, options)?, target)))
    }

    /// All segments, newest first.
    fn targets(&self) -> impl Iterator<Item = SearchedSegment<'_>> {
        self.segments.as_slice().iter().enumerate().rev().map(move |(index, segment)| {
            let end_offset = self.segments.end_of(index, self.log_end);
            let is_closed = self.segments.get(index + 1).is_some();
            let stable_end = self.stable_end.min(end_offset);
            SearchedSegment { reader: self.reader, segment, end_offset, stable_end, is_closed }
        })
    }
}

fn due_work(target: &SearchedSegment<'_>, options: &KeyIndexOptions) -> Option<Work> {
    let visible = target.segment.visible();
    let is_quiet = options.quiet_since.is_some_and(|since| target.segment.last_append() <= since);
    let is_growing = !target.is_closed && !is_quiet;
    let is_small =
        visible < options.segment_bytes_min || (is_growing && visible < options.run_bytes);
    if is_small || target.segment.is_retired() {
        return None;
    }
    let Some(progress) = target.segment.key_progress().get() else { return Some(Work::Examine) };
    let is_final = target.is_closed && target.stable_end == target.end_offset;
    let bytes = visible.saturating_sub(progress.position);
    if bytes == 0 || progress.next >= target.stable_end {
        return (is_final && progress.merge.is_some()).then_some(Work::Merge(progress));
    }
    // Estimate the stable bytes from their share of the offsets.
    let offsets_below = |end: Offset| u128::from(end.since(progress.next).unsigned_abs());
    let stable_bytes =
        u128::from(bytes) * offsets_below(target.stable_end) / offsets_below(target.end_offset);
    let may_be_short = is_quiet && progress.runs < QUIET_RUNS_MAX;
    let bytes_min = if may_be_short { options.segment_bytes_min } else { options.run_bytes };
    (is_final || stable_bytes >= u128::from(bytes_min)).then_some(Work::Append(progress))
}

/// Returns the new progress and the number of bytes read.
fn perform(
    target: &SearchedSegment<'_>,
    work: Work,
    options: &KeyIndexOptions,
) -> io::Result<(KeyProgress, u64)> {
    match work {
        Work::Examine => examine(target),
        Work::Append(mut progress) => {
            append_run(target, &mut progress, options.run_bytes).map(|read| (progress, read))
        }
        Work::Merge(mut progress) => merge_runs(target, &mut progress, options.merged_entries_max)
            .map(|read| (progress, read)),
    }
}

/// Truncates the index file at its first run that is damaged or does not match the segment.
fn examine(target: &SearchedSegment<'_>) -> io::Result<(KeyProgress, u64)> {
    let segment = target.segment;
    let trusted_bytes = segment.key_progress().take_distrusted().unwrap_or(u64::MAX);
    let merge = Some(MergeProgress::default());
    let mut progress =
        KeyProgress { position: 0, next: segment.base_offset(), file_bytes: 0, runs: 0, merge };
    let fs = segment.fs();
    let path = path_of(segment, KEY_INDEX_SUFFIX);
    let file = target.with_names(|| fs.exists(&path).then(|| fs.open(&path)).transpose())?;
    let Some(file) = file else { return Ok((progress, 0)) };
    let index = IndexFile::of(segment, file)?;
    for located in index.runs.iter().take_while(|it| it.end() <= trusted_bytes) {
        let Some(last) = index.last_batch(&located.run) else { break };
        let position = last.end();
        let next = located.run.end;
        let file_bytes = located.end();
        progress = KeyProgress { position, next, file_bytes, runs: progress.runs + 1, merge };
    }
    if progress.file_bytes < index.length {
        index.file.set_length(progress.file_bytes)?;
    }
    Ok((progress, index.take_bytes_read()))
}
