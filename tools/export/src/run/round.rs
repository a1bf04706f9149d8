//! Decides what a round reads, which records become rows, and how the positions move. Pure.
//!
//! A consumer that starts at an offset cannot notice that the log has another history. So a round
//! begins at each position's last record, and compares its checksum. If compaction, retention, an
//! erasure or damage has removed that record, the topic's id and the end of its leader epoch
//! decide.
//!
//! Invariants: a position never falls, and never moves before its history is confirmed. It passes
//! an offset only if the offset has become a row, has no committed record, or is in a gap.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use thalweg_client::RecordRef;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_verdicts::table::export;
use thalweg_verdicts::{Finding, Subject};

use crate::positions::{GapCause, LastRecord, Positions};

/// The facts about one partition at the beginning of a round.
#[derive(Clone, Debug)]
pub(super) struct PartitionLog {
    pub(super) partition: i32,
    /// From the log start to the high watermark.
    pub(super) offsets: Range<i64>,
    /// The offset before which reading stops, at most the last stable offset.
    pub(super) stop: i64,
    /// The leader's answer about the epoch of the position's last record: that epoch or the largest
    /// below it, with its end. `None` if the log has only later epochs.
    pub(super) epoch_end: Option<(i32, i64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RoundPurpose {
    /// Confirms the history of every partition, and moves no position.
    Check,
    /// Confirms the history of the partitions with new offsets, and exports those.
    Export { skips_damage: bool },
}

/// An error of any method means that the log has another history, and ends the round.
#[derive(Debug)]
pub(super) struct ExportRound {
    topic: String,
    topic_id: String,
    purpose: RoundPurpose,
    positions: Positions,
    /// The partitions whose last record is still expected, each with whether its epoch confirms
    /// the history if the record is gone.
    unconfirmed: BTreeMap<i32, bool>,
    has_equal_checksum: bool,
    /// The partitions whose positions no longer follow the consumer.
    halted: BTreeSet<i32>,
    damage: Vec<Finding>,
}

impl ExportRound {
    /// Returns the round with the offsets to read in each partition.
    pub(super) fn plan(
        topic: &str,
        topic_id: &str,
        purpose: RoundPurpose,
        positions: Positions,
        logs: &[PartitionLog],
    ) -> Result<(Self, BTreeMap<i32, Range<i64>>), Finding> {
        assert!(purpose == RoundPurpose::Check || topic_id == positions.topic_id);
        let mut round = Self {
            topic: topic.to_owned(),
            topic_id: topic_id.to_owned(),
            purpose,
            positions,
            unconfirmed: BTreeMap::new(),
            has_equal_checksum: false,
            halted: BTreeSet::new(),
            damage: Vec::new(),
        };
        let ends = logs.iter().map(|log| (log.partition, log.offsets.end)).collect();
        if let Some(finding) = ends_early(topic, topic_id, &round.positions, &ends) {
            return Err(finding);
        }
        let mut reads = BTreeMap::new();
        for log in logs {
            let offsets = round.plan_partition(log)?;
            reads.extend((!offsets.is_empty()).then_some((log.partition, offsets)));
        }
        Ok((round, reads))
    }

    fn plan_partition(&mut self, log: &PartitionLog) -> Result<Range<i64>, Finding> {
        let PartitionLog { partition, .. } = *log;
        let position = self.positions.position(partition);
        let stop = match self.purpose {
            RoundPurpose::Check => position.next,
            RoundPurpose::Export { .. } if log.stop > position.next => log.stop,
            RoundPurpose::Export { .. } => return Ok(0..0),
        };
        if let Some(last) = position.last {
            let is_deleted = last.offset < log.offsets.start;
            let is_same = |(epoch, end)| epoch == last.epoch && end > last.offset;
            // In a mirror, the checksums of the other partitions decide about a deleted record.
            if !is_deleted || self.topic_id == self.positions.topic_id {
                self.unconfirmed.insert(partition, log.epoch_end.map_or(is_deleted, is_same));
            }
            if !is_deleted {
                return Ok(last.offset..stop);
            }
        }
        Ok(self.deleted(partition, log.offsets.start)?..stop)
    }

    pub(super) const fn positions(&self) -> &Positions {
        &self.positions
    }

    pub(super) fn is_check(&self) -> bool {
        self.purpose == RoundPurpose::Check
    }

    /// Returns those records of a batch that the table lacks.
    pub(super) fn admit<'a, 'b>(
        &mut self,
        partition: i32,
        records: &'a [RecordRef<'b>],
    ) -> Result<&'a [RecordRef<'b>], Finding> {
        let next = self.positions.position(partition).next;
        let (known, new) = records.split_at(records.partition_point(|it| it.offset.get() < next));
        for record in known {
            self.compare(partition, record)?;
        }
        if !new.is_empty() {
            self.confirm_by_epoch(partition)?;
        }
        Ok(new)
    }

    /// The admitted records up to this one have become rows.
    pub(super) fn exported(&mut self, partition: i32, last: LastRecord) {
        assert!(!self.unconfirmed.contains_key(&partition) && !self.halted.contains(&partition));
        assert_ne!(self.purpose, RoundPurpose::Check);
        let position = self.positions.partitions.entry(partition).or_default();
        assert!(last.offset >= position.next, "a record is exported once");
        position.next = last.offset + 1;
        position.last = Some(last);
    }

