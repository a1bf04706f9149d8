//! Copies one partition into a backup: the batches that the former run lacks, or the whole log.
//!
//! [`Run::copy`] keeps the former files that still match the log, adds those of unfinished runs,
//! and fetches the rest.
//!
//! ```text
//!     cluster:           40 41 42 43 44 45 46 47 48 | 49 50
//!                        ^ log start                  ^ high watermark
//!     former run:  30 .. 39 | 40 41 42 43 |
//!                  removed    kept          44 to 48 are copied
//! ```
//!
//! With `--without-remote`, the local start of a tiered partition takes the place of its log start.
//!
//! The complete files of unfinished runs count, too, if they continue the kept files and the log
//! still has their records.
//!
//! Compaction removes a record because of a later record. So a copy that meets compacted batches
//! continues up to the high watermark of that moment: otherwise it could lack a key altogether, or
//! the marker that commits its later record. It keeps nothing of a former run, because a tombstone
//! for those records may have expired since.
//!
//! An erasure changes records that a former run has copied. So a copy keeps nothing of a run that
//! began before the partition's last erasure had ended.
//!
//! A range that `--skip-damaged` leaves out may have held markers. So after a restore,
//! `read_committed` reports the earlier records of the transactions that are open there as damaged.

use std::fmt;
use std::ops::Range;

use bytes::Bytes;
use thalweg_client::admin::{BatchPosition, StoredBatches};
use thalweg_client::{Admin, AdminError, DescribedPartition, LeaderEpoch, Offset, OffsetQuery};
use thalweg_command::runtime::Runtime;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_protocol::TopicPartition;
use thalweg_protocol::batch::{Attributes, BatchHeader, BatchReader, cut_below, offsets_only};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_verdicts::Verdict;
use tokio::task::JoinHandle;

use super::batches::{advance, contradicts, lost_ranges};
use super::cut::MarkerScan;
use super::folder::BackupFolder;
use super::journal::{CopiedFile, Journal};
use super::manifest::{BackedUpPartition, BackedUpSegment, BackedUpTopic};
use super::medium::FileError;
use super::merge::{first_to_merge, merge};
use super::progress::BackupProgress;
use super::segment::{SegmentWriter, check_size, ends_with, headers, last_headers, read_segment};
use super::trim::{trim_batches, trim_file};
use super::verdict::{self, LogFacts, PartitionName, ReuseFacts};

/// The size of one fetch.
const FETCH_BYTES: u32 = 2 << 20;

/// Roughly how much of a copy's end is compared with the log. The last batch is not enough, because
/// a replay can write the same batch into another history.
const COMPARED_BYTES: u32 = 1 << 20;

/// The most offsets that are compared in the store. A quiet partition has an object for each
/// record, and so thousands of objects in [`COMPARED_BYTES`].
const COMPARED_REMOTE_OFFSETS: i64 = 16;

/// How often a copy may begin, if the log changes under it.
const ATTEMPTS_MAX: usize = 5;

/// A *run* is one execution of `backup create`. The *former* run is the last complete run, whose
/// manifest this run replaces.
pub(super) struct Run<'a> {
    pub(super) number: u32,
    pub(super) admin: Admin,
    pub(super) runtime: &'a Runtime,
    pub(super) folder: &'a BackupFolder,
    pub(super) journal: &'a Journal<'a>,
    pub(super) progress: &'a BackupProgress,
    /// The accepted codes, and the options that accept several.
    pub(super) given_options: &'a [&'a str],
    /// Whether the files must have no record below their log start.
    pub(super) drops_deleted: bool,
}

/// A partition to copy.
pub(super) struct PartitionToCopy<'a> {
    pub(super) topic: &'a BackedUpTopic,
    pub(super) described: &'a DescribedPartition,
    /// The size of the records that the backup will have, roughly.
    pub(super) bytes: u64,
    /// Whether the records that are only in the store are left out.
    pub(super) is_without_remote: bool,
    /// The number of the last erasure that had ended before the copy, or 0.
    pub(super) erasure: u64,
    /// The result of the former run.
    pub(super) former: Option<&'a BackedUpPartition>,
}

