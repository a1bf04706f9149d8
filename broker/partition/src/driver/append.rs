//! Appends to one partition: validates the batch without a lock, then appends it under the `log`
//! mutex.

use std::sync::Arc;

use thalweg_foundation::MutexExt;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::batch::{
    BatchError, BatchHeader, BatchLimits, BriefCheck, Scratch, check_briefly, check_transactional,
};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs};
use thalweg_storage::{AppendOutcome, Appended, CheckedBatch, ProducerBatch, Repetition};

use super::decompressor::SMALL_BYTES_MAX;
use super::gathering::Gathering;
use super::leader::Growth;
use super::partition::Partition;
use super::waiters::Commit;
use crate::error::PartitionError;

/// The result of an append.
#[derive(Debug)]
pub struct Accepted {
    /// The offset of its first record; `None` for a duplicate whose offsets are forgotten.
    pub base_offset: Option<Offset>,
    /// The broker's time if the topic uses `LogAppendTime`, else -1.
    pub log_append_time: TimestampMs,
    /// The log start.
    pub log_start: Offset,
    /// Completes when the batch is committed. `None` if it is committed already, or if the caller
    /// does not wait.
    pub commit: Option<Commit>,
}

/// The outcome of an attempt to append a valid batch. Only an accepted batch was written.
#[derive(Debug)]
pub enum AppendAttempt {
    Accepted(Accepted),
    /// The batch has the sequences of a stored batch and another checksum. Compare their records,
    /// and append it again.
    NeedsComparison(Box<Repetition>),
    /// The batch is the first of a transaction in this partition. Get a permit, and append this
    /// batch as [`permitted`](CheckedBatch::permitted).
    NeedsPermit(Box<CheckedBatch>),
}

impl AppendAttempt {
    /// Fails with a retriable error if the batch needs another step.
    pub fn accepted(self, partition: &Partition) -> Result<Accepted, PartitionError> {
        let needs = match self {
            Self::Accepted(accepted) => return Ok(accepted),
            Self::NeedsComparison(_) => "a comparison with a stored batch",
            Self::NeedsPermit(_) => "a permit from the coordinator of its transaction",
        };
        Err(PartitionError::Unchecked { name: partition.to_string(), needs })
    }
}

impl Partition {
    /// Validates a producer's batch. Takes no lock; the bytes are still in the CPU's cache.
    pub fn check(
        &self,
        records: &[u8],
        now: TimestampMs,
        scratch: &mut Scratch,
    ) -> Result<BatchHeader, PartitionError> {
        check_transactional(records, &self.limits(now), scratch)
            .map_err(|error| self.refused(records, error))
    }

    /// Validates a batch on a shared worker. Leaves a check unfinished that would take too long:
    /// [`Recompression`](crate::Recompression) or the [`Decompressor`](crate::Decompressor)
    /// validates that batch.
    pub fn check_briefly(
        &self,
        records: &[u8],
        now: TimestampMs,
        scratch: &mut Scratch,
    ) -> Result<BriefCheck, PartitionError> {
        let checked = if self.codec_for(records).is_some() {
            BriefCheck::Unfinished
        } else {
            check_briefly(records, &self.limits(now), SMALL_BYTES_MAX, scratch)
                .map_err(|error| self.refused(records, error))?
        };
        if checked == BriefCheck::Unfinished {
            self.note_failed(records);
        }
        Ok(checked)
    }

    pub(crate) fn limits(&self, now: TimestampMs) -> BatchLimits {
        let settings = self.settings.load();
        BatchLimits {
            batch_bytes_max: settings.batch_bytes_max,
            inflated_bytes_max: settings.uncompressed_bytes_max,
            ratio_max: settings.compression_ratio_max,
            timestamp_max: now.plus(settings.timestamp_after_ms_max),
            timestamp_min: now.plus(settings.timestamp_before_ms_max.saturating_neg()),
            keys_required: settings.keys_required,
        }
    }

