//! Copies one partition into a backup: the batches that the former run lacks, or the whole log.
//!
//! ```text
//!     cluster:           40 41 42 43 44 45 46 47 48 | 49 50
//!                        ^ log start                  ^ high watermark
//!     former run:  30 .. 39 | 40 41 42 43 |
//!                  removed    kept          44 to 48 are copied
//! ```
//!
//! Compaction removes a record because of a later record. So a copy that meets compacted batches continues up to the high
//! watermark of that moment: otherwise it could lack a key altogether. It keeps nothing of a former run, because a tombstone
//! for those records may have expired since.

use std::fmt;

use bytes::Bytes;
use thalweg_broker::config::{TopicConfig, TopicOverrides};
use thalweg_client::{
    Admin, AdminError, BatchPosition, DescribedPartition, LeaderEpoch, Offset, OffsetQuery,
    StoredBatches,
};
use thalweg_protocol::TopicPartition;
use thalweg_protocol::batch::{Attributes, BatchReader, offsets_only};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::folder::Folder;
use super::manifest::{Partition, Segment, Topic};
use super::progress::Progress;
use super::segment::{SegmentWriter, check_batch};
use crate::clock::Started;
use crate::failure::Failure;

/// The size of one fetch.
const FETCH_BYTES: u32 = 2 << 20;

/// How often a copy may begin, if the log changes under it.
const ATTEMPTS_MAX: usize = 5;

/// One run of `backup create`.
pub(super) struct Run<'a> {
    pub(super) number: u32,
    pub(super) admin: Admin,
    pub(super) runtime: &'a Handle,
    pub(super) folder: &'a Folder,
    pub(super) progress: &'a Progress,
    /// Whether records that the cluster has lost may leave the backup.
    pub(super) prunes: bool,
    pub(super) skips_damaged: bool,
}

/// A partition to copy.
pub(super) struct Source<'a> {
    pub(super) topic: &'a Topic,
    pub(super) described: &'a DescribedPartition,
    /// The result of the former run.
    pub(super) former: Option<&'a Partition>,
}

/// Why a copy has to begin again.
enum Restart {
    /// Its next record was deleted, or its last record was truncated.
    LogChanged,
    /// The records after those of the former run were compacted.
    Compacted,
}

type Fetch = JoinHandle<Result<StoredBatches, AdminError>>;

impl Source<'_> {
    /// The number of bytes to copy, roughly.
    pub(super) fn estimate(&self) -> u64 {
        let kept = self.former.filter(|_| !self.config().cleanup_policy.compacts());
        let segments = kept.into_iter().flat_map(|it| &it.segments);
        let segments = segments.filter(|it| it.end_offset > self.described.log_start.get());
        let bytes = u64::try_from(self.described.log_bytes).unwrap_or(0);
        segments.fold(bytes, |left, segment| left.saturating_sub(segment.bytes))
    }

    const fn at(&self) -> TopicPartition {
        TopicPartition::new(self.topic.id, self.described.partition)
    }

    fn config(&self) -> TopicConfig {
        let defaults = TopicOverrides::stored(self.topic.defaults.clone());
        TopicConfig::resolve(&defaults, &self.topic.settings)
    }
}

impl fmt::Display for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.topic.name, self.described.partition)
    }
}

