//! Compares a batch with the stored one that has the same sequence numbers.
//!
//! ```text
//! append:   same producer and sequences, other checksum -> a Repetition,
//!           without the lock of the log from here on
//! compare:  other records -> an error; the same records -> the batch, which names the stored one
//! append:   checks the sequence again; the batch is a duplicate
//!           if the stored one is still the same
//! ```
//! Acknowledging other records as a duplicate would silently lose them. The same records may have
//! another checksum, because the broker may have compressed them differently since. Some of Kafka's
//! clients also encode a batch anew when they repeat it.

use thalweg_protocol::TimestampMs;
use thalweg_protocol::batch::{Attributes, Batch, BatchError, BatchHeader, HeadersRef, RecordRef};

use super::append_error::AppendError;
use super::checked_batch::CheckedBatch;
use crate::producer::{Continuation, SequenceError};
use crate::read::LogReader;

/// A batch that has the sequence numbers of a stored one, but another checksum.
#[derive(Debug)]
pub struct Repetition {
    sent: CheckedBatch,
    stored: BatchHeader,
    log: LogReader,
}

impl Repetition {
    pub(super) const fn new(sent: CheckedBatch, stored: BatchHeader, log: LogReader) -> Self {
        Self { sent, stored, log }
    }

    /// Compares the records, and returns the batch to append again. Decompresses both batches and
    /// may wait for the disk, so do not hold the lock of the log.
    pub fn compare(self) -> Result<CheckedBatch, AppendError> {
        let Self { sent, stored, log } = self;
        let original = read(&log, &stored);
        if original.is_some_and(|original| has_same_records(&sent, original)) {
            return Ok(sent.repeating(stored));
        }
        if !matches!(log.batch_at(stored.last_offset()), Ok(Some(found)) if found == stored) {
            // It was truncated, deleted or compacted since, so the next append decides anew.
            return Ok(sent);
        }
        let BatchHeader { producer, producer_epoch: epoch, base_sequence: found, .. } =
            *sent.header();
        Err(SequenceError::OtherBytes { producer, epoch, found, offset: stored.base_offset }.into())
    }
}

fn read(log: &LogReader, stored: &BatchHeader) -> Option<Batch> {
    let read = log.read(stored.base_offset, 0, stored.next_offset(), true).ok()?;
    Batch::decode(&read.into_bytes()).ok()
}

/// The parts of a record that are compared.
#[derive(PartialEq)]
struct Content<'a> {
    /// `None` if the time does not matter.
    timestamp: Option<TimestampMs>,
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
    headers: HeadersRef<'a>,
}

/// Whether the batches have the same records. kafkajs gives a record another time when it repeats a
/// batch. So the times of Kafka's producers may differ; those of others may not.
fn has_same_records(sent: &CheckedBatch, stored: Batch) -> bool {
    let has_time = sent.continuation() == Continuation::Never;
    let records = |mut batch: Batch| {
        // Without `LogAppendTime`, the records have the times that the producer gave them.
        let codec = batch.header.attributes.compression()?;
        batch.header.attributes = Attributes::new(0).with_compression(codec);
        batch.records()
    };
    let sent = Batch::decode(sent.bytes()).and_then(records);
    let (Ok(sent), Ok(stored)) = (sent, records(stored)) else { return false };
    let sent = sent.iter().map(|record| content(record, has_time));
    sent.eq(stored.iter().map(|record| content(record, has_time)))
}

fn content(record: Result<RecordRef<'_>, BatchError>, has_time: bool) -> Option<Content<'_>> {
    let record = record.ok()?;
    Some(Content {
        timestamp: has_time.then_some(record.timestamp),
        key: record.key,
        value: record.value,
        headers: record.headers,
    })
}
