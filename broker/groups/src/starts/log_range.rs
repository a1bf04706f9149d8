//! The ends of logs, as their leaders report them.

use std::collections::BTreeMap;

use thalweg_protocol::{Offset, TopicPartition};

/// The readable records of a partition, according to its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogRange {
    pub log_start: Offset,
    pub high_watermark: Offset,
}

/// The ranges of those partitions whose leaders have answered.
pub type LogRanges = BTreeMap<TopicPartition, LogRange>;
