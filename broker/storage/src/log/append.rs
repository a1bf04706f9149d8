//! Appending: check the sequence, assign offsets, write the batch once, publish it.
//!
//! ```text
//!     the producer's batch:  |header                                        |  the records ...
//!     written:               |the checked header, with base offset and epoch|  the same bytes
//! ```
//!
//! Owns the order of these steps. Never reads records: batches were validated before they get here.
//! Invariants: the log end moves only after the batch is written and visible; an error leaves log
//! end, epochs and producers unchanged.

use std::borrow::Cow;
use std::io;
use std::sync::atomic::Ordering;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::batch::control::ControlRecord;
use thalweg_protocol::batch::{BatchHeader, HEADER_BYTES, TimestampType, stamped_head};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs};

use super::append_error::AppendError;
use super::append_outcome::{AppendOutcome, Appended};
use super::checked_batch::CheckedBatch;
use super::log::Log;
use super::options::LogOptions;
use super::repetition::Repetition;
use crate::error::ReadError;
use crate::producer::{Duplicate, SequenceCheck, producer_batch};
use crate::read::is_as_written;
use crate::segment::{LocatedBatch, total_bytes};
use crate::state::EpochTable;

impl Log {
    /// Appends a producer's batch under the leader epoch `epoch`. `now` is the broker's clock.
    pub fn append(
        &mut self,
        batch: &CheckedBatch,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<AppendOutcome, AppendError> {
        self.check_writable()?;
        if let Some(outcome) = self.check_sequence(batch, now)? {
            return Ok(outcome);
        }
        self.store(batch, None, epoch, now).map(AppendOutcome::Appended)
    }

    /// Gives a new batch its offsets, writes it and publishes it. `marker` is its content if it is
    /// a marker.
    pub(super) fn store(
        &mut self,
        batch: &CheckedBatch,
        marker: Option<ControlRecord>,
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Appended, AppendError> {
        let (header, head) = self.stamp(batch, self.log_end(), epoch, now);
        Self::check_fits(&header, &mut Cow::Borrowed(&**self.shared.epochs.load()))?;
        self.make_ready(&header, now)?;
        self.write(&[&head, batch.bytes().get(HEADER_BYTES..).unwrap_or_default()])?;
        Ok(self.publish_new(&header, marker, now))
    }

    /// The header that a batch gets in this log, and its bytes.
    pub(super) fn stamp(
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

    /// Publishes a producer's batch that was written, and returns the result for the producer.
    pub(super) fn publish_new(
        &mut self,
        header: &BatchHeader,
        marker: Option<ControlRecord>,
        now: TimestampMs,
    ) -> Appended {
        self.publish(header, marker, now);
        let is_stamped = self.options.timestamp_type == TimestampType::LogAppendTime;
        Appended {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            log_append_time: is_stamped.then_some(now),
            duplicate: false,
        }
    }

    /// Fails while the directory accepts no writes.
    pub(super) fn check_writable(&self) -> Result<(), AppendError> {
        Ok(self.shared.dir.before_write()?)
    }

    /// Returns the outcome if the batch must not be written now.
    fn check_sequence(
        &self,
        batch: &CheckedBatch,
        now: TimestampMs,
    ) -> Result<Option<AppendOutcome>, AppendError> {
        let Some(sequences) = batch.producer() else { return Ok(None) };
        let stamped = self.options.timestamp_type == TimestampType::LogAppendTime;
        Ok(Some(match self.producers.check(&sequences, &self.producer_limits(), now)? {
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
                return Err(self.append_failed("read", path, &source));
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

    /// Rejects batches that the indexes cannot address, and batches of an older leader. `epochs`
    /// are those of the log up to the batch.
    pub(super) fn check_fits(
        header: &BatchHeader,
        epochs: &mut Cow<'_, EpochTable>,
    ) -> Result<(), AppendError> {
        let at = header.base_offset;
        let count = header.record_count;
        // `batch_bytes_max` may have been lowered since the batch was sent, so only the format's
        // limit applies here.
        let bytes_max = u64::from(LogOptions::SEGMENT_BYTES_MAX);
        if total_bytes(header) > bytes_max {
            return Err(AppendError::TooLarge {
                bytes: header.total_bytes(),
                bytes_max: usize::try_from(bytes_max).unwrap_or(usize::MAX),
            });
        }
        if header.last_offset().get() == i64::MAX {
            return Err(AppendError::OffsetsExhausted { at, count });
        }
        if epochs.latest() != Some(header.leader_epoch) {
            // On a copy: the epoch is stored only with a batch that was written.
            epochs.to_mut().assign(header.leader_epoch, at)?;
        }
        Ok(())
    }

    /// Writes at the end of the active segment. The bytes stay invisible until
    /// [`publish`](Self::publish).
    pub(super) fn write(&mut self, parts: &[&[u8]]) -> Result<(), AppendError> {
        let position = self.active.position;
        self.active.segment.write(position, parts).map_err(|error| self.write_failed(&error))?;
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
        let cleaned = self.active.segment.truncate_file(self.active.position);
        let dir = &self.shared.dir;
        if dir.failed(&format!("cannot write {}", path.display()), error) && cleaned.is_ok() {
            return AppendError::StorageFull { path, at };
        }
        let reason = error.to_string();
        dir.fail(&format!("cannot truncate {} after a failed write: {reason}", path.display()));
        AppendError::Offline { path, at, reason }
    }

    /// Makes a written batch part of the log.
    pub(super) fn publish(
        &mut self,
        header: &BatchHeader,
        marker: Option<ControlRecord>,
        now: TimestampMs,
    ) {
        let found = LocatedBatch { position: self.active.position, header: *header };
        self.active.record_batch(&found, now, self.options.index_interval_bytes);
        self.assign_epoch(header);
        if header.is_idempotent() {
            let producers_max = self.options.producers_max;
            if let Some(change) = self.producers.apply(header, marker, now, producers_max) {
                self.publish_transaction(header, change);
            }
            if self.options.tracks_origin {
                self.producers.note_origin(header);
            }
            if marker.is_some() {
                self.shared.may_have_markers.store(true, Ordering::Release);
            }
            self.publish_discarded_producers();
        } else if header.attributes.is_lost() {
            self.publish_doubts(header.next_offset());
        } else if header.is_seal() {
            self.publish_seal(header.base_offset);
        }
        self.active.position = found.end();
        self.active.segment.publish(found.end());
        let shared = &self.shared;
        shared.last_append.fetch_max(now.get(), Ordering::AcqRel);
        // Last, so that a reader that sees this log end finds the batch.
        shared.ends.publish(header.next_offset());
        self.since_snapshot += total_bytes(header);
    }

    /// Records the start of a leader epoch with its first batch.
    pub(crate) fn assign_epoch(&self, header: &BatchHeader) {
        let epochs = self.shared.epochs.load();
        if epochs.latest() == Some(header.leader_epoch) {
            return;
        }
        let mut table = epochs.as_ref().clone();
        let assigned = table.assign(header.leader_epoch, header.base_offset);
        assert!(assigned.is_ok(), "the epoch was checked before the write");
        self.shared.epochs.store(table.into());
        self.shared.epochs_dirty.store(true, Ordering::Release);
    }
}

/// The checksum that `batch` would have with the append time of `stored`. With `LogAppendTime` the
/// leader's clock is part of the checksum.
fn checksum_as(batch: &CheckedBatch, stored: &BatchHeader) -> u32 {
    if stored.attributes.timestamp_type() == TimestampType::CreateTime {
        return batch.header().crc;
    }
    let base_offset = stored.base_offset;
    let epoch = stored.leader_epoch;
    let time = stored.max_timestamp;
    let stamped = stamped_head(batch.bytes(), base_offset, epoch, time);
    BatchHeader::decode(&stamped).map_or(batch.header().crc, |header| header.crc)
}
