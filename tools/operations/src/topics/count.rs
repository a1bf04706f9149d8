//! Counts records by their offsets, and says when the count is not exact.

use std::fmt;

use thalweg_client::{DescribedPartition, DescribedTopic, Offset};

use crate::values;

/// A number of records, for a sentence: `300 records`, or `up to 300 records`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordCount {
    offsets: i64,
    /// Compaction and the markers of transactions leave offsets without a record.
    has_gaps: bool,
    /// The number of partitions whose offsets no broker has reported.
    partitions_unknown: usize,
}

impl RecordCount {
    /// All committed records of a topic.
    pub fn of(topic: &DescribedTopic) -> Self {
        Self::below(topic, |partition| Some(partition.high_watermark))
    }

    /// The records below an offset of each partition. `None` leaves a partition out.
    pub(super) fn below(
        topic: &DescribedTopic,
        end: impl Fn(&DescribedPartition) -> Option<Offset>,
    ) -> Self {
        let is_compacted = topic
            .configs
            .iter()
            .any(|config| config.key == "cleanup.policy" && config.value.contains("compact"));
        let has_gaps = is_compacted || topic.partitions.iter().any(|log| log.may_have_markers);
        let mut count = Self { offsets: 0, has_gaps, partitions_unknown: 0 };
        for partition in &topic.partitions {
            match end(partition) {
                Some(_) if partition.high_watermark < Offset::ZERO => count.partitions_unknown += 1,
                Some(end) => count.offsets += end.since(partition.log_start).max(0),
                None => {}
            }
        }
        count
    }

    /// Whether there is certainly no record.
    pub const fn is_zero(self) -> bool {
        self.offsets == 0 && self.partitions_unknown == 0
    }

    /// Whether there may be fewer records than offsets.
    pub const fn is_upper_bound(self) -> bool {
        self.has_gaps && self.offsets > 0
    }

    /// The number for a column, such as `1,200` or `≤1,200`; `None` if a part is not known.
    pub fn figure(self) -> Option<String> {
        let bound = if self.is_upper_bound() { "≤" } else { "" };
        (self.partitions_unknown == 0).then(|| format!("{bound}{}", values::grouped(self.offsets)))
    }

    #[must_use]
    pub(super) const fn at_most(self) -> Self {
        Self { has_gaps: true, ..self }
    }
}

impl fmt::Display for RecordCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bound = if self.is_upper_bound() { "up to " } else { "" };
        write!(f, "{bound}{}", values::count(self.offsets, "record"))?;
        if self.partitions_unknown > 0 {
            let partitions = values::count(self.partitions_unknown, "partition");
            write!(f, " (and an unknown number in {partitions} without an answer)")?;
        }
        Ok(())
    }
}
