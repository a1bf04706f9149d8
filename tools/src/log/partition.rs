//! Checks the folder of one partition: the order of its batches across segments, and the indexes
//! that point to them.
//!
//! Offsets in Thalweg's logs have no gaps. Kafka's logs may have gaps where compaction has removed
//! records.
//!
//! A *native* folder was written by Thalweg. A finding is *damage*, or only a *note* if the next
//! start of a broker repairs or ignores it.
//!
//! Each segment is read once, and its offset index and time index advance in step with its batches.
//! Bytes that form no batch are reported only at the next valid batch or at the end of the segment,
//! which tells which offsets they held.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use thalweg_protocol::batch::{BatchHeader, Scratch};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_storage::{
    AbortedFile, ChecksumFormat, EpochTable, FileKind, FileName, FileTag, ListedBatch,
};

use super::files;
use super::findings::{FileFinding, FileFindings, Sum};
use super::indexes::{self, OffsetEntry, TimeEntry};
use super::segment::{BadRange, PositionedBatch, SegmentItem, SegmentScanner};
use super::transactions::TransactionTracker;

/// Maximum number of bytes to which one batch may decompress.
const UNCOMPRESSED_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// The files of a partition, and the checkpoints that its log directory has for it.
#[derive(Debug)]
pub(super) struct PartitionFiles {
    /// Files by base offset and kind.
    pub(super) files: BTreeMap<(i64, FileKind), PathBuf>,
    /// The topic's name and the partition's number, if the folder has them.
    pub(super) name: Option<(String, i32)>,
    /// Whether Thalweg wrote the folder. Then offsets must have no gaps.
    pub(super) is_native: bool,
    /// The partition in the name of the folder, without which its checksum lists cannot be read.
    pub(super) identity: Option<TopicPartition>,
    /// Records below this offset were synced. `None` if the recovery point is unknown, or if the
    /// last stop was clean.
    pub(super) recovery_point: Option<Offset>,
    /// The offset that the segments must reach, if it is known.
    pub(super) end_min: Option<Offset>,
    /// Records below this offset were deleted. Their bytes may remain for a day.
    pub(super) log_start: Offset,
    /// Whether the folder records each deletion, so that a gap before its first segment is damage.
    pub(super) has_start_mark: bool,
    /// First offsets of leader epochs, if the file can be read.
    pub(super) epochs: Option<EpochTable>,
}

/// The state of a check across all segments.
struct Check<'a> {
    partition: &'a PartitionFiles,
    findings: &'a mut FileFindings,
    progress: &'a dyn Fn(u64),
    sum: Sum,
    /// The offset at which the next batch should begin; `None` before the first segment.
    expected: Option<Offset>,
    /// The highest leader epoch so far.
    epoch: LeaderEpoch,
    scratch: Scratch,
    transactions: TransactionTracker,
}

/// The state of the check in the current segment.
struct SegmentCheck<'a> {
    path: &'a Path,
    base: Offset,
    /// The next segment's base offset; `None` for the last segment.
    end: Option<Offset>,
    /// A damaged range whose last offset is not known yet.
    bad: Option<BadRange>,
    index: IndexCheck<OffsetEntry>,
    times: IndexCheck<TimeEntry>,
    timestamp_max: TimestampMs,
    /// The valid entries of the checksum list.
    listed: Vec<ListedBatch>,
}

/// The entries of an index whose batches have not been reached yet.
struct IndexCheck<E> {
    path: PathBuf,
    entries: std::vec::IntoIter<E>,
    next: Option<E>,
    wrong: u64,
    /// The number of bytes after the last entry.
    rest: usize,
    entry_bytes: usize,
}

impl<E> IndexCheck<E> {
    fn new(
        path: Option<&PathBuf>,
        entry_bytes: usize,
        read: impl Fn(&[u8]) -> (Vec<E>, usize),
    ) -> Self {
        let bytes = path.and_then(|path| files::read_small(path).ok()).unwrap_or_default();
        let (entries, rest) = read(&bytes);
        let mut entries = entries.into_iter();
        let next = entries.next();
        Self { path: path.cloned().unwrap_or_default(), entries, next, wrong: 0, rest, entry_bytes }
    }

