//! Repairs a damaged segment: writes a copy in which batches of other replicas fill the damaged
//! ranges, and replaces the segment by it, as compaction does. An erasure writes the same copy
//! without asking another replica: each copy [thins](thalweg_protocol::erasure) its batches while
//! the partition has an order.
//!
//! ```text
//!     before:        |40 41|#########|45 46|####|49|
//!     from others:         |42|43 44|
//!     after:         |40 41|42|43 44|45 46|####|49|      no replica has 47 and 48
//! ```
//!
//! Invariants: every good batch stays; the folder has the old file or the whole new one, also after
//! a power failure; a batch is accepted only with the leader epoch that this log has at its offset,
//! so both logs had the same records there, whatever has happened to the other one since.
//!
//! A valid checksum does not prove that a batch belongs here. So each batch of the new file needs a
//! second source, its *witness*: usually the segment's list of the checksums that it has written.
//! If the witness disagrees, the repair fails with `Diverged`, and the whole log must be copied
//! again:
//!
//! | batch | witness | where the checksum list has a gap |
//! |---|---|---|
//! | of this replica | the checksum list | the other replica, if it has any of its records |
//! | of the other replica | the checksum list | the damaged bytes, if either log may be compacted |
//!
//! A damaged range stays damaged in the copy unless a witness confirms its batches, even if their
//! own checksums are valid: the scrub may have found that two other replicas have other records.
//!
//! Replicas are compacted independently. With a batch that has fewer records, this log could lose a
//! tombstone and keep the record that it deletes. With more it could get back a record whose
//! tombstone or abort it has forgotten.
//!
//! The other replica also decides a *dispute*, in which a batch and the table of epochs name
//! different leader epochs (`recovery/epochs.rs`).

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{Batch, BatchHeader, BatchReader, HEADER_BYTES, checksum};
use thalweg_protocol::erasure::{BatchThinner, ErasedOffsets};
use thalweg_safeguards::defects::{Defect, planted};

use super::error::CompactionError;
use super::output::CompactedFile;
use super::request::WithLog;
use super::swap::{FileChain, exchange};
use crate::error::LogError;
use crate::fs::File;
use crate::index::{ChecksumMatch, ChecksumReader};
use crate::log::{Log, LogOptions};
use crate::read::{BatchChecks, LogReader, TheirBatches, is_as_written};
use crate::segment::{BadRange, DamageStart, Segment, Walk, WalkStep};

/// The copy while it is written. A start removes it like every `.tmp` file.
pub(super) const REPAIR_FILE: &str = "repair.tmp";

/// The same for an erasure, which may run beside a repair.
pub(super) const ERASURE_FILE: &str = "erasure.tmp";

/// The size of one read of damaged bytes.
const PIECE_BYTES: u64 = 1024 * 1024;

/// The bytes of a batch that hold its checksum.
const CHECKSUM_FIELD: Range<usize> = 17..21;

/// Returns whole batches of another replica, beginning with the first one in the range that any
/// replica has.
pub type FindRecords<'a> = &'a mut dyn FnMut(BadRange) -> Option<Bytes>;

