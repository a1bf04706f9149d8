//! The newest records of a topic, ordered by timestamp.
//!
//! For N records, reads each partition from N offsets before its end. Compaction and transactions leave fewer records there; then
//! it reads those partitions again from further back whose older records may still be among the newest.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use thalweg_client::{
    Client, ConsumedRecord, FoundRecord, Isolation, Offset, PartitionIndex, RecordRef, StartAt,
};

use super::bounds::Bounds;
use super::positions::Positions;
use super::request::{End, ReadRequest};
use crate::{Failure, FailureKind, Reservation};

/// Factor by which the range of offsets grows if it contained too few records.
const REACH_FACTOR: i64 = 8;

/// The newest records of a topic.
#[derive(Debug)]
pub struct Newest {
    /// Oldest first.
    pub records: Vec<ConsumedRecord>,
    /// The positions right after the records.
    pub ends: Positions,
    /// Whether records are missing because of [`ReadRequest::newest_bytes_max`].
    pub is_cut: bool,
    pub(super) memory: Reservation,
}

/// The reaction when the records need more than their memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WhenFull {
    DropOldest,
    /// For a caller that needs all of the records.
    Stop,
}

/// Reads the newest `count` records, or as many of them as fit into their memory. Ignores the start and the end of the request.
pub async fn newest(
    client: &Client,
    request: &ReadRequest,
    count: usize,
) -> Result<Newest, Failure> {
    select(client, request, count, WhenFull::DropOldest).await
}

pub(super) async fn select(
    client: &Client,
    request: &ReadRequest,
    count: usize,
    when_full: WhenFull,
) -> Result<Newest, Failure> {
    let mut bounds = Bounds::find(client, &request.topic, request.partition).await?;
    if request.isolation == Isolation::ReadCommitted {
        bounds.end_at_stable(client).await?;
    }
    let request = ReadRequest { end: End::Now, ..request.clone() };
    let mut reach = i64::try_from(count).unwrap_or(i64::MAX);
    let (ends, memory) = (bounds.ends(), request.newest_budget.reservation());
    let mut selection = Selection::new(count, request.newest_bytes_max, memory);
    loop {
        read(client, &request, &bounds, reach, when_full, &mut selection).await?;
        selection.finish_all();
        selection.reserve()?;
        bounds.ranges.retain(|partition, range| {
            range.end.since(range.start) > reach && selection.needs_older(*partition)
        });
        if bounds.ranges.is_empty() || selection.is_cut {
            return Ok(selection.into_newest(ends));
        }
        selection.forget(|partition| bounds.ranges.contains_key(&partition));
        reach = reach.saturating_mul(REACH_FACTOR);
    }
}

/// Offers the records of the last `reach` offsets of each partition to the selection.
async fn read(
    client: &Client,
    request: &ReadRequest,
    bounds: &Bounds<'_>,
    reach: i64,
    when_full: WhenFull,
    selection: &mut Selection,
) -> Result<(), Failure> {
    let mut starts = Vec::new();
    for (partition, range) in &bounds.ranges {
        let from = Offset::new(range.end.get().saturating_sub(reach)).max(range.start);
        if from < range.end {
            starts.push((request.topic.as_str(), *partition, StartAt::Offset(from)));
        }
    }
    if starts.is_empty() {
        return Ok(());
    }
    let mut consumer = request.builder(client).assign(starts).build().await?;
    let mut previous = None;
    while let Some(record) = consumer.next().await {
        let record = record?;
        let partition = record.partition;
        // Leave records that were appended since the start to a reader that follows.
        let left = bounds.ranges.get(&partition).map_or(0, |it| it.end.since(record.offset));
        if left > 0 {
            selection.add(record);
        }
        if left == 1 {
            selection.finish(partition);
        }
        // A partition that ends with a marker or an empty batch has no record at its last offset. Only its position shows its end.
        if previous != Some(partition) {
            selection.finish_if(|unfinished| {
                let end = bounds.ranges.get(&unfinished).map(|it| it.end);
                unfinished != partition && consumer.position(&request.topic, unfinished) >= end
            });
        }
        previous = Some(partition);
        if selection.is_cut && when_full == WhenFull::Stop {
            break;
        }
        selection.reserve()?;
        tokio::task::coop::consume_budget().await;
    }
    Ok(())
}

/// The newest records so far. Records of the same partition keep their order, whatever their timestamps are.
#[derive(Debug, Default)]
struct Selection {
    count: usize,
    bytes_max: usize,
    /// The last records of each partition that is still being read.
    unfinished: BTreeMap<PartitionIndex, VecDeque<ConsumedRecord>>,
    /// The newest records of all other partitions together, so that memory does not grow with their number.
    merged: VecDeque<ConsumedRecord>,
    /// The partitions that have lost a record to newer records, so that their older records cannot be selected either.
    displaced: BTreeSet<PartitionIndex>,
    bytes: usize,
    memory: Reservation,
    is_cut: bool,
}

impl Selection {
    fn new(count: usize, bytes_max: usize, memory: Reservation) -> Self {
        Self { count, bytes_max, memory, ..Self::default() }
    }

