//! Tracks records that are processed concurrently, and up to where each partition is finished
//! without a gap.
//!
//! ```text
//!     offset   40    41    42    43    44
//!              done  done  …     done  …        can be committed: 42
//! ```

use std::collections::{BTreeMap, VecDeque};

use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TopicName};

use super::commit::CommitOffset;
use super::consumed::ConsumedRecord;

/// The records of one partition, from the first unfinished one on.
#[derive(Debug)]
struct Partition {
    records: VecDeque<Record>,
    /// All records below are finished.
    finished: Offset,
    epoch: LeaderEpoch,
    committed: Offset,
}

#[derive(Debug)]
struct Record {
    number: u64,
    next: Offset,
    epoch: LeaderEpoch,
    is_finished: bool,
}

/// The records in progress of one consumer.
#[derive(Debug, Default)]
pub(super) struct Unfinished {
    partitions: BTreeMap<(TopicName, PartitionIndex), Partition>,
    /// The last record number. Records are numbered because an offset can be read again after a
    /// reassignment.
    begun: u64,
}

impl Unfinished {
    /// Starts work on a record. Records of one partition must be started in order.
    pub(super) fn begin(&mut self, record: &ConsumedRecord) -> u64 {
        self.begun += 1;
        let place = (record.topic.clone(), record.partition);
        let partition = self.partitions.entry(place).or_insert_with(|| Partition::at(record));
        if partition.records.back().map_or(partition.finished, |last| last.next) > record.offset {
            // The record is read again, after a seek or a reassignment: forget the earlier work.
            *partition = Partition::at(record);
        }
        partition.records.push_back(Record {
            number: self.begun,
            next: record.offset.next(),
            epoch: record.leader_epoch,
            is_finished: false,
        });
        self.begun
    }

    /// Finishes a record. Ignored if the record was read again since.
    pub(super) fn finish(&mut self, place: &(TopicName, PartitionIndex), number: u64) {
        let Some(partition) = self.partitions.get_mut(place) else { return };
        if let Ok(at) = partition.records.binary_search_by_key(&number, |record| record.number)
            && let Some(record) = partition.records.get_mut(at)
        {
            record.is_finished = true;
        }
        while let Some(first) = partition.records.pop_front_if(|first| first.is_finished) {
            partition.finished = first.next;
            partition.epoch = first.epoch;
        }
    }

    /// The offsets to commit: those that have advanced since the last commit.
    pub(super) fn to_commit(&self) -> Vec<CommitOffset> {
        let news = self.partitions.iter().filter(|(_, state)| state.finished > state.committed);
        let offset = |((topic, partition), it): (&(TopicName, PartitionIndex), &Partition)| {
            CommitOffset::new(topic.to_string(), *partition, it.finished).leader_epoch(it.epoch)
        };
        news.map(offset).collect()
    }

    /// Notes that these offsets were committed.
    pub(super) fn committed(&mut self, offsets: &[CommitOffset]) {
        for offset in offsets {
            let Ok(topic) = TopicName::new(&offset.topic) else { continue };
            if let Some(partition) = self.partitions.get_mut(&(topic, offset.partition)) {
                partition.committed = partition.committed.max(offset.offset);
            }
        }
    }
}

impl Partition {
    /// Starts at `record`, without waiting for earlier records.
    fn at(record: &ConsumedRecord) -> Self {
        let finished = record.offset;
        let epoch = LeaderEpoch::UNCHECKED;
        Self { records: VecDeque::new(), finished, epoch, committed: finished }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::TimestampMs;
    use thalweg_protocol::batch::Headers;

    use super::*;

    fn record(offset: i64) -> ConsumedRecord {
        ConsumedRecord {
            topic: TopicName::new("events").unwrap(),
            partition: PartitionIndex::new(0),
            offset: Offset::new(offset),
            leader_epoch: LeaderEpoch::new(3),
            timestamp: TimestampMs::new(0),
            key: None,
            value: None,
            headers: Headers::default(),
        }
    }

    fn place() -> (TopicName, PartitionIndex) {
        (TopicName::new("events").unwrap(), PartitionIndex::new(0))
    }

    fn to_commit(unfinished: &Unfinished) -> Option<i64> {
        unfinished.to_commit().first().map(|offset| offset.offset.get())
    }

    #[test]
    fn commits_stop_before_the_first_unfinished_record() {
        let mut unfinished = Unfinished::default();
        // Compaction removed offsets 42 and 43.
        let numbers = [40, 41, 44, 45].map(|offset| unfinished.begin(&record(offset)));
        assert_eq!(to_commit(&unfinished), None, "nothing is finished");
        unfinished.finish(&place(), numbers[1]);
        unfinished.finish(&place(), numbers[2]);
        assert_eq!(to_commit(&unfinished), None);
        unfinished.finish(&place(), numbers[0]);
        assert_eq!(to_commit(&unfinished), Some(45));
        let offsets = unfinished.to_commit();
        assert_eq!(to_commit(&unfinished), Some(45), "a failed commit is repeated");
        unfinished.committed(&offsets);
        assert_eq!(to_commit(&unfinished), None);
        unfinished.finish(&place(), numbers[3]);
        assert_eq!(to_commit(&unfinished), Some(46));
    }

    #[test]
    fn work_on_former_assignment_is_ignored() {
        let mut unfinished = Unfinished::default();
        let former = [40, 41].map(|offset| unfinished.begin(&record(offset)));
        // The partition went to another member and came back.
        let now = unfinished.begin(&record(41));
        for number in former {
            unfinished.finish(&place(), number);
        }
        assert_eq!(to_commit(&unfinished), None);
        unfinished.finish(&place(), now);
        assert_eq!(to_commit(&unfinished), Some(42));
    }
}
