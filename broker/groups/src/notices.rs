//! The results of a round that are neither records nor responses.

use std::collections::BTreeMap;

use thalweg_protocol::{Offset, TopicPartition};

use crate::record::Name;
use crate::request::EvictableGroup;

/// The look-ups, log lines and counts that a round leaves to its driver.
#[derive(Debug, Default)]
pub struct Notices {
    /// The partitions whose log ranges each group needs for its starts. The driver passes the
    /// answers to [`ShardState::note_log_ranges`](crate::ShardState::note_log_ranges).
    pub wanted_ranges: BTreeMap<Name, Vec<TopicPartition>>,
    pub lost_ranges: Vec<LostRange>,
    /// The groups that were deleted to make room, each with its offsets as text.
    pub evicted: Vec<(EvictableGroup, String)>,
}

/// Offsets that were deleted before a group had committed them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostRange {
    pub group: Name,
    /// `<topic>:<partition>`.
    pub partition: String,
    pub first: Offset,
    /// The log start, at which the group continues.
    pub end: Offset,
}
