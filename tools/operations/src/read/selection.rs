//! Keeps the `count` newest or oldest records of several partitions, within a bound on memory.
//!
//! The caller reads the records, adds them, and *finishes* each partition at its end, which merges
//! its candidates into the result. A record that is dropped for a better record or for lack of
//! memory is *displaced*. In each queue, the next record to be displaced stands in front.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use thalweg_client::{ConsumedRecord, FoundRecord, PartitionIndex, RecordRef};

use crate::{Failure, FailureKind, Reservation};

/// The direction in which a page extends from the edge of its range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Direction {
    /// From the end of the range to older records.
    #[default]
    Older,
    /// From the start of the range to newer records.
    Newer,
}

impl Direction {
    /// The order of records of different partitions. The record with the highest rank is selected
    /// first.
    const fn rank(self, record: &ConsumedRecord) -> (i64, i32) {
        let time = record.timestamp.get();
        let partition = record.partition.get();
        match self {
            Self::Older => (time, partition),
            Self::Newer => (time.saturating_neg(), -partition),
        }
    }
}

/// The selected records so far. Records of the same partition keep their order, whatever their
/// timestamps are.
#[derive(Debug, Default)]
pub(super) struct SelectedRecords {
    direction: Direction,
    count: usize,
    bytes_max: usize,
    /// The candidates of each partition that is still being read.
    unfinished: BTreeMap<PartitionIndex, VecDeque<ConsumedRecord>>,
    /// The selected records of all other partitions together, so that memory does not grow with
    /// their number.
    merged: VecDeque<ConsumedRecord>,
    /// The partitions that have lost a record, so that their further records cannot be selected
    /// either.
    displaced: BTreeSet<PartitionIndex>,
    bytes: usize,
    memory: Reservation,
    is_cut: bool,
}

impl SelectedRecords {
    pub(super) fn new(
        direction: Direction,
        count: usize,
        bytes_max: usize,
        memory: Reservation,
    ) -> Self {
        Self { direction, count, bytes_max, memory, ..Self::default() }
    }

    /// Whether records have given way to the bound on memory.
    pub(super) const fn is_cut(&self) -> bool {
        self.is_cut
    }

    /// Whether a record of the partition was added, and is not selected.
    pub(super) fn has_displaced(&self, partition: PartitionIndex) -> bool {
        self.displaced.contains(&partition)
    }

    /// Charges the records to the shared budget.
    pub(super) fn reserve(&mut self) -> Result<(), Failure> {
        if self.memory.try_resize(self.bytes) {
            return Ok(());
        }
        let text = "other requests use all memory for the newest records; try again";
        Err(Failure::new(FailureKind::Overloaded, text))
    }

    /// Takes the records of each partition in the order of their offsets.
    pub(super) fn add(&mut self, record: ConsumedRecord) {
        let direction = self.direction;
        if direction == Direction::Newer && self.has_displaced(record.partition) {
            return;
        }
        self.bytes += size(&record);
        let kept = self.unfinished.entry(record.partition).or_default();
        match direction {
            Direction::Older => kept.push_back(copied(record)),
            Direction::Newer => kept.push_front(copied(record)),
        }
        if kept.len() > self.count
            && let Some(dropped) = kept.pop_front()
        {
            self.displace(&dropped);
        }
        while self.bytes > self.bytes_max {
            self.is_cut = true;
            let queues = self.unfinished.values_mut().chain([&mut self.merged]);
            let front = |queue: &VecDeque<_>| queue.front().map(|it| direction.rank(it));
            let lowest = queues.filter(|it| !it.is_empty()).min_by_key(|it| front(it));
            let Some(dropped) = lowest.and_then(VecDeque::pop_front) else { break };
            self.displace(&dropped);
        }
    }

    fn displace(&mut self, record: &ConsumedRecord) {
        self.bytes -= size(record);
        self.displaced.insert(record.partition);
    }

    /// Merges a partition that gets no further record.
    pub(super) fn finish(&mut self, partition: PartitionIndex) {
        let mut finished = self.unfinished.remove(&partition).unwrap_or_default();
        let mut others = std::mem::take(&mut self.merged);
        while self.merged.len() < self.count {
            let rank = |record| self.direction.rank(record);
            let is_higher = finished.back().map(rank) > others.back().map(rank);
            let source = if is_higher { &mut finished } else { &mut others };
            let Some(record) = source.pop_back() else { break };
            self.merged.push_front(record);
        }
        for dropped in finished.iter().chain(&others) {
            self.displace(dropped);
        }
    }

