//! Appending: check the sequence, assign offsets, write the batch once, publish it.
//!
//! ```text
//!     the producer's batch:  |header                                        |  the records ...
//!     written:               |the checked header, with base offset and epoch|  the same bytes
//! ```
//!
//! Markers and [seals](crate::producer) are appended here, too.
//!
//! Owns the order of these steps. Never validates records: that is done before batches get here.
//! Invariants: the log end moves only after the batch is written and visible; a batch that fails
//! leaves log end, epochs and producers unchanged.
//!
//! Batches come from producers, as markers from coordinators, and as copies from a leader or from
//! another cluster. The methods stand in this order, followed by the steps that all of them share.

use std::borrow::Cow;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::batch::{
    Attributes, Batch, BatchHeader, HEADER_BYTES, TimestampType, offsets_only, stamped_head,
};
use thalweg_protocol::{LeaderEpoch, Offset, ProducerPair, TimestampMs, TransactionNumber};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};

use super::active_segment::ActiveSegment;
use super::append_error::AppendError;
use super::append_outcome::{AppendOutcome, Appended, AppendedMarker};
use super::checked_batch::CheckedBatch;
use super::checks::{check_fits, check_replicated, first_within};
use super::comparison::Repetition;
use super::log::Log;
use super::mirrored::{MirroredBatches, seal_at};
use super::roll::{SegmentFill, roll_cause, run_length};
use crate::error::{LogError, ReadError};
use crate::fs::is_full;
use crate::log_dir::WritePriority;
use crate::producer::{
    Duplicate, LastMarker, OpenTransaction, PendingMarker, ProducerBatch, SequenceCheck,
    SequenceError, TransactionMembership, producer_batch,
};
use crate::read::is_as_written;
use crate::segment::{LocatedBatch, Segments, total_bytes};
use crate::state::AppendTime;