    /// The consumer has returned all committed records below `offset`.
    pub(super) fn passed(&mut self, partition: i32, offset: i64) -> Result<(), Finding> {
        let position = self.positions.position(partition);
        if self.halted.contains(&partition) || position.last.is_some_and(|it| offset <= it.offset) {
            return Ok(());
        }
        self.confirm_by_epoch(partition)?;
        if offset > position.next && self.purpose != RoundPurpose::Check {
            self.positions.partitions.entry(partition).or_default().next = offset;
        }
        Ok(())
    }

    /// The consumer has returned a record that has not become a row.
    pub(super) fn halt(&mut self, partition: i32) {
        self.halted.insert(partition);
    }

    /// The log now begins at `log_start`. Returns the offset at which reading goes on.
    pub(super) fn deleted(&mut self, partition: i32, log_start: i64) -> Result<i64, Finding> {
        self.confirm_by_epoch(partition)?;
        let next = self.positions.position(partition).next;
        if next < log_start && self.purpose != RoundPurpose::Check {
            self.positions.add_gap(partition, next..log_start, GapCause::Deleted);
        }
        Ok(next.max(log_start))
    }

    /// These offsets are damaged; their end is -1 if it is unknown. Returns the offset at which
    /// reading goes on, if it does.
    pub(super) fn damaged(
        &mut self,
        partition: i32,
        damage: Range<i64>,
    ) -> Result<Option<i64>, Finding> {
        self.confirm_by_epoch(partition)?;
        let next = self.positions.position(partition).next;
        match self.purpose {
            // The damage has come after the export of its records.
            _ if damage.start < next && damage.end <= next => return Ok(Some(next)),
            RoundPurpose::Export { skips_damage: true } if damage.end > next => {
                self.positions.add_gap(partition, next..damage.end, GapCause::Damaged);
                return Ok(Some(damage.end));
            }
            RoundPurpose::Export { .. } => {
                let subject =
                    Subject::records_from(self.topic.clone(), partition.cast_unsigned(), next);
                self.damage.push(Finding::new(export::DAMAGED_LOG, subject));
            }
            RoundPurpose::Check => {}
        }
        self.halt(partition);
        Ok(None)
    }

    /// The log no longer has records that this round has read.
    pub(super) fn truncated(&self, partition: i32, offset: i64) -> Finding {
        self.diverged(partition, &format!("it was truncated below offset {offset}"))
    }

    /// Ends a round that has read all its offsets. Returns the damage that has halted partitions.
    pub(super) fn finish(&mut self) -> Result<Vec<Finding>, Finding> {
        // An open transaction may have hidden the offset of a last record.
        for partition in Vec::from_iter(self.unconfirmed.keys().copied()) {
            self.confirm_by_epoch(partition)?;
        }
        if self.topic_id != self.positions.topic_id && !self.has_equal_checksum {
            return Err(other_topic(&self.topic));
        }
        Ok(std::mem::take(&mut self.damage))
    }

    /// Checks a record below the position. Only the last record may be there.
    fn compare(&mut self, partition: i32, record: &RecordRef<'_>) -> Result<(), Finding> {
        if planted(Defect::SkipPositionChecksum) {
            self.unconfirmed.remove(&partition);
            self.has_equal_checksum = true;
            return Ok(());
        }
        let last = self.positions.position(partition).last;
        if last.is_none_or(|last| last != LastRecord::of(record, last.epoch)) {
            let cause = format!("offset {} has another record", record.offset);
            return Err(self.diverged(partition, &cause));
        }
        self.unconfirmed.remove(&partition);
        self.has_equal_checksum = true;
        Ok(())
    }

    /// Decides about a last record that reading has passed without finding it.
    fn confirm_by_epoch(&mut self, partition: i32) -> Result<(), Finding> {
        match self.unconfirmed.remove(&partition) {
            // The epochs of another topic prove nothing.
            Some(agrees) if !agrees || self.topic_id != self.positions.topic_id => {
                Err(self.diverged(partition, "another leader has written the exported offsets"))
            }
            _ => Ok(()),
        }
    }

    fn diverged(&self, partition: i32, cause: &str) -> Finding {
        if self.topic_id == self.positions.topic_id {
            other_history(&self.topic, partition, cause)
        } else {
            other_topic(&self.topic)
        }
    }
}

/// Finds a log that ends before its position. `ends` has the high watermark of each partition.
pub(crate) fn ends_early(
    topic: &str,
    topic_id: &str,
    positions: &Positions,
    ends: &BTreeMap<i32, i64>,
) -> Option<Finding> {
    let end_of = |partition| ends.get(partition).copied().unwrap_or(0);
    let mut partitions = positions.partitions.iter();
    let (partition, position) = partitions.find(|(index, it)| end_of(index) < it.next)?;
    if topic_id != positions.topic_id {
        return Some(other_topic(topic));
    }
    let end = end_of(partition);
    let cause = format!("it ends at offset {end}, and the table at {}", position.next);
    Some(other_history(topic, *partition, &cause))
}

fn other_topic(topic: &str) -> Finding {
    Finding::new(export::OTHER_TOPIC, Subject::Topic(topic.to_owned()))
}

fn other_history(topic: &str, partition: i32, cause: &str) -> Finding {
    let topic = topic.to_owned();
    let subject = Subject::Partition { topic, partition: partition.cast_unsigned() };
    Finding::new(export::OTHER_HISTORY, subject).with("cause", cause)
}