/// Why a segment was not replaced by its copy. It is unchanged then.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// Only a new copy of the whole log helps.
    #[error("the other replica's batches at offset {at} do not fit into this log: {reason}")]
    Diverged { at: Offset, reason: &'static str },
    #[error("the disk has no space for a copy of the segment, {bytes} bytes; free space")]
    NoSpace { bytes: u64 },
    #[error(transparent)]
    Rewrite(#[from] CompactionError),
}

/// Repairs the segment that contains the offset `at`, as far as `find` has the records. Returns the
/// number of offsets that can be read again. Stops when `goes_on` returns false. Blocks on the
/// disk; run one repair of a log at a time.
pub fn repair(
    reader: &LogReader,
    with_log: WithLog<'_>,
    at: Offset,
    find: FindRecords<'_>,
    goes_on: &dyn Fn() -> bool,
) -> Result<u64, RepairError> {
    let confirmed = confirm_disputed(reader, with_log, find)?;
    if confirmed > 0 {
        return Ok(confirmed);
    }
    let copied = replace_by_copy(reader, with_log, at, Purpose::Repair, find, &mut |_| goes_on())?;
    Ok(copied.restored)
}

/// Replaces the segment that contains the offset `at` by a copy without the
/// [erased](LogReader::set_erased) records, and returns their number. Damaged bytes stay. `pace`
/// gets the bytes that were read and written, and returns whether to go on. Blocks on the disk; run
/// one erasure of a log at a time.
pub fn erase(
    reader: &LogReader,
    with_log: WithLog<'_>,
    at: Offset,
    pace: &mut dyn FnMut(u64) -> bool,
) -> Result<u64, RepairError> {
    let copied = replace_by_copy(reader, with_log, at, Purpose::Erasure, &mut |_| None, pace)?;
    Ok(copied.removed)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    Repair,
    Erasure,
}

/// The differences between a segment and its copy.
#[derive(Clone, Copy, Debug, Default)]
struct Differences {
    /// The number of offsets in batches of other replicas.
    restored: u64,
    /// The number of erased records.
    removed: u64,
}

fn replace_by_copy(
    reader: &LogReader,
    with_log: WithLog<'_>,
    at: Offset,
    purpose: Purpose,
    find: FindRecords<'_>,
    pace: &mut dyn FnMut(u64) -> bool,
) -> Result<Differences, RepairError> {
    let ClosedSegment { segment, end_offset, options } = closed_segment(reader, with_log, at)?;
    let dir = reader.dir();
    let partition_dir = &reader.shared.partition_dir;
    dir.before_write().map_err(CompactionError::from)?;
    dir.check_space();
    // Unlike an append, a repair that does not fit must not make the directory read-only.
    if !dir.take_free_bytes(segment.visible()) {
        return Err(RepairError::NoSpace { bytes: segment.visible() });
    }
    let failed = |error| CompactionError::io("copy", &segment.log_path(), error);
    let file = segment.salvaging(segment.file().map_err(failed)?);
    let is_repair = purpose == Purpose::Repair;
    let path = partition_dir.path.join(if is_repair { REPAIR_FILE } else { ERASURE_FILE });
    let output = CompactedFile::create(&segment, &path, options.index_interval_bytes);
    let mut copy = SegmentCopy {
        reader,
        segment: &segment,
        file: &file,
        end_offset,
        is_compacted: options.compaction.is_some(),
        output: output.map_err(failed)?,
        listed: ChecksumReader::new(segment.checksums()),
        theirs: TheirBatches::default(),
        compared_end: reader.local_start(),
        erased: reader.shared.erased.load_full(),
        thinner: BatchThinner::default(),
        differences: Differences::default(),
        missing: Vec::new(),
    };
    let written = copy.write(find, pace);
    let SegmentCopy { output, differences, missing, .. } = copy;
    // Without any damage the copy is useful too: it ends the quarantine of bytes that were only
    // read wrongly.
    if written.is_err() || (is_repair && differences.restored == 0 && !missing.is_empty()) {
        drop(partition_dir.fs.remove(&path));
        return written.map(|()| Differences::default());
    }
    let chain = FileChain::new(partition_dir, segment.base_offset(), end_offset);
    exchange(reader, with_log, &[&segment], &chain, output, &missing, |_| true)?;
    let offsets = segment.base_offset()..end_offset;
    change_log(reader, with_log, |log| log.reload_after_repair(&offsets))?;
    Ok(differences)
}

/// Corrects the table of epochs where another replica has the epoch of a disputed batch. Returns
/// the number of offsets that can be read again.
fn confirm_disputed(
    reader: &LogReader,
    with_log: WithLog<'_>,
    find: FindRecords<'_>,
) -> Result<u64, RepairError> {
    let mut confirmed = 0;
    for ours in reader.disputed_batches() {
        let from = ours.base_offset.max(reader.local_start());
        let found = find(BadRange { from, next_good: from.next() });
        let Some(theirs) = found.and_then(|it| BatchHeader::decode(&it).ok()) else { continue };
        if theirs.leader_epoch == ours.leader_epoch {
            change_log(reader, with_log, |log| log.end_dispute(&ours, true))?;
            confirmed += u64::from(ours.last_offset_delta.unsigned_abs()) + 1;
        } else if theirs.crc != ours.crc {
            // The state of the producers may contain this batch, which the other log never had.
            return Err(RepairError::Diverged { at: from, reason: "they have other records" });
        }
    }
    Ok(confirmed)
}

/// Changes the state of the log, and then rebuilds the aborted indexes, so that no fetch has to.
fn change_log(
    reader: &LogReader,
    with_log: WithLog<'_>,
    change: impl Fn(&mut Log) -> Result<(), LogError>,
) -> Result<(), CompactionError> {
    let mut changed = Ok(());
    with_log(&mut |log| changed = change(log));
    changed?;
    // This fails if other damage hides markers. Reads report that damage.
    drop(reader.aborts_between(&reader.segments(), reader.local_start(), reader.log_end()));
    Ok(())
}

/// A segment that is ready for its repair.
struct ClosedSegment {
    segment: Arc<Segment>,
    end_offset: Offset,
    /// The options of its log.
    options: LogOptions,
}

/// The segment with the offset `at`, closed and synced.
fn closed_segment(
    reader: &LogReader,
    with_log: WithLog<'_>,
    at: Offset,
) -> Result<ClosedSegment, CompactionError> {
    let mut rolled: Option<Result<_, LogError>> = None;
    with_log(&mut |log| {
        let is_active = log.active_base() <= at;
        let done = if is_active { log.roll() } else { Ok(()) };
        rolled = Some(done.map(|()| log.options().clone()));
    });
    let options = rolled.ok_or(CompactionError::Closed)??;
    reader.sync().map_err(|error| CompactionError::io("sync", reader.folder(), error))?;
    let segments = reader.segments();
    let place = segments.place_of(at).ok_or(CompactionError::Interrupted)?;
    let found = segments.get(place).zip(segments.get(place + 1));
    let (segment, next) = found.ok_or(CompactionError::Interrupted)?;
    Ok(ClosedSegment { segment: Arc::clone(segment), end_offset: next.base_offset(), options })
}

/// The new file of one segment while it is written.
struct SegmentCopy<'a> {
    reader: &'a LogReader,
    segment: &'a Segment,
    file: &'a dyn File,
    end_offset: Offset,
    is_compacted: bool,
    output: CompactedFile,
    listed: ChecksumReader<'a>,
    /// The batches that another replica has last sent for a comparison. It has no others below
    /// `compared_end`.
    theirs: TheirBatches,
    compared_end: Offset,
    erased: Option<Arc<ErasedOffsets>>,
    thinner: BatchThinner,
    differences: Differences,
    /// The ranges that stay damaged.
    missing: Vec<BadRange>,
}

