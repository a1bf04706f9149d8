//! Checks, copies and verifies the records of one partition of a merge.

use std::cell::Cell;

use bytes::{Bytes, BytesMut};
use thalweg_client::{AdminError, ErrorCode};
use thalweg_operations::Failure;
use thalweg_protocol::batch::{
    Batch, BatchError, RecordRef, cut_below, patched_head, without_records,
};
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_verdicts::Finding;
use thalweg_verdicts::table::merge;

use super::pair::{MergeStage, MergedLog, MergedPair, end_of};

/// The bytes of a batch with its offset and its leader epoch, in which a copy differs.
const HEAD_BYTES: usize = 16;

/// The length of the first range in which a retry's records are searched. Further ranges double.
const FIRST_SEARCH_OFFSETS: i64 = 1_000;

/// The numbers of records that the partitions of a merge have handled.
#[derive(Debug, Default)]
pub(super) struct RecordCounts {
    pub(super) checked: Cell<u64>,
    pub(super) copied: Cell<u64>,
    pub(super) verified: Cell<u64>,
}

pub(super) struct PartitionCopy<'a> {
    pair: &'a MergedPair<'a>,
    counts: &'a RecordCounts,
    partition: PartitionIndex,
    older: MergedLog<'a>,
    newer: MergedLog<'a>,
}

impl<'a> PartitionCopy<'a> {
    pub(super) fn new(
        pair: &'a MergedPair<'a>,
        counts: &'a RecordCounts,
        partition: PartitionIndex,
    ) -> Self {
        let older = pair.log(pair.deleted, partition);
        let newer = pair.log(pair.newer, partition);
        Self { pair, counts, partition, older, newer }
    }

    /// Asks the deleted topic whether it accepts the stable records of the newer topic.
    pub(super) async fn check(&self) -> Result<(), Failure> {
        let log = self.newer.describe().await?;
        let mut next = log.log_start;
        while next < log.last_stable {
            let batches = self.newer.read(next).await?;
            self.older.check(moved(&batches, Offset::ZERO)).await.map_err(|it| self.refused(it))?;
            next = end_of(&batches);
            (self.pair.report)(MergeStage::Checking(add(&self.counts.checked, &batches)));
        }
        Ok(())
    }

    /// Copies the stable records that are still missing, and verifies the copy from the newer
    /// offset `verified_end` on. Returns the newer offset up to which the copy is verified now.
    pub(super) async fn catch_up(&self, verified_end: Offset) -> Result<Offset, Failure> {
        let log = self.newer.describe().await?;
        let own_end = self.copy(log.log_start, log.last_stable).await?;
        let mut next = verified_end.max(log.log_start);
        while next < log.last_stable {
            let mut originals = self.newer.read(next).await?;
            originals.retain(|batch| batch.header.base_offset < log.last_stable);
            self.verify(&originals, own_end).await?;
            next = end_of(&originals);
            (self.pair.report)(MergeStage::Verifying(add(&self.counts.verified, &originals)));
        }
        Ok(next)
    }

    /// Extends the copy to the newer offset `end`. Returns the offset of the first copy.
    async fn copy(&self, log_start: Offset, end: Offset) -> Result<Offset, Failure> {
        loop {
            // The log's end is the only record of the progress, so a rival command does no harm.
            let log = self.older.describe().await?;
            let copied_end = Offset::new(log.log_end.since(log.own_end));
            if copied_end >= end {
                return Ok(log.own_end);
            }
            let from = copied_end.max(log_start);
            let batches = if from < end { self.newer.read(from).await? } else { Vec::new() };
            let copies = cut_below(log.log_end, moved(&batches, log.own_end));
            let new_end = log.own_end.plus(end_of(&batches).max(from).get());
            match self.older.append(log.log_end, copies, new_end).await {
                Ok(()) => {
                    (self.pair.report)(MergeStage::Copying(add(&self.counts.copied, &batches)));
                }
                Err(error) if error.code() == Some(ErrorCode::UnexpectedEnd) => {}
                Err(error) => return Err(self.refused(error)),
            }
        }
    }

    /// Reads the copies of these batches back, and compares them.
    async fn verify(&self, originals: &[Batch], own_end: Offset) -> Result<(), Failure> {
        let mut copies = Vec::new();
        let mut retries = Vec::new();
        for original in originals.iter().filter(|batch| batch.header.record_count > 0) {
            let offset = own_end.plus(original.header.base_offset.get());
            if offset >= end_of(&copies) {
                copies = self.older.read(offset).await?;
            }
            let copy = &copies[copies.partition_point(|copy| copy.header.next_offset() <= offset)];
            // The leader keeps only the header of a retry.
            let header_only = without_records(&original.header).1;
            if original.header.is_idempotent() && has_body(copy, &header_only, offset) {
                retries.push(original);
            } else if !is_copy(original, copy, own_end).map_err(|it| self.older.unreadable(it))? {
                return Err(self.differs());
            }
        }
        self.verify_retries(retries, own_end).await
    }