/// Why a copy has to begin again.
enum Restart {
    /// Its next record was deleted, or its last record was truncated.
    LogChanged,
    /// The records after those of the former run were compacted.
    Compacted,
}

/// The result of comparing the end of a file with the log.
enum Comparison {
    /// No batch contradicts the log.
    Consistent,
    Replaced,
    /// The log cannot be read at present, for this reason.
    Unreadable(String),
}

type Fetch = JoinHandle<Result<StoredBatches, AdminError>>;

impl PartitionToCopy<'_> {
    /// The number of bytes to copy, roughly.
    pub(super) fn estimate(&self) -> u64 {
        let kept = self.former.filter(|_| !self.topic.config().cleanup_policy.compacts());
        let kept = kept.filter(|former| former.erasure == self.erasure);
        let segments = kept.into_iter().flat_map(|it| &it.segments);
        let segments =
            segments.filter(|segment| segment.end_offset > self.described.log_start.get());
        segments.fold(self.bytes, |left, segment| left.saturating_sub(segment.bytes))
    }

    pub(super) fn reads_store(&self) -> bool {
        self.topic.is_tiered() && !self.is_without_remote
    }

    pub(super) const fn topic_partition(&self) -> TopicPartition {
        TopicPartition::new(self.topic.id, self.described.partition)
    }

    pub(super) fn name(&self) -> PartitionName<'_> {
        PartitionName::new(self.topic, self.described.partition)
    }

    const fn position(&self, offset: i64, last_epoch: LeaderEpoch) -> BatchPosition {
        let topic = self.topic.id;
        let partition = self.described.partition;
        BatchPosition { topic, partition, offset: Offset::new(offset), last_epoch }
    }
}

impl fmt::Display for PartitionToCopy<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.topic.name, self.described.partition)
    }
}

