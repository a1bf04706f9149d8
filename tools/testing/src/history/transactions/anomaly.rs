//! The anomalies of transactions.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use crate::history::anomaly::{Anomaly, Time};
use crate::history::operation::{Reader, RecordId, TopicPartition};

/// A violation of the guarantees in a history with transactions. A transaction is named by its
/// index in the checked list.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TransactionAnomaly {
    /// An anomaly that does not depend on transactions.
    Anomaly(Anomaly),
    /// A record of an aborted transaction was read (G1a).
    AbortedRead {
        /// The transaction.
        transaction: usize,
        /// The record.
        record: RecordId,
        /// The first reader of the record.
        reader: Reader,
    },
    /// A record was read before the commit of its transaction was requested.
    EarlyRead {
        /// The transaction.
        transaction: usize,
        /// The record.
        record: RecordId,
        /// The time at which it was read.
        read: Duration,
        /// The time of the request to commit.
        requested: Duration,
    },
    /// Only some records of a transaction were read.
    Torn {
        /// The transaction.
        transaction: usize,
        /// A record that was read.
        read: RecordId,
        /// A record that was never read.
        missing: RecordId,
    },
    /// A commit was acknowledged, but no record of the transaction was read.
    LostCommit {
        /// The transaction.
        transaction: usize,
        /// Its first record.
        record: RecordId,
    },
    /// Each of these transactions has read a record of the next, and the last has read a record of
    /// the first (G1c).
    ReadCycle {
        /// The transactions.
        transactions: Vec<usize>,
    },
    /// Two transactions that took effect have processed the same input.
    ProcessedTwice {
        /// The group.
        group: &'static str,
        /// The partition of the input.
        partition: TopicPartition,
        /// The offsets that both have processed.
        offsets: Range<i64>,
        /// The transactions.
        transactions: [usize; 2],
    },
    /// A transaction took effect, although no such transaction has processed an earlier record of
    /// its input.
    Unprocessed {
        /// The group.
        group: &'static str,
        /// The partition of the input.
        partition: TopicPartition,
        /// The first skipped offset and its record.
        first: (i64, RecordId),
    },
    /// A group's committed offset does not belong to the transactions that took effect.
    OffsetMismatch {
        /// The group.
        group: &'static str,
        /// The partition of the input.
        partition: TopicPartition,
        /// The offset that a broker has returned; 0 if nothing was committed.
        committed: i64,
        /// The end of the input whose output was read.
        processed: i64,
    },
}

impl TransactionAnomaly {
    /// A short name of the anomaly's kind.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Anomaly(anomaly) => anomaly.evidence.name(),
            Self::AbortedRead { .. } => "aborted read",
            Self::EarlyRead { .. } => "early read",
            Self::Torn { .. } => "torn transaction",
            Self::LostCommit { .. } => "lost commit",
            Self::ReadCycle { .. } => "cycle of reads",
            Self::ProcessedTwice { .. } => "processed twice",
            Self::Unprocessed { .. } => "unprocessed",
            Self::OffsetMismatch { .. } => "offset mismatch",
        }
    }
}

impl fmt::Display for TransactionAnomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Anomaly(anomaly) => anomaly.fmt(f),
            Self::AbortedRead { transaction, record, reader } => {
                write!(f, "{reader} got record {record} of the aborted transaction {transaction}")
            }
            Self::EarlyRead { transaction, record, read, requested } => write!(
                f,
                "record {record} was read after {}, but the commit of transaction {transaction} was requested only after {}",
                Time(*read),
                Time(*requested)
            ),
            Self::Torn { transaction, read, missing } => write!(
                f,
                "transaction {transaction} is torn: record {read} was read, but {missing} never"
            ),
            Self::LostCommit { transaction, record } => write!(
                f,
                "transaction {transaction} is lost: its commit was acknowledged, but neither {record} nor another of its records was read"
            ),
            Self::ReadCycle { transactions } => {
                write!(f, "the transactions {transactions:?} have read from each other in a cycle")
            }
            Self::ProcessedTwice { group, partition, offsets, transactions: [one, other] } => {
                write!(
                    f,
                    "{partition}: group {group} has processed the offsets {offsets:?} twice, in the transactions {one} and {other}"
                )
            }
            Self::Unprocessed { group, partition, first: (offset, record) } => write!(
                f,
                "{partition}: group {group} has processed later records, but not {record} at offset {offset}"
            ),
            Self::OffsetMismatch { group, partition, committed, processed } => write!(
                f,
                "{partition}: the offset {committed} of group {group} does not match its output, which covers the input below offset {processed}"
            ),
        }
    }
}