impl Run<'_> {
    /// Returns the partition's entry for the manifest, once its files are synced.
    pub(super) fn copy(&self, source: &Source<'_>) -> Result<Partition, Failure> {
        let mut is_compacted = source.config().cleanup_policy.compacts();
        for _ in 0..ATTEMPTS_MAX {
            let start = self.find(source, OffsetQuery::Earliest)?;
            let end = self.find(source, OffsetQuery::Latest)?;
            let leader_epoch = source.described.leader_epoch.get();
            let kept = self.kept(source, start, end)?.filter(|_| !is_compacted);
            let mut copy = kept.unwrap_or_else(|| Partition::empty(start, leader_epoch));
            copy.leader_epoch = copy.leader_epoch.max(leader_epoch);
            match self.extend(source, copy, end)? {
                Ok(copy) => return Ok(copy),
                Err(Restart::Compacted) => is_compacted = true,
                Err(Restart::LogChanged) => {}
            }
        }
        Err(Failure::failed(format!(
            "{source}: records were deleted before they could be copied, {ATTEMPTS_MAX} times; raise the topic's retention"
        )))
    }

    fn find(&self, source: &Source<'_>, query: OffsetQuery) -> Result<i64, Failure> {
        let (topic, partition) = (source.topic.name.as_str(), source.described.partition);
        Ok(self.runtime.block_on(self.admin.list_offset(topic, partition, query))?.offset.get())
    }

    /// The part of the former run that the log from `start` to `end` continues.
    fn kept(
        &self,
        source: &Source<'_>,
        start: i64,
        end: i64,
    ) -> Result<Option<Partition>, Failure> {
        let Some(former) = source.former else { return Ok(None) };
        if former.log_end < start {
            self.progress.note(&format!(
                "warning: {source}: offsets {} to {} were deleted before any run could copy them",
                former.log_end,
                start - 1
            ));
        }
        if former.log_end <= start {
            return Ok(None);
        }
        if end < former.log_end || self.has_diverged(source, former)? {
            if self.prunes {
                return Ok(None);
            }
            return Err(Failure::failed(format!(
                "{source}: the backup has records that the cluster has lost, so it was not changed\n  \
                 hint: back up into a new folder to keep them, or give them up with --prune"
            )));
        }
        let mut kept = Partition { log_start: start.max(former.log_start), ..former.clone() };
        kept.segments.retain(|segment| segment.end_offset > start);
        if !kept.segments.iter().all(|segment| self.has_file(source, segment)) {
            let warning = "a file of the backup is missing or has another size; copying all again";
            self.progress.note(&format!("warning: {source}: {warning}"));
            return Ok(None);
        }
        Ok(Some(kept))
    }

    /// Whether the last batch of the former run was truncated in the log.
    fn has_diverged(&self, source: &Source<'_>, former: &Partition) -> Result<bool, Failure> {
        let epoch = LeaderEpoch::new(former.last_epoch);
        if epoch == LeaderEpoch::UNCHECKED {
            return Ok(false);
        }
        let (topic, partition) = (source.topic.name.as_str(), source.described.partition);
        let found = self.runtime.block_on(self.admin.epoch_end(topic, partition, epoch))?;
        Ok(found.is_none_or(|found| found.epoch != epoch || found.end.get() < former.log_end))
    }

    fn has_file(&self, source: &Source<'_>, segment: &Segment) -> bool {
        let path = self.folder.segment(segment.run, source.at(), segment.base_offset);
        path.metadata().is_ok_and(|file| file.len() == segment.bytes)
    }

    /// Adds batches to `copy` until it reaches `end`.
    fn extend(
        &self,
        source: &Source<'_>,
        mut copy: Partition,
        mut end: i64,
    ) -> Result<Result<Partition, Restart>, Failure> {
        let mut writer = SegmentWriter::new(self.folder, self.number, source.at());
        let (started, mut next, mut is_compacted) = (Started::now(), None, false);
        while copy.log_end < end {
            let fetch = next.take().unwrap_or_else(|| self.fetch(source, &copy));
            let Some(batches) = self.receive(source, &copy, fetch)? else {
                return Ok(Err(Restart::LogChanged));
            };
            let added = advance(&mut copy, &batches);
            let added = added.map_err(|reason| Failure::failed(format!("{source}: {reason}")))?;
            if added.is_compacted {
                if !copy.segments.is_empty() {
                    return Ok(Err(Restart::Compacted));
                }
                is_compacted = true;
                end = end.max(self.find(source, OffsetQuery::Latest)?);
            }
            if copy.log_end < end {
                // The broker reads the next batches while these are written.
                next = Some(self.fetch(source, &copy));
            }
            writer.append(&batches, added.base_offset, copy.log_end)?;
            self.progress.advance(batches.len())?;
        }
        let elapsed_ms = i64::try_from(started.elapsed().as_millis()).unwrap_or(i64::MAX);
        if is_compacted && elapsed_ms > source.config().delete_retention_ms {
            self.progress.note(&format!(
                "warning: {source}: the copy took longer than delete.retention.ms, so it may have keys that were deleted meanwhile"
            ));
        }
        copy.segments.extend(writer.finish()?);
        Ok(Ok(copy))
    }

    /// Starts to fetch the batches after `copy`.
    fn fetch(&self, source: &Source<'_>, copy: &Partition) -> Fetch {
        let (admin, topic) = (self.admin.clone(), source.topic.name.clone());
        let from = BatchPosition {
            topic: source.topic.id,
            partition: source.described.partition,
            offset: Offset::new(copy.log_end),
            last_epoch: LeaderEpoch::new(copy.last_epoch),
        };
        self.runtime
            .spawn(async move { admin.read_batches(topic.as_str(), from, FETCH_BYTES).await })
    }

    /// Waits for the batches after `copy`; `None` if the log no longer continues there.
    fn receive(
        &self,
        source: &Source<'_>,
        copy: &Partition,
        fetch: Fetch,
    ) -> Result<Option<Bytes>, Failure> {
        let fetched = self.runtime.block_on(fetch).map_err(|it| Failure::failed(it.to_string()))?;
        let from = Offset::new(copy.log_end);
        let next = match fetched? {
            StoredBatches::Read(batches) => return Ok(Some(cut_below(from, batches))),
            StoredBatches::Gone => return Ok(None),
            StoredBatches::Damaged { next } => next,
        };
        let last = next.plus(-1);
        let damage = format!("{source}: offsets {from} to {last} are damaged in the cluster");
        if !self.skips_damaged {
            return Err(Failure::failed(format!(
                "{damage}\n  hint: --skip-damaged backs up all other records"
            )));
        }
        self.progress.note(&format!("warning: {damage}; the backup marks them as lost"));
        let delta = i32::try_from(last.since(from)).unwrap_or(i32::MAX);
        let lost = Attributes::default().with_lost();
        let (_, batch) = offsets_only(from, delta, LeaderEpoch::UNCHECKED, lost);
        Ok(Some(Bytes::copy_from_slice(&batch)))
    }
}