    /// The most bytes to which a batch may decompress.
    pub(crate) fn uncompressed_bytes_max(&self) -> usize {
        self.settings.load().uncompressed_bytes_max
    }

    pub(crate) fn refused(&self, records: &[u8], error: BatchError) -> PartitionError {
        self.note_failed(records);
        PartitionError::Batch { name: self.to_string(), error }
    }

    /// Notes that a batch has failed, or may fail before it is appended. Its producer does not
    /// continue with a later one then.
    pub fn note_failed(&self, records: &[u8]) {
        if let Ok(header) = BatchHeader::decode(records) {
            self.resumed_sequences.locked().failed(header.producer, header.base_sequence);
        }
    }

    /// Like [`Partition::try_append`], but fails with a retriable error if the batch needs another
    /// step.
    pub fn append(
        self: &Arc<Self>,
        batch: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        wait: bool,
        now: TimestampMs,
    ) -> Result<Accepted, PartitionError> {
        self.try_append(batch, leader_epoch, wait, now)?.accepted(self)
    }

    /// Appends a batch that has passed [`Partition::check`]. With `wait` the result has a future
    /// that completes when the batch is committed.
    ///
    /// An unknown producer that seems to continue an older sequence has to repeat its batch first:
    /// see `ResumedSequences`.
    pub fn try_append(
        self: &Arc<Self>,
        batch: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        wait: bool,
        now: TimestampMs,
    ) -> Result<AppendAttempt, PartitionError> {
        self.try_append_in(None, batch, leader_epoch, wait, now)
    }

    /// Like [`Partition::try_append`], but the batch is synced and copied only after the release of
    /// `gathering`.
    pub fn try_append_in(
        self: &Arc<Self>,
        gathering: Option<&Gathering>,
        batch: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        wait: bool,
        now: TimestampMs,
    ) -> Result<AppendAttempt, PartitionError> {
        self.append_to_log(gathering, batch, leader_epoch, wait, now)
            .inspect_err(|_| self.note_failed(batch.bytes()))
    }

    fn append_to_log(
        self: &Arc<Self>,
        gathering: Option<&Gathering>,
        batch: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        wait: bool,
        now: TimestampMs,
    ) -> Result<AppendAttempt, PartitionError> {
        let (mut log, epoch) = self.lock_for_append(leader_epoch, wait)?;
        let outcome = self.open(&mut log)?.append(batch, epoch, now);
        let (appended, end) = match outcome.map_err(|error| self.append_failed(error))? {
            AppendOutcome::Appended(appended) => (Some(appended), appended.last_offset.next()),
            AppendOutcome::Forgotten { below } => (None, below),
            AppendOutcome::NeedsConfirmation(sequences) => {
                drop(log);
                self.confirm(&sequences, epoch)?;
                let batch = batch.clone().resuming();
                return self.append_to_log(gathering, &batch, leader_epoch, wait, now);
            }
            AppendOutcome::NeedsComparison(repetition) => {
                return Ok(AppendAttempt::NeedsComparison(repetition));
            }
            AppendOutcome::NeedsPermit => {
                drop(log);
                self.note_failed(batch.bytes());
                return Ok(AppendAttempt::NeedsPermit(Box::new(batch.clone())));
            }
            AppendOutcome::NeedsAbort(orphan) => {
                drop(log);
                // The batch follows the marker in the log, so its commit includes that of the
                // marker.
                self.abort_orphan(orphan, now)?;
                return self.append_to_log(gathering, batch, leader_epoch, wait, now);
            }
        };
        let is_duplicate = appended.is_none_or(|appended| appended.duplicate);
        let mut waits = wait;
        if planted(Defect::AckBeforeSync) {
            waits = false;
        }
        if planted(Defect::AckDuplicateEarly) {
            waits &= !is_duplicate;
        }
        if planted(Defect::AckTransactionalEarly) {
            waits &= !batch.header().attributes.is_transactional();
        }
        // A duplicate waits for the commit of its original.
        let awaited = waits.then_some(end);
        let commit =
            self.finish_append(log, epoch, awaited, Growth::of(!is_duplicate, gathering))?;
        if is_duplicate {
            self.traffic.duplicate_batches.increment(1);
        } else {
            self.count_produced(batch);
        }
        if !wait {
            // Others may lead since the disk has blocked the write. They do not have the record.
            self.check_leads(epoch)
                .map_err(|_| PartitionError::MaybeLost { name: self.to_string() })?;
        }
        Ok(AppendAttempt::Accepted(self.accepted(appended.as_ref(), commit)))
    }

