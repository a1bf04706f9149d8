//! Reads the batches of the records to erase, and turns them into the ranges of an order.
//!
//! A search does not tell the leader epoch of a hit. So its batch is read again, and gives its
//! epoch only to a record that is still the same.

use std::collections::BTreeMap;
use std::ops::Range;

use thalweg_client::admin::{BatchPosition, StoredBatches};
use thalweg_client::{
    Admin, DescribedTopic, LeaderEpoch, Offset, OffsetQuery, PartitionIndex, TimestampMs,
};
use thalweg_protocol::batch::{Batch, BatchError, BatchReader};

use super::matches::fingerprint;
use crate::{Failure, Fingerprint};

/// The size of a read if further wanted records are this near. Otherwise it has one batch.
const READ_BYTES: u32 = 1 << 20;
const NEAR_OFFSETS: i64 = 1_000;

/// The records that are wanted in one partition.
#[derive(Debug)]
pub(super) enum WantedRecords {
    /// Each offset with the fingerprint of the record that a search has found there.
    Hits(BTreeMap<Offset, Fingerprint>),
    /// Any records at these offsets. The ranges are sorted by their starts.
    Positions(Vec<Range<Offset>>),
}

/// The wanted records that the log has.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct LocatedRecords {
    /// In rising order, each with the leader epoch of its batches.
    pub(super) ranges: Vec<(Range<Offset>, LeaderEpoch)>,
    /// The number of records in the ranges. A position counts only if the leader has its record.
    pub(super) records: u64,
    /// The timestamps of the oldest and the newest record.
    pub(super) times: Option<(TimestampMs, TimestampMs)>,
    /// Whether the offset of a hit has another record now.
    pub(super) is_replaced: bool,
    /// The reason why some wanted offsets were not read.
    pub(super) unread: Option<String>,
}

impl WantedRecords {
    /// The lowest wanted offset from `from` on.
    fn next(&self, from: Offset) -> Option<Offset> {
        match self {
            Self::Hits(hits) => hits.range(from..).next().map(|(offset, _)| *offset),
            Self::Positions(ranges) => {
                ranges.iter().find(|range| from < range.end).map(|range| range.start.max(from))
            }
        }
    }
}

/// Counts the records of a topic until there are `enough`. A failed read ends the count of its
/// partition, so the result may be too low.
pub(super) async fn count_records(admin: &Admin, topic: &DescribedTopic, enough: u64) -> u64 {
    let mut counted = 0;
    for described in &topic.partitions {
        let mut position = BatchPosition {
            topic: topic.id,
            partition: described.partition,
            offset: described.log_start,
            last_epoch: LeaderEpoch::UNCHECKED,
        };
        while counted < enough && position.offset < described.high_watermark {
            let read = admin.read_batches(&topic.name, position, READ_BYTES).await;
            let Ok(StoredBatches::Read(batches)) = read else { break };
            let start = position.offset;
            for batch in BatchReader::new(batches).map_while(Result::ok) {
                if !batch.header.attributes.is_control() {
                    counted += u64::from(batch.header.record_count.unsigned_abs());
                }
                position.offset = batch.header.next_offset();
            }
            if position.offset <= start {
                break;
            }
        }
    }
    counted
}

impl LocatedRecords {
    pub(super) async fn read(
        admin: &Admin,
        topic: &DescribedTopic,
        partition: PartitionIndex,
        wanted: &WantedRecords,
    ) -> Self {
        let mut located = Self::default();
        let mut from = Offset::ZERO;
        while let Some(offset) = wanted.next(from) {
            let last_epoch = LeaderEpoch::UNCHECKED;
            let position = BatchPosition { topic: topic.id, partition, offset, last_epoch };
            match located.read_from(admin, &topic.name, position, wanted).await {
                Ok(next) => from = next.max(offset.next()),
                Err(failure) => {
                    located.unread = Some(failure.without_hints().into_text());
                    break;
                }
            }
        }
        located
    }

    /// Returns the offset from which the next read is needed.
    async fn read_from(
        &mut self,
        admin: &Admin,
        topic: &str,
        from: BatchPosition,
        wanted: &WantedRecords,
    ) -> Result<Offset, Failure> {
        let BatchPosition { partition, offset, .. } = from;
        let is_near = |next: Offset| next.since(offset) < NEAR_OFFSETS;
        let bytes_max =
            if wanted.next(offset.next()).is_some_and(is_near) { READ_BYTES } else { 1 };
        match admin.read_batches(topic, from, bytes_max).await? {
            StoredBatches::Read(batches) => {
                let mut next = offset;
                for batch in BatchReader::new(batches) {
                    let batch = batch.map_err(Failure::from_error)?;
                    self.add_batch(&batch, next, wanted).map_err(Failure::from_error)?;
                    next = batch.header.next_offset();
                }
                Ok(next)
            }
            StoredBatches::Damaged { next } => {
                self.unread = Some(format!("offset {offset} is damaged"));
                Ok(next)
            }
            // Each order also covers the offsets below the log start.
            StoredBatches::Gone => {
                let start = admin.list_offset(topic, partition, OffsetQuery::Earliest).await?;
                self.is_replaced |= start.offset <= offset;
                Ok(if start.offset <= offset { Offset::new(i64::MAX) } else { start.offset })
            }
        }
    }

