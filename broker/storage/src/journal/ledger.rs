//! The decisions of a journal, as a pure state machine: where a frame goes, which log is written
//! back next, which entries are void, and when a file may be reused.
//!
//! ```text
//!     a log:   absent -> waiting: a frame takes its tail
//!              waiting -> synced: a sync in place began after its last entry,
//!                                 or its entries were voided
//!              synced -> waiting: a frame takes its tail
//!              synced -> absent: the start in the stored checkpoint has passed its last entry
//!     a file:  free -> active -> full -> free: the start in the stored checkpoint
//!                                              has passed its last frame
//! ```
//!
//! The *start* is the first frame that a replay needs, and the *end* follows the last synced frame.
//!
//! The active file also counts as full after some ticks, so that its frames can be erased
//! (`remnants.rs`).
//!
//! Never touches a file or reads a clock. One frame is in flight at a time.
//!
//! Invariants: stored start <= start <= end <= next frame; the start never passes an entry of a
//! waiting log that is not synced in place; no free file has a frame at or above the stored start;
//! no frame goes to a file while it is erased.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use thalweg_protocol::TopicPartition;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;

use super::checkpoint::JournalCheckpoint;
use super::files::FileNumber;
use super::frame::{FRAME_HEADER_BYTES, FrameNumber, JournalId, frame_bytes};
use super::limits::JournalLimits;
use super::remnants::{Remnants, TICKS_MAX};

/// The most free files that are kept ready.
const SPARE_FILES_MAX: usize = 8;

/// The pause between two write-backs while the journal is nearly empty. A write-back costs as much
/// as several frames.
const PAUSE: Duration = Duration::from_millis(300);

/// Bounds of a pass over all waiting logs, and so of the lag of their recovery points.
const PASS_MIN: Duration = Duration::from_millis(500);
const PASS_MAX: Duration = Duration::from_mins(5);

/// The share of the journal's limits, in thousandths, from which on logs are written back without
/// pauses.
const URGENT_FILL: usize = 750;

/// The background work that a journal needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent kinds of work")]
pub struct JournalWork {
    /// A checkpoint or a new file is due.
    pub needs_maintenance: bool,
    /// That maintenance is a checkpoint.
    pub needs_checkpoint: bool,
    /// The time between two write-backs; `None` if no log waits. Zero if the journal is about to be
    /// full.
    pub write_back_pause: Option<Duration>,
    /// Files have records, so the journal needs ticks until they are erased.
    pub has_records: bool,
    /// Old frames that an order of erasure waits for can be zeroed now.
    pub has_awaited_frames: bool,
}

/// The end of the frames that had entries of a log at some moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalMark(u64);

/// The position of the frame in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FramePlace {
    pub(super) number: FrameNumber,
    pub(super) file: FileNumber,
    pub(super) position: usize,
    /// The space for entries with their headers.
    pub(super) entry_bytes_max: usize,
}

/// A log with entries at or above the stored start.
#[derive(Debug)]
struct Member<L> {
    log: L,
    /// The frame of its last entry.
    last: FrameNumber,
    /// Its entries from this frame on may be the only durable copy of their bytes.
    needed_from: Option<FrameNumber>,
    void_below: FrameNumber,
}

/// A file that takes no more frames, and that a replay may need.
#[derive(Clone, Copy, Debug)]
struct FullFile {
    file: FileNumber,
    /// The number after its last frame.
    end: FrameNumber,
    /// The position after its last frame.
    bytes: usize,
}

/// `L` is the driver's handle of a log.
#[derive(Debug)]
pub(super) struct Ledger<L> {
    limits: JournalLimits,
    stored: JournalCheckpoint,
    /// All earlier frames are synced.
    end: FrameNumber,
    next: FrameNumber,
    members: BTreeMap<TopicPartition, Member<L>>,
    /// The `needed_from` of all members.
    waiting: BTreeSet<(FrameNumber, TopicPartition)>,
    /// The number of running operations that may replace bytes of each log.
    withdrawn: BTreeMap<TopicPartition, usize>,
    /// The size up to which the free space of the disk lets the journal grow.
    affordable_bytes: usize,
    free: Vec<FileNumber>,
    /// The file of the last frame, and the position after that frame.
    active: Option<(FileNumber, usize)>,
    /// The ticks since the first frame of the active file.
    active_ticks: u8,
    /// Oldest first.
    full: VecDeque<FullFile>,
    remnants: Remnants,
    erasing: Option<FileNumber>,
    /// The first frame of the full and active files.
    unfreed_start: FrameNumber,
    /// The frames below it are erased as soon as possible.
    awaited_end: FrameNumber,
    /// The last frames of former members, until they are erased.
    former: BTreeMap<TopicPartition, FrameNumber>,
}

