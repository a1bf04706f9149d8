//! Appending batches of a leader unchanged, with one write for each run of batches.
//!
//! ```text
//!     from the leader:   |100|103|104|110|112|          fit into the active segment: 100 to 109
//!     written:           |100 103 104| roll |110 112|
//! ```
//!
//! Owns the checks of a follower: whole batches with valid checksums, each beginning where the one
//! before ended. The bytes are not changed, so that the replicas' logs are identical until they are
//! compacted.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::batch::control::ControlRecord;
use thalweg_protocol::batch::{Batch, BatchError, BatchHeader, BatchReader};
use thalweg_protocol::{Offset, TimestampMs};

use super::active_segment::ActiveSegment;
use super::append_error::AppendError;
use super::log::Log;
use super::roll::roll_cause;
use crate::segment::{LocatedBatch, Segments, continues, total_bytes};

/// The size of an entry in the offset index.
const INDEX_ENTRY_BYTES: u64 = 8;

impl Log {
    /// Appends batches as the leader stored them, and returns how many there were. Stops with an
    /// error at the first batch that does not continue the log; the batches before it are appended.
    ///
    /// Only a log without records accepts a batch that begins below its end: it starts over at a
    /// leader's log start, and that may lie inside a batch.
    pub fn append_replicated(
        &mut self,
        batches: &Bytes,
        now: TimestampMs,
    ) -> Result<usize, AppendError> {
        self.check_writable()?;
        let mut rest = batches.clone();
        let mut appended = 0;
        if let Some(first) = self.first_within(batches)? {
            if self.active.position > 0 || self.latest_epoch().is_some() {
                // The records that were deleted here were others than the leader's: its batch does
                // not end there.
                let reset = self.reset(self.log_end(), now);
                reset.map_err(|error| self.as_append_error(error))?;
            }
            let epochs = self.shared.epochs.load_full();
            Self::check_fits(&first.header, &mut Cow::Borrowed(&*epochs))?;
            self.begin_within(&first, now)?;
            rest = batches.slice(first.bytes().len()..);
            appended = 1;
        }
        let (headers, refused) = self.check_replicated(&rest);
        let mut left = headers.as_slice();
        while let Some(first) = left.first() {
            self.roll_if_due(first, now)?;
            let (run, behind) = left.split_at(self.run_length(left, now));
            let bytes = run.iter().map(BatchHeader::total_bytes).sum();
            let written = rest.split_to(bytes);
            self.write_run(run, &written, now)?;
            appended += run.len();
            left = behind;
        }
        refused.map_or(Ok(appended), Err)
    }

    /// The headers of the batches that can be appended, and the error of the next one.
    fn check_replicated(&self, batches: &Bytes) -> (Vec<BatchHeader>, Option<AppendError>) {
        let epochs = self.shared.epochs.load();
        let mut epochs = Cow::Borrowed(&**epochs);
        let mut expected = self.log_end();
        let mut headers = Vec::new();
        for batch in BatchReader::new(batches.clone()) {
            let checked = batch.map_err(AppendError::from).and_then(|batch| {
                check_continues(&batch, expected)?;
                Self::check_fits(&batch.header, &mut epochs)?;
                Ok(batch.header)
            });
            match checked {
                Ok(header) => {
                    expected = header.next_offset();
                    headers.push(header);
                }
                Err(error) => return (headers, Some(error)),
            }
        }
        (headers, None)
    }

    /// How many of the batches fit into the active segment and can be written together; at least
    /// one.
    pub(super) fn run_length(&self, batches: &[BatchHeader], now: TimestampMs) -> usize {
        let mut fill = self.fill();
        let fits = |(place, next): &(usize, &BatchHeader)| {
            let fits = *place == 0 || roll_cause(&fill, next, &self.options, now).is_none();
            fill.bytes += total_bytes(next);
            fill.index_bytes += INDEX_ENTRY_BYTES;
            fits
        };
        batches.iter().enumerate().take_while(fits).count()
    }

    fn write_run(
        &mut self,
        run: &[BatchHeader],
        bytes: &Bytes,
        now: TimestampMs,
    ) -> Result<(), AppendError> {
        self.reserve(u64::try_from(bytes.len()).unwrap_or(u64::MAX))?;
        self.write(&[bytes])?;
        let mut position = 0;
        for header in run {
            let is_control = header.attributes.is_control();
            let marker = is_control.then(|| marker_in(&bytes.slice(position..))).flatten();
            self.publish(header, marker, now);
            position += header.total_bytes();
        }
        Ok(())
    }

    /// The first batch, if the log has no records and its end lies inside this batch.
    fn first_within(&self, batches: &Bytes) -> Result<Option<Batch>, AppendError> {
        let log_end = self.log_end();
        if self.local_start() < log_end {
            return Ok(None);
        }
        let Some(Ok(first)) = BatchReader::new(batches.clone()).next() else { return Ok(None) };
        if first.header.base_offset >= log_end || first.header.next_offset() <= log_end {
            return Ok(None);
        }
        check_continues(&first, first.header.base_offset)?;
        Ok(Some(first))
    }

    /// Begins the log with `first`, in a segment named by its base offset, and removes all other
    /// segments, which are empty. The log start stays where it is, inside the batch.
    fn begin_within(&mut self, first: &Batch, now: TimestampMs) -> Result<(), AppendError> {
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
            let retired = segment.retire();
            retired.map_err(|error| self.append_failed("retire", segment.log_path(), &error))?;
        }
        let segment = self.create_segment(base).map_err(|error| self.as_append_error(error))?;
        if let Err(error) = segment.write(0, &[first.bytes()]) {
            let path = segment.log_path();
            drop(shared.partition_dir.fs.remove(&path));
            return Err(self.append_failed("write", path, &error));
        }
        // So that one of the two files exists after a crash.
        self.sync_folder_now().map_err(|error| self.as_append_error(error))?;
        let empty = Arc::clone(&self.active.segment);
        let retired = empty.retire();
        retired.map_err(|error| self.append_failed("retire", empty.log_path(), &error))?;
        shared.folder_names.changed();
        self.store_segments(Segments::new(vec![Arc::clone(&segment)]));
        self.active = ActiveSegment::new(segment, 0);
        older.iter().chain([&empty]).for_each(|segment| drop(segment.remove()));
        // A marker has one offset, so the log cannot begin inside it.
        self.publish(&first.header, None, now);
        Ok(())
    }
}

/// The marker at the start of `batches`. Other control batches have no effect.
fn marker_in(batches: &Bytes) -> Option<ControlRecord> {
    ControlRecord::from_batch(&Batch::decode(batches).ok()?).ok()?
}

/// Rejects a batch that does not begin at `expected` or whose header is inconsistent.
fn check_continues(batch: &Batch, expected: Offset) -> Result<(), AppendError> {
    let header = batch.header;
    if header.base_offset != expected {
        return Err(AppendError::OutOfOrder { expected, found: header.base_offset });
    }
    if !continues(&LocatedBatch { position: 0, header }, expected, true, u64::MAX) {
        let record_count = header.record_count;
        let last_offset_delta = header.last_offset_delta;
        return Err(BatchError::Count { record_count, last_offset_delta }.into());
    }
    Ok(batch.verify_checksum()?)
}
