//! Compares batches that the checksum list lacks with the other replicas.
//!
//! The [checksum list](crate::index::checksum_list) exposes foreign batches. For an unlisted batch,
//! the scrub asks the other replicas as witnesses instead.
//!
//! | the other replicas | verdict |
//! |---|---|
//! | one has the same records | confirmed |
//! | two have the same other records | foreign |
//! | one has other records | disputed |
//! | all have answered, and none has any of these records | confirmed, because no second witness exists |
//! | anything else | unanswered |
//!
//! Segments of 0.3.0 and earlier have no list, and a power failure can cost a list its newest
//! entries. Until a batch is listed, reads check only its own checksum, offsets and epoch. Unlisted
//! batches between two damaged places at most 4 KiB apart count as damaged, because they may be a
//! foreign sector.

use std::collections::BTreeMap;

use bytes::Bytes;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{Batch, BatchReader};

use super::replica::is_as_written;

/// The batches that the other replicas have from an offset on.
#[derive(Clone, Debug, Default)]
pub struct OtherReplicas {
    /// Whole batches of each replica that has the offset.
    pub records: Vec<Bytes>,
    /// Whether a replica has not answered.
    pub is_incomplete: bool,
}

/// Asks the other replicas for their batches from the batch with this offset on. May block.
pub type AskReplicas<'a> = &'a dyn Fn(Offset) -> OtherReplicas;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WitnessAnswer {
    Confirmed,
    Foreign,
    Disputed,
    Unanswered,
}

/// The batches that another replica has sent.
#[derive(Debug, Default)]
pub(crate) struct TheirBatches(Vec<Batch>);

impl TheirBatches {
    /// Ends before the first damaged batch.
    pub(crate) fn of(records: Bytes) -> Self {
        let batches = BatchReader::new(records).map_while(Result::ok);
        Self(batches.take_while(|batch| batch.verify_checksum().is_ok()).collect())
    }

    pub(crate) fn end(&self) -> Option<Offset> {
        self.0.last().map(|batch| batch.header.next_offset())
    }

    /// Whether one of the batches spans this offset, with or without a record at it.
    pub(crate) fn covers(&self, offset: Offset) -> bool {
        self.0.iter().any(|it| (it.header.base_offset..it.header.next_offset()).contains(&offset))
    }

    /// Their first batch that can be compared with `ours`, and whether it has the same records.
    pub(crate) fn compare(&self, ours: &Batch) -> Option<(&Batch, bool)> {
        let first =
            self.0.partition_point(|theirs| theirs.header.last_offset() < ours.header.base_offset);
        let overlaps = |theirs: &&Batch| theirs.header.base_offset < ours.header.next_offset();
        let mut overlapping = self.0[first..].iter().take_while(overlaps);
        overlapping.find_map(|theirs| Some((theirs, have_same_records(theirs, ours)?)))
    }
}

/// `None` if another leader or compaction explains any difference between two overlapping batches.
fn have_same_records(first: &Batch, second: &Batch) -> Option<bool> {
    let headers = [&first.header, &second.header];
    if headers[0].leader_epoch != headers[1].leader_epoch {
        return None;
    }
    let is_same =
        headers[0].base_offset == headers[1].base_offset && headers[0].crc == headers[1].crc;
    if is_same || headers.into_iter().all(is_as_written) {
        return Some(is_same);
    }
    // Compaction has changed a batch, so compare the records that both still have.
    let first = first.records().ok()?;
    let second = second.records().ok()?;
    let first: BTreeMap<_, _> =
        first.iter().flatten().map(|record| (record.offset, (record.key, record.value))).collect();
    let common = second
        .iter()
        .flatten()
        .filter_map(|record| Some(*first.get(&record.offset)? == (record.key, record.value)));
    // False if any common record differs; `None` if there is no common record.
    common.min()
}

/// Judges batches with rising offsets. Consecutive batches share the requests.
pub(super) struct Witnesses<'a> {
    ask: AskReplicas<'a>,
    answers: Vec<TheirBatches>,
    is_incomplete: bool,
    /// The last answers hold below this offset.
    answered_end: Offset,
}

impl<'a> Witnesses<'a> {
    pub(super) const fn new(ask: AskReplicas<'a>) -> Self {
        Self { ask, answers: Vec::new(), is_incomplete: false, answered_end: Offset::ZERO }
    }

    pub(super) fn judge(&mut self, ours: &Batch) -> WitnessAnswer {
        if ours.header.base_offset >= self.answered_end {
            let others = (self.ask)(ours.header.base_offset);
            self.answers = others.records.into_iter().map(TheirBatches::of).collect();
            self.is_incomplete = others.is_incomplete;
            let end = self.answers.iter().filter_map(TheirBatches::end).min();
            self.answered_end = end.unwrap_or(Offset::new(i64::MAX));
        }
        let theirs: Vec<_> =
            self.answers.iter().filter_map(|answer| answer.compare(ours)).collect();
        let votes = |batch: &Batch| {
            theirs.iter().filter(|(other, _)| have_same_records(other, batch) == Some(true)).count()
        };
        if theirs.iter().any(|(_, is_same)| *is_same) {
            WitnessAnswer::Confirmed
        } else if theirs.iter().any(|(batch, _)| votes(batch) >= 2) {
            WitnessAnswer::Foreign
        } else if !theirs.is_empty() {
            WitnessAnswer::Disputed
        } else if self.is_incomplete {
            WitnessAnswer::Unanswered
        } else {
            WitnessAnswer::Confirmed
        }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::TimestampMs;
    use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS, checksum};

    use super::*;

    /// A batch of the offsets 0 to 2, of which compaction has left the first `values`.
    fn compacted(values: &[&str]) -> Bytes {
        let mut builder = BatchBuilder::new(Compression::None, 1024);
        for value in values {
            builder
                .try_append(TimestampMs::new(1), None, Some(value.as_bytes()), NO_HEADERS)
                .unwrap();
        }
        let mut bytes = builder.build_unsequenced().to_vec();
        bytes[23..27].copy_from_slice(&2_i32.to_be_bytes());
        let crc = checksum(&bytes);
        bytes[17..21].copy_from_slice(&crc.to_be_bytes());
        bytes.into()
    }

    #[test]
    fn compacted_batches_are_compared_by_their_common_records() {
        let records = vec![compacted(&["a", "b", "c"]), compacted(&["a"])];
        let ask = |_| OtherReplicas { records: records.clone(), is_incomplete: false };
        let judge =
            |values| Witnesses::new(&ask).judge(&Batch::decode(&compacted(values)).unwrap());
        assert_eq!(judge(&["a", "b"]), WitnessAnswer::Confirmed);
        assert_eq!(judge(&["x", "b"]), WitnessAnswer::Foreign);
    }
}