    fn advance(&mut self) {
        self.next = self.entries.next();
    }

    /// Returns the number of wrong entries, including those that are left: they point to no batch.
    fn wrong_in_all(&mut self) -> u64 {
        self.wrong + u64::from(self.next.take().is_some()) + self.entries.by_ref().count() as u64
    }

    /// Describes the wrong entries and the surplus bytes of the index, if there are any. Kafka's
    /// index of an active segment has zeros after its entries; Thalweg's index ends with its last
    /// entry.
    fn problem(&mut self, is_native: bool) -> Option<String> {
        let half = self.rest % self.entry_bytes;
        let mut problems = Vec::new();
        match self.wrong_in_all() {
            0 => {}
            wrong => problems.push(format!("{wrong} entries point at no batch")),
        }
        match (is_native, self.rest) {
            (true, 1..) => {
                problems.push(format!("{} bytes behind the last entry are no entry", self.rest));
            }
            (false, _) if half > 0 => problems.push(format!("{half} bytes are half an entry")),
            _ => {}
        }
        (!problems.is_empty())
            .then(|| format!("{}; a broker rebuilds the index", problems.join(", ")))
    }
}

impl PartitionFiles {
    /// A single segment whose name does not tell its place in a log.
    pub(super) fn of_renamed(segment: &Path) -> Self {
        Self {
            files: BTreeMap::from([((0, FileKind::Log), segment.to_owned())]),
            name: None,
            is_native: false,
            identity: None,
            recovery_point: None,
            end_min: None,
            log_start: Offset::ZERO,
            has_start_mark: false,
            epochs: None,
        }
    }

    /// Checks the partition. Calls `progress` with the number of bytes read since the last call.
    pub(super) fn check(
        &self,
        folder: &Path,
        findings: &mut FileFindings,
        progress: &dyn Fn(u64),
    ) -> io::Result<()> {
        let mut check = Check {
            partition: self,
            findings,
            progress,
            sum: Sum {
                folder: folder.display().to_string(),
                topic: self.name.as_ref().map(|(topic, _)| topic.clone()),
                partition: self.name.as_ref().map(|(_, partition)| *partition),
                ..Sum::default()
            },
            expected: None,
            epoch: LeaderEpoch::UNCHECKED,
            scratch: Scratch::new(),
            transactions: TransactionTracker::default(),
        };
        let segments: Vec<(Offset, &PathBuf)> = self.segments().collect();
        if let Some((first, path)) = segments.first().filter(|(first, _)| *first > self.log_start) {
            let what =
                format!("the segments before it are missing: the log starts at {}", self.log_start);
            let mut gap =
                FileFinding::of_file(path, what).with_offsets(self.log_start.get(), first.get());
            if self.has_start_mark {
                check.findings.damages.push(gap);
            } else if self.end_min.is_some() {
                // `end_min` is known only if all segments of the folder are checked.
                gap.what.push_str(
                    ". Release 0.3.0 or earlier may have deleted them. If they were lost, and no other \
                     replica has them, restore the files before the next start, which gives them up",
                );
                check.findings.notes.push(gap);
            }
        }
        for (place, (base, path)) in segments.iter().enumerate() {
            let end = segments.get(place + 1).map(|(base, _)| *base);
            check.segment(*base, end, path)?;
        }
        check.expect_end(folder, segments.last().map(|(_, path)| path.as_path()));
        let mut sum = check.sum;
        let readable = |(first, end): (i64, i64)| (first.max(self.log_start.get()), end);
        sum.offsets = sum.offsets.map(readable).filter(|(first, end)| first < end);
        findings.partitions.push(sum);
        Ok(())
    }

    fn segments(&self) -> impl Iterator<Item = (Offset, &PathBuf)> {
        let logs = self.files.iter().filter(|((_, kind), _)| *kind == FileKind::Log);
        logs.map(|((base, _), path)| (Offset::new(*base), path))
    }