impl<L> Ledger<L> {
    /// A journal that wants no files until it gets other limits.
    pub(super) fn new(id: JournalId) -> Self {
        Self {
            limits: JournalLimits::new(0, 0),
            stored: JournalCheckpoint::empty(id),
            end: FrameNumber(0),
            next: FrameNumber(0),
            members: BTreeMap::new(),
            waiting: BTreeSet::new(),
            withdrawn: BTreeMap::new(),
            affordable_bytes: usize::MAX,
            free: Vec::new(),
            active: None,
            active_ticks: 0,
            full: VecDeque::new(),
            remnants: Remnants::default(),
            erasing: None,
            unfreed_start: FrameNumber(0),
            awaited_end: FrameNumber(0),
            former: BTreeMap::new(),
        }
    }

    pub(super) const fn limits(&self) -> JournalLimits {
        self.limits
    }

    /// Has no effect once there are files.
    pub(super) fn set_limits(&mut self, limits: JournalLimits) {
        if self.files() == 0 {
            self.limits = limits;
        }
    }

    pub(super) fn files(&self) -> usize {
        self.free.len() + self.used_files()
    }

    pub(super) fn used_files(&self) -> usize {
        self.full.len() + usize::from(self.active.is_some())
    }

    /// The file to create now. A journal that uses many files fills them quickly, and so gets more
    /// spare files.
    pub(super) fn wanted_file(&self) -> Option<FileNumber> {
        let spare = (1 + 2 * self.full.len()).min(SPARE_FILES_MAX);
        let is_wanted = self.free.len() < spare && self.files() < self.limits.files_max;
        is_wanted.then(|| FileNumber(self.files()))
    }

    pub(super) fn file_created(&mut self, file: FileNumber) {
        self.free.push(file);
    }

    /// Paces the write-back so that a journal of `bytes` is enough.
    pub(super) fn set_affordable(&mut self, bytes: u64) {
        self.affordable_bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
    }

    /// Begins a frame for entries of `entry_bytes`, or for at least half a file of them. `None` if
    /// the journal is full.
    pub(super) fn begin_frame(&mut self, entry_bytes: usize) -> Option<FramePlace> {
        let file_bytes = self.limits.file_bytes;
        let needed = frame_bytes(entry_bytes.min(file_bytes / 2));
        if self.active.is_none_or(|(_, position)| position + needed > file_bytes) {
            self.close_active();
            let place = self.free.iter().rposition(|file| Some(*file) != self.erasing)?;
            self.active = Some((self.free.remove(place), 0));
            self.active_ticks = 0;
        }
        let (file, position) = self.active?;
        self.next = self.next.next();
        let entry_bytes_max = file_bytes - position - FRAME_HEADER_BYTES;
        Some(FramePlace { number: self.end, file, position, entry_bytes_max })
    }

    fn close_active(&mut self) {
        if let Some((file, bytes)) = self.active.take() {
            self.remnants.overwritten(file, &(0..bytes));
            self.full.push_back(FullFile { file, end: self.next, bytes });
        }
    }

    /// Lets all frames grow older. A frame in flight keeps its file active.
    pub(super) fn tick(&mut self) {
        self.remnants.tick();
        let erased_end = self.erased_end();
        self.former.retain(|_, last| *last >= erased_end);
        self.active_ticks = self.active_ticks.saturating_add(1);
        if self.active_ticks >= TICKS_MAX && self.end == self.next {
            self.close_active();
        }
    }

    /// The bytes to erase now. Their file takes no frames until [`end_erasure`](Self::end_erasure).
    pub(super) fn begin_erasure(&mut self) -> Option<(FileNumber, Range<usize>)> {
        let due = self.due_remnant();
        self.erasing = due.as_ref().map(|(file, _)| *file);
        due
    }

    /// `erased` is `None` after a failure.
    pub(super) fn end_erasure(&mut self, erased: Option<Range<usize>>) {
        if let Some((file, bytes)) = self.erasing.take().zip(erased) {
            self.remnants.overwritten(file, &bytes);
        } else {
            // Otherwise the next attempt would follow at once.
            self.awaited_end = FrameNumber(0);
        }
    }

