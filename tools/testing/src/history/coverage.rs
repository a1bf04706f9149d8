//! Counts the records that a group has read, and finds those that it has read more than once.

use std::collections::BTreeMap;
use std::ops::Range;

use super::operation::{Action, Operation, Reader, TopicPartition};

/// The records that the members of a group have read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Coverage {
    /// The number of distinct records.
    pub records: usize,
    /// The number of further reads of these records.
    pub repeated: usize,
    /// No anomalies by themselves: a member that fails before its commit leaves its last records to
    /// another member.
    pub overlaps: Vec<Overlap>,
}

/// Consecutive records that two members have both read, or one member twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap {
    /// The partition.
    pub partition: TopicPartition,
    /// The offsets of the records.
    pub offsets: Range<i64>,
    /// The members.
    pub readers: [Reader; 2],
}

/// Returns what the members of this group have read.
pub fn coverage(history: &[Operation], group: &str) -> Coverage {
    let mut coverage = Coverage::default();
    for (partition, mut runs) in runs(history, group) {
        runs.sort_by_key(|(_, run)| run.start);
        // The end of the runs so far.
        let mut end = i64::MIN;
        for (index, (reader, run)) in runs.iter().enumerate() {
            coverage.records += (run.start.max(end)..run.end).count();
            coverage.repeated += (run.start..run.end.min(end)).count();
            end = end.max(run.end);
            let later = runs[index + 1..].iter().take_while(|(_, later)| later.start < run.end);
            coverage.overlaps.extend(later.map(|(other, later)| Overlap {
                partition,
                offsets: later.start..later.end.min(run.end),
                readers: [*reader, *other],
            }));
        }
    }
    coverage
}

/// Consecutive offsets that a member has read without interruption.
type Run = (Reader, Range<i64>);

fn runs(history: &[Operation], group: &str) -> BTreeMap<TopicPartition, Vec<Run>> {
    let mut partitions: BTreeMap<TopicPartition, Vec<Run>> = BTreeMap::new();
    for operation in history {
        if let Action::Poll { reader, records } = &operation.action
            && reader.group == Some(group)
        {
            let runs = partitions.entry(operation.partition).or_default();
            for &(offset, _) in records {
                match runs.last_mut() {
                    Some((last, run)) if last == reader && run.end == offset => run.end += 1,
                    _ => runs.push((*reader, offset..offset + 1)),
                }
            }
        }
    }
    partitions
}
