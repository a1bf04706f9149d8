//! The options of a consumer.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use thalweg_protocol::{Isolation, Offset, PartitionIndex, TimeRange, TopicName};

use super::group_options::GroupOptions;
use super::start_at::StartAt;
use crate::config::{duration, in_range};
use crate::error::ConfigError;

/// The longest name that the rack of a broker may have.
const RACK_CHARS_MAX: u64 = 249;

/// The reaction if the log does not hold the next offset to read.
///
/// All but [`Self::Fail`] report
/// [`GroupEvent::OffsetOutOfRange`](crate::GroupEvent::OffsetOutOfRange).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnOutOfRange {
    /// Return an error with the offsets that the log holds, and stop reading the partition until a
    /// seek. The default without a group.
    #[default]
    Fail,
    /// Continue at the first record of the log.
    Earliest,
    /// Continue at the end of the log.
    Latest,
    /// Continue at the nearest offset that the log holds: the first record if retention deleted the
    /// next one, the end of the log if the next offset lies beyond it, and the last common offset
    /// if the log was truncated. The default in a group, which would otherwise stop after an outage
    /// longer than the retention time.
    Nearest,
}

/// The reaction if the log is damaged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnCorrupt {
    /// Return an error with the next undamaged offset, and stop reading the partition until a seek.
    #[default]
    Fail,
    /// Continue at the next undamaged offset. Each skip is logged as a warning.
    Skip,
}

/// A topic, or one of its partitions, to read.
#[derive(Clone, Debug)]
pub(crate) struct Assigned {
    pub(crate) topic: TopicName,
    /// `None` stands for all partitions, including those added later.
    pub(crate) partition: Option<PartitionIndex>,
    pub(crate) start: StartAt,
    /// The offsets to read, if they are resolved already.
    pub(crate) offsets: Option<Range<Offset>>,
    /// The times to read, if they are resolved already.
    pub(crate) times: TimeRange,
}

/// The options of a consumer.
#[derive(Clone, Debug)]
pub(crate) struct ConsumerOptions {
    pub(crate) assigned: Vec<Assigned>,
    pub(crate) prefetch_bytes_max: usize,
    pub(crate) fetch_bytes_max: usize,
    pub(crate) partition_bytes_max: usize,
    pub(crate) fetch_bytes_min: usize,
    pub(crate) fetch_wait_max: Duration,
    pub(crate) uncompressed_bytes_max: usize,
    /// `None` selects the default, which depends on whether there is a group.
    pub(crate) on_out_of_range: Option<OnOutOfRange>,
    pub(crate) on_corrupt: OnCorrupt,
    pub(crate) stop_at_end: bool,
    /// With `stop_at_end`: an earlier position to end at.
    pub(crate) stop_before: StartAt,
    pub(crate) isolation: Isolation,
    pub(crate) check_crcs: bool,
    pub(crate) rack: Option<String>,
    pub(crate) group: GroupOptions,
}

impl Default for ConsumerOptions {
    fn default() -> Self {
        Self {
            assigned: Vec::new(),
            prefetch_bytes_max: 64 * 1024 * 1024,
            fetch_bytes_max: 16 * 1024 * 1024,
            partition_bytes_max: 2 * 1024 * 1024,
            fetch_bytes_min: 1,
            fetch_wait_max: Duration::from_millis(500),
            uncompressed_bytes_max: 128 * 1024 * 1024,
            on_out_of_range: None,
            on_corrupt: OnCorrupt::Fail,
            stop_at_end: false,
            stop_before: StartAt::Latest,
            isolation: Isolation::ReadCommitted,
            check_crcs: true,
            rack: None,
            group: GroupOptions::default(),
        }
    }
}

impl ConsumerOptions {
    pub(crate) fn on_out_of_range(&self) -> OnOutOfRange {
        let default =
            if self.group.group.is_some() { OnOutOfRange::Nearest } else { OnOutOfRange::Fail };
        self.on_out_of_range.unwrap_or(default)
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        self.group.check(!self.assigned.is_empty())?;
        if self.assigned.is_empty() && self.group.subscription.is_none() {
            return Err(ConfigError::NothingAssigned);
        }
        let mut topics: BTreeMap<&TopicName, BTreeSet<Option<PartitionIndex>>> = BTreeMap::new();
        for one in &self.assigned {
            let seen = topics.entry(&one.topic).or_default();
            // `None` stands for the whole topic, which overlaps every other assignment.
            if !seen.insert(one.partition) || (seen.len() > 1 && seen.contains(&None)) {
                return Err(ConfigError::AssignedTwice {
                    topic: one.topic.to_string(),
                    partition: one.partition.unwrap_or(PartitionIndex::new(0)),
                });
            }
        }
        let max = u64::from(u32::MAX);
        let bytes = |bytes: usize| u64::try_from(bytes).unwrap_or(u64::MAX);
        in_range("prefetch_bytes_max", bytes(self.prefetch_bytes_max), 1024, u64::MAX)?;
        in_range("fetch_bytes_max", bytes(self.fetch_bytes_max), 1024, max)?;
        in_range("partition_bytes_max", bytes(self.partition_bytes_max), 1024, max)?;
        in_range("fetch_bytes_min", bytes(self.fetch_bytes_min), 1, bytes(self.fetch_bytes_max))?;
        in_range("uncompressed_bytes_max", bytes(self.uncompressed_bytes_max), 1024, u64::MAX)?;
        if let Some(rack) = &self.rack {
            in_range("rack (its length)", bytes(rack.chars().count()), 1, RACK_CHARS_MAX)?;
        }
        duration("fetch_wait_max", self.fetch_wait_max, 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assigned(partition: Option<i32>) -> Assigned {
        Assigned {
            topic: TopicName::new("events").unwrap(),
            partition: partition.map(PartitionIndex::new),
            start: StartAt::Earliest,
            offsets: None,
            times: TimeRange::ALL,
        }
    }

    #[test]
    fn missing_and_duplicate_assignments() {
        let mut options = ConsumerOptions::default();
        assert_eq!(options.check(), Err(ConfigError::NothingAssigned));
        options.assigned = vec![assigned(Some(0)), assigned(Some(1))];
        assert_eq!(options.check(), Ok(()));
        options.assigned.push(assigned(None));
        assert!(matches!(options.check(), Err(ConfigError::AssignedTwice { .. })));
    }
}