    pub(super) fn finish_if(&mut self, is_read: impl Fn(PartitionIndex) -> bool) {
        let partitions: Vec<_> =
            self.unfinished.keys().copied().filter(|it| is_read(*it)).collect();
        for partition in partitions {
            self.finish(partition);
        }
    }

    pub(super) fn finish_all(&mut self) {
        self.finish_if(|_| true);
    }

    /// Whether records beyond those that were added could be selected. All partitions must be
    /// finished.
    pub(super) fn needs_more(&self, partition: PartitionIndex) -> bool {
        let has_lowest = self.merged.front().is_none_or(|it| it.partition == partition);
        let is_full = self.merged.len() >= self.count;
        !(self.displaced.contains(&partition) || (is_full && has_lowest))
    }

    /// Removes the records of the partitions that are read again.
    pub(super) fn forget(&mut self, is_read_again: impl Fn(PartitionIndex) -> bool) {
        self.merged.retain(|it| !is_read_again(it.partition));
        self.bytes = self.merged.iter().map(size).sum();
    }

    /// The records, oldest first, and their memory.
    pub(super) fn into_records(self) -> (Vec<ConsumedRecord>, Reservation) {
        let mut records = Vec::from(self.merged);
        if self.direction == Direction::Newer {
            records.reverse();
        }
        (records, self.memory)
    }
}

pub(crate) fn borrowed(record: &ConsumedRecord) -> RecordRef<'_> {
    RecordRef {
        offset: record.offset,
        timestamp: record.timestamp,
        key: record.key.as_deref(),
        value: record.value.as_deref(),
        headers: record.headers.borrow(),
    }
}

/// The memory of a copied record.
pub(crate) fn size(record: &ConsumedRecord) -> usize {
    size_of::<ConsumedRecord>() + borrowed(record).payload_bytes()
}

/// The record with its own memory. Otherwise it would keep its whole fetch alive.
pub(crate) fn copied(record: ConsumedRecord) -> ConsumedRecord {
    let FoundRecord { key, value, headers, .. } = borrowed(&record).to_record();
    ConsumedRecord { key, value, headers, ..record }
}

#[cfg(test)]
mod tests {
    use thalweg_client::{Headers, LeaderEpoch, Offset, TimestampMs, TopicName};

    use super::*;

    /// The selected values, and whether the memory was too small.
    fn select(
        direction: Direction,
        count: usize,
        records_max: usize,
        finishes_early: bool,
    ) -> (String, bool) {
        let record = |partition, time, value: &'static str| ConsumedRecord {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex::new(partition),
            offset: Offset::ZERO,
            leader_epoch: LeaderEpoch::UNCHECKED,
            timestamp: TimestampMs::new(time),
            key: None,
            value: Some(value.into()),
            headers: Headers::default(),
        };
        let mut selection = SelectedRecords::new(
            direction,
            count,
            records_max * size(&record(0, 0, "a")),
            Reservation::default(),
        );
        for (partition, time, value) in
            [(1, 2, "d"), (0, 1, "a"), (1, 4, "e"), (0, 5, "b"), (0, 3, "c")]
        {
            selection.add(record(partition, time, value));
            if finishes_early && value == "e" {
                selection.finish(PartitionIndex::new(1));
            }
        }
        selection.finish_all();
        let is_cut = selection.is_cut();
        let values = selection.into_records().0.into_iter().flat_map(|it| it.value.unwrap());
        (values.map(char::from).collect(), is_cut)
    }

    #[test]
    fn newest_records_of_all_partitions_in_order() {
        for finishes_early in [false, true] {
            for (count, expected) in [(0, ""), (2, "ce"), (4, "dbce"), (9, "adbce")] {
                assert_eq!(
                    select(Direction::Older, count, 5, finishes_early),
                    (expected.to_owned(), false)
                );
            }
        }
    }

    #[test]
    fn the_oldest_records_give_way_to_the_memory_limit() {
        assert_eq!(select(Direction::Older, 9, 3, true), ("bce".to_owned(), true));
    }

    #[test]
    fn oldest_records_leave_no_hole_in_a_partition() {
        for finishes_early in [false, true] {
            for (count, expected) in [(0, ""), (1, "a"), (3, "ade"), (9, "adebc")] {
                let selected = select(Direction::Newer, count, 5, finishes_early);
                assert_eq!(selected, (expected.to_owned(), false));
            }
            assert_eq!(select(Direction::Newer, 9, 3, finishes_early), ("ade".to_owned(), true));
        }
    }
}