/// Cuts an empty first batch so that it begins at `offset`. Compaction merges empty batches, so the first batch may cover
/// offsets that are already copied.
fn cut_below(offset: Offset, batches: Bytes) -> Bytes {
    let Some(Ok(first)) = BatchReader::new(batches.clone()).next() else { return batches };
    let header = &first.header;
    let is_inside = header.base_offset < offset && offset < header.next_offset();
    if !is_inside || header.record_count > 0 || first.verify_checksum().is_err() {
        return batches;
    }
    let delta = i32::try_from(header.last_offset().since(offset)).unwrap_or(i32::MAX);
    let (_, cut) = offsets_only(offset, delta, header.leader_epoch, header.attributes);
    [&cut[..], &batches[header.total_bytes()..]].concat().into()
}

/// The batches of one fetch.
struct Added {
    base_offset: i64,
    /// Whether compaction has removed records from them.
    is_compacted: bool,
}

/// Checks that whole batches continue `copy`, and moves its end behind them.
fn advance(copy: &mut Partition, batches: &Bytes) -> Result<Added, String> {
    let mut added = Added { base_offset: copy.log_end, is_compacted: false };
    let mut reader = BatchReader::new(batches.clone());
    for batch in &mut reader {
        let batch =
            batch.map_err(|error| format!("the batch at offset {}: {error}", copy.log_end))?;
        let header = &batch.header;
        let mut offset = copy.log_end;
        // The log start may lie inside the first batch.
        if offset == copy.log_start && offset < header.next_offset().get() {
            offset = offset.min(header.base_offset.get());
            added.base_offset = offset;
        }
        copy.log_end = check_batch(&batch, offset)?;
        copy.last_epoch = header.leader_epoch.get();
        copy.leader_epoch = copy.leader_epoch.max(copy.last_epoch);
        added.is_compacted |=
            header.record_count <= header.last_offset_delta && !header.attributes.is_lost();
    }
    if !reader.rest().is_empty() {
        return Err(format!("the batch at offset {} is incomplete", copy.log_end));
    }
    Ok(added)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn empty(base: i64, delta: i32) -> [u8; thalweg_protocol::batch::HEADER_BYTES] {
        offsets_only(Offset::new(base), delta, LeaderEpoch::FIRST, Attributes::default()).1
    }

    #[test]
    fn empty_batch_that_overlaps_the_copy_is_cut() {
        let mut copy = Partition { log_end: 2, ..Partition::empty(0, 0) };
        let batches = cut_below(Offset::new(2), [empty(0, 4), empty(5, 0)].concat().into());
        assert_eq!(batches, [empty(2, 2), empty(5, 0)].concat());
        let added = advance(&mut copy, &batches).unwrap();
        assert_eq!((added.base_offset, copy.log_end, added.is_compacted), (2, 6, true));
    }
}
