//! The records that objects must not have: those that are deleted, and those that are being erased.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{Batch, BatchError};
use thalweg_protocol::erasure::{BatchThinner, ErasedOffsets};

use super::name::ObjectName;
use super::trailer::{BlockEntry, Trailer};

/// Names the records below a log start, and those of an order. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Thinning {
    /// A log start that the controller has committed.
    pub log_start: Offset,
    pub erased: Option<Arc<ErasedOffsets>>,
}

impl Thinning {
    /// Names only the deleted records.
    pub const fn below(log_start: Offset) -> Self {
        Self { log_start, erased: None }
    }

    /// Whether an object with this name may have a named record.
    pub fn may_touch_object(&self, name: &ObjectName) -> bool {
        self.overlaps(&(self.first_record(name)..name.end))
    }

    /// Whether this block may have a named record.
    pub fn may_touch_block(&self, trailer: &Trailer, entry: &BlockEntry) -> bool {
        let name = &trailer.object.name;
        let mut start = entry.offsets.start;
        if start == name.first {
            // The run of keys begins with the first batch.
            start = trailer.keys.map_or(self.first_record(name), |keys| keys.run.from.min(start));
        }
        !entry.is_lost() && self.overlaps(&(start..entry.offsets.end))
    }

    /// The first batch begins below the object if a deletion has ended inside that batch.
    fn first_record(&self, name: &ObjectName) -> Offset {
        if name.first <= self.log_start { Offset::ZERO } else { name.first }
    }

    fn overlaps(&self, offsets: &Range<Offset>) -> bool {
        offsets.start < self.log_start
            || self.erased.as_ref().is_some_and(|erased| erased.overlaps(offsets))
    }

    /// The verified batch without its named records; `None` if it has none.
    pub(super) fn apply(
        &self,
        batch: &Batch,
        thinner: &mut BatchThinner,
    ) -> Result<Option<Batch>, BatchError> {
        let header = &batch.header;
        let erased = self.erased.as_ref().filter(|erased| erased.touches(header));
        if erased.is_none() && header.base_offset >= self.log_start {
            return Ok(None);
        }
        thinner.thin_where(batch, |offset| {
            offset < self.log_start
                || erased.is_some_and(|erased| erased.names(offset, header.leader_epoch))
        })
    }

    /// Like [`apply`](Self::apply), for all batches of a verified block.
    pub(super) fn apply_to_all(&self, batches: &Bytes) -> Result<Option<Bytes>, BatchError> {
        let mut thinner = BatchThinner::default();
        let mut kept = Vec::with_capacity(batches.len());
        let mut is_changed = false;
        let mut rest = batches.clone();
        while !rest.is_empty() {
            let batch = Batch::decode(&rest)?;
            rest = rest.slice(batch.bytes().len()..);
            let thinned = self.apply(&batch, &mut thinner)?;
            is_changed |= thinned.is_some();
            kept.extend_from_slice(thinned.unwrap_or(batch).bytes());
        }
        Ok(is_changed.then(|| kept.into()))
    }
}
