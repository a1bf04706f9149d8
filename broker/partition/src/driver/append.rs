//! Appends to one partition: validates the batch without a lock, then appends it under the `log` mutex.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_protocol::batch::{BatchError, BatchHeader, BatchLimits, Scratch, check_produced};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs};
use thalweg_storage::defects::{Defect, planted};
use thalweg_storage::{AppendOutcome, CheckedBatch, Continuation, MutexExt};

use super::decompressor::SMALL_BYTES_MAX;
use super::partition::Partition;
use super::waiters::Commit;
use crate::error::PartitionError;
use crate::state::replica::Input;

/// The result of an append.
#[derive(Debug)]
pub struct Accepted {
    /// The offset of its first record.
    pub base_offset: Offset,
    /// The broker's time if the topic uses `LogAppendTime`, else -1.
    pub log_append_time: TimestampMs,
    /// The log start.
    pub log_start: Offset,
    /// Completes when the batch is committed. `None` if it is committed already, or if the caller does not wait.
    pub commit: Option<Commit>,
}

impl Partition {
    /// Validates a producer's batch. Takes no lock; the bytes are still in the CPU's cache.
    pub fn check(
        &self,
        records: &[u8],
        now: TimestampMs,
        scratch: &mut Scratch,
    ) -> Result<BatchHeader, PartitionError> {
        check_produced(records, &self.limits(now), scratch)
            .map_err(|error| self.refused(records, error))
    }

    /// Validates a batch on a shared worker. Returns `None` for a batch that would take too long there:
    /// [`Recompression`](crate::Recompression) or the [`Decompressor`](crate::Decompressor) validates it.
    pub fn check_briefly(
        &self,
        records: &[u8],
        now: TimestampMs,
        scratch: &mut Scratch,
    ) -> Result<Option<BatchHeader>, PartitionError> {
        if self.codec_for(records).is_some() {
            self.note_failed(records);
            return Ok(None);
        }
        let limits = self.limits(now);
        let inflated_bytes_max = limits.inflated_bytes_max.min(SMALL_BYTES_MAX);
        match check_produced(records, &BatchLimits { inflated_bytes_max, ..limits }, scratch) {
            Err(BatchError::Inflated { inflated_bytes_max: SMALL_BYTES_MAX, .. })
                if limits.inflated_bytes_max > SMALL_BYTES_MAX =>
            {
                self.note_failed(records);
                Ok(None)
            }
            checked => checked.map(Some).map_err(|error| self.refused(records, error)),
        }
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

    /// Notes that a batch has failed, or may fail before it is appended. Its producer does not continue with a later one then.
    fn note_failed(&self, records: &[u8]) {
        if let Ok(header) = BatchHeader::decode(records) {
            self.resumed_sequences.locked().failed(header.producer, header.base_sequence);
        }
    }

    /// Appends a batch that has passed [`Partition::check`]. With `wait` the result has a future that completes when the
    /// batch is committed.
    ///
    /// An unknown producer that seems to continue an older sequence has to repeat its batch first: see `ResumedSequences`.
    /// A batch that seems to be a duplicate may have to be compared with the stored one first: see
    /// [`Repetition`](thalweg_storage::Repetition).
    pub fn append(
        self: &Arc<Self>,
        batch: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        wait: bool,
        now: TimestampMs,
    ) -> Result<Accepted, PartitionError> {
        let refused = match self.append_known(batch, leader_epoch, wait, now) {
            Ok(accepted) => return Ok(accepted),
            Err(refused) => refused,
        };
        let Some(sequences) = batch.producer() else { return Err(refused) };
        if !refused.is_unknown_producer() || sequences.continuation == Continuation::Never {
            self.resumed_sequences.locked().failed(sequences.producer, sequences.first);
            return Err(refused);
        }
        let leading = LeaderEpoch::new(self.leading.load(Ordering::Acquire));
        let producers_max = self.settings.load().log.producers_max;
        self.resumed_sequences.locked().check(&sequences, leading, producers_max).map_err(
            |error| PartitionError::Append { name: self.to_string(), error: error.into() },
        )?;
        self.append_known(&batch.clone().resuming(), leader_epoch, wait, now)
    }

    fn append_known(
        self: &Arc<Self>,
        batch: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        wait: bool,
        now: TimestampMs,
    ) -> Result<Accepted, PartitionError> {
        if !self.log.is_poisoned() {
            // Check before waiting for the lock: a hanging disk may block it long after another broker has taken over.
            self.check_leads(leader_epoch)?;
        }
        let mut log = self.lock_log()?;
        let epoch = self.check_leads(leader_epoch)?;
        if wait {
            self.check_in_sync()?;
        }
        let open = self.open(&mut log)?;
        let outcome = open
            .append(batch, epoch, now)
            .map_err(|error| PartitionError::Append { name: self.to_string(), error })?;
        let AppendOutcome::Appended(appended) = outcome else {
            return Err(PartitionError::Deferred { name: self.to_string(), outcome });
        };
        let (wants_preparation, made) = (open.wants_preparation(), open.take_unprepared_appends());
        log.check()?;
        let end = appended.last_offset.next();
        let (mut commit, mut waits) = (None, wait);
        if planted(Defect::AckBeforeSync) {
            waits = false;
        }
        if planted(Defect::AckDuplicateEarly) {
            waits &= !appended.duplicate;
        }
        self.step(&Input::Appended { epoch, log_end: self.reader.log_end() }, |_| {
            // Under the replica's lock, so that the high watermark cannot pass `end` in between. A duplicate waits
            // for the commit of its original.
            if waits && self.high_watermark() < end {
                commit = Some(self.waiters.wait_for_commit(end));
            }
        })?;
        drop(log);
        if appended.duplicate {
            self.traffic.duplicate_batches.increment(1);
        } else {
            let header = batch.header();
            let records = u64::try_from(header.record_count).unwrap_or_default();
            self.traffic.produced(batch.bytes().len() as u64, records);
            self.directory.flusher().dirty(self);
            if self.has_followers.load(Ordering::Acquire) {
                self.waiters.wake_replicas();
            }
        }
        if wants_preparation {
            self.directory.preparer().wanted(self);
        }
        if made > 0 {
            self.directory.metrics().made_in_append.increment(made);
        }
        if !wait {
            // Others may lead since the disk has blocked the write. They do not have the record.
            self.check_leads(epoch)
                .map_err(|_| PartitionError::MaybeLost { name: self.to_string() })?;
        }
        if wait && commit.is_none() {
            self.traffic.acknowledged_batches.increment(1);
        }
        Ok(Accepted {
            base_offset: appended.base_offset,
            log_append_time: appended.log_append_time.unwrap_or(TimestampMs::NONE),
            log_start: self.reader.log_start(),
            commit,
        })
    }

    fn check_in_sync(&self) -> Result<(), PartitionError> {
        let replica = self.replica.lock().map_err(|_| self.poisoned())?;
        match replica.leader() {
            Some(leader) if !leader.has_enough_in_sync() => {
                let (in_sync, needed) = leader.in_sync();
                Err(PartitionError::NotEnoughReplicas { name: self.to_string(), in_sync, needed })
            }
            _ => Ok(()),
        }
    }
}