impl SegmentCopy<'_> {
    /// Writes and syncs the whole file. Verifies every batch, so it also repairs damage that was
    /// not known yet.
    fn write(
        &mut self,
        find: FindRecords<'_>,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), RepairError> {
        let segment = self.segment;
        let file = self.file;
        let end = self.segment.visible();
        let failed = |error| CompactionError::io("copy", &segment.log_path(), error);
        let epochs = self.reader.epochs();
        let mut buffer = Vec::new();
        let mut checks = BatchChecks::new(segment, file, &epochs);
        let mut walk = Walk::new(file, 0, end, segment.base_offset());
        let mut paced = 0;
        while walk.expected() < self.end_offset {
            // Each byte is read and written.
            if !pace(2 * (walk.position() - std::mem::replace(&mut paced, walk.position()))) {
                return Err(CompactionError::Stopped.into());
            }
            let damage = DamageStart { from: walk.expected(), position: walk.position() };
            if let WalkStep::Batch(found) = walk.step().map_err(failed)?
                && checks.is_good(&found, &mut buffer).map_err(failed)?
            {
                if checks.listed.compare(&found.header).map_err(failed)? == ChecksumMatch::Unlisted
                    && !self.is_unlisted_intact(&found.header, &buffer, find)?
                {
                    let range = BadRange { from: damage.from, next_good: walk.expected() };
                    self.keep_damaged(range, found.position..walk.position()).map_err(failed)?;
                    continue;
                }
                let pushed = match self.thin(&found.header, &buffer, found.position)? {
                    Some(thinned) => self.push(&thinned.header, thinned.bytes()),
                    None => self.push(&found.header, &buffer),
                };
                pushed.map_err(failed)?;
                continue;
            }
            let found = segment.quarantine_damage(file, damage, end, self.end_offset);
            let (_, good) = found.map_err(failed)?;
            let (position, next_good) = good
                .map_or((end, self.end_offset), |good| (good.position, good.header.base_offset));
            let range = BadRange { from: damage.from, next_good };
            self.fill(range, damage.position..position, find)?;
            walk = Walk::new(file, position, end, next_good);
        }
        Ok(self.output.finish(segment).map_err(failed)?)
    }

    fn push(&mut self, header: &BatchHeader, bytes: &[u8]) -> io::Result<()> {
        self.output.push(self.segment, |target| {
            target.extend_from_slice(bytes);
            *header
        })
    }

    /// A verified batch without its erased records; `None` if it has none.
    fn thin(
        &mut self,
        header: &BatchHeader,
        bytes: &[u8],
        position: u64,
    ) -> Result<Option<Batch>, CompactionError> {
        let Some(erased) = self.erased.as_ref().filter(|erased| erased.touches(header)) else {
            return Ok(None);
        };
        let thinned = Batch::decode(&Bytes::copy_from_slice(bytes))
            .and_then(|batch| self.thinner.thin(&batch, erased))
            .map_err(|error| CompactionError::undecodable(self.segment, position, &error))?;
        let kept = thinned.as_ref().map_or(header.record_count, |it| it.header.record_count);
        self.differences.removed += u64::from(header.record_count.abs_diff(kept));
        Ok(thinned)
    }

    /// Judges a batch that the checksum list lacks. Fails if another replica has other records in
    /// its place: the state of the producers may then contain a foreign batch, too.
    fn is_unlisted_intact(
        &mut self,
        ours: &BatchHeader,
        bytes: &[u8],
        find: FindRecords<'_>,
    ) -> Result<bool, RepairError> {
        let at = ours.base_offset;
        if at >= self.compared_end {
            let found = find(BadRange { from: at, next_good: self.end_offset });
            self.theirs = TheirBatches::of(found.unwrap_or_default());
            self.compared_end = self.theirs.end().unwrap_or(self.end_offset);
        }
        let ours = Batch::decode(&Bytes::copy_from_slice(bytes)).ok();
        let reason = match ours.and_then(|ours| self.theirs.compare(&ours)) {
            Some((_, true)) => return Ok(true),
            Some((_, false)) => "they have other records",
            None if self.segment.bad().containing(at).is_none() => return Ok(true),
            None if self.theirs.covers(at) => "they have none of the records of the damaged batch",
            None => return Ok(false),
        };
        Err(RepairError::Diverged { at, reason })
    }

    /// Writes the batches of other replicas instead of the damaged `bytes`, which had the offsets
    /// of `range`.
    fn fill(
        &mut self,
        range: BadRange,
        bytes: Range<u64>,
        find: FindRecords<'_>,
    ) -> Result<(), RepairError> {
        let segment = self.segment;
        let failed = |error| CompactionError::io("copy", &segment.log_path(), error);
        // The damage is recorded by now. So the check for a later order either finds it, or waits
        // for this copy.
        self.erased = self.reader.shared.erased.load_full();
        // The damaged bytes from the offset `at` on.
        let mut at = range.from;
        let mut unreplaced = bytes.clone();
        loop {
            let wanted = BadRange { from: at.max(self.reader.local_start()), ..range };
            let found = (wanted.from < wanted.next_good).then(|| find(wanted)).flatten();
            // The other replica does not verify fresh batches, except the first one that it is
            // asked for.
            let batches = BatchReader::new(found.unwrap_or_default()).map_while(Result::ok);
            let batches = batches.take_while(|batch| {
                batch.header.base_offset < range.next_good && batch.verify_checksum().is_ok()
            });
            let before = at;
            for batch in batches {
                self.check_fits(&batch, BadRange { from: at, ..range })?;
                if batch.header.base_offset > at {
                    // The size of the missing batches is unknown, and so are all later positions.
                    unreplaced.start = unreplaced.end;
                }
                let mut thinned = self.thin(&batch.header, batch.bytes(), unreplaced.start)?;
                if planted(Defect::RepairWithoutThinning) {
                    thinned = None;
                }
                let thinned = thinned.as_ref().unwrap_or(&batch);
                // This log may have thinned the batch before it was damaged.
                let Some(stored) =
                    self.first_same([&batch, thinned], &unreplaced).map_err(failed)?
                else {
                    let reason = "this log had other batches there, or is compacted differently";
                    return Err(RepairError::Diverged { at, reason });
                };
                self.leave_out(at, batch.header.base_offset).map_err(failed)?;
                self.push(&thinned.header, thinned.bytes()).map_err(failed)?;
                unreplaced.start += stored.bytes().len() as u64;
                self.differences.restored +=
                    u64::from(batch.header.last_offset_delta.unsigned_abs()) + 1;
                at = batch.header.next_offset();
            }
            if at == before {
                break;
            }
        }
        if at == range.from {
            return Ok(self.keep_damaged(range, bytes).map_err(failed)?);
        }
        Ok(self.leave_out(at, range.next_good).map_err(failed)?)
    }

    /// The first form of a batch that this log had at the start of the damaged `bytes`.
    fn first_same<'b>(
        &mut self,
        forms: [&'b Batch; 2],
        bytes: &Range<u64>,
    ) -> io::Result<Option<&'b Batch>> {
        for batch in forms {
            if self.is_same(batch, bytes)? {
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }

    /// Whether this log had `batch` at the start of the damaged `bytes`.
    fn is_same(&mut self, batch: &Batch, bytes: &Range<u64>) -> io::Result<bool> {
        Ok(match self.listed.compare(&batch.header)? {
            ChecksumMatch::Listed => true,
            ChecksumMatch::Contradicted => false,
            ChecksumMatch::Unlisted => {
                !self.may_be_compacted(&batch.header) || self.was_stored(batch, bytes)?
            }
        })
    }

    /// Whether compaction may have changed this batch in the other log or in this log.
    fn may_be_compacted(&self, theirs: &BatchHeader) -> bool {
        let reader = self.reader;
        let pass_end = Offset::new(reader.shared.compaction.end_after_pass.load(Ordering::Acquire));
        let compacted_end = pass_end.max(reader.cleaned_end()).max(reader.removed_tombstones_end());
        // A pass removes aborted transactions above its end, too, also from the aborted index.
        let may_be_aborted = self.is_compacted && theirs.attributes.is_transactional();
        theirs.base_offset < compacted_end || may_be_aborted || !is_as_written(theirs)
    }

    /// Whether the damaged `bytes` began with `batch`: they still have either its checksum, or the
    /// content that the checksum covers. An equal size proves nothing, because a delete horizon
    /// makes the remaining records longer.
    fn was_stored(&self, batch: &Batch, bytes: &Range<u64>) -> io::Result<bool> {
        let theirs = batch.bytes();
        if bytes.start + theirs.len() as u64 > bytes.end {
            return Ok(false);
        }
        let mut ours = vec![0; theirs.len()];
        self.file.read_at(bytes.start, &mut ours)?;
        Ok(ours[CHECKSUM_FIELD] == theirs[CHECKSUM_FIELD] || checksum(&ours) == batch.header.crc)
    }

    fn check_fits(&self, batch: &Batch, range: BadRange) -> Result<(), RepairError> {
        let header = &batch.header;
        let at = header.base_offset.max(self.reader.local_start());
        let reason = if self.reader.epoch_at(at) != Some(header.leader_epoch) {
            "they have another leader epoch"
        } else if header.base_offset < range.from || header.next_offset() > range.next_good {
            "they begin or end at other offsets"
        } else if self.output.bytes() > u64::from(LogOptions::SEGMENT_BYTES_MAX) {
            "the segment would become too large"
        } else {
            return Ok(());
        };
        Err(RepairError::Diverged { at, reason })
    }

    /// Leaves the offsets from `from` to `next_good` damaged. Zeros mark the place, so that the
    /// search for the next good batch, which begins after the first damaged byte, finds the batch
    /// that follows.
    fn leave_out(&mut self, from: Offset, next_good: Offset) -> io::Result<()> {
        if from == next_good {
            return Ok(());
        }
        self.note_missing(BadRange { from, next_good })?;
        self.output.push_damaged(&[0; HEADER_BYTES])
    }

    /// Keeps the entries of the checksum list for a range that stays damaged, so that foreign bytes
    /// in it never count.
    fn note_missing(&mut self, range: BadRange) -> io::Result<()> {
        match self.missing.last_mut() {
            Some(last) if last.next_good == range.from => last.next_good = range.next_good,
            _ => self.missing.push(range),
        }
        let mut at = range.from;
        while at < range.next_good
            && let Some(listed) = self.listed.entry_at(at)?
        {
            self.output.checksums.add(listed);
            at = listed.next_offset();
        }
        Ok(())
    }

    /// Copies bytes that no replica can replace: an operator may still recover records from them.
    fn keep_damaged(&mut self, range: BadRange, bytes: Range<u64>) -> io::Result<()> {
        if range.from == range.next_good {
            return Ok(());
        }
        self.note_missing(range)?;
        // Fail on an I/O error, unless the records are deleted: the error may pass, and then these
        // bytes are the only copy.
        let is_deleted = range.next_good <= self.reader.local_start();
        let file = if is_deleted { self.segment.file_to_read()? } else { self.segment.file()? };
        let mut position = bytes.start;
        let mut buffer = Vec::new();
        while position < bytes.end {
            let length = (bytes.end - position).min(PIECE_BYTES);
            buffer.clear();
            buffer.resize(usize::try_from(length).map_err(io::Error::other)?, 0);
            file.read_at(position, &mut buffer)?;
            self.output.push_damaged(&buffer)?;
            position += length;
        }
        Ok(())
    }
}
