//! Appending several batches of a producer with one write.
//!
//! A *run* consists of batches that need no decision of their own: each is new, outside any
//! transaction, and continues the previous batch. Every other batch goes through [`Log::append`],
//! so both ways store the same bytes.

use std::borrow::Cow;

use thalweg_protocol::batch::HEADER_BYTES;
use thalweg_protocol::{LeaderEpoch, TimestampMs};

use super::append_error::AppendError;
use super::append_outcome::Appended;
use super::checked_batch::CheckedBatch;
use super::log::Log;
use crate::producer::{Membership, ProducerBatch, SequenceCheck};
use crate::segment::total_bytes;

impl Log {
    /// Appends the run at the start of `batches`, as far as it fits into one segment. The result
    /// may be empty. After an error no batch is appended.
    pub fn append_run(
        &mut self,
        batches: &[&CheckedBatch],
        epoch: LeaderEpoch,
        now: TimestampMs,
    ) -> Result<Vec<Appended>, AppendError> {
        self.check_writable()?;
        let Some(run) = batches.chunk_by(|batch, next| continues(batch, next)).next() else {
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
            Self::check_fits(&header, &mut Cow::Borrowed(&**self.shared.epochs.load()))?;
            base_offset = header.next_offset();
            headers.push(header);
            heads.push(head);
        }
        self.roll_if_due(&headers[0], now)?;
        headers.truncate(self.run_length(&headers, now));
        self.reserve(headers.iter().map(total_bytes).sum())?;
        let written = heads.iter().zip(run).take(headers.len());
        let parts = written.flat_map(|(head, batch)| [&head[..], &batch.bytes()[HEADER_BYTES..]]);
        self.write(&parts.collect::<Vec<_>>())?;
        Ok(headers.iter().map(|header| self.publish_new(header, None, now)).collect())
    }

    fn is_new(&self, batch: &ProducerBatch, now: TimestampMs) -> bool {
        let check = self.producers.check(batch, &self.producer_limits(), now);
        batch.membership == Membership::Plain && matches!(check, Ok(SequenceCheck::New))
    }
}

fn continues(batch: &CheckedBatch, next: &CheckedBatch) -> bool {
    match (batch.producer(), next.producer()) {
        (Some(batch), Some(next)) => next.continues(&batch),
        (batch, next) => batch.is_none() && next.is_none(),
    }
}
