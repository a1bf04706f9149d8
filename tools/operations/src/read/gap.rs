//! The offsets that a read or a search has left out, with the reason.

use std::ops::Range;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{GapReason, Offset, PartitionIndex, PartitionRange, SearchGap};

use crate::values::grouped;

/// The most gaps that a description names.
const NAMED_MAX: usize = 10;

/// Requested offsets that were not read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Gap {
    pub partition: i32,
    /// The first offset; null for the start of the range.
    pub start: Option<i64>,
    /// The offset after the last; null for the end of the range.
    pub end: Option<i64>,
    pub reason: Reason,
    /// The reason why the partition is unavailable.
    pub error: Option<String>,
}

/// The reason for a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    Limit,
    Damaged,
    Unavailable,
    Deleted,
    OpenTransaction,
}

impl Reason {
    /// Whether the gap is a fault of the cluster, and not its ordinary state or a chosen limit.
    pub const fn is_failure(self) -> bool {
        matches!(self, Self::Damaged | Self::Unavailable)
    }
}

impl Gap {
    pub(crate) fn new(partition: PartitionIndex, offsets: Range<Offset>, reason: Reason) -> Self {
        let start = Some(offsets.start.get());
        let end = Some(offsets.end.get());
        Self { partition: partition.get(), start, end, reason, error: None }
    }

    /// The requested offsets that cannot be read.
    pub fn in_ranges(ranges: &[PartitionRange]) -> Vec<Self> {
        let gaps = ranges.iter().flat_map(|range| {
            [(range.deleted(), Reason::Deleted), (range.held_back(), Reason::OpenTransaction)]
                .map(|(offsets, reason)| Some(Self::new(range.partition, offsets?, reason)))
        });
        gaps.flatten().collect()
    }

    /// A line for each gap, except where a search has only stopped. Of many gaps, the first ones
    /// are named and the others counted.
    pub fn describe_all<'a>(topic: &str, gaps: impl IntoIterator<Item = &'a Self>) -> Vec<String> {
        let mut described = gaps.into_iter().filter_map(|gap| gap.describe(topic));
        let mut lines: Vec<String> = described.by_ref().take(NAMED_MAX).collect();
        if let more @ 1.. = described.count() {
            lines.push(format!("and {} more", grouped(more)));
        }
        lines
    }

    fn describe(&self, topic: &str) -> Option<String> {
        let cause = match self.reason {
            Reason::Limit => return None,
            Reason::Damaged => {
                "damaged; `thalweg log verify PATH` on the leader's machine says more"
            }
            Reason::Unavailable => self.error.as_deref().unwrap_or("unavailable"),
            Reason::Deleted => "deleted",
            Reason::OpenTransaction => {
                "an open transaction holds back these records; `thalweg transaction list` names it"
            }
        };
        let range = match (self.start, self.end) {
            (Some(start), Some(end)) => format!(", offsets {start} to {}", end - 1),
            (None, Some(end)) => format!(", below offset {end}"),
            (_, None) => String::new(),
        };
        Some(format!("{topic}:{}{range}: {cause}", self.partition))
    }
}

impl From<SearchGap> for Gap {
    fn from(gap: SearchGap) -> Self {
        let (reason, error) = match gap.reason {
            GapReason::NotReached => (Reason::Limit, None),
            GapReason::Damaged => (Reason::Damaged, None),
            GapReason::Deleted => (Reason::Deleted, None),
            GapReason::OpenTransaction => (Reason::OpenTransaction, None),
            GapReason::Unavailable(error) => (Reason::Unavailable, Some(error.to_string())),
            _ => (Reason::Unavailable, None),
        };
        let start = gap.start.map(Offset::get);
        let end = gap.end.map(Offset::get);
        Self { partition: gap.partition.get(), start, end, reason, error }
    }
}