    fn due_remnant(&self) -> Option<(FileNumber, Range<usize>)> {
        self.remnants.due(self.active.map(|(file, _)| file), self.awaited_end)
    }

    /// No file has a frame below this one.
    fn erased_end(&self) -> FrameNumber {
        self.remnants.first_frame().unwrap_or(self.unfreed_start).min(self.unfreed_start)
    }

    /// The partitions that may have frames.
    pub(super) fn partitions(&self) -> Vec<TopicPartition> {
        self.members.keys().chain(self.former.keys()).copied().collect()
    }

    pub(super) fn mark(&self, partition: TopicPartition) -> JournalMark {
        let last = self.members.get(&partition).map(|member| &member.last);
        JournalMark(last.or_else(|| self.former.get(&partition)).map_or(0, |last| last.next().0))
    }

    /// Has the frames below `mark` erased as soon as their logs are written back. Returns whether
    /// they are gone. Call it again until then: a file that was reused meanwhile must be closed.
    pub(super) fn erase_below(&mut self, mark: JournalMark) -> bool {
        let end = FrameNumber(mark.0);
        if end <= self.erased_end() {
            return true;
        }
        self.awaited_end = self.awaited_end.max(end);
        let active_start = self.full.back().map_or(self.unfreed_start, |full| full.end);
        let is_awaited = |(file, _)| active_start < end || self.remnants.has_frame_below(file, end);
        if self.active.is_some_and(is_awaited) && self.end == self.next {
            self.close_active();
        }
        false
    }

    /// Whether a frame may take a tail of `bytes`.
    pub(super) fn accepts(&self, partition: TopicPartition, bytes: usize) -> bool {
        bytes <= self.limits.tail_bytes_max
            && !self.withdrawn.contains_key(&partition)
            && (self.waiting.len() < self.limits.logs_max || self.is_waiting(partition))
    }

    /// Records that the frame in flight has an entry of `partition`. Its bytes must be written to
    /// the segment already.
    pub(super) fn add_entry(&mut self, partition: TopicPartition, log: L)
    where
        L: Clone,
    {
        let frame = self.end;
        let member = self.members.entry(partition).or_insert_with(|| Member {
            log: log.clone(),
            last: frame,
            needed_from: None,
            void_below: FrameNumber(0),
        });
        member.log = log;
        member.last = frame;
        if member.needed_from.is_none() {
            self.set_needed_from(partition, Some(frame));
        }
    }

    /// The frame in flight is on stable storage, and takes `bytes` in its file.
    pub(super) fn frame_synced(&mut self, bytes: usize) {
        self.end = self.next;
        if let Some((_, position)) = &mut self.active {
            *position += bytes;
        }
    }

    /// A sync in place that begins now covers all entries below this frame.
    pub(super) const fn next_frame(&self) -> FrameNumber {
        self.next
    }

    /// A sync in place has ended. `covered` is the [`next_frame`](Self::next_frame) from before it
    /// began.
    pub(super) fn synced_in_place(&mut self, partition: TopicPartition, covered: FrameNumber) {
        let Some(member) = self.members.get(&partition) else { return };
        let needed_from = member.needed_from.map(|frame| frame.max(covered));
        let needed_from = needed_from.filter(|frame| *frame <= member.last);
        self.set_needed_from(partition, needed_from);
    }

    fn set_needed_from(&mut self, partition: TopicPartition, frame: Option<FrameNumber>) {
        let Some(member) = self.members.get_mut(&partition) else { return };
        if let Some(before) = std::mem::replace(&mut member.needed_from, frame) {
            self.waiting.remove(&(before, partition));
        }
        self.waiting.extend(frame.map(|frame| (frame, partition)));
    }

    pub(super) fn log(&self, partition: TopicPartition) -> Option<&L> {
        self.members.get(&partition).map(|member| &member.log)
    }

    pub(super) fn is_waiting(&self, partition: TopicPartition) -> bool {
        self.members.get(&partition).is_some_and(|member| member.needed_from.is_some())
    }

    /// The logs that wait for their write-back, beginning with the log that needs the oldest frame.
    pub(super) fn waiting(&self) -> impl ExactSizeIterator<Item = &L> {
        self.waiting.iter().map(|(_, partition)| &self.members[partition].log)
    }

    /// Accepts no tails of the partition until [`readmit`](Self::readmit).
    pub(super) fn withdraw(&mut self, partition: TopicPartition) {
        *self.withdrawn.entry(partition).or_default() += 1;
    }

