//! A transaction as its producer has seen it.

use std::ops::Range;
use std::time::Duration;

use crate::history::operation::{Outcome, RecordId, TopicPartition};

/// A transaction. Its sends and polls are also operations of the history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Transaction {
    /// The records that it has sent.
    pub written: Vec<RecordId>,
    /// The records that it has read.
    pub read: Vec<RecordId>,
    /// The input whose offsets it commits.
    pub inputs: Vec<Input>,
    /// `None` if no commit was requested.
    pub commit: Option<CommitRequest>,
}

/// The offsets of one partition that a transaction has processed. The transaction commits their end
/// for the group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Input {
    /// The group. It begins at offset 0, and commits offsets of this partition only in
    /// transactions.
    pub group: &'static str,
    /// The partition.
    pub partition: TopicPartition,
    /// The offsets.
    pub offsets: Range<i64>,
}

/// The request to commit a transaction, with all its retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommitRequest {
    /// The time of the first call since the start of the history.
    pub start: Duration,
    /// The result. It is unknown if the producer was fenced or got no answer.
    pub outcome: Outcome<()>,
}

impl Transaction {
    /// A transaction without a request to commit has failed.
    pub fn outcome(&self) -> Outcome<()> {
        self.commit.map_or(Outcome::Failed, |commit| commit.outcome)
    }
}
