//! The offsets that an erasure names, and the batches that remain without their records.
//!
//! To *thin* a batch is to remove its named records. The batch keeps its offsets, leader epoch,
//! producer and sequences, also if no record remains. All other records keep their bytes.
//!
//! Invariants: an offset is named only together with the leader epoch of its batch, so a record
//! that gets the same offset after an unclean election is not named; control batches never change;
//! thinning in several steps gives the same bytes as thinning at once.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Range;

use crate::batch::{
    Batch, BatchError, BatchHeader, BatchRewriter, Scratch, UNCOMPRESSED_BYTES_MAX, without_records,
};
use crate::{LeaderEpoch, Offset};

/// Consecutive offsets in the batches of a leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErasedRange {
    /// The first offset.
    pub start: Offset,
    /// The offset after the last.
    pub end: Offset,
    /// The leader epoch of the batches.
    pub leader_epoch: LeaderEpoch,
    /// Whether the batches of earlier epochs are named, too. It is for offsets whose epochs the
    /// leader no longer knows.
    pub includes_earlier_epochs: bool,
}

/// Sorted ranges that neither overlap nor touch, by leader epoch.
type RangesByEpoch = BTreeMap<LeaderEpoch, Vec<Range<Offset>>>;

/// A set of [`ErasedRange`]s. Each question takes logarithmic time for each epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ErasedOffsets {
    in_epoch: RangesByEpoch,
    up_to_epoch: RangesByEpoch,
}

impl ErasedOffsets {
    /// The ranges, of which neighbours are merged.
    pub fn ranges(&self) -> impl Iterator<Item = ErasedRange> {
        let kinds = [(&self.in_epoch, false), (&self.up_to_epoch, true)];
        kinds.into_iter().flat_map(|(by_epoch, includes_earlier_epochs)| {
            by_epoch.iter().flat_map(move |(&leader_epoch, ranges)| {
                ranges.iter().map(move |&Range { start, end }| ErasedRange {
                    start,
                    end,
                    leader_epoch,
                    includes_earlier_epochs,
                })
            })
        })
    }

    /// The number of [`ranges`](Self::ranges).
    pub fn len(&self) -> usize {
        self.lists().map(Vec::len).sum()
    }

    /// Whether no offset is named.
    pub fn is_empty(&self) -> bool {
        self.lists().next().is_none()
    }

    /// Whether any of these offsets is named, in any leader epoch.
    pub fn overlaps(&self, offsets: &Range<Offset>) -> bool {
        self.first_of(offsets).is_some()
    }

    /// The first of these offsets that is named, in any leader epoch.
    pub fn first_of(&self, offsets: &Range<Offset>) -> Option<Offset> {
        self.lists().filter_map(|ranges| first_in(ranges, offsets)).min()
    }

    /// Whether the record at `offset` in a batch of this leader epoch is named.
    pub fn names(&self, offset: Offset, leader_epoch: LeaderEpoch) -> bool {
        self.names_any(&(offset..offset.next()), leader_epoch)
    }

    /// Whether any of these offsets is named in this leader epoch.
    pub fn names_any(&self, offsets: &Range<Offset>, leader_epoch: LeaderEpoch) -> bool {
        let later = self.up_to_epoch.range(leader_epoch..).map(|(_, ranges)| ranges);
        let mut lists = self.in_epoch.get(&leader_epoch).into_iter().chain(later);
        lists.any(|ranges| first_in(ranges, offsets).is_some())
    }

    /// Whether a batch with this header may have a named record.
    pub fn touches(&self, header: &BatchHeader) -> bool {
        has_records(header)
            && self.names_any(&(header.base_offset..header.next_offset()), header.leader_epoch)
    }

    fn lists(&self) -> impl Iterator<Item = &Vec<Range<Offset>>> {
        self.in_epoch.values().chain(self.up_to_epoch.values())
    }
}

impl Extend<ErasedRange> for ErasedOffsets {
    fn extend<I: IntoIterator<Item = ErasedRange>>(&mut self, added: I) {
        for range in added.into_iter().filter(|range| range.start < range.end) {
            let by_epoch = if range.includes_earlier_epochs {
                &mut self.up_to_epoch
            } else {
                &mut self.in_epoch
            };
            by_epoch.entry(range.leader_epoch).or_default().push(range.start..range.end);
        }
        for ranges in self.in_epoch.values_mut().chain(self.up_to_epoch.values_mut()) {
            ranges.sort_by_key(|range| range.start);
            ranges.dedup_by(|next, kept| {
                let is_joined = next.start <= kept.end;
                if is_joined {
                    kept.end = kept.end.max(next.end);
                }
                is_joined
            });
        }
    }
}

impl FromIterator<ErasedRange> for ErasedOffsets {
    fn from_iter<I: IntoIterator<Item = ErasedRange>>(ranges: I) -> Self {
        let mut offsets = Self::default();
        offsets.extend(ranges);
        offsets
    }
}

fn first_in(ranges: &[Range<Offset>], offsets: &Range<Offset>) -> Option<Offset> {
    let next = ranges.get(ranges.partition_point(|range| range.end <= offsets.start))?;
    Some(next.start.max(offsets.start)).filter(|first| *first < offsets.end)
}

fn has_records(header: &BatchHeader) -> bool {
    header.record_count > 0 && !header.attributes.is_control()
}

/// Thins one batch after another, and reuses its buffers. The caller verifies each checksum first,
/// because a thinned batch gets a new one.
#[derive(Debug, Default)]
pub struct BatchThinner {
    rewriter: BatchRewriter,
    scratch: Scratch,
}

impl BatchThinner {
    /// Whether the batch still has a named record.
    pub fn has_named(&mut self, batch: &Batch, erased: &ErasedOffsets) -> Result<bool, BatchError> {
        if !erased.touches(&batch.header) {
            return Ok(false);
        }
        for record in &batch.records_within(UNCOMPRESSED_BYTES_MAX, &mut self.scratch)? {
            if erased.names(record?.offset, batch.header.leader_epoch) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The batch without its named records; `None` if it has none.
    pub fn thin(
        &mut self,
        batch: &Batch,
        erased: &ErasedOffsets,
    ) -> Result<Option<Batch>, BatchError> {
        if !erased.touches(&batch.header) {
            return Ok(None);
        }
        self.thin_where(batch, |offset| erased.names(offset, batch.header.leader_epoch))
    }

    /// The batch without the records that `is_named` selects; `None` if it has none of them.
    pub fn thin_where(
        &mut self,
        batch: &Batch,
        is_named: impl Fn(Offset) -> bool,
    ) -> Result<Option<Batch>, BatchError> {
        if !has_records(&batch.header) {
            return Ok(None);
        }
        let records = batch.records_within(UNCOMPRESSED_BYTES_MAX, &mut self.scratch)?;
        self.rewriter.begin(&batch.header, None);
        let mut kept = 0;
        let mut rest = records.iter();
        let mut start = rest.position();
        while let Some(record) = rest.next().transpose()? {
            let end = rest.position();
            if !is_named(record.offset) {
                self.rewriter.keep_encoded(&records.encoded()[start..end], record.timestamp);
                kept += 1;
            }
            start = end;
        }
        if kept == batch.header.record_count {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        if kept == 0 {
            bytes.extend_from_slice(&without_records(&batch.header).1);
        } else {
            self.rewriter.finish(&mut bytes);
        }
        Batch::decode(&bytes.into()).map(Some)
    }
}
