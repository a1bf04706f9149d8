//! `consume --last N`: the newest records of a topic, ordered by timestamp.
//!
//! Reads each partition from N offsets before its end. Compaction and transactions leave fewer records there; then it reads again from
//! further back.

use std::collections::{BTreeMap, VecDeque};

use futures_util::future::try_join_all;
use thalweg_client::{
    Client, ConsumerBuilder, Offset, OffsetQuery, PartitionIndex, StartAt, TimestampMs,
};

use super::format::Printer;
use crate::console::Console;
use crate::failure::Failure;
use crate::values;

/// Maximum number of bytes of formatted records that are kept in memory.
const MEMORY_MAX: usize = 256 * 1024 * 1024;

/// Factor by which the range of offsets grows if it contained too few records.
const REACH_FACTOR: i64 = 8;

/// The offsets of a partition when the command starts.
#[derive(Clone, Copy, Debug)]
struct Range {
    start: Offset,
    end: Offset,
}

/// The partitions of a topic, with the offsets at which reading has to stop.
#[derive(Debug)]
pub(super) struct Tail<'a> {
    topic: &'a str,
    ranges: BTreeMap<PartitionIndex, Range>,
}

/// A formatted record.
#[derive(Debug, PartialEq, Eq)]
struct Line {
    timestamp: TimestampMs,
    text: Vec<u8>,
}

/// The last lines of each partition.
type Lines = BTreeMap<PartitionIndex, VecDeque<Line>>;

impl<'a> Tail<'a> {
    /// Requests the log start and end of one partition, or of all.
    pub(super) async fn find(
        client: &Client,
        topic: &'a str,
        partition: Option<i32>,
    ) -> Result<Self, Failure> {
        let admin = client.admin();
        let starts = admin.list_offsets(topic, OffsetQuery::Earliest).await?;
        let ends = admin.list_offsets(topic, OffsetQuery::Latest).await?;
        let ranges = starts
            .iter()
            .zip(ends)
            .map(|(start, end)| (start.partition, Range { start: start.offset, end: end.offset }));
        let is_wanted = |at: &PartitionIndex| partition.is_none_or(|wanted| wanted == at.get());
        Ok(Self { topic, ranges: ranges.filter(|(at, _)| is_wanted(at)).collect() })
    }

    /// Lowers the ends to the last stable offsets. Returns whether an open transaction has lowered any.
    pub(super) async fn end_at_stable(&mut self, client: &Client) -> Result<bool, Failure> {
        let admin = client.admin();
        let asked = self.ranges.keys().map(|at| admin.last_stable_offset(self.topic, *at));
        let stable = try_join_all(asked).await?;
        let mut is_held_back = false;
        for (range, stable) in self.ranges.values_mut().zip(stable) {
            is_held_back |= stable < range.end;
            range.end = range.end.min(stable);
        }
        Ok(is_held_back)
    }

    /// Prints the newest `count` records; returns how many were printed.
    pub(super) async fn print(
        &self,
        count: usize,
        builder: &ConsumerBuilder,
        printer: &Printer,
        console: &mut Console,
    ) -> Result<u64, Failure> {
        let mut reach = i64::try_from(count).unwrap_or(i64::MAX);
        let lines = loop {
            let lines = self.read(reach, count, builder, printer).await?;
            let found: usize = lines.values().map(VecDeque::len).sum();
            let is_all = self.ranges.values().all(|it| it.end.since(it.start) <= reach);
            if found >= count || is_all {
                break newest(lines, count);
            }
            reach = reach.saturating_mul(REACH_FACTOR);
        };
        for line in &lines {
            console.bytes(&line.text)?;
        }
        Ok(lines.len() as u64)
    }

    /// The positions right after the printed records, for `--follow`.
    pub(super) fn ends(&self) -> Vec<(&'a str, PartitionIndex, StartAt)> {
        self.positions(|range| range.end)
    }

    /// The positions from `offset` on. Some partitions may begin after it or end before it.
    pub(super) fn from(&self, offset: Offset) -> Vec<(&'a str, PartitionIndex, StartAt)> {
        self.positions(|range| offset.min(range.end).max(range.start))
    }

    fn positions(&self, of: impl Fn(&Range) -> Offset) -> Vec<(&'a str, PartitionIndex, StartAt)> {
        let ranges = self.ranges.iter();
        ranges.map(|(at, range)| (self.topic, *at, StartAt::Offset(of(range)))).collect()
    }

    /// Reads the last `reach` offsets of each partition, and returns at most `count` records of each.
    async fn read(
        &self,
        reach: i64,
        count: usize,
        builder: &ConsumerBuilder,
        printer: &Printer,
    ) -> Result<Lines, Failure> {
        let mut lines = Lines::new();
        let starts = self.ranges.iter().filter(|(_, range)| range.start < range.end && count > 0);
        let starts: Vec<_> = starts
            .map(|(at, range)| {
                let from = Offset::new(range.end.get().saturating_sub(reach)).max(range.start);
                (self.topic, *at, StartAt::Offset(from))
            })
            .collect();
        if starts.is_empty() {
            return Ok(lines);
        }
        let mut consumer = builder.clone().assign(starts).stop_at_end().build().await?;
        let mut memory = 0;
        while let Some(record) = consumer.next().await {
            let record = record?;
            // Leave records that were appended since the start to `--follow`.
            if self.ranges.get(&record.partition).is_none_or(|it| record.offset >= it.end) {
                continue;
            }
            let mut text = Vec::new();
            printer.write(&mut text, &record)?;
            memory += text.len();
            let kept = lines.entry(record.partition).or_default();
            kept.push_back(Line { timestamp: record.timestamp, text });
            if kept.len() > count {
                memory -= kept.pop_front().map_or(0, |line| line.text.len());
            }
            if memory > MEMORY_MAX {
                return Err(Failure::failed(format!(
                    "the last {count} records take more than {} of memory: read them with --from OFFSET",
                    values::size(MEMORY_MAX as u64)
                )));
            }
        }
        Ok(lines)
    }
}

/// The newest `count` records of all partitions, oldest first. Records of the same partition keep their order, whatever their
/// timestamps are.
fn newest(mut lines: Lines, count: usize) -> Vec<Line> {
    let mut newest = Vec::new();
    while newest.len() < count {
        let ends = lines.values_mut().filter(|lines| !lines.is_empty());
        let Some(latest) = ends.max_by_key(|lines| lines.back().map(|line| line.timestamp)) else {
            break;
        };
        newest.extend(latest.pop_back());
    }
    newest.reverse();
    newest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_records_of_all_partitions_in_order() {
        let line = |&(time, text): &(i64, &str)| Line {
            timestamp: TimestampMs::new(time),
            text: text.as_bytes().to_vec(),
        };
        let partition = |number, lines: &[(i64, &str)]| {
            (PartitionIndex::new(number), lines.iter().map(line).collect())
        };
        let lines = || {
            Lines::from([
                partition(0, &[(1, "a"), (5, "b"), (3, "c")]),
                partition(1, &[(2, "d"), (4, "e")]),
                partition(2, &[]),
            ])
        };
        let texts = |count| -> Vec<String> {
            let newest = newest(lines(), count);
            newest.into_iter().map(|line| String::from_utf8(line.text).unwrap()).collect()
        };
        assert_eq!(texts(2), ["c", "e"]);
        assert_eq!(texts(4), ["d", "b", "c", "e"]);
        assert_eq!(texts(9), ["a", "d", "b", "c", "e"]);
        assert!(texts(0).is_empty());
    }
}