impl Run<'_> {
    /// Returns the partition's entry for the manifest, once its files are synced. `bounds` are the
    /// log start and the high watermark, if they were just requested.
    pub(super) fn copy(
        &self,
        source: &PartitionToCopy<'_>,
        mut bounds: Option<Range<i64>>,
        scan: &mut MarkerScan,
    ) -> Result<BackedUpPartition, Failure> {
        let mut is_compacted = source.topic.config().cleanup_policy.compacts();
        for _ in 0..ATTEMPTS_MAX {
            // The local start is requested only now, and an earlier end might lie below it.
            let known = bounds.take().filter(|_| !source.is_without_remote);
            let (log_start, end) = known.map(|log| (log.start, log.end)).unzip();
            let log_start =
                log_start.map_or_else(|| self.find(source, OffsetQuery::Earliest), Ok)?;
            let start = self.first_to_copy(source, log_start)?;
            let end = end.map_or_else(|| self.find(source, OffsetQuery::Latest), Ok)?;
            let leader_epoch = source.described.leader_epoch.get();
            let mut reuse = ReuseFacts::default();
            let log = LogFacts {
                name: source.name(),
                former: source.former,
                wanted: start..end,
                is_without_remote: source.is_without_remote,
                is_replaced: self.is_former_replaced(source, start..end, &mut reuse)?,
            };
            self.enforce(&log.verdict())?;
            let kept = log.kept().filter(|kept| !is_compacted && kept.erasure == source.erasure);
            let kept = kept.map(|kept| self.merged(source, kept, &mut reuse)).transpose()?;
            let mut copy =
                kept.flatten().unwrap_or_else(|| BackedUpPartition::empty(start, leader_epoch));
            reuse.lost_ranges = self.read_lost_ranges(source, &copy)?;
            if !is_compacted {
                self.resume(source, &mut copy, end, &mut reuse)?;
            }
            if !self.trim(source, &mut copy)? {
                reuse = ReuseFacts { has_damaged_file: true, ..ReuseFacts::default() };
                copy = BackedUpPartition::empty(start, leader_epoch);
            }
            copy.remote_start = source.is_without_remote.then_some(log_start);
            copy.erasure = source.erasure;
            self.enforce(&reuse.verdict(source.name()))?;
            copy.leader_epoch = copy.leader_epoch.max(leader_epoch).max(copy.last_epoch);
            scan.clear();
            match self.extend(source, copy, end, Started::now(), scan)? {
                Ok(mut copy) => {
                    if planted(Defect::CountErasuresAfterCopy) {
                        let topics = [source.topic.id];
                        let now = self.runtime.block_on(self.admin.erasures(&topics))?;
                        copy.erasure = now.first().map_or(0, |it| it.ended_with_records);
                    }
                    return Ok(copy);
                }
                Err(Restart::Compacted) => is_compacted = true,
                Err(Restart::LogChanged) => {}
            }
        }
        Err(Failure::failed(format!(
            "{source}: records were deleted before they could be copied, {ATTEMPTS_MAX} times; raise the topic's retention"
        )))
    }

    /// Continues a `copy` of this run up to `end`, or else up to the high watermark. Begins again
    /// if the log no longer continues that copy, which has begun after `started`.
    pub(super) fn continue_copy(
        &self,
        source: &PartitionToCopy<'_>,
        copy: BackedUpPartition,
        end: Option<i64>,
        started: Started,
        scan: &mut MarkerScan,
    ) -> Result<BackedUpPartition, Failure> {
        let end = end.map_or_else(|| self.find(source, OffsetQuery::Latest), Ok)?;
        self.extend(source, copy, end, started, scan)?.or_else(|_| self.copy(source, None, scan))
    }

    /// Ends the run if the verdict refuses, and otherwise prints its warnings.
    pub(super) fn enforce(&self, verdict: &Verdict) -> Result<(), Failure> {
        self.progress.enforce(verdict, self.given_options)
    }

    fn find(&self, source: &PartitionToCopy<'_>, query: OffsetQuery) -> Result<i64, Failure> {
        let topic = source.topic.name.as_str();
        let partition = source.described.partition;
        Ok(self.runtime.block_on(self.admin.list_offset(topic, partition, query))?.offset.get())
    }

    fn first_to_copy(&self, source: &PartitionToCopy<'_>, log_start: i64) -> Result<i64, Failure> {
        if !source.is_without_remote {
            return Ok(log_start);
        }
        Ok(self.local_start(source)?.max(log_start))
    }

    fn local_start(&self, source: &PartitionToCopy<'_>) -> Result<i64, Failure> {
        let topic = source.topic.name.as_str();
        let partition = source.described.partition;
        Ok(self.runtime.block_on(self.admin.local_start(topic, partition))?.get())
    }

    fn read_lost_ranges(
        &self,
        source: &PartitionToCopy<'_>,
        kept: &BackedUpPartition,
    ) -> Result<Vec<Range<i64>>, Failure> {
        let mut ranges = Vec::new();
        for segment in kept.segments.iter().filter(|segment| segment.is_gap()) {
            usable(read_segment(self.folder, source.topic_partition(), segment, &mut |batches| {
                ranges.extend(lost_ranges(kept.log_start, batches));
                Ok(())
            }))?;
        }
        Ok(ranges)
    }

    /// Whether the log has other records in place of the former run's last records. Only records
    /// at the `wanted` offsets are compared.
    fn is_former_replaced(
        &self,
        source: &PartitionToCopy<'_>,
        wanted: Range<i64>,
        reuse: &mut ReuseFacts,
    ) -> Result<bool, Failure> {
        let former = source.former.filter(|former| wanted.contains(&(former.log_end - 1)));
        let Some(former) = former else { return Ok(false) };
        Ok(self.has_diverged(source, former.last_epoch, former.log_end, wanted.end)?
            || self.is_replaced(source, &former.segments, wanted.start, reuse)?)
    }

    /// Merges the last files of `kept`, if they are small. `None` if a file is missing, or is found
    /// to be damaged.
    fn merged(
        &self,
        source: &PartitionToCopy<'_>,
        mut kept: BackedUpPartition,
        reuse: &mut ReuseFacts,
    ) -> Result<Option<BackedUpPartition>, Failure> {
        let small = first_to_merge(&kept).map(|first| kept.segments.split_off(first));
        let topic_partition = source.topic_partition();
        let sized = kept
            .segments
            .iter()
            .try_for_each(|segment| check_size(self.folder, topic_partition, segment));
        let read = |segment| read_segment(self.folder, topic_partition, segment, &mut |_| Ok(()));
        if !is_usable(sized.and_then(|()| small.iter().flatten().try_for_each(read)))? {
            reuse.has_damaged_file = true;
            return Ok(None);
        }
        if let Some(small) = small {
            kept.segments.push(merge(self.folder, self.number, topic_partition, &small)?);
        }
        Ok(Some(kept))
    }

    /// Takes the deleted records out of the first file, if the run must. False if that file is
    /// damaged.
    fn trim(
        &self,
        source: &PartitionToCopy<'_>,
        copy: &mut BackedUpPartition,
    ) -> Result<bool, Failure> {
        let log_start = copy.log_start;
        let first = copy.segments.first_mut();
        let Some(first) = first.filter(|it| self.drops_deleted && it.base_offset < log_start)
        else {
            return Ok(true);
        };
        let trimmed =
            trim_file(self.folder, self.number, source.topic_partition(), *first, log_start);
        Ok(usable(trimmed)?.map(|trimmed| *first = trimmed).is_some())
    }

    /// Adds the files of unfinished runs that continue `copy` in a log that ends at `end`.
    fn resume(
        &self,
        source: &PartitionToCopy<'_>,
        copy: &mut BackedUpPartition,
        end: i64,
        reuse: &mut ReuseFacts,
    ) -> Result<(), Failure> {
        while let Some(CopiedFile { segment, last_epoch, erasure, .. }) =
            self.journal.find(source.topic_partition(), copy.log_end)
        {
            let continues = copy.segments.is_empty() || segment.base_offset == copy.log_end;
            if !continues
                || erasure != source.erasure
                || end < segment.end_offset
                || self.has_diverged(source, last_epoch, segment.end_offset, end)?
                || self.is_replaced(source, &[segment], copy.log_start, reuse)?
                || !is_usable(read_segment(
                    self.folder,
                    source.topic_partition(),
                    &segment,
                    &mut |_| Ok(()),
                ))?
            {
                break;
            }
            copy.segments.push(segment);
            copy.log_end = segment.end_offset;
            copy.last_epoch = last_epoch;
            self.progress.skip(segment.bytes);
        }
        Ok(())
    }

    /// Whether a copied batch, which has this epoch and ends at `end`, may have been truncated in
    /// the log.
    pub(super) fn has_diverged(
        &self,
        source: &PartitionToCopy<'_>,
        epoch: i32,
        end: i64,
        log_end: i64,
    ) -> Result<bool, Failure> {
        let epoch = LeaderEpoch::new(epoch);
        if epoch == LeaderEpoch::UNCHECKED {
            return Ok(false);
        }
        if source.topic.is_tiered() {
            // The leader knows no epochs below its local start, but the batches in the store have
            // them.
            return self.lacks_epoch(source, epoch, end - 1..log_end);
        }
        let topic = source.topic.name.as_str();
        let partition = source.described.partition;
        let found = self.runtime.block_on(self.admin.epoch_end(topic, partition, epoch))?;
        Ok(found.is_none_or(|found| found.epoch != epoch || found.end.get() < end))
    }

    /// Whether the log from `start` on has other records in place of the last batches of `files`.
    /// Epochs do not show that after a start from an older copy of the data folder, which uses its
    /// epochs again.
    fn is_replaced(
        &self,
        source: &PartitionToCopy<'_>,
        files: &[BackedUpSegment],
        mut start: i64,
        reuse: &mut ReuseFacts,
    ) -> Result<bool, Failure> {
        let last = files.iter().rfind(|file| !file.is_gap());
        if let Some(last) = last.filter(|_| source.topic.is_tiered()) {
            let remote_start = last.end_offset - COMPARED_REMOTE_OFFSETS;
            start = start.max(remote_start.min(self.local_start(source)?));
        }
        let mut bytes_left = u64::from(COMPARED_BYTES);
        for file in files.iter().rev().filter(|file| !file.is_gap() && file.end_offset > start) {
            let offsets = file.end_offset.abs_diff(file.base_offset);
            let compared = offsets.saturating_mul(bytes_left).div_ceil(file.bytes.max(1));
            let from = file.end_offset.saturating_sub_unsigned(compared.min(offsets)).max(start);
            match self.compare_file(source, file, from)? {
                Comparison::Replaced => return Ok(true),
                Comparison::Consistent if bytes_left > file.bytes => bytes_left -= file.bytes,
                Comparison::Consistent => break,
                Comparison::Unreadable(cause) => {
                    reuse.comparison_failure = Some(cause);
                    break;
                }
            }
        }
        Ok(false)
    }

    /// Compares a file from this offset on, or further back if the log has no records there.
    fn compare_file(
        &self,
        source: &PartitionToCopy<'_>,
        file: &BackedUpSegment,
        from: i64,
    ) -> Result<Comparison, Failure> {
        let topic_partition = source.topic_partition();
        let mut tail = match self.log_headers(source, file, from) {
            // A batch that waits for its repair or for the store must not keep newer records out of
            // the backup. The copy of a compacted topic needs that batch anyway.
            Err(failure)
                if (source.described.replicas.len() > 1 || source.topic.is_tiered())
                    && !source.topic.config().cleanup_policy.compacts() =>
            {
                return Ok(Comparison::Unreadable(failure.into_text()));
            }
            read => read?,
        };
        if tail.iter().any(|header| header.record_count > 0)
            && usable(ends_with(self.folder, topic_partition, file, &tail))? == Some(true)
        {
            return Ok(Comparison::Consistent);
        }
        tail.retain(|header| header.record_count > 0);
        let in_file =
            usable(last_headers(self.folder, topic_partition, file, from))?.unwrap_or_default();
        let mut has_compared = false;
        for copied in in_file.iter().rev() {
            let offset = copied.last_offset();
            let current = if offset.get() >= from {
                let index = tail.partition_point(|header| header.last_offset() < offset);
                tail.get(index).copied().filter(|header| header.base_offset <= offset)
            } else if has_compared {
                break;
            } else {
                self.header_at(source, offset.get())?
            };
            if current.is_some_and(|current| contradicts(copied, &current)) {
                return Ok(Comparison::Replaced);
            }
            has_compared |= current.is_some();
        }
        Ok(Comparison::Consistent)
    }

    /// The headers of the log's intact batches from `offset` up to the end of a file.
    fn log_headers(
        &self,
        source: &PartitionToCopy<'_>,
        file: &BackedUpSegment,
        mut offset: i64,
    ) -> Result<Vec<BatchHeader>, Failure> {
        let bytes_max = u32::try_from(file.bytes).unwrap_or(u32::MAX).min(COMPARED_BYTES);
        let mut found = Vec::new();
        while offset < file.end_offset {
            let from = source.position(offset, LeaderEpoch::UNCHECKED);
            let read = self.admin.read_batches(source.topic.name.as_str(), from, bytes_max);
            let next = match self.runtime.block_on(read)? {
                StoredBatches::Read(batches) => {
                    found.extend(headers(&batches));
                    found.last().map_or(offset, |last: &BatchHeader| last.next_offset().get())
                }
                StoredBatches::Damaged { next } => next.get(),
                StoredBatches::Gone => self.find(source, OffsetQuery::Earliest)?,
            };
            if next <= offset {
                break;
            }
            offset = next;
        }
        found.retain(|header| header.base_offset.get() < file.end_offset);
        Ok(found)
    }

    /// The header of the log's batch with this offset, unless it is deleted, damaged or empty.
    fn header_at(
        &self,
        source: &PartitionToCopy<'_>,
        offset: i64,
    ) -> Result<Option<BatchHeader>, Failure> {
        let from = source.position(offset, LeaderEpoch::UNCHECKED);
        let read = self.admin.read_batches(source.topic.name.as_str(), from, 1);
        let StoredBatches::Read(batches) = self.runtime.block_on(read)? else { return Ok(None) };
        let header = BatchHeader::decode(&batches).ok();
        Ok(header.filter(|header| header.record_count > 0 && header.base_offset.get() <= offset))
    }

    /// Whether the first intact batch among `offsets` is missing, or has another epoch. One leader
    /// writes all records of an epoch, so a later batch of the same epoch vouches for a damaged
    /// batch.
    fn lacks_epoch(
        &self,
        source: &PartitionToCopy<'_>,
        epoch: LeaderEpoch,
        mut offsets: Range<i64>,
    ) -> Result<bool, Failure> {
        while !offsets.is_empty() {
            let from = source.position(offsets.start, LeaderEpoch::UNCHECKED);
            let read = self.admin.read_batches(source.topic.name.as_str(), from, 1);
            match self.runtime.block_on(read)? {
                StoredBatches::Read(batches) => {
                    let first = BatchReader::new(batches).next().and_then(Result::ok);
                    return Ok(first.is_none_or(|batch| batch.header.leader_epoch != epoch));
                }
                // The copy notices the deletion, and begins again.
                StoredBatches::Gone => return Ok(false),
                StoredBatches::Damaged { next } => offsets.start = next.get(),
            }
        }
        Ok(true)
    }

    /// Adds batches to `copy` until it reaches `end`.
    fn extend(
        &self,
        source: &PartitionToCopy<'_>,
        mut copy: BackedUpPartition,
        mut end: i64,
        started: Started,
        scan: &mut MarkerScan,
    ) -> Result<Result<BackedUpPartition, Restart>, Failure> {
        let topic_partition = source.topic_partition();
        let compacts = source.topic.config().cleanup_policy.compacts();
        let has_earlier_files = !compacts && !copy.segments.is_empty();
        // The next run copies compacted and lost records again: tombstones may have expired, and
        // damage may be repaired.
        let mut is_resumable = !compacts;
        let mut open: Option<SegmentWriter<'_>> = None;
        let mut next = None;
        while copy.log_end < end {
            let fetch = next.take().unwrap_or_else(|| self.fetch(source, &copy));
            let Some(batches) = self.receive(source, &copy, fetch)? else {
                return Ok(Err(Restart::LogChanged));
            };
            let is_lost = BatchHeader::decode(&batches).is_ok_and(|it| it.attributes.is_lost());
            if let Some(full) = open.take_if(|writer| is_lost || !writer.has_space_for(&batches)) {
                self.close(topic_partition, full, &mut copy, is_resumable)?;
            }
            let added = advance(&mut copy, &batches);
            let added = added.map_err(|reason| Failure::failed(format!("{source}: {reason}")))?;
            scan.add(&batches);
            if added.is_compacted {
                if has_earlier_files {
                    return Ok(Err(Restart::Compacted));
                }
                scan.is_compacted = true;
                end = end.max(self.find(source, OffsetQuery::Latest)?);
            }
            if copy.log_end < end {
                // The broker reads the next batches while these are written.
                next = Some(self.fetch(source, &copy));
            }
            is_resumable &= !added.is_compacted && !added.has_lost_range;
            let create = || {
                SegmentWriter::create(self.folder, self.number, topic_partition, added.base_offset)
            };
            let mut writer = open.take().map_or_else(create, Ok)?;
            if self.drops_deleted && added.base_offset < copy.log_start {
                writer.append(&trim_batches(&batches, copy.log_start)?, copy.log_end)?;
            } else {
                writer.append(&batches, copy.log_end)?;
            }
            if is_lost {
                self.close(topic_partition, writer, &mut copy, false)?;
            } else {
                open = Some(writer);
            }
            self.progress.advance(batches.len())?;
        }
        if let Some(last) = open {
            self.close(topic_partition, last, &mut copy, is_resumable)?;
        }
        if scan.is_compacted {
            let elapsed_ms = i64::try_from(started.elapsed().as_millis()).unwrap_or(i64::MAX);
            let retention_ms = source.topic.config().delete_retention_ms;
            self.enforce(&verdict::of_compacted_copy(source.name(), elapsed_ms, retention_ms))?;
        }
        Ok(Ok(copy))
    }

    /// Adds the file with which `copy` ends.
    fn close(
        &self,
        topic_partition: TopicPartition,
        writer: SegmentWriter<'_>,
        copy: &mut BackedUpPartition,
        is_resumable: bool,
    ) -> Result<(), Failure> {
        let segment = writer.close()?;
        copy.segments.push(segment);
        if is_resumable { self.journal.add(topic_partition, segment, copy) } else { Ok(()) }
    }

    /// Starts to fetch the batches after `copy`.
    fn fetch(&self, source: &PartitionToCopy<'_>, copy: &BackedUpPartition) -> Fetch {
        let admin = self.admin.clone();
        let topic = source.topic.name.clone();
        let from = source.position(copy.log_end, LeaderEpoch::new(copy.last_epoch));
        self.runtime
            .handle()
            .spawn(async move { admin.read_batches(topic.as_str(), from, FETCH_BYTES).await })
    }

    /// Waits for the batches after `copy`; `None` if the log no longer continues there.
    fn receive(
        &self,
        source: &PartitionToCopy<'_>,
        copy: &BackedUpPartition,
        fetch: Fetch,
    ) -> Result<Option<Bytes>, Failure> {
        let fetched =
            self.runtime.block_on(fetch).map_err(|error| Failure::failed(error.to_string()))?;
        let from = Offset::new(copy.log_end);
        let next = match fetched? {
            StoredBatches::Read(batches) => {
                // The cluster may have lost records since the former run copied them.
                if let Some(former) = source.former.filter(|it| it.erasure != source.erasure) {
                    let lost = lost_ranges(from.get(), &batches);
                    self.enforce(&verdict::of_last_copies(source.name(), former, &lost))?;
                }
                return Ok(Some(cut_below(from, batches)));
            }
            StoredBatches::Gone => return Ok(None),
            StoredBatches::Damaged { next } => next,
        };
        self.enforce(&verdict::of_damage(source.name(), source.former, from.get()..next.get()))?;
        let delta = i32::try_from(next.plus(-1).since(from)).unwrap_or(i32::MAX);
        let lost = Attributes::default().with_lost();
        let (_, batch) = offsets_only(from, delta, LeaderEpoch::UNCHECKED, lost);
        Ok(Some(Bytes::copy_from_slice(&batch)))
    }
}

/// `None` if the file is missing or damaged. Any other error ends the run, so that an outage of the
/// store does not cause a new copy of everything.
fn usable<T>(read: Result<T, FileError>) -> Result<Option<T>, Failure> {
    read.map(Some).or_else(|error| error.damage().map(|_| None))
}

fn is_usable(checked: Result<(), FileError>) -> Result<bool, Failure> {
    Ok(usable(checked)?.is_some())
}