    /// Adds the wanted records of a batch, from the offset `from` on.
    fn add_batch(
        &mut self,
        batch: &Batch,
        from: Offset,
        wanted: &WantedRecords,
    ) -> Result<(), BatchError> {
        let header = &batch.header;
        let offsets = header.base_offset.max(from)..header.next_offset();
        let Some(first) = wanted.next(offsets.start).filter(|first| offsets.contains(first)) else {
            return Ok(());
        };
        batch.verify_checksum()?;
        if header.attributes.is_lost() {
            self.unread = Some(format!("offset {first} is damaged"));
            return Ok(());
        }
        if header.attributes.is_control() {
            self.is_replaced |= matches!(wanted, WantedRecords::Hits(_));
            return Ok(());
        }
        // Another replica may still have a record that the leader has erased.
        if let WantedRecords::Positions(ranges) = wanted {
            for range in ranges {
                let common = range.start.max(offsets.start)..range.end.min(offsets.end);
                self.add_range(common, header.leader_epoch);
            }
        }
        for record in &batch.records()? {
            let record = record?;
            let offset = record.offset;
            if offset < from || wanted.next(offset) != Some(offset) {
                continue;
            }
            if let WantedRecords::Hits(hits) = wanted {
                if hits.get(&offset) != Some(&fingerprint(&record)) {
                    self.is_replaced = true;
                    continue;
                }
                self.add_range(offset..offset.next(), header.leader_epoch);
            }
            self.records += 1;
            let time = record.timestamp;
            let (oldest, newest) = self.times.unwrap_or((time, time));
            self.times = Some((oldest.min(time), newest.max(time)));
        }
        Ok(())
    }

    fn add_range(&mut self, offsets: Range<Offset>, epoch: LeaderEpoch) {
        match self.ranges.last_mut() {
            _ if offsets.is_empty() => {}
            Some((last, last_epoch)) if *last_epoch == epoch && offsets.start <= last.end => {
                last.end = last.end.max(offsets.end);
            }
            _ => self.ranges.push((offsets, epoch)),
        }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::batch::{BatchBuilder, Compression};

    use super::*;

    /// A batch from offset 0 on, with a record for each value.
    fn batch(values: &[&str]) -> Batch {
        let mut builder = BatchBuilder::new(Compression::Gzip, 1 << 20);
        for value in values {
            builder.try_append(TimestampMs::new(7), None, Some(value.as_bytes()), &[]).unwrap();
        }
        Batch::decode(&builder.build_unsequenced()).unwrap()
    }

    fn locate(batch: &Batch, wanted: &WantedRecords) -> (Vec<Range<i64>>, u64, bool) {
        let mut located = LocatedRecords::default();
        located.add_batch(batch, Offset::ZERO, wanted).unwrap();
        let ranges = located.ranges.iter().map(|(range, _)| range.start.get()..range.end.get());
        (ranges.collect(), located.records, located.is_replaced)
    }

    #[test]
    fn other_record_at_the_offset_of_a_hit_is_not_named() {
        let searched = batch(&["a", "b", "c", "d", "e"]);
        let records = searched.records().unwrap();
        let hits = (&records).into_iter().map(Result::unwrap);
        let hits = hits.filter(|record| record.value != Some(&b"c"[..]));
        let wanted = WantedRecords::Hits(hits.map(|it| (it.offset, fingerprint(&it))).collect());
        assert_eq!(locate(&searched, &wanted), (vec![0..2, 3..5], 4, false));
        let replaced = batch(&["a", "x", "c", "d", "e"]);
        assert_eq!(locate(&replaced, &wanted), (vec![0..1, 3..5], 3, true));
    }

    #[test]
    fn positions_may_overlap_and_end_with_their_batch() {
        let ranges = [0..2, 1..2, 3..9].map(|it| Offset::new(it.start)..Offset::new(it.end));
        let wanted = WantedRecords::Positions(ranges.to_vec());
        assert_eq!(locate(&batch(&["a", "b", "c", "d"]), &wanted), (vec![0..2, 3..4], 3, false));
    }
}
