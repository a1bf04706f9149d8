//! The results of a search: its hits, its progress, and the offsets that it has not searched.

use thalweg_protocol::batch::Record;
use thalweg_protocol::{Offset, PartitionIndex};

use crate::error::AdminError;

/// The hits of one step of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchPage {
    /// The partition.
    pub partition: PartitionIndex,
    /// The matching records, newest first. Empty if the step has only made progress.
    pub hits: Vec<Record>,
}

/// The work of a search so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchProgress {
    /// The number of partitions to search.
    pub partitions: usize,
    /// The number of partitions that were searched down to the start of the range.
    pub partitions_done: usize,
    /// The number of hits that were returned.
    pub hits: u64,
    /// The bytes that the brokers have read from logs and indexes.
    pub bytes_read: u64,
    /// The number of offsets that the search has passed.
    pub offsets_searched: u64,
    /// The number of other records that might match if they were decoded with their schema; see
    /// [`RecordFilter::pass_framed`](crate::RecordFilter::pass_framed).
    pub undecoded: u64,
}

/// Offsets of a partition that were not searched, and may hold further hits.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SearchGap {
    /// The partition.
    pub partition: PartitionIndex,
    /// The first offset; `None` if the leader has not reported the start of the range yet.
    pub start: Option<Offset>,
    /// The offset after the last; `None` for the end of the requested range.
    pub end: Option<Offset>,
    /// The reason.
    pub reason: GapReason,
}

/// The reason why offsets were not searched.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum GapReason {
    /// The search has not got there: it has reached a limit or failed, or is still running.
    NotReached,
    /// The records are damaged on the leader's disk.
    Damaged,
    /// The partition could not be searched within the API timeout.
    Unavailable(Box<AdminError>),
    /// The records were deleted; see [`PartitionRange::deleted`](crate::PartitionRange::deleted).
    Deleted,
    /// An open transaction holds the records back.
    OpenTransaction,
}