    /// Succeeds if an unknown producer may continue its sequence with this batch.
    fn confirm(&self, batch: &ProducerBatch, epoch: LeaderEpoch) -> Result<(), PartitionError> {
        if let Some(offset) = self.skipped_until_repair() {
            // The producer's earlier batches may only be damaged here.
            return Err(PartitionError::Repairing { name: self.to_string(), offset });
        }
        let producers_max = self.settings.load().log.producers_max;
        let confirmed = self.resumed_sequences.locked().check(batch, epoch, producers_max);
        confirmed.map_err(|error| self.append_failed(error.into()))
    }

    /// Appends the first batches with one write, as far as they form a
    /// [run](thalweg_storage::Log::append_run). Their producers wait for the commit. After an
    /// error, no batch was appended or the partition is offline.
    pub fn append_run(
        self: &Arc<Self>,
        batches: &[&CheckedBatch],
        leader_epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Vec<Accepted>, PartitionError> {
        let (mut log, epoch) = self.lock_for_append(leader_epoch, true)?;
        let run = self.open(&mut log)?.append_run(batches, epoch, now);
        let run = run.map_err(|error| self.append_failed(error))?;
        let mut accepted: Vec<_> =
            run.iter().map(|appended| self.accepted(Some(appended), None)).collect();
        let mut awaited = run.as_slice();
        if planted(Defect::AckBeforeSync) {
            awaited = &[];
        }
        let ends = awaited.iter().map(|appended| appended.last_offset.next());
        let commits = accepted.iter_mut().map(|it| &mut it.commit);
        self.finish_appends(log, epoch, ends.zip(commits), Growth::of(!run.is_empty(), None))?;
        batches.iter().take(run.len()).for_each(|batch| self.count_produced(batch));
        Ok(accepted)
    }

    /// Appends a batch of the broker itself, which was decided on all records below `log_end`.
    /// Writes nothing and returns false if the log ends elsewhere.
    pub fn append_at(
        self: &Arc<Self>,
        log_end: Offset,
        batch: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<bool, PartitionError> {
        let (mut log, epoch) = self.lock_for_append(leader_epoch, true)?;
        let open = self.open(&mut log)?;
        if open.log_end() != log_end {
            return Ok(false);
        }
        let outcome = open.append(batch, epoch, now).map_err(|error| self.append_failed(error))?;
        assert!(matches!(outcome, AppendOutcome::Appended(_)), "a batch without a producer is new");
        self.finish_append(log, epoch, None, Growth::Records(None))?;
        self.count_produced(batch);
        Ok(true)
    }

    fn count_produced(&self, batch: &CheckedBatch) {
        let records = u64::try_from(batch.header().record_count).unwrap_or_default();
        self.traffic.produced(batch.bytes().len() as u64, records);
    }

    fn accepted(&self, appended: Option<&Appended>, commit: Option<Commit>) -> Accepted {
        let log_append_time = appended.and_then(|appended| appended.log_append_time);
        Accepted {
            base_offset: appended.map(|appended| appended.base_offset),
            log_append_time: log_append_time.unwrap_or(TimestampMs::NONE),
            log_start: self.log_start(),
            commit,
        }
    }
}
