//! The expected state of a partition: the records that were committed, acknowledged, deleted and
//! lost.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use thalweg_protocol::{LeaderEpoch, Offset, ProducerId};

use crate::invariants::{CheckResult, ensure};
use crate::messages::Address;
use crate::records::{Record, records_of};

/// The records that an unclean election has lost: those of some epochs, from an offset on.
#[derive(Clone, Debug)]
struct Loss {
    /// Ends with the epoch that the election started.
    epochs: Range<LeaderEpoch>,
    start: usize,
}

impl Loss {
    /// Whether `records` still include the lost ones. Some of them may have been deleted.
    fn is_in(&self, records: &[Option<Record>]) -> bool {
        let first = records.iter().skip(self.start).flatten().next();
        first.is_some_and(|record| self.epochs.contains(&record.epoch))
    }
}

#[derive(Debug, Default)]
pub struct ExpectedLog {
    /// The records below the high watermark of any replica, by offset.
    pub committed: Vec<Record>,
    /// The offset of each committed record, by record number.
    offsets: HashMap<u64, usize>,
    /// The last committed sequence of each producer.
    pub sequences: BTreeMap<ProducerId, i32>,
    /// The records below this offset do not count in `sequences`.
    forgotten_end: usize,
    /// Records below this offset were acknowledged, or committed before an acknowledged one.
    pub acknowledged: usize,
    pub leaders: BTreeMap<LeaderEpoch, Address>,
    /// The losses of unclean elections. The last one is the earliest loss of the last election.
    losses: Vec<Loss>,
    /// Whether an unclean election has brought back records that an earlier election had lost.
    pub has_regained: bool,
    /// Records below this offset were deleted on purpose.
    pub deleted: usize,
    /// The highest offset below which a command or retention has ever deleted records. Unlimited
    /// once the topic was tiered, because `tiering` then checks the deletions.
    pub released: i64,
    /// The topic acknowledges unsynced records, or has committed nothing since it became `synced`.
    pub may_lose: bool,
    /// The topic is or was a mirror, so some offsets may have no record.
    pub may_have_gaps: bool,
    /// The records that an operator has tried to erase, by offset and leader epoch.
    pub erased: BTreeMap<(i64, LeaderEpoch), Record>,
    /// The committed end when the topic was last seen as `replicated`.
    unsynced_end: usize,
    /// Records below this offset were committed by a `synced` topic, so no election may lose them.
    synced_end: usize,
    /// The state at the last call of `take_has_changed`.
    taken: Option<(usize, usize, LeaderEpoch, bool)>,
}

impl ExpectedLog {
    /// Whether records were committed or lost since the last call, or the durability has changed.
    pub fn take_has_changed(&mut self) -> bool {
        let state = (self.committed.len(), self.losses.len(), self.last_unclean(), self.may_lose);
        self.taken.replace(state) != Some(state)
    }

    /// Adds the records that a replica reports as committed.
    pub fn commit(&mut self, records: &[Option<Record>]) -> CheckResult {
        for record in records.iter().skip(self.committed.len()) {
            let offset = self.committed.len();
            let Some(record) = record else {
                if self.may_have_gaps {
                    self.committed.push(Record::gap(offset));
                    continue;
                }
                // After an unclean election the replica may have deleted records that no check had
                // read.
                if self.losses.is_empty() {
                    return Err(format!(
                        "lacks the record at offset {offset}, which no other replica has committed"
                    ));
                }
                self.committed.push(Record::unknown(offset));
                continue;
            };
            if let Some(before) = self.offsets.insert(record.number, offset) {
                return Err(format!("{record:?} was committed before, at offset {before}"));
            }
            self.sequences.extend(record.writer());
            self.committed.push(*record);
        }
        Ok(())
    }

    /// Notes whether the records that were committed since the last check are synced. `is_synced`
    /// is false if the topic was `replicated` on this broker at any time since then.
    pub fn note_durability(&mut self, is_leader: bool, is_synced: bool) {
        let committed = self.committed.len();
        if !is_synced {
            self.unsynced_end = committed;
            self.may_lose = true;
        } else if is_leader && committed > self.unsynced_end {
            self.synced_end = committed;
            self.may_lose = false;
        }
    }