    /// The segment's checksum list: a separate file that identifies the batches that were written.
    fn listed(&self, base: Offset) -> Option<Vec<ListedBatch>> {
        let format = ChecksumFormat { segment: base, tag: FileTag::of(self.identity?, base) };
        let bytes = files::read_small(self.file(base, FileKind::Checksums)?).ok()?;
        Some(format.decode(&bytes).map(|(_, batch)| batch).collect())
    }

    fn file(&self, base: Offset, kind: FileKind) -> Option<&PathBuf> {
        self.files.get(&(base.get(), kind))
    }
}

impl Check<'_> {
    fn segment(&mut self, base: Offset, end: Option<Offset>, path: &Path) -> io::Result<()> {
        let mut segment = SegmentScanner::open(path)?;
        let files = |kind| self.partition.file(base, kind);
        let is_native = self.partition.is_native;
        let mut current = SegmentCheck {
            path,
            base,
            end,
            bad: None,
            index: IndexCheck::new(files(FileKind::OffsetIndex), 8, indexes::offsets),
            times: IndexCheck::new(files(FileKind::TimeIndex), 12, |bytes| {
                match indexes::times(bytes) {
                    // Kafka creates this file long before it writes the first entry.
                    (entries, rest) if !is_native && is_unused(&entries) => (Vec::new(), rest),
                    found => found,
                }
            }),
            timestamp_max: TimestampMs::NONE,
            listed: self.partition.listed(base).unwrap_or_default(),
        };
        self.sum.segments += 1;
        self.sum.bytes += segment.end();
        self.expect_base(&current);
        let mut reported = 0;
        while let Some(step) = segment.step()? {
            match step {
                SegmentItem::Batch(found)
                    if end.is_some_and(|end| found.batch.header.base_offset >= end) =>
                {
                    let what =
                        "lies past the next segment's first offset: a truncation left it behind";
                    let note = FileFinding::of_bytes(path, found.position, segment.end(), what);
                    self.findings.notes.push(note);
                    break;
                }
                SegmentItem::Batch(found) => self.batch(&mut current, &found),
                SegmentItem::Bad(range) => {
                    self.transactions.skip_damage();
                    current.bad = Some(range);
                }
            }
            (self.progress)(segment.position() - reported);
            reported = segment.position();
        }
        (self.progress)(segment.end() - reported);
        self.end_of_segment(current);
        self.compare_aborts(base);
        Ok(())
    }

    /// Checks that no synced records are missing after the `last` segment. Damage in that segment
    /// is reported already, and may hide its end.
    fn expect_end(&mut self, folder: &Path, last: Option<&Path>) {
        let end = self.expected.unwrap_or(Offset::ZERO).max(self.partition.log_start);
        let damages = &mut self.findings.damages;
        if let Some(synced) = self.partition.end_min.filter(|synced| *synced > end)
            && !damages.iter().any(|damage| Some(Path::new(&damage.file)) == last)
        {
            let what = "synced records are missing at the end of the log";
            damages.push(FileFinding::of_file(folder, what).with_offsets(end.get(), synced.get()));
        }
    }

    /// Checks that the segment begins where the previous one ended.
    fn expect_base(&mut self, current: &SegmentCheck<'_>) {
        if let Some(expected) = self.expected
            && (expected > current.base || (expected < current.base && self.partition.is_native))
        {
            let what = format!(
                "the segment begins at {}, the one before ends at {expected}",
                current.base
            );
            let gap = FileFinding::of_file(current.path, what)
                .with_offsets(expected.get(), current.base.get());
            self.findings.damages.push(gap);
        }
        self.expected = Some(current.base);
    }

    fn batch(&mut self, current: &mut SegmentCheck<'_>, found: &PositionedBatch) {
        let header = &found.batch.header;
        let bytes = u64::try_from(header.total_bytes()).unwrap_or(u64::MAX);
        let mut wrong = Vec::new();
        let expected = self.expected.unwrap_or(current.base);
        match current.bad.take() {
            // The missing offsets are those of the damaged range.
            Some(range) => self.report_damage(current, &range, Some(header.base_offset)),
            None if header.base_offset > expected && self.partition.is_native => {
                wrong.push(format!(
                    "offset {expected} was expected, {} is there",
                    header.base_offset
                ));
            }
            None => {}
        }
        if header.leader_epoch < self.epoch {
            wrong
                .push(format!("leader epoch {} follows epoch {}", header.leader_epoch, self.epoch));
        }
        match self
            .records(found)
            .and_then(|records| self.transactions.observe(&found.batch).map(|()| records))
        {
            Ok(records) => self.sum.records += records,
            Err(reason) => wrong.push(reason),
        }
        let place =
            current.listed.partition_point(|listed| listed.last_offset < header.base_offset);
        let listed =
            current.listed.get(place).filter(|listed| listed.base_offset <= header.base_offset);
        if wrong.is_empty() && listed.is_some_and(|listed| *listed != ListedBatch::of(header)) {
            let what =
                "the checksum list has another batch here: this batch is foreign or outdated";
            wrong.push(what.to_owned());
        }
        for what in wrong {
            let damage =
                FileFinding::of_bytes(current.path, found.position, found.position + bytes, what);
            let from = header.base_offset.get();
            let to = header.next_offset().get();
            self.findings.damages.push(damage.with_offsets(from, to));
        }
        self.compare_epoch(current, header);
        current.compare_indexes(found, self.partition.is_native);
        self.epoch = self.epoch.max(header.leader_epoch);
        self.expected = Some(header.next_offset());
        self.sum.batches += 1;
        let first = self.sum.offsets.map_or(header.base_offset.get(), |(first, _)| first);
        self.sum.offsets = Some((first, header.next_offset().get()));
    }

    /// Decodes every record.
    fn records(&mut self, found: &PositionedBatch) -> Result<u64, String> {
        let records = found
            .batch
            .records_within(UNCOMPRESSED_BYTES_MAX, &mut self.scratch)
            .map_err(|error| error.to_string())?;
        let mut count = 0;
        for record in &records {
            record.map_err(|error| error.to_string())?;
            count += 1;
        }
        Ok(count)
    }

    /// Compares the aborted index of the segment that has just ended. A broker rebuilds a missing
    /// index, and an index that covers more than its segment has, as after a crash.
    fn compare_aborts(&mut self, base: Offset) {
        let path = self.partition.file(base, FileKind::AbortedIndex);
        let index = path.and_then(|path| AbortedFile::decode(&files::read_small(path).ok()?).ok());
        let index = index.filter(|index| Some(index.end) <= self.expected);
        if let Some((wrong, path)) = self.transactions.end_segment(index.as_ref()).zip(path) {
            let what = format!("{wrong}; delete this file while the broker is stopped");
            self.findings.damages.push(FileFinding::of_file(path, what));
        }
    }

    fn compare_epoch(&mut self, current: &SegmentCheck<'_>, header: &BatchHeader) {
        let Some(epochs) = &self.partition.epochs else { return };
        // Epochs that end below the log start are removed from the file.
        let from = header.base_offset.max(self.partition.log_start);
        if from >= header.next_offset() {
            return;
        }
        let known = epochs.epoch_at(from);
        // Report a missing epoch only once.
        if known != Some(header.leader_epoch) && header.leader_epoch > self.epoch {
            let what = format!(
                "leader-epoch-checkpoint knows nothing of epoch {} at offset {}; a broker rebuilds it",
                header.leader_epoch, header.base_offset
            );
            self.findings.notes.push(FileFinding::of_file(current.path, what));
        }
    }

    /// Reports a damaged range, which ends before the batch with the offset `next`.
    fn report_damage(
        &mut self,
        current: &mut SegmentCheck<'_>,
        range: &BadRange,
        next: Option<Offset>,
    ) {
        let expected = self.expected.unwrap_or(current.base);
        let end = next.or(current.end);
        current.skip_entries_within(range, next);
        let finding =
            FileFinding::of_bytes(current.path, range.from, range.to, range.reason.clone());
        let is_last_tail = range.is_tail && current.end.is_none();
        let was_synced = self.partition.recovery_point.is_none_or(|point| expected < point);
        if is_last_tail && range.begins_with_zeros {
            self.findings
                .notes
                .push(FileFinding { what: "zeros behind the last batch".to_owned(), ..finding });
        } else if is_last_tail && !was_synced {
            let what = format!(
                "torn tail above the recovery point, which the next start cuts off: {}",
                range.reason
            );
            self.findings.notes.push(FileFinding { what, ..finding });
        } else {
            let from = expected.get();
            let to = end.unwrap_or(expected).get();
            self.findings.damages.push(finding.with_offsets(from, to));
        }
    }

    fn end_of_segment(&mut self, mut current: SegmentCheck<'_>) {
        if let Some(range) = current.bad.take() {
            self.report_damage(&mut current, &range, None);
            // The next segment starts at the expected offset, so the damage is limited to this one.
            self.expected = current.end.or(self.expected);
        }
        let is_last = current.end.is_none();
        let is_native = self.partition.is_native;
        let index = current.index.problem(is_native).map(|what| (&current.index.path, what));
        let times = current.times.problem(is_native).map(|what| (&current.times.path, what));
        for (path, what) in index.into_iter().chain(times) {
            let finding = FileFinding::of_file(path, what);
            // In the last segment this can be the result of a crash, which the next start of the
            // broker repairs.
            let target =
                if is_last { &mut self.findings.notes } else { &mut self.findings.damages };
            target.push(finding);
        }
    }
}

