//! The writes of a leader: the batches of producers, the markers of transactions, and the batches
//! that a copier brings to a mirror.
//!
//! A batch is validated without a lock. Each write then takes the same steps: lock the log as its
//! leader, append, report the log end to the replica, unlock, and announce the new records.
//!
//! The promotion of a mirror adds a [seal](crate::driver::mirror).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use thalweg_config::SchemaValidation;
use thalweg_progress::time_of_delivery;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::batch::{
    BatchError, BatchHeader, BatchLimits, BriefCheck, DelayLimit, RecordVisitor, Scratch,
    ValidBatch, check_briefly_visiting, check_visiting,
};
use thalweg_protocol::{
    ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerPair, TimestampMs, TransactionNumber,
};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::{
    AppendError, AppendOutcome, Appended, AppendedMarker, CheckedBatch, Continuation,
    MirroredBatches, OpenTransaction, ProducerBatch, Repetition, SequenceError, WritePriority,
};

use super::Partition;
use super::log_lock::LockedLog;
use crate::driver::decompressor::SMALL_BYTES_MAX;
use crate::driver::gathering::Gathering;
use crate::driver::mirror::{AcceptedMirrored, MirrorEnds, MirroredAppend, abort_and_seal};
use crate::driver::waiters::Commit;
use crate::error::PartitionError;
use crate::settings::Codec;
use crate::state::replica::Input;

/// The result of an append.
#[derive(Debug)]
pub struct Accepted {
    /// The offset of its first record; `None` for a duplicate whose offsets are forgotten.
    pub base_offset: Option<Offset>,
    /// The broker's time if the topic uses `LogAppendTime`, else -1.
    pub log_append_time: TimestampMs,
    /// The log start.
    pub log_start: Offset,
    /// The size of the batch in the log; 0 for a duplicate.
    pub written_bytes: u64,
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

/// The last marker of a producer after an append. Its number and epoch are higher than those of the
/// request if the coordinator is behind this partition.
#[derive(Debug)]
pub struct AcceptedMarker {
    pub number: TransactionNumber,
    pub epoch: ProducerEpoch,
    /// Completes when the marker is committed; it must not be confirmed earlier. `None` if it is
    /// committed already.
    pub commit: Option<Commit>,
}

/// The effect of an append on its log.
#[derive(Clone, Copy, Debug)]
enum Growth<'a> {
    /// Nothing was written, as for a duplicate.
    None,
    /// The new records are announced at once, or with this gathering.
    Records(Option<&'a Gathering>),
}

impl<'a> Growth<'a> {
    const fn of(has_grown: bool, gathering: Option<&'a Gathering>) -> Self {
        if has_grown { Self::Records(gathering) } else { Self::None }
    }
}

/// The batches of producers.
impl Partition {
    /// The codec in which the topic stores this batch; `None` if the batch stays as it is.
    pub fn codec_for(&self, records: &[u8]) -> Option<Codec> {
        let codec = self.settings.load().codec?;
        let header = BatchHeader::decode(records).ok()?;
        (header.attributes.compression() != Ok(codec.0)).then_some(codec)
    }

    /// `None` unless the records of producers must name registered schemas. The caller checks
    /// that, with a [`RecordVisitor`].
    pub fn validation(&self) -> Option<SchemaValidation> {
        self.settings.load().validation
    }

    /// Counts keys or values that have not passed the [validation](Self::validation).
    pub fn count_invalid(&self, reason: &str, records: u64) {
        self.naming.load().traffic.invalid_records.get(&[reason]).increment(records);
    }

    /// Validates a producer's batch. Takes no lock; the bytes are still in the CPU's cache.
    pub fn check(
        &self,
        records: &[u8],
        now: TimestampMs,
        scratch: &mut Scratch,
    ) -> Result<BatchHeader, PartitionError> {
        self.check_visiting(records, now, scratch, None::<&mut ()>).map(|valid| valid.header)
    }