    pub(super) fn readmit(&mut self, partition: TopicPartition) {
        if let Some(count @ 2..) = self.withdrawn.remove(&partition) {
            self.withdrawn.insert(partition, count - 1);
        }
    }

    /// Voids the entries of a log that is synced in place or deleted. Returns whether that needs a
    /// new checkpoint.
    pub(super) fn void(&mut self, partition: TopicPartition) -> bool {
        self.set_needed_from(partition, None);
        let Some(member) = self.members.get_mut(&partition) else { return false };
        member.void_below = member.last.next();
        self.stored.applies(partition, member.last)
    }

    /// The first frame that a replay needs.
    fn start(&self) -> FrameNumber {
        if planted(Defect::ReuseJournalEarly) {
            return self.end;
        }
        self.waiting.first().map_or(self.end, |(frame, _)| self.end.min(*frame))
    }

    /// Whether a checkpoint would free a file, or leave nothing to replay.
    pub(super) fn is_checkpoint_due(&self) -> bool {
        let start = self.start();
        self.full.front().is_some_and(|full| full.end <= start)
            || (self.waiting.is_empty() && self.stored.start < start)
    }

    pub(super) fn checkpoint(&self) -> JournalCheckpoint {
        let start = self.start();
        let rows = self.members.iter().map(|(partition, member)| (*partition, member.void_below));
        let void_below = rows.filter(|(_, frame)| *frame > start).collect();
        JournalCheckpoint { id: self.stored.id, start, end: self.end, void_below }
    }

    /// The latest result of [`checkpoint`](Self::checkpoint) is on stable storage.
    pub(super) fn checkpoint_stored(&mut self, stored: JournalCheckpoint) {
        while let Some(full) = self.full.pop_front_if(|full| full.end <= stored.start) {
            let first = std::mem::replace(&mut self.unfreed_start, full.end);
            self.remnants.add(full.file, full.bytes, first);
            self.free.push(full.file);
        }
        let left = self
            .members
            .extract_if(.., |_, member| member.last < stored.start && member.needed_from.is_none());
        self.former.extend(left.map(|(partition, member)| (partition, member.last)));
        self.stored = stored;
    }

    pub(super) fn work(&self) -> JournalWork {
        JournalWork {
            needs_maintenance: self.is_checkpoint_due() || self.wanted_file().is_some(),
            needs_checkpoint: self.is_checkpoint_due(),
            write_back_pause: self.write_back_pause(),
            has_records: self.used_files() > 0 || !self.remnants.is_empty(),
            has_awaited_frames: self.erased_end() < self.awaited_end
                && self.due_remnant().is_some(),
        }
    }

    /// The pause shrinks as the journal fills, so the write-back is only as fast as the producers
    /// require. It shrinks with the cube of the free share, so that fast producers find their
    /// balance well before the journal is full.
    fn write_back_pause(&self) -> Option<Duration> {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let logs = count(self.waiting.len());
        let relaxed = (PAUSE * logs).clamp(PASS_MIN, PASS_MAX).checked_div(logs)?;
        let share = |used: usize, limit: usize| 1000 * used / limit.max(1);
        let affordable = self.affordable_bytes / self.limits.file_bytes.max(1);
        let files_max = affordable.max(self.files()).min(self.limits.files_max);
        let fill = share(self.used_files(), files_max)
            .max(share(self.waiting.len(), self.limits.logs_max));
        let free = count(URGENT_FILL.saturating_sub(fill));
        let all = count(URGENT_FILL);
        Some(relaxed * free.pow(3) / all.pow(3))
    }

    /// Takes constant time.
    pub(super) fn check_invariants(&self) -> Result<(), Violation> {
        let stored = self.stored.start;
        let start = self.start();
        let end = self.end;
        let next = self.next;
        invariant!(stored <= start, "the journal keeps the frames that logs need", stored, start);
        invariant!(end == next || end.next() == next, "one frame is in flight", end, next);
        let files = self.files();
        let files_max = self.limits.files_max;
        invariant!(files <= files_max, "the journal stays within its limit", files, files_max);
        let position = self.active.map_or(0, |(_, position)| position);
        invariant!(position <= self.limits.file_bytes, "frames fit into their file", position);
        let active = self.active.map(|(file, _)| file);
        invariant!(active.is_none() || active != self.erasing, "no new frame is erased", active);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