impl Log {
    /// Appends a producer's batch under the leader epoch `epoch`. `now` is the broker's clock.
    pub fn append(
        &mut self,
        batch: &CheckedBatch,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<AppendOutcome, AppendError> {
        self.with_priority(batch.priority(), |log| {
            log.check_writable()?;
            if let Some(outcome) = log.check_sequence(batch, now)? {
                return Ok(outcome);
            }
            log.store(batch, None, epoch, now).map(AppendOutcome::Appended)
        })
    }

    /// Returns the outcome if the batch must not be written now.
    fn check_sequence(
        &self,
        batch: &CheckedBatch,
        now: TimestampMs,
    ) -> Result<Option<AppendOutcome>, AppendError> {
        let Some(sequences) = batch.producer() else { return Ok(None) };
        let stamped = self.options.timestamp_type == TimestampType::LogAppendTime;
        let limits = self.options.producer_limits();
        Ok(Some(match self.producers().check(&sequences, &limits, now)? {
            SequenceCheck::New => return Ok(None),
            SequenceCheck::NeedsConfirmation => AppendOutcome::NeedsConfirmation(sequences),
            SequenceCheck::NeedsPermit => AppendOutcome::NeedsPermit,
            SequenceCheck::NeedsAbort(orphan) => AppendOutcome::NeedsAbort(orphan),
            SequenceCheck::Duplicate(original) => match self.check_repeated(batch, &original)? {
                Some(repetition) => AppendOutcome::NeedsComparison(Box::new(repetition)),
                None => AppendOutcome::Appended(Appended {
                    base_offset: original.base_offset,
                    last_offset: original.last_offset,
                    log_append_time: stamped.then_some(original.appended),
                    duplicate: true,
                }),
            },
            SequenceCheck::Forgotten { below } => AppendOutcome::Forgotten { below },
        }))
    }

    /// Checks that a batch with the sequence numbers of a stored one is the same, by its checksum.
    /// If that differs, the records have to be compared, which takes too long here.
    ///
    /// Compares with the batch in the log, so that the check also works after a restart and on a
    /// new leader. It is skipped if the stored batch was deleted, damaged or changed by compaction.
    fn check_repeated(
        &self,
        batch: &CheckedBatch,
        original: &Duplicate,
    ) -> Result<Option<Repetition>, AppendError> {
        let stored = match self.reader().batch_at(original.last_offset) {
            Err(ReadError::Io { path, source, .. }) => {
                return Err(AppendError::report(&self.shared, "read", path, &source));
            }
            found => found.ok().flatten().filter(is_as_written),
        };
        let sent = producer_batch(batch.header());
        let Some(stored) = stored.filter(|it| producer_batch(it) == sent) else { return Ok(None) };
        if planted(Defect::TrustRepeatedSequence) {
            return Ok(None);
        }
        if checksum_as(batch, &stored) == stored.crc || batch.original() == Some(stored) {
            return Ok(None);
        }
        Ok(Some(Repetition::new(batch.clone(), stored, self.reader())))
    }

    /// Appends the run at the start of `batches` with one write, as far as it fits into one
    /// segment. The result may be empty. After an error no batch is appended.
    ///
    /// An *append run* consists of batches that need no decision of their own: each is new, outside
    /// any transaction, and continues the previous batch. Every other batch goes through
    /// [`Log::append`], so both ways store the same bytes.
    pub fn append_run(
        &mut self,
        batches: &[&CheckedBatch],
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Vec<Appended>, AppendError> {
        self.check_writable()?;
        let Some(run) = batches.chunk_by(|batch, next| continues_run(batch, next)).next() else {
            return Ok(Vec::new());
        };
        if !run[0].producer().is_none_or(|first| self.is_new(&first, now)) {
            return Ok(Vec::new());
        }
        let mut headers = Vec::with_capacity(run.len());
        let mut heads = Vec::with_capacity(run.len());
        let mut base_offset = self.log_end();
        for batch in run {
            let (header, head) = self.stamp(batch, base_offset, epoch, now);
            check_fits(&header, &mut Cow::Borrowed(&**self.shared.epochs.load()))?;
            base_offset = header.next_offset();
            headers.push(header);
            heads.push(head);
        }
        self.roll_if_due(&headers[0], now)?;
        headers.truncate(run_length(self.fill(), &headers, &self.options, now));
        self.reserve(headers.iter().map(total_bytes).sum())?;
        let written = heads.iter().zip(run).take(headers.len());
        let parts = written.flat_map(|(head, batch)| [&head[..], &batch.bytes()[HEADER_BYTES..]]);
        self.write(&parts.collect::<Vec<_>>())?;
        let stored = headers.iter().zip(run);
        Ok(stored.map(|(header, batch)| self.publish_new(header, batch, None, now)).collect())
    }

    fn is_new(&self, batch: &ProducerBatch, now: TimestampMs) -> bool {
        let check = self.producers().check(batch, &self.options.producer_limits(), now);
        batch.membership == TransactionMembership::Plain && matches!(check, Ok(SequenceCheck::New))
    }

    /// Ends the transaction `number` of a producer, and raises the producer's epoch to that of
    /// `pair`. Appends nothing if the producer has a marker with that number or a higher one: a
    /// late copy would end the next transaction.
    ///
    /// Appends the marker even if no transaction is open, because the first batch may still be on
    /// its way.
    pub fn append_marker(
        &mut self,
        pair: ProducerPair,
        number: TransactionNumber,
        marker: Marker,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<AppendedMarker, AppendError> {
        let mut known = self.producers().last_marker(pair.id).filter(|last| last.number >= number);
        if planted(Defect::IgnoreMarkerNumber) {
            known = None;
        }
        if planted(Defect::RefuseRepeatedMarker) {
            let producer = pair.id;
            let refusal = |last| SequenceError::OutdatedPermit { producer, permit: number, last };
            known.map_or(Ok(()), |last| Err(refusal(last.number)))?;
        }
        if planted(Defect::SkipEmptyMarker) {
            let unwritten = LastMarker { number, offset: self.log_end().plus(-1), appended: now };
            let is_empty = self.producers().open_transaction(pair.id).is_none();
            known = known.or(is_empty.then_some(unwritten));
        }
        match known {
            Some(last) => Ok(self.appended_marker(pair, last.offset, last.number, true)),
            None => self.store_marker(pair, number, marker, epoch, now),
        }
    }

    /// Aborts a transaction that no coordinator knows, unless it has ended meanwhile. The marker
    /// repeats the number of the last one, so that it refuses no later permit or marker.
    pub fn abort_orphan(
        &mut self,
        orphan: OpenTransaction,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Option<AppendedMarker>, AppendError> {
        let pair = orphan.pair;
        if self.producers().open_transaction(pair.id) != Some(orphan) {
            return Ok(None);
        }
        let last = self.producers().last_marker(pair.id);
        let number = last.map_or(TransactionNumber::new(0), |last| last.number);
        self.store_marker(pair, number, Marker::Abort, epoch, now).map(Some)
    }

    /// Appends the `pending` markers that a tiered log lacks, and returns their number. They end
    /// transactions whose batches were uploaded, below `remote_end`, while the markers were not. A
    /// log lacks them if it has started over at `remote_end` or has lost its end. Call it before
    /// any other append of a new leader.
    pub fn append_pending_markers(
        &mut self,
        pending: &[PendingMarker],
        remote_end: Offset,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<usize, AppendError> {
        // Each marker takes an offset, so a longer log has had all of them.
        let is_short =
            usize::try_from(self.log_end().since(remote_end)).is_ok_and(|it| it < pending.len());
        let has_started_over = is_short && self.local_start() >= remote_end;
        let mut count = 0;
        let known = pending.iter().filter(|marker| **marker != PendingMarker::UNKNOWN_COMMITS);
        for PendingMarker { pair, marker } in known.copied() {
            let open = self.producers().open_transaction(pair.id);
            let last = self.producers().last_marker(pair.id);
            let is_lacking = match open {
                Some(open) => open.first_offset < remote_end,
                None => has_started_over && last.is_none_or(|last| last.offset < remote_end),
            };
            if is_lacking {
                let number = last.map_or(TransactionNumber::new(0), |last| last.number);
                self.store_marker(open.map_or(pair, |open| open.pair), number, marker, epoch, now)?;
                count += 1;
            }
        }
        let needs_seal = count > 0 || pending.contains(&PendingMarker::UNKNOWN_COMMITS);
        if needs_seal && has_started_over && self.producers().oldest_open().is_none() {
            // A new cluster gives the ids of these producers to others.
            self.append_seal(epoch, now)?;
        }
        Ok(count)
    }

    fn store_marker(
        &mut self,
        pair: ProducerPair,
        number: TransactionNumber,
        marker: Marker,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<AppendedMarker, AppendError> {
        let record = ControlRecord { marker, coordinator_epoch: number.get() };
        let bytes = record.to_batch(pair.id, pair.epoch, now);
        let batch = CheckedBatch::new(BatchHeader::decode(&bytes)?, bytes);
        let appended = self.with_priority(WritePriority::Transaction, |log| {
            log.check_writable()?;
            log.store(&batch, Some(record), epoch, now)
        })?;
        Ok(self.appended_marker(pair, appended.base_offset, number, false))
    }

    fn appended_marker(
        &self,
        pair: ProducerPair,
        offset: Offset,
        number: TransactionNumber,
        duplicate: bool,
    ) -> AppendedMarker {
        let epoch = self.producers().batches(pair.id).map_or(pair.epoch, |(epoch, _)| epoch);
        AppendedMarker { offset, number, epoch, duplicate }
    }

    /// Like [`append_copied`](Self::append_copied), for batches whose age counts from `now`.
    pub fn append_replicated(
        &mut self,
        batches: &Bytes,
        now: TimestampMs,
    ) -> Result<usize, AppendError> {
        self.append_copied(batches, &[], now)
    }

    /// Appends batches as the leader stored them, and returns how many there were. Stops with an
    /// error at the first batch that does not continue the log; the batches before it are appended.
    ///
    /// The batches get the leader's `times`, which also decide where segments end. The age of a
    /// batch without such a time counts from `now`.
    ///
    /// Only a log without records accepts a batch that begins below its end: it starts over at a
    /// leader's log start, and that may lie inside a batch.
    ///
    /// The bytes are not changed, so that the replicas' logs are identical until they are
    /// compacted. The batches that fit into one segment share a write:
    ///
    /// ```text
    ///     from the leader:   |100|103|104|110|112|    fit into the active segment: 100 to 109
    ///     written:           |100 103 104| roll |110 112|
    /// ```
    pub fn append_copied(
        &mut self,
        batches: &Bytes,
        times: &[AppendTime],
        now: TimestampMs,
    ) -> Result<usize, AppendError> {
        self.check_writable()?;
        self.correct_last_times(times);
        let time_of =
            |header: &BatchHeader| AppendTime::find(times, header.next_offset()).unwrap_or(now);
        let mut rest = batches.clone();
        let mut appended = 0;
        if let Some(first) = first_within(&self.shared, batches)? {
            if self.active.position > 0 || self.latest_epoch().is_some() {
                // This log had records, all deleted by now, that ended inside the leader's batch.
                // So they differ from the leader's records, and the log starts over.
                let reset = self.reset(self.log_end(), now);
                reset.map_err(|error| self.as_append_error(error))?;
            }
            let epochs = self.shared.epochs.load_full();
            check_fits(&first.header, &mut Cow::Borrowed(&*epochs))?;
            self.begin_within(&first, time_of(&first.header), now)?;
            rest = batches.slice(first.bytes().len()..);
            appended = 1;
        }
        let (headers, refused) = check_replicated(&self.shared, &rest);
        let mut left = headers.as_slice();
        while let Some(first) = left.first() {
            let time = time_of(first);
            self.roll_if_due(first, time)?;
            let fitting = run_length(self.fill(), left, &self.options, time);
            let count = left[..fitting].iter().take_while(|next| time_of(next) == time).count();
            let (run, behind) = left.split_at(count);
            let bytes = run.iter().map(BatchHeader::total_bytes).sum();
            let written = rest.split_to(bytes);
            self.write_run(run, &written, time, now)?;
            appended += run.len();
            left = behind;
        }
        refused.map_or(Ok(appended), Err)
    }

    /// Takes the leader's time for the last records of this log, if that is earlier. Their own time
    /// is only an estimate after a crash, or if they came from another follower.
    fn correct_last_times(&mut self, times: &[AppendTime]) {
        let Some(time) = AppendTime::find(times, self.log_end()) else { return };
        let has_changed = self.shared.times.by_offset.locked().lower(time);
        if has_changed {
            self.lower_segment_times(time);
        }
    }

    fn write_run(
        &mut self,
        run: &[BatchHeader],
        bytes: &Bytes,
        appended: TimestampMs,
        now: TimestampMs,
    ) -> Result<(), AppendError> {
        self.reserve(u64::try_from(bytes.len()).unwrap_or(u64::MAX))?;
        self.write(&[bytes])?;
        let mut position = 0;
        for header in run {
            let is_control = header.attributes.is_control();
            let marker = is_control.then(|| marker_in(&bytes.slice(position..))).flatten();
            self.active.record_keys(header, &bytes[position..]);
            self.active.record_zone(header, &bytes[position..], None);
            self.publish(header, marker, appended, now);
            position += header.total_bytes();
        }
        Ok(())
    }

    /// Begins the log with `first`, in a segment named by its base offset, and removes all other
    /// segments, which are empty. The log start stays where it is, inside the batch.
    fn begin_within(
        &mut self,
        first: &Batch,
        appended: TimestampMs,
        now: TimestampMs,
    ) -> Result<(), AppendError> {
        let shared = Arc::clone(&self.shared);
        let reader = self.reader();
        let _withdrawal = reader.leave_journal().map_err(|error| self.as_append_error(error))?;
        // Store the log start, because the base offset in the name of the new first segment is
        // lower.
        let noted = shared.dir.write_log_starts([(shared.partition, self.local_start())]);
        noted.map_err(|error| self.as_append_error(error.into()))?;
        let _exclusive = shared.exchange();
        let base = first.header.base_offset;
        let mut older = shared.segments.load().as_slice().to_vec();
        older.pop();
        // Before the new file is created, because it may need the name of one of them.
        for segment in older.iter().filter(|segment| !segment.is_retired()) {
            let retired = shared.dir.complete_rename(|| segment.retire());
            retired.map_err(|error| {
                AppendError::report(&self.shared, "retire", segment.log_path(), &error)
            })?;
        }
        let created = self.allocator.create_segment(base, &self.options);
        let segment = created.map_err(|error| self.as_append_error(error))?;
        if let Err(error) = segment.write(0, &[first.bytes()]) {
            let path = segment.log_path();
            drop(shared.partition_dir.fs.remove(&path));
            return Err(AppendError::report(&self.shared, "write", path, &error));
        }
        // So that one of the two files exists after a crash.
        self.folder.sync_now().map_err(|error| self.as_append_error(error))?;
        let empty = Arc::clone(&self.active.segment);
        let retired = shared.dir.complete_rename(|| empty.retire());
        retired.map_err(|error| {
            AppendError::report(&self.shared, "retire", empty.log_path(), &error)
        })?;
        shared.folder_names.changed();
        self.store_segments(Segments::new(vec![Arc::clone(&segment)]));
        self.active = ActiveSegment::new(segment, 0);
        older.iter().chain([&empty]).for_each(|segment| drop(segment.remove()));
        // A marker has one offset, so the log cannot begin inside it.
        self.publish(&first.header, None, appended, now);
        Ok(())
    }

    /// Marks all offsets from the log end to `next` as lost, with the leader epoch `epoch`.
    /// Every replica has lost these records: they are damaged on the leader's disk, and no other
    /// replica has them.
    ///
    /// ```text
    ///     |100 .. 139|  |140 lost 162|163 .. 170|
    ///      segment 100   segment 140
    /// ```
    ///
    /// The range is replaced by batches without records that are marked as lost. Each begins a
    /// segment of its own. Reads end with their segment, so no read runs across a lost range, and a
    /// read that begins inside it fails as on the damaged disk.
    pub fn append_lost_range(
        &mut self,
        epoch: LeaderEpoch,
        next: Offset,
        now: TimestampMs,
    ) -> Result<(), AppendError> {
        self.check_writable()?;
        while self.log_end() < next {
            let from = self.log_end();
            let delta = i32::try_from(next.since(from) - 1).unwrap_or(i32::MAX);
            let (header, head) =
                offsets_only(from, delta, epoch, Attributes::default().with_lost());
            check_fits(&header, &mut Cow::Borrowed(&**self.shared.epochs.load()))?;
            self.roll().map_err(|error| self.as_append_error(error))?;
            self.make_ready(&header, now)?;
            self.write(&[&head])?;
            self.publish(&header, None, now, now);
        }
        Ok(())
    }

    /// Appends `batches` at their offsets, and fills the gaps with empty batches. With `seals_gap`,
    /// a gap at the log end begins with a seal. Only a failure of the disk leaves a part of the
    /// batches in the log.
    pub fn append_mirrored(
        &mut self,
        batches: &MirroredBatches,
        seals_gap: bool,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<(), AppendError> {
        let Some(bytes) = batches.continuing(self.log_end(), seals_gap, epoch)? else {
            return Ok(());
        };
        self.append_replicated(&bytes, now).map(drop)
    }

    /// Appends a seal, at which the log forgets all producers. The records of open transactions
    /// would count as committed, so abort them first.
    pub fn append_seal(&mut self, epoch: LeaderEpoch, now: TimestampMs) -> Result<(), AppendError> {
        let seal = seal_at(self.log_end(), epoch);
        self.append_replicated(&seal, now).map(drop)
    }

    /// Fails while the directory accepts no writes.
    fn check_writable(&self) -> Result<(), AppendError> {
        Ok(self.shared.dir.before_write_with(self.options.priority)?)
    }

    /// Gives a new batch its offsets, writes it and publishes it. `marker` is its content if it is
    /// a marker.
    fn store(
        &mut self,
        batch: &CheckedBatch,
        marker: Option<ControlRecord>,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Appended, AppendError> {
        let (header, head) = self.stamp(batch, self.log_end(), epoch, now);
        check_fits(&header, &mut Cow::Borrowed(&**self.shared.epochs.load()))?;
        self.make_ready(&header, now)?;
        self.write(&[&head, batch.bytes().get(HEADER_BYTES..).unwrap_or_default()])?;
        Ok(self.publish_new(&header, batch, marker, now))
    }

    /// The header that a batch gets in this log, and its bytes.
    fn stamp(
        &self,
        batch: &CheckedBatch,
        base_offset: Offset,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> (BatchHeader, [u8; HEADER_BYTES]) {
        if self.options.timestamp_type == TimestampType::CreateTime {
            let header = BatchHeader { base_offset, leader_epoch: epoch, ..*batch.header() };
            return (header, header.encode());
        }
        // The time changes the checksum, too.
        let head = stamped_head(batch.bytes(), base_offset, epoch, now);
        (BatchHeader::decode(&head).expect("the header of a checked batch is valid"), head)
    }

    /// Prepares the active segment for a batch: rolls if due, and reserves blocks.
    fn make_ready(&mut self, next: &BatchHeader, now: TimestampMs) -> Result<(), AppendError> {
        self.roll_if_due(next, now)?;
        self.reserve(total_bytes(next))
    }

    fn fill(&self) -> SegmentFill {
        SegmentFill::of(&self.active, &self.shared)
    }

    fn roll_if_due(&mut self, next: &BatchHeader, now: TimestampMs) -> Result<(), AppendError> {
        if roll_cause(&self.fill(), next, &self.options, now).is_some() {
            self.roll().map_err(|error| self.as_append_error(error))?;
        }
        self.producers.snapshot_if_due(&self.active);
        Ok(())
    }

    fn reserve(&mut self, bytes: u64) -> Result<(), AppendError> {
        self.allocator.reserve(bytes, &self.active, &self.options)
    }

    /// Writes at the end of the active segment. The bytes stay invisible until
    /// [`publish`](Self::publish).
    fn write(&mut self, parts: &[&[u8]]) -> Result<(), AppendError> {
        let position = self.active.position;
        self.active.segment.write(position, parts).map_err(|error| self.write_failed(&error))?;
        let bytes = parts.iter().map(|part| part.len() as u64).sum();
        self.shared.dir.appended_bytes().add(bytes, self.options.compaction.is_some());
        if let Some(budget) = self.shared.dir.recent_budget() {
            self.shared.recent.written(&self.active.segment, position, parts, budget);
        }
        Ok(())
    }

    /// Removes what a failed write may have left in the file, or takes the directory offline.
    fn write_failed(&mut self, error: &io::Error) -> AppendError {
        let path = self.active.segment.log_path();
        let at = self.log_end();
        // After a crash, half a batch at the end would look like a torn write. And a shorter batch
        // written over it would leave the rest of it behind.
        let clean = || self.active.segment.truncate_file(self.active.position);
        let dir = &self.shared.dir;
        let cleaned = dir.waiting_for_space(is_full, clean);
        if dir.failed(&format!("cannot write {}", path.display()), error) && cleaned.is_ok() {
            return AppendError::StorageFull { path, at };
        }
        let reason = error.to_string();
        dir.fail(&format!("cannot truncate {} after a failed write: {reason}", path.display()));
        AppendError::Offline { path, at, reason }
    }

    /// Publishes a producer's batch that was written, and returns the result for the producer.
    fn publish_new(
        &mut self,
        header: &BatchHeader,
        batch: &CheckedBatch,
        marker: Option<ControlRecord>,
        now: TimestampMs,
    ) -> Appended {
        self.active.record_keys(header, batch.bytes());
        self.active.record_zone(header, batch.bytes(), batch.times());
        self.publish(header, marker, now, now);
        let is_stamped = self.options.timestamp_type == TimestampType::LogAppendTime;
        Appended {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            log_append_time: is_stamped.then_some(now),
            duplicate: false,
        }
    }

    /// Makes a written batch part of the log. Its age counts from `appended`, and the idle time of
    /// its producer from `now`.
    fn publish(
        &mut self,
        header: &BatchHeader,
        marker: Option<ControlRecord>,
        appended: TimestampMs,
        now: TimestampMs,
    ) {
        let found = LocatedBatch { position: self.active.position, header: *header };
        self.active.record_batch(&found, appended, self.options.index_interval_bytes);
        self.shared.epochs.assign(header);
        self.producers.apply(header, marker, &mut self.active, &self.options, now);
        self.active.position = found.end();
        self.active.segment.publish(found.end());
        let shared = &self.shared;
        shared.times.last_append.fetch_max(now.get(), Ordering::AcqRel);
        shared.times.by_offset.locked().record(header.next_offset(), appended);
        // Last, so that a reader that sees this log end finds the batch.
        shared.ends.publish(header.next_offset());
    }

    /// Converts the error of a roll into the error of the append that needed it.
    fn as_append_error(&self, error: LogError) -> AppendError {
        let at = self.log_end();
        match error {
            LogError::StorageFull { path, .. } => AppendError::StorageFull { path, at },
            LogError::Refused(refusal) => AppendError::Refused(refusal),
            LogError::Io { path, source, .. } => {
                AppendError::Offline { path, at, reason: source.to_string() }
            }
            other => {
                let path = self.active.segment.log_path();
                AppendError::Offline { path, at, reason: other.to_string() }
            }
        }
    }
}

/// The checksum that `batch` would have with the append time of `stored`. With `LogAppendTime` the
/// leader's clock is part of the checksum.
fn checksum_as(batch: &CheckedBatch, stored: &BatchHeader) -> u32 {
    if stored.attributes.timestamp_type() == TimestampType::CreateTime {
        return batch.header().crc;
    }
    let stamped =
        stamped_head(batch.bytes(), stored.base_offset, stored.leader_epoch, stored.max_timestamp);
    BatchHeader::decode(&stamped).map_or(batch.header().crc, |header| header.crc)
}

fn continues_run(batch: &CheckedBatch, next: &CheckedBatch) -> bool {
    match (batch.producer(), next.producer()) {
        (Some(batch), Some(next)) => next.continues(&batch),
        (batch, next) => batch.is_none() && next.is_none(),
    }
}

/// The marker at the start of `batches`. Other control batches have no effect.
fn marker_in(batches: &Bytes) -> Option<ControlRecord> {
    ControlRecord::from_batch(&Batch::decode(batches).ok()?).ok()?
}