    /// Handles an unclean election: removes the records that the new leader lacks. Fails if they
    /// were synced.
    pub fn start_uncleanly(
        &mut self,
        epoch: LeaderEpoch,
        records: &[Option<Record>],
    ) -> CheckResult {
        if self.last_unclean() >= epoch {
            return Ok(());
        }
        let is_older = |record: &&Option<Record>| record.is_none_or(|it| it.epoch < epoch);
        let epoch_start = records.iter().take_while(is_older).count();
        // The new leader may hold records that an earlier election had lost. Then those that
        // replaced them are lost instead.
        let returned: Vec<Loss> = self.losses.extract_if(.., |loss| loss.is_in(records)).collect();
        self.has_regained |= !returned.is_empty();
        self.losses.push(Loss { epochs: LeaderEpoch::UNCHECKED..epoch, start: epoch_start });
        let returned = returned.iter().filter(|loss| loss.start < epoch_start);
        let replaced = returned.map(|loss| Loss { epochs: loss.epochs.end..epoch, ..*loss });
        let mut replaced: Vec<Loss> = replaced.collect();
        replaced.sort_by_key(|loss| Reverse(loss.start));
        self.losses.extend(replaced);
        self.lose_to_uncommitted_tail(epoch, &records[..epoch_start]);
        let start = self.last_loss().unwrap();
        ensure(start >= self.synced_end, || {
            format!("epoch {epoch} loses the synced records from {start} to {}", self.synced_end)
        })?;
        self.unsynced_end = self.unsynced_end.min(start);
        for lost in self.committed.drain(start.min(self.committed.len())..) {
            self.offsets.remove(&lost.number);
        }
        self.forget_producers(0);
        self.acknowledged = self.acknowledged.min(start);
        self.deleted = self.deleted.min(start);
        Ok(())
    }

    /// The leader of `epoch` may have a tail that was never committed. The records that were
    /// committed in its place are lost.
    fn lose_to_uncommitted_tail(&mut self, epoch: LeaderEpoch, records: &[Option<Record>]) {
        let differs = |(ours, known): (&Option<Record>, &Record)| {
            !known.is_unknown() && ours.is_some_and(|ours| ours.epoch != known.epoch)
        };
        let start = records.iter().zip(&self.committed).position(differs);
        let Some(start) = start.filter(|start| Some(*start) <= self.last_loss()) else { return };
        let tail: Vec<_> = records[start..].iter().flatten().map(|record| record.epoch).collect();
        let earlier = LeaderEpoch::UNCHECKED..tail[0];
        let later = tail[tail.len() - 1].next()..epoch;
        self.losses.extend([earlier, later].map(|epochs| Loss { epochs, start }));
    }

    /// Finds the sequences again, among the records from the highest such offset on.
    pub fn forget_producers(&mut self, below: usize) {
        self.forgotten_end = self.forgotten_end.max(below);
        let known = self.committed.iter().skip(self.forgotten_end);
        self.sequences = known.filter_map(Record::writer).collect();
    }

    /// The last epoch whose leader was elected uncleanly.
    pub fn last_unclean(&self) -> LeaderEpoch {
        self.losses.last().map_or(LeaderEpoch::UNCHECKED, |loss| loss.epochs.end)
    }

    /// The offset from which the last unclean election lost records.
    pub fn last_loss(&self) -> Option<usize> {
        self.losses.last().map(|loss| loss.start)
    }

    /// Whether an election may have lost a record at this offset.
    pub fn has_lost_at(&self, offset: usize) -> bool {
        self.losses.iter().any(|loss| offset >= loss.start)
    }

    pub fn is_lost(&self, offset: usize, record: &Record) -> bool {
        self.losses.iter().any(|loss| offset >= loss.start && loss.epochs.contains(&record.epoch))
    }

    /// The offset from which `records` may include lost ones. A replica that has deleted all of
    /// them shows no epoch, so it is trusted only if it leads in `leads_in` and that epoch follows
    /// the loss.
    pub fn lost_start(&self, records: &[Option<Record>], leads_in: Option<LeaderEpoch>) -> usize {
        let may_hide = |loss: &Loss| {
            leads_in < Some(loss.epochs.end) && records.iter().skip(loss.start).all(Option::is_none)
        };
        let there = self.losses.iter().filter(|loss| loss.is_in(records) || may_hide(loss));
        there.map(|loss| loss.start).min().unwrap_or(usize::MAX)
    }

