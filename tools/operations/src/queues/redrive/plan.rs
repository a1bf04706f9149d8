//! Chooses and orders the dead letters that a redrive sends to the leader of one partition, so that
//! their jobs run again. A letter may have a *copy* of its job's key and value.
//!
//! The leader remembers redriven letters as a limited number of offset ranges. So each sent letter
//! also *covers* the offsets before it that were read and need no redrive in this partition, which
//! lets the leader join the ranges.

use std::collections::BTreeSet;
use std::num::NonZeroU64;

use thalweg_client::admin::{JobChange, LetterRef};
use thalweg_client::{ConsumedRecord, Offset, TimestampMs, TopicId};
use thalweg_protocol::native::job_checksum;

use crate::queues::letters::{Letter, RESCUED_HEADER, place_of};
use crate::read::RecordAddress;

/// A letter without its key and its value.
#[derive(Clone, Copy, Debug)]
pub(super) struct LetterSummary {
    pub(super) letter: RecordAddress,
    pub(super) job: Offset,
    time: TimestampMs,
    attempts: u16,
    /// Of the copy, if the letter has one.
    checksum: Option<NonZeroU64>,
    reference: LetterRef,
    pub(super) is_rescued: bool,
}

/// The reason why a redrive does not run a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SkipReason {
    Gone,
    Differs,
    Newer,
    TopicGone,
    Forgotten,
    Rescued,
}

impl SkipReason {
    /// Whether a forced redrive could still run the job from its own record.
    pub(super) const fn yields_to_force(self) -> bool {
        matches!(self, Self::Forgotten | Self::Rescued)
    }
}

impl LetterSummary {
    pub(super) fn new(topic: TopicId, record: &ConsumedRecord, letter: &Letter<'_>) -> Self {
        let time = record.timestamp;
        let mut entry = Self {
            letter: place_of(record),
            job: Offset::new(letter.job.offset),
            time,
            attempts: letter.attempts,
            checksum: None,
            is_rescued: record.headers.last(RESCUED_HEADER).is_some(),
            reference: LetterRef::new(
                topic,
                record.partition,
                record.offset,
                time,
                letter.attempts,
            ),
        };
        if letter.has_copy {
            let key = record.key.as_deref();
            let value = record.value.as_deref();
            entry.checksum = NonZeroU64::new(job_checksum(key, value));
            entry.reference = entry.reference.copy(key, value);
        }
        entry
    }

    pub(super) const fn has_copy(&self) -> bool {
        self.checksum.is_some()
    }

    /// Why the record at the job's offset is not the job of this letter.
    pub(super) fn mismatch(&self, record: &ConsumedRecord) -> Option<SkipReason> {
        let checksum = job_checksum(record.key.as_deref(), record.value.as_deref());
        if self.checksum.is_some_and(|copied| copied.get() != checksum) {
            return Some(SkipReason::Differs);
        }
        (record.timestamp > self.time).then_some(SkipReason::Newer)
    }

    /// Whether to send this letter instead of another letter of the same job.
    fn replaces(&self, other: &Self) -> bool {
        // A letter that is written again after retention has removed its record has no copy.
        if self.attempts == other.attempts && self.has_copy() != other.has_copy() {
            return self.has_copy();
        }
        if self.letter.partition == other.letter.partition {
            return self.letter.offset > other.letter.offset;
        }
        self.time > other.time
    }

    pub(super) const fn change(&self, is_forced: bool) -> JobChange {
        // The job of a rescued letter may have succeeded here, so only ask for an earlier redrive.
        let job = if self.is_rescued && !is_forced { Offset::NONE } else { self.job };
        let change = JobChange::redrive(job, self.reference);
        if is_forced { change.force() } else { change }
    }
}