    pub(crate) fn check_visiting(
        &self,
        records: &[u8],
        now: TimestampMs,
        scratch: &mut Scratch,
        visitor: Option<&mut impl RecordVisitor>,
    ) -> Result<ValidBatch, PartitionError> {
        check_visiting(records, &self.limits(now), scratch, visitor)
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
        visitor: Option<&mut impl RecordVisitor>,
    ) -> Result<BriefCheck, PartitionError> {
        let checked = if self.codec_for(records).is_some() {
            BriefCheck::Unfinished
        } else {
            check_briefly_visiting(records, &self.limits(now), SMALL_BYTES_MAX, scratch, visitor)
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
            delay: settings.delay_ms_max().zip(settings.retention_ms()).map(
                |(delay_ms_max, retention_ms)| DelayLimit {
                    due_max: now.plus(delay_ms_max),
                    retention_ms,
                    read_due: |header| time_of_delivery(Some(header)).moment(),
                },
            ),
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

    /// Notes that the caller has refused a valid batch with this error. After a shortage, the next
    /// batches of its producer get a retriable error, too: see `GapGrace`.
    pub fn note_refused(&self, batch: &CheckedBatch, code: ErrorCode) {
        self.note_failed(batch.bytes());
        self.gap_grace.locked().refused(code, self.directory.flusher().now());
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

    /// Appends a batch that the broker itself has built, and whose commit it awaits.
    pub fn append_own(
        self: &Arc<Self>,
        batch: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Accepted, PartitionError> {
        let accepted = self.append(batch, leader_epoch, true, now)?;
        self.naming.load().traffic.written_by_broker.increment(accepted.written_bytes);
        Ok(accepted)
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
            .map_err(|error| self.apply_gap_grace(batch, error))
    }

    /// Makes the error for a gap retriable while its producer may still close the gap: see
    /// `GapGrace`.
    fn apply_gap_grace(&self, batch: &CheckedBatch, error: PartitionError) -> PartitionError {
        let now = self.directory.flusher().now();
        let mut grace = self.gap_grace.locked();
        grace.refused(error.code(), now);
        // Thalweg's producers keep their numbers after such a gap, and an aborted transaction hides
        // its duplicates.
        let may_duplicate = batch.continuation() != Continuation::Never
            && !batch.header().attributes.is_transactional();
        match error {
            PartitionError::Append {
                name,
                error: error @ AppendError::Sequence(SequenceError::OutOfOrder { .. }),
            } if may_duplicate && grace.includes(now) => PartitionError::EarlyBatch { name, error },
            error => error,
        }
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
        self.check_hold(batch)?;
        self.check_space(batch.priority())?;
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
            self.naming.load().traffic.duplicate_batches.increment(1);
        } else {
            self.count_produced(batch);
        }
        if !wait {
            // Others may lead since the disk has blocked the write. They do not have the record.
            self.check_leads(epoch)
                .map_err(|_| PartitionError::MaybeLost { name: self.to_string() })?;
        }
        Ok(AppendAttempt::Accepted(self.accepted(batch, appended.as_ref(), commit)))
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
        batches.iter().try_for_each(|batch| self.check_hold(batch))?;
        self.check_space(WritePriority::Ordinary)?;
        let run = self.open(&mut log)?.append_run(batches, epoch, now);
        let run = run.map_err(|error| self.append_failed(error))?;
        let accept =
            |(batch, appended): (&&CheckedBatch, _)| self.accepted(batch, Some(appended), None);
        let mut accepted: Vec<_> = batches.iter().zip(&run).map(accept).collect();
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
        self.naming.load().traffic.written_by_broker.increment(batch.bytes().len() as u64);
        Ok(true)
    }

    fn count_produced(&self, batch: &CheckedBatch) {
        let records = u64::try_from(batch.header().record_count).unwrap_or_default();
        self.naming.load().traffic.produced(batch.bytes().len() as u64, records);
        self.count_space(batch.bytes().len());
    }

    fn accepted(
        &self,
        batch: &CheckedBatch,
        appended: Option<&Appended>,
        commit: Option<Commit>,
    ) -> Accepted {
        let is_new = appended.is_some_and(|appended| !appended.duplicate);
        let log_append_time = appended.and_then(|appended| appended.log_append_time);
        Accepted {
            base_offset: appended.map(|appended| appended.base_offset),
            log_append_time: log_append_time.unwrap_or(TimestampMs::NONE),
            log_start: self.log_start(),
            written_bytes: if is_new { batch.bytes().len() as u64 } else { 0 },
            commit,
        }
    }
}

/// Markers. The log decides which markers are new and which transactions are open. A marker counts
/// once it is committed.
impl Partition {
    /// Ends the transaction `number` of a producer, unless it has ended here already.
    pub fn append_marker(
        self: &Arc<Self>,
        pair: ProducerPair,
        number: TransactionNumber,
        marker: Marker,
        now: TimestampMs,
    ) -> Result<AcceptedMarker, PartitionError> {
        let (mut log, epoch) = match self.lock_for_append(LeaderEpoch::UNCHECKED, true) {
            Err(PartitionError::ReadOnlyMirror { .. }) => {
                if planted(Defect::ConfirmMarkerOnMirror) {
                    return Ok(AcceptedMarker { number, epoch: pair.epoch, commit: None });
                }
                return Err(PartitionError::MarkerOnMirror { name: self.to_string() });
            }
            locked => locked?,
        };
        if planted(Defect::StopMarkers) {
            self.check_space(WritePriority::Ordinary)?;
        }
        let appended = self.open(&mut log)?.append_marker(pair, number, marker, epoch, now);
        self.accept_marker(log, epoch, appended.map_err(|error| self.append_failed(error))?)
    }

    /// Aborts a transaction that no coordinator knows. Returns `None` if that transaction has ended
    /// meanwhile.
    pub fn abort_orphan(
        self: &Arc<Self>,
        orphan: OpenTransaction,
        now: TimestampMs,
    ) -> Result<Option<AcceptedMarker>, PartitionError> {
        let (mut log, epoch) = self.lock_for_append(LeaderEpoch::UNCHECKED, true)?;
        let appended = self.open(&mut log)?.abort_orphan(orphan, epoch, now);
        let Some(appended) = appended.map_err(|error| self.append_failed(error))? else {
            return Ok(None);
        };
        let accepted = self.accept_marker(log, epoch, appended)?;
        self.naming.load().traffic.aborted_orphans.increment(1);
        let OpenTransaction { pair, first_offset } = orphan;
        tracing::warn!(
            partition = %self, producer = %pair.id, epoch = %pair.epoch, %first_offset,
            "aborted an open transaction that no coordinator knows"
        );
        Ok(Some(accepted))
    }

    fn accept_marker(
        self: &Arc<Self>,
        log: LockedLog<'_>,
        leader_epoch: LeaderEpoch,
        appended: AppendedMarker,
    ) -> Result<AcceptedMarker, PartitionError> {
        let AppendedMarker { offset, number, epoch, duplicate } = appended;
        let mut waits = true;
        if planted(Defect::ConfirmMarkerEarly) {
            waits = false;
        }
        if planted(Defect::ConfirmRepeatedMarkerEarly) {
            waits &= !duplicate;
        }
        let awaited = waits.then(|| offset.next());
        let commit =
            self.finish_append(log, leader_epoch, awaited, Growth::of(!duplicate, None))?;
        if !duplicate {
            self.naming.load().traffic.produced_batches.increment(1);
        }
        Ok(AcceptedMarker { number, epoch, commit })
    }
}

/// Mirrors: the appends of copiers, the refusal of all other writers, and the seal.
impl Partition {
    /// Whether the topic was a mirror when this replica last began to lead.
    pub fn is_mirror(&self) -> bool {
        self.mirror.is_mirror()
    }

    /// Appends the batches of the source, if this is a mirror that ends at the expected end. That
    /// one rule refuses repeated requests and rival copiers. May block on the disk.
    pub fn append_mirrored(
        self: &Arc<Self>,
        append: &MirroredAppend,
        now: TimestampMs,
    ) -> Result<AcceptedMirrored, PartitionError> {
        let failed = |error| self.append_failed(error);
        let mut batches =
            MirroredBatches::check(&append.batches, append.fill_to).map_err(failed)?;
        let (mut guard, epoch) = self.lock_as_leader(append.leader_epoch)?;
        self.check_is_mirror(epoch)?;
        let old_end = self.reader.log_end();
        let mut is_expected = append.expected_end.map_or(append.is_empty(), |end| end == old_end);
        if planted(Defect::MirrorAtAnyEnd) {
            batches.shift(old_end.since(append.expected_end.unwrap_or(old_end)));
            is_expected = true;
        }
        if !is_expected {
            return Err(PartitionError::UnexpectedEnd { name: self.to_string(), log_end: old_end });
        }
        self.check_can_commit()?;
        if !append.is_empty() {
            self.check_space(WritePriority::Ordinary)?;
            self.check_room_for_copy(append.batches.len())?;
        }
        let seals_gap = self.has_only_deleted_transactions();
        let log = self.open(&mut guard)?;
        let appended = log.append_mirrored(&batches, seals_gap, epoch, now);
        let needs_seal = log.producers().origin().is_some();
        let log_end = self.reader.log_end();
        let mut awaited = appended.is_ok().then_some(log_end);
        if planted(Defect::AckMirroredEarly) {
            awaited = None;
        }
        // Even after an error: the batches before the failed one are in the log.
        let commit =
            self.finish_append(guard, epoch, awaited, Growth::of(log_end > old_end, None))?;
        appended.map_err(failed)?;
        self.count_space(append.batches.len());
        let mut written_bytes = 0;
        for (bytes, records) in batches.sizes() {
            written_bytes += bytes as u64;
            self.naming
                .load()
                .traffic
                .produced(bytes as u64, u64::try_from(records).unwrap_or_default());
        }
        Ok(AcceptedMirrored { epoch, log_end, written_bytes, needs_seal, commit })
    }

    /// The offsets for the response to an append in `epoch`, after its commit. May block on the
    /// disk if the topic is tiered.
    pub fn mirror_ends(&self, epoch: LeaderEpoch) -> Result<MirrorEnds, PartitionError> {
        let log_start = self.log_start();
        let high_watermark = self.high_watermark();
        let last_stable = self.reader.last_stable_offset(high_watermark);
        // Check afterwards. The aborts of a promotion raise the last stable offset, although the
        // source's output is lost.
        self.check_leads(epoch)?;
        self.check_is_mirror(epoch)?;
        let mut unsaved_bytes = 0;
        if self.settings.load().tiering.is_some() {
            let saved_end = self.head().map_or(log_start, |head| head.saved_end.max(log_start));
            let undecided_bytes = self.reader.bytes_from(last_stable);
            unsaved_bytes = self.reader.bytes_from(saved_end).saturating_sub(undecided_bytes);
        }
        Ok(MirrorEnds { log_start, high_watermark, last_stable, unsaved_bytes })
    }

    fn check_is_mirror(&self, epoch: LeaderEpoch) -> Result<(), PartitionError> {
        let mut is_mirror = self.is_mirror();
        if planted(Defect::MirrorAfterPromotion) {
            is_mirror |= epoch == self.mirror.end_epoch();
        }
        if is_mirror { Ok(()) } else { Err(PartitionError::NotMirror { name: self.to_string() }) }
    }

    /// Whether transactions are open although all records are deleted. If the source has deleted
    /// more, it may have deleted their markers, and they would hold readers back for ever.
    fn has_only_deleted_transactions(&self) -> bool {
        let mut is_emptied = self.log_start() >= self.reader.log_end();
        if planted(Defect::SealAnyGap) {
            is_emptied = true;
        }
        if planted(Defect::GapWithoutSeal) {
            is_emptied = false;
        }
        is_emptied && !self.reader.open_transactions().is_empty()
    }

    /// Refuses all writers but copiers.
    fn check_is_no_mirror(&self) -> Result<(), PartitionError> {
        let mut is_mirror = self.is_mirror();
        if planted(Defect::WriteToMirror) {
            is_mirror = false;
        }
        if is_mirror {
            return Err(PartitionError::ReadOnlyMirror { topic: self.topic() });
        }
        Ok(())
    }

    /// The number of the hold with which a merge has stopped the writes. Once a held log is stable
    /// up to its end, it gets no further record.
    pub fn hold(&self) -> Option<u64> {
        self.mirror.hold()
    }

    /// Refuses a batch during a hold, unless it continues an open transaction, which could not end
    /// otherwise. The caller has locked the log.
    fn check_hold(&self, batch: &CheckedBatch) -> Result<(), PartitionError> {
        if self.hold().is_none() {
            return Ok(());
        }
        let header = batch.header();
        let is_own = |open: &OpenTransaction| open.pair.id == header.producer;
        if header.attributes.is_transactional()
            && self.reader.open_transactions().iter().any(is_own)
        {
            return Ok(());
        }
        Err(PartitionError::Held { name: self.to_string() })
    }

    /// Whether the topic is promoted, and the log still knows the producers of the source.
    fn needs_seal(&self, log: &LockedLog<'_>, epoch: LeaderEpoch) -> bool {
        let Some(origin) = log.as_ref().and_then(|log| log.producers().origin()) else {
            return false;
        };
        let mut is_foreign = origin < self.mirror.end_epoch();
        if planted(Defect::SealAgain) {
            is_foreign = origin < epoch && !self.is_mirror();
        }
        if planted(Defect::SealByLog) {
            is_foreign &= self.log_start() < self.reader.log_end();
        }
        if planted(Defect::SkipSeal) {
            is_foreign = false;
        }
        is_foreign
    }

    /// Seals a promoted log without waiting for an append, so that its open transactions hold no
    /// reader back.
    pub(super) fn seal_if_needed(self: &Arc<Self>) {
        if self.mirror.end_epoch() == LeaderEpoch::UNCHECKED {
            return;
        }
        if let Err(error) = self.lock_for_append(LeaderEpoch::UNCHECKED, false) {
            let is_new = self.is_new_fault("sealing", &error);
            thalweg_runtime::warn_or_debug!(is_new, partition = %self, %error, "cannot seal the promoted log; the next append tries again");
        }
    }

    /// Aborts the open transactions, and appends the seal. If this broker stops in between, the
    /// next leader does the rest.
    fn seal(
        self: &Arc<Self>,
        mut guard: LockedLog<'_>,
        epoch: LeaderEpoch,
    ) -> Result<(), PartitionError> {
        let now = self.directory.flusher().stamp();
        let sealed = abort_and_seal(self.open(&mut guard)?, epoch, now);
        self.finish_append(guard, epoch, None, Growth::Records(None))?;
        let aborted = sealed.map_err(|error| self.append_failed(error))?;
        if aborted > 0 {
            tracing::warn!(partition = %self, transactions = aborted, "the promotion has aborted open transactions of the source");
        }
        Ok(())
    }
}

/// The topic's share of the disks.
impl Partition {
    /// Refuses new records with this explanation, or with `None` takes them again.
    pub fn set_space_stop(&self, explanation: Option<String>) {
        if self.space_stop.load().as_deref() != explanation.as_ref() {
            self.space_stop.store(explanation.map(Arc::new));
            self.directory.shares().mark_pressure();
        }
    }

    /// Whether its topic is [stopped](Self::set_space_stop).
    pub(crate) fn is_stopped(&self) -> bool {
        self.space_stop.load().is_some()
    }

    /// Sets the slack that the last measurement of the disk allows; `None` if no stop is near.
    pub fn set_slack_bytes(&self, bytes: Option<u64>) {
        self.slack_bytes.store(bytes.unwrap_or(u64::MAX), Ordering::Relaxed);
        if bytes.is_some() {
            self.directory.shares().mark_pressure();
        }
    }

    /// The bytes that retention, compaction and uploads may each leave for later. Above that, their
    /// work is due at once. It shrinks as a stop approaches, and is 0 during a stop.
    pub fn slack_bytes(&self) -> u64 {
        if self.is_stopped() { 0 } else { self.slack_bytes.load(Ordering::Relaxed) }
    }

    /// Whether a stop is so near that the log is larger than its [slack](Self::slack_bytes).
    pub(crate) fn is_under_pressure(&self) -> bool {
        self.reader.bytes_on_disk() > self.slack_bytes()
    }

    /// Refuses the writes that can wait for space while the topic is stopped.
    fn check_space(&self, priority: WritePriority) -> Result<(), PartitionError> {
        let explanation = match &*self.space_stop.load() {
            Some(explanation) => Some(explanation.to_string()),
            None => self.directory.shares().refusal(&self.share).map(|text| text.to_string()),
        };
        let can_wait =
            || priority.max(self.settings.load().log.priority) == WritePriority::Ordinary;
        match explanation {
            Some(explanation) if can_wait() => {
                Err(PartitionError::TopicStopped { topic: self.topic(), explanation })
            }
            _ => Ok(()),
        }
    }

    /// Counts bytes that this replica has appended while it was in sync.
    pub(super) fn count_space(&self, bytes: usize) {
        self.directory.shares().count(&self.share, bytes as u64);
    }
}

/// The steps before and after each write.
impl Partition {
    /// Locks the log for any writer but a copier, and returns the leader epoch. An append that
    /// `waits` for its commit also needs enough in-sync replicas.
    fn lock_for_append(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        waits: bool,
    ) -> Result<(LockedLog<'_>, LeaderEpoch), PartitionError> {
        let (log, epoch) = self.lock_as_leader(leader_epoch)?;
        self.check_is_no_mirror()?;
        if self.needs_seal(&log, epoch) {
            self.seal(log, epoch)?;
            return self.lock_for_append(leader_epoch, waits);
        }
        if waits {
            self.check_can_commit()?;
        }
        Ok((log, epoch))
    }

    /// Locks the log if this replica leads, and returns its epoch.
    fn lock_as_leader(
        &self,
        leader_epoch: LeaderEpoch,
    ) -> Result<(LockedLog<'_>, LeaderEpoch), PartitionError> {
        if !self.log.is_poisoned() {
            // Check before waiting for the lock: a hanging disk may block it long after another
            // broker has taken over.
            self.check_leads(leader_epoch)?;
        }
        let log = self.lock_log()?;
        let epoch = self.check_leads(leader_epoch)?;
        self.check_state_is_whole()?;
        Ok((log, epoch))
    }

    pub(super) fn check_can_commit(&self) -> Result<(), PartitionError> {
        // If all disks are full, the followers have left the ISR. Name the cause.
        self.check_in_sync().map_err(|error| match self.dir().refusal() {
            Some(refusal) => self.append_failed(refusal.into()),
            None => error,
        })
    }

    /// Reports the log end to the replica, unlocks the log, and has new records synced and copied.
    /// Returns a future that completes when the high watermark reaches `awaited`, unless it has
    /// done so already.
    fn finish_append(
        self: &Arc<Self>,
        log: LockedLog<'_>,
        epoch: LeaderEpoch,
        awaited: Option<Offset>,
        growth: Growth<'_>,
    ) -> Result<Option<Commit>, PartitionError> {
        let mut commit = None;
        self.finish_appends(log, epoch, awaited.map(|end| (end, &mut commit)), growth)?;
        Ok(commit)
    }

    /// Like [`finish_append`](Self::finish_append), for several offsets. Each offset comes with the
    /// place for its future.
    fn finish_appends<'a>(
        self: &Arc<Self>,
        mut log: LockedLog<'_>,
        epoch: LeaderEpoch,
        awaited: impl IntoIterator<Item = (Offset, &'a mut Option<Commit>)>,
        growth: Growth<'_>,
    ) -> Result<(), PartitionError> {
        let open = self.open(&mut log)?;
        let wants_preparation = open.wants_preparation();
        let unprepared_appends = open.take_unprepared_appends();
        log.check()?;
        let mut committed = 0;
        self.step(&Input::Appended { epoch, log_end: self.reader.log_end() }, |_| {
            // Under the replica's lock, so that the high watermark cannot pass the offset in
            // between.
            for (end, commit) in awaited {
                *commit = (self.high_watermark() < end).then(|| self.waiters.wait_for_commit(end));
                committed += u64::from(commit.is_none());
            }
        })?;
        drop(log);
        if let Growth::Records(gathering) = growth {
            self.announce(gathering);
        }
        if wants_preparation {
            self.directory.preparer().wanted(self);
        }
        if unprepared_appends > 0 {
            self.directory.metrics().made_in_append.increment(unprepared_appends);
        }
        self.count_acknowledged(committed);
        Ok(())
    }

    pub(super) fn append_failed(&self, error: AppendError) -> PartitionError {
        let name = self.to_string();
        // These errors end a producer, but the batch that it continues may only be damaged here.
        if let AppendError::Sequence(
            SequenceError::OutOfOrder { .. } | SequenceError::UnknownProducer { .. },
        ) = error
            && let Some(offset) = self.skipped_until_repair()
        {
            return PartitionError::Repairing { name, offset };
        }
        PartitionError::Append { name, error }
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

    /// Whether this leader commits records without any other broker.
    pub fn commits_alone(&self) -> bool {
        !self.role.has_followers() && self.check_in_sync().is_ok()
    }

    /// Has the new records of a leader synced and copied, now or with the release of `gathering`.
    pub(crate) fn announce(self: &Arc<Self>, gathering: Option<&Gathering>) {
        if gathering.is_some_and(|gathering| gathering.hold(self)) {
            return;
        }
        self.directory.flusher().dirty(self);
        if self.role.has_followers() {
            self.waiters.wake_replicas();
        }
    }
}