    /// Finds the records of each retry among the deleted topic's own records, so that they are not
    /// dropped on the leader's word alone. The search begins at the end, where they usually are.
    async fn verify_retries(
        &self,
        mut retries: Vec<&Batch>,
        own_end: Offset,
    ) -> Result<(), Failure> {
        if retries.is_empty() {
            return Ok(());
        }
        let log_start = self.older.describe().await?.log_start;
        let mut end = own_end;
        while end > log_start {
            let start = end.plus(-own_end.since(end).max(FIRST_SEARCH_OFFSETS)).max(log_start);
            let mut next = start;
            while next < end {
                let stored = self.older.read(next).await?;
                for first in stored.iter().filter(|batch| batch.header.base_offset < own_end) {
                    retries.retain(|retry| !is_retry_of(retry, first).unwrap_or(false));
                }
                if retries.is_empty() {
                    return Ok(());
                }
                next = end_of(&stored);
            }
            end = start;
        }
        Err(self.differs())
    }

    fn differs(&self) -> Failure {
        self.pair.refusal([Finding::new(merge::COPY_DIFFERS, self.pair.subject(self.partition))])
    }

    fn refused(&self, error: AdminError) -> Failure {
        let AdminError::Refused { code: ErrorCode::InvalidRecord, message, .. } = &error else {
            return error.into();
        };
        let finding = Finding::new(merge::INVALID_RECORDS, self.pair.subject(self.partition));
        self.pair.refusal([finding.with("cause", message)])
    }
}

/// The batches with the offsets of their copies.
fn moved(batches: &[Batch], own_end: Offset) -> Bytes {
    let mut copies = BytesMut::new();
    for batch in batches {
        let offset = own_end.plus(batch.header.base_offset.get());
        copies.extend_from_slice(&patched_head(batch.bytes(), offset, batch.header.leader_epoch));
        copies.extend_from_slice(&batch.bytes()[HEAD_BYTES..]);
    }
    copies.freeze()
}

/// Whether the copy begins at `offset`, and otherwise has the bytes of `batch`.
fn has_body(copy: &Batch, batch: &[u8], offset: Offset) -> bool {
    copy.header.base_offset == offset && copy.bytes()[HEAD_BYTES..] == batch[HEAD_BYTES..]
}

/// Whether `first` has the producer, the sequence and each record of `retry`. Their times may
/// differ, because either topic may set them.
fn is_retry_of(retry: &Batch, first: &Batch) -> Result<bool, BatchError> {
    let identity =
        |it: &Batch| (it.header.producer, it.header.producer_epoch, it.header.base_sequence);
    if identity(retry) != identity(first) {
        return Ok(false);
    }
    let shift = first.header.base_offset.since(retry.header.base_offset);
    has_records(retry, first, shift, Times::Ignored)
}

/// Whether the copy has each record of the original, which may have been compacted since.
fn is_copy(original: &Batch, copy: &Batch, own_end: Offset) -> Result<bool, BatchError> {
    if has_body(copy, original.bytes(), own_end.plus(original.header.base_offset.get())) {
        return Ok(true);
    }
    has_records(original, copy, own_end.get(), Times::Compared)
}

#[derive(Clone, Copy)]
enum Times {
    Compared,
    Ignored,
}

/// Whether `copy` has each record of `original`, at an offset that is higher by `shift`.
fn has_records(
    original: &Batch,
    copy: &Batch,
    shift: i64,
    times: Times,
) -> Result<bool, BatchError> {
    let originals = original.records()?;
    let copies = copy.records()?;
    let mut copies = copies.iter();
    for record in &originals {
        let record = record?;
        let is_equal = |copy: RecordRef<'_>| {
            let timestamp = match times {
                Times::Compared => record.timestamp,
                Times::Ignored => copy.timestamp,
            };
            copy == RecordRef { offset: record.offset.plus(shift), timestamp, ..record }
        };
        if !copies.any(|copy| copy.is_ok_and(is_equal)) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Adds the records of the batches to a count, and returns the sum.
fn add(count: &Cell<u64>, batches: &[Batch]) -> u64 {
    let data = batches.iter().filter(|batch| !batch.header.attributes.is_control());
    let records: u64 = data.map(|batch| u64::from(batch.header.record_count.unsigned_abs())).sum();
    count.set(count.get() + records);
    count.get()
}