/// Whether a time index holds only zeros.
fn is_unused(entries: &[TimeEntry]) -> bool {
    matches!(entries, [TimeEntry { timestamp: 0, relative: 0 }])
}

impl SegmentCheck<'_> {
    /// Drops index entries that point into a damaged range, which is reported already. Entries
    /// before the range were compared.
    fn skip_entries_within(&mut self, range: &BadRange, next: Option<Offset>) {
        while self.index.next.is_some_and(|entry| u64::from(entry.position) < range.to) {
            self.index.advance();
        }
        let is_within = |entry: TimeEntry| {
            next.is_none_or(|next| self.base.plus(i64::from(entry.relative)) < next)
        };
        while self.times.next.is_some_and(is_within) {
            self.times.advance();
        }
    }

    /// Compares the index entries for this batch with it. Entries that point to an earlier position
    /// point to no batch.
    fn compare_indexes(&mut self, found: &PositionedBatch, is_native: bool) {
        let header = &found.batch.header;
        let offset = |relative: u32| self.base.plus(i64::from(relative));
        self.timestamp_max = self.timestamp_max.max(header.max_timestamp);
        while let Some(entry) =
            self.index.next.filter(|entry| u64::from(entry.position) <= found.position)
        {
            let is_here = u64::from(entry.position) == found.position;
            let last = offset(entry.relative);
            let is_same =
                if is_native { last == header.last_offset() } else { last >= header.base_offset };
            self.index.wrong += u64::from(!(is_here && is_same));
            self.index.advance();
        }
        while let Some(entry) =
            self.times.next.filter(|entry| offset(entry.relative) <= header.last_offset())
        {
            // Kafka's entries contain the offset of the record within the batch.
            let is_here = if is_native {
                offset(entry.relative) == header.last_offset()
            } else {
                offset(entry.relative) >= header.base_offset
            };
            let is_same = entry.timestamp == self.timestamp_max.get();
            self.times.wrong += u64::from(!(is_here && is_same));
            self.times.advance();
        }
    }
}

/// The files of a folder by base offset and kind, without files that are marked for deletion.
pub(super) fn named(files: &[PathBuf]) -> BTreeMap<(i64, FileKind), PathBuf> {
    let parsed = files.iter().filter_map(|path| {
        let name = FileName::parse(path.file_name()?.to_str()?)?;
        (!name.deleted).then(|| ((name.offset.get(), name.kind), path.clone()))
    });
    parsed.collect()
}