/// Keeps for each record its newest letter: a job may die again, and a new leader may write a
/// letter twice. Attempts do not show the age, because a reset counts them anew. Sorts these
/// letters by their positions.
///
/// All letters were read from each of the `read_starts` up to the next gap.
pub(super) fn prepare(entries: &mut Vec<LetterSummary>, read_starts: &BTreeSet<RecordAddress>) {
    // Letters with different copies are of different records: their topic was created again.
    entries.sort_unstable_by_key(|entry| (entry.job, entry.checksum, entry.letter));
    entries.dedup_by(|next, kept| {
        let is_same = next.job == kept.job && (next.checksum == kept.checksum || !kept.has_copy());
        if is_same && next.replaces(kept) {
            *kept = *next;
        }
        is_same
    });
    entries.sort_unstable_by_key(|entry| entry.letter);
    let mut after_previous = None;
    for entry in entries {
        let read_start = read_starts.range(..=entry.letter).next_back().copied();
        let covered = read_start.max(after_previous).unwrap_or(entry.letter);
        entry.reference = entry.reference.covers_from(Offset::new(covered.offset));
        after_previous = Some(RecordAddress { offset: entry.letter.offset + 1, ..entry.letter });
    }
}

#[cfg(test)]
mod tests {
    use thalweg_client::PartitionIndex;

    use super::*;

    impl LetterSummary {
        /// The letter has no copy if the checksum is 0.
        pub(in crate::queues::redrive) fn sample(
            letter: RecordAddress,
            job: i64,
            time: i64,
            checksum: u64,
        ) -> Self {
            let partition = PartitionIndex::new(letter.partition);
            let topic = TopicId::from_bytes([1; 16]);
            let time = TimestampMs::new(time);
            Self {
                letter,
                job: Offset::new(job),
                time,
                attempts: 1,
                checksum: NonZeroU64::new(checksum),
                reference: LetterRef::new(topic, partition, Offset::new(letter.offset), time, 1),
                is_rescued: false,
            }
        }
    }

    fn entry(letter: &str, job: i64, time: i64, checksum: u64) -> LetterSummary {
        LetterSummary::sample(letter.parse().unwrap(), job, time, checksum)
    }

    /// `expected` has each letter that is sent, with the first offset that it covers.
    #[track_caller]
    fn check(entries: &[LetterSummary], read_starts: &[&str], expected: &[(&str, i64)]) {
        let mut sent = entries.to_vec();
        prepare(&mut sent, &read_starts.iter().map(|text| text.parse().unwrap()).collect());
        let reference = |&(letter, from): &(&str, i64)| {
            let entry = entries.iter().find(|entry| entry.letter.to_string() == letter).unwrap();
            entry.reference.covers_from(Offset::new(from))
        };
        let sent: Vec<_> = sent.iter().map(|entry| entry.reference).collect();
        assert_eq!(sent, expected.iter().map(reference).collect::<Vec<_>>());
    }

    #[test]
    fn record_keeps_its_newest_letter() {
        let twice = [entry("0/0", 7, 5, 1), entry("0/1", 7, 5, 1), entry("0/2", 3, 5, 2)];
        check(&twice, &["0/0"], &[("0/1", 0), ("0/2", 2)]);
        let died_again = [entry("0/0", 7, 5, 1), entry("0/1", 3, 5, 2), entry("0/2", 7, 4, 1)];
        check(&died_again, &["0/0"], &[("0/1", 0), ("0/2", 2)]);
        let in_two_partitions = [entry("0/0", 7, 9, 1), entry("1/0", 7, 5, 1)];
        check(&in_two_partitions, &["0/0", "1/0"], &[("0/0", 0)]);
    }

    #[test]
    fn only_different_copies_make_different_records() {
        let different = [entry("0/0", 7, 5, 2), entry("0/1", 7, 5, 1)];
        check(&different, &["0/0"], &[("0/0", 0), ("0/1", 1)]);
        check(&[entry("0/0", 7, 5, 1), entry("0/1", 7, 5, 0)], &["0/0"], &[("0/0", 0)]);
        check(&[entry("0/0", 7, 5, 0), entry("0/1", 7, 9, 1)], &["0/0"], &[("0/1", 0)]);
    }

    #[test]
    fn letter_covers_only_offsets_that_were_read() {
        let entries = [("0/4", 1), ("0/8", 2), ("0/25", 3), ("1/30", 4)];
        let entries = entries.map(|(letter, job)| entry(letter, job, 5, 0));
        let expected = [("0/4", 2), ("0/8", 5), ("0/25", 20), ("1/30", 0)];
        check(&entries, &["0/2", "0/20", "1/0"], &expected);
    }
}