    pub fn acknowledge(
        &mut self,
        batch: &bytes::Bytes,
        base_offset: Option<Offset>,
    ) -> CheckResult {
        for record in records_of(batch) {
            let offset = self.offsets.get(&record.number).copied();
            let expected =
                base_offset.map(|base| usize::try_from(base.get() + record.offset).unwrap());
            let Some(offset) = offset.filter(|offset| expected.is_none_or(|it| it == *offset))
            else {
                return Err(format!(
                    "{record:?} is acknowledged at {expected:?}, but committed at {offset:?}"
                ));
            };
            self.acknowledged = self.acknowledged.max(offset + 1);
        }
        Ok(())
    }
}

/// Sequences of unclean elections that only one in thousands of histories has.
mod tests {
    use super::*;

    /// A log with one record for each of these epochs.
    fn log(epochs: &[u8]) -> Vec<Option<Record>> {
        let record = |(offset, epoch): (usize, &u8)| {
            let number = u64::from(*epoch) * 100 + offset as u64;
            let epoch = LeaderEpoch::new((*epoch).into());
            Some(Record { epoch, number, ..Record::unknown(offset) })
        };
        epochs.iter().enumerate().map(record).collect()
    }

    /// Epoch 1 has committed three records. Epoch 2 has lost two of them, and committed another.
    fn after_loss() -> ExpectedLog {
        let mut expected = ExpectedLog::default();
        expected.commit(&log(&[1, 1, 1])).unwrap();
        expected.start_uncleanly(LeaderEpoch::new(2), &log(&[1])).unwrap();
        expected.commit(&log(&[1, 2])).unwrap();
        expected
    }

    #[test]
    fn later_unclean_election_takes_a_loss_back() {
        let mut expected = after_loss();
        let returned = log(&[1, 1, 1]);
        let replaced = log(&[1, 2]);
        assert_eq!(expected.lost_start(&returned, None), 1);
        expected.start_uncleanly(LeaderEpoch::new(3), &returned).unwrap();
        assert!(!expected.is_lost(1, &returned[1].unwrap()));
        assert!(expected.is_lost(1, &replaced[1].unwrap()));
        assert_eq!(expected.committed.len(), 1);
    }

    #[test]
    fn returned_records_replace_an_older_tail() {
        let mut expected = ExpectedLog::default();
        let first = log(&[1, 2]);
        let second = log(&[1, 1, 3]);
        expected.commit(&first).unwrap();
        expected.start_uncleanly(LeaderEpoch::new(3), &second).unwrap();
        expected.commit(&second).unwrap();
        expected.start_uncleanly(LeaderEpoch::new(4), &first).unwrap();
        assert_eq!(expected.lost_start(&second, None), 1);
        assert_eq!(expected.lost_start(&first, Some(LeaderEpoch::new(4))), usize::MAX);
    }

    #[test]
    fn uncommitted_tail_replaces_committed_records() {
        let mut expected = ExpectedLog::default();
        let committed = log(&[1, 1, 3]);
        let elected = log(&[1, 2, 2]);
        expected.commit(&committed).unwrap();
        expected.start_uncleanly(LeaderEpoch::new(4), &elected).unwrap();
        assert_eq!((expected.committed.len(), expected.last_unclean().get()), (1, 4));
        assert_eq!(expected.lost_start(&committed, None), 1);
        assert_eq!(expected.lost_start(&elected, Some(LeaderEpoch::new(4))), usize::MAX);
    }

    #[test]
    fn uncommitted_tail_must_not_replace_synced_records() {
        let mut expected = ExpectedLog::default();
        expected.commit(&log(&[1, 3])).unwrap();
        expected.note_durability(true, true);
        assert!(expected.start_uncleanly(LeaderEpoch::new(4), &log(&[1, 2])).is_err());
    }

    #[test]
    fn replica_that_deleted_lost_records_commits_nothing() {
        let expected = after_loss();
        let deleted = [None; 3];
        assert_eq!(expected.lost_start(&deleted, None), 1);
        assert_eq!(expected.lost_start(&deleted, Some(LeaderEpoch::new(2))), usize::MAX);
    }
}
