//! Prepares the batches of another cluster for an append at their original offsets.
//!
//! ```text
//!     from the source:          |104 105|     |109|            and "fill to 112"
//!     written:       |100 .. 103|104 105|106 .. 108|109|110 111|
//!                     empty              empty          empty
//! ```
//!
//! Also builds [seals](crate::producer).
//!
//! The batches keep all bytes under their checksums, and get this log's leader epoch. The log then
//! treats them as a follower treats its leader's batches.

use bytes::{Bytes, BytesMut};
use thalweg_protocol::batch::{
    Attributes, Batch, BatchError, BatchHeader, BatchReader, HEADER_BYTES, check_copied, control,
    offsets_only, patched_head,
};
use thalweg_protocol::mirror::GAP_MAX;
use thalweg_protocol::{LeaderEpoch, Offset};

use super::append_error::AppendError;

/// Checked batches of another cluster.
#[derive(Clone, Debug)]
pub struct MirroredBatches {
    batches: Vec<Batch>,
    /// The log ends here after the append, unless it is longer already.
    end: Offset,
}

impl MirroredBatches {
    /// Checks whole batches with rising offsets. Empty batches will follow them up to `fill_to`.
    pub fn check(bytes: &Bytes, fill_to: Option<Offset>) -> Result<Self, AppendError> {
        let mut reader = BatchReader::new(bytes.clone());
        let mut batches = Vec::new();
        let mut end = Offset::ZERO;
        for batch in &mut reader {
            let batch = batch?;
            let header = batch.header;
            check_copied(&batch)?;
            if header.base_offset < end {
                return Err(AppendError::OutOfOrder { expected: end, found: header.base_offset });
            }
            end = header.next_offset();
            // Leave out a control batch that is neither a marker nor a seal: no reader gets its
            // record, and its header could pass for a seal.
            let is_unknown = header.attributes.is_control()
                && !header.is_idempotent()
                && !control::is_seal(&batch);
            if !is_unknown {
                batches.push(batch);
            }
        }
        let rest = reader.rest();
        if !rest.is_empty() {
            let needed = BatchHeader::decode(rest).map_or(HEADER_BYTES, |it| it.total_bytes());
            return Err(BatchError::Short { needed, found: rest.len() }.into());
        }
        Ok(Self { batches, end: end.max(fill_to.unwrap_or(end)) })
    }

    /// The size and the number of records of each batch.
    pub fn sizes(&self) -> impl Iterator<Item = (usize, i32)> {
        self.batches.iter().map(|batch| (batch.bytes().len(), batch.header.record_count))
    }

    /// Only for a planted defect.
    pub fn shift(&mut self, by: i64) {
        self.end = self.end.plus(by);
        for batch in &mut self.batches {
            batch.header.base_offset = batch.header.base_offset.plus(by);
        }
    }

    fn first_offset(&self) -> Offset {
        self.batches.first().map_or(self.end, |batch| batch.header.base_offset)
    }

    /// The batches without gaps that continue a log at `log_end`; `None` if it lacks nothing.
    pub(super) fn continuing(
        &self,
        log_end: Offset,
        seals_gap: bool,
        epoch: LeaderEpoch,
    ) -> Result<Option<Bytes>, AppendError> {
        let first = self.first_offset();
        if first < log_end && !self.batches.is_empty() {
            return Err(AppendError::OutOfOrder { expected: log_end, found: first });
        }
        if self.end.since(log_end) > GAP_MAX {
            return Err(AppendError::TooFar { from: log_end, to: self.end });
        }
        if self.end <= log_end {
            return Ok(None);
        }
        let size: usize = self.sizes().map(|(bytes, _)| bytes).sum();
        let mut gapless = Gapless { bytes: BytesMut::with_capacity(size), end: log_end, epoch };
        if seals_gap && log_end < first {
            gapless.push(&control::seal(), 0);
        }
        for batch in &self.batches {
            gapless.fill_to(batch.header.base_offset);
            gapless.push(batch.bytes(), batch.header.last_offset_delta);
        }
        gapless.fill_to(self.end);
        Ok(Some(gapless.bytes.freeze()))
    }
}

/// Batches without gaps, in one leader epoch.
struct Gapless {
    bytes: BytesMut,
    end: Offset,
    epoch: LeaderEpoch,
}

impl Gapless {
    /// Adds a batch with this many offsets after its first.
    fn push(&mut self, batch: &[u8], last_offset_delta: i32) {
        let head = patched_head(batch, self.end, self.epoch);
        self.bytes.extend_from_slice(&head);
        self.bytes.extend_from_slice(&batch[head.len()..]);
        self.end = self.end.plus(last_offset_delta.into()).next();
    }

    fn fill_to(&mut self, end: Offset) {
        while self.end < end {
            let delta = i32::try_from(end.since(self.end)).unwrap_or(i32::MAX) - 1;
            self.push(&offsets_only(self.end, delta, self.epoch, Attributes::default()).1, delta);
        }
    }
}

/// The bytes of a seal at `offset`.
pub(super) fn seal_at(offset: Offset, epoch: LeaderEpoch) -> Bytes {
    let mut gapless = Gapless { bytes: BytesMut::new(), end: offset, epoch };
    gapless.push(&control::seal(), 0);
    gapless.bytes.freeze()
}