    /// Charges the records to the shared budget.
    fn reserve(&mut self) -> Result<(), Failure> {
        if self.memory.try_resize(self.bytes) {
            return Ok(());
        }
        let text = "other requests use all memory for the newest records; try again";
        Err(Failure::new(FailureKind::Overloaded, text))
    }

    fn add(&mut self, record: ConsumedRecord) {
        self.bytes += size(&record);
        let kept = self.unfinished.entry(record.partition).or_default();
        kept.push_back(copied(record));
        if kept.len() > self.count {
            self.bytes -= kept.pop_front().as_ref().map_or(0, size);
        }
        while self.bytes > self.bytes_max {
            self.is_cut = true;
            let queues = self.unfinished.values_mut().chain([&mut self.merged]);
            let oldest = queues.filter(|it| !it.is_empty()).min_by_key(|it| it.front().map(rank));
            let Some(dropped) = oldest.and_then(VecDeque::pop_front) else { break };
            self.bytes -= size(&dropped);
        }
    }

    /// Merges a partition that gets no further record.
    fn finish(&mut self, partition: PartitionIndex) {
        let mut finished = self.unfinished.remove(&partition).unwrap_or_default();
        let mut others = std::mem::take(&mut self.merged);
        while self.merged.len() < self.count {
            let is_newer = finished.back().map(rank) > others.back().map(rank);
            let source = if is_newer { &mut finished } else { &mut others };
            let Some(record) = source.pop_back() else { break };
            self.merged.push_front(record);
        }
        for dropped in finished.iter().chain(&others) {
            self.bytes -= size(dropped);
            self.displaced.insert(dropped.partition);
        }
    }

    fn finish_if(&mut self, is_read: impl Fn(PartitionIndex) -> bool) {
        let partitions: Vec<_> =
            self.unfinished.keys().copied().filter(|it| is_read(*it)).collect();
        for partition in partitions {
            self.finish(partition);
        }
    }

    fn finish_all(&mut self) {
        self.finish_if(|_| true);
    }

    /// Whether records before those that were added could be selected. All partitions must be finished.
    fn needs_older(&self, partition: PartitionIndex) -> bool {
        let has_oldest = self.merged.front().is_none_or(|it| it.partition == partition);
        let is_full = self.merged.len() >= self.count;
        !(self.displaced.contains(&partition) || (is_full && has_oldest))
    }

    /// Removes the records of the partitions that are read again.
    fn forget(&mut self, is_read_again: impl Fn(PartitionIndex) -> bool) {
        self.merged.retain(|it| !is_read_again(it.partition));
        self.bytes = self.merged.iter().map(size).sum();
    }

    fn into_newest(self, ends: Positions) -> Newest {
        Newest { records: self.merged.into(), ends, is_cut: self.is_cut, memory: self.memory }
    }
}

/// The order of records of different partitions.
fn rank(record: &ConsumedRecord) -> (i64, PartitionIndex) {
    (record.timestamp.get(), record.partition)
}

fn borrowed(record: &ConsumedRecord) -> RecordRef<'_> {
    RecordRef {
        offset: record.offset,
        timestamp: record.timestamp,
        key: record.key.as_deref(),
        value: record.value.as_deref(),
        headers: record.headers.borrow(),
    }
}

/// The memory of a copied record.
fn size(record: &ConsumedRecord) -> usize {
    size_of::<ConsumedRecord>() + borrowed(record).payload_bytes()
}

/// The record with its own memory. Otherwise it would keep its whole fetch alive.
fn copied(record: ConsumedRecord) -> ConsumedRecord {
    let FoundRecord { key, value, headers, .. } = borrowed(&record).to_record();
    ConsumedRecord { key, value, headers, ..record }
}

#[cfg(test)]
mod tests {
    use thalweg_client::{Headers, LeaderEpoch, TimestampMs, TopicName};

    use super::*;

    /// The selected values, and whether the memory was too small.
    fn select(count: usize, records_max: usize, finishes_early: bool) -> (String, bool) {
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
        let mut selection =
            Selection::new(count, records_max * size(&record(0, 0, "a")), Reservation::default());
        for (partition, time, value) in
            [(1, 2, "d"), (0, 1, "a"), (1, 4, "e"), (0, 5, "b"), (0, 3, "c")]
        {
            selection.add(record(partition, time, value));
            if finishes_early && value == "e" {
                selection.finish(PartitionIndex::new(1));
            }
        }
        selection.finish_all();
        let Newest { records, is_cut, .. } = selection.into_newest(Positions::default());
        let values = records.into_iter().flat_map(|it| it.value.unwrap());
        (values.map(char::from).collect(), is_cut)
    }

    #[test]
    fn newest_records_of_all_partitions_in_order() {
        for finishes_early in [false, true] {
            for (count, expected) in [(0, ""), (2, "ce"), (4, "dbce"), (9, "adbce")] {
                assert_eq!(select(count, 5, finishes_early), (expected.to_owned(), false));
            }
        }
    }

    #[test]
    fn the_oldest_records_give_way_to_the_memory_limit() {
        assert_eq!(select(9, 3, true), ("bce".to_owned(), true));
    }
}
