//! Judges what producers, consumers and groups have seen of a cluster.
//!
//! A test records each operation with its times and its result, and [`check`] returns the
//! anomalies: acknowledged records that are lost, records that are stored twice or in another
//! order, readers that miss records, and committed offsets that move back. The rules follow those
//! of Jepsen's tests for Kafka.
//!
//! ```
//! use std::time::Duration;
//! use thalweg_test::history::{Action, Operation, Outcome, RecordId, TopicPartition, check};
//!
//! let operation = |second, action| Operation {
//!     partition: TopicPartition { topic: "events", partition: 0 },
//!     start: Duration::from_secs(second),
//!     end: Duration::from_secs(second + 1),
//!     action,
//! };
//! let record = RecordId { producer: 1, number: 1 };
//! let history = [operation(0, Action::Send { record, outcome: Outcome::Ok(Some(0)) })];
//! assert_eq!(
//!     check(&history)[0].to_string(),
//!     "events:0: record 1/1 is lost: acknowledged after 1.000 s at offset 0, never read"
//! );
//! ```
//!
//! **The result of an operation may be unknown**, for example after a timeout. That is neither a
//! success nor a failure: the record may be stored, but at most once.
//!
//! **A history ends with readers that read everything**, because a record that nobody has read
//! counts as lost. Let one of them read from each replica: then the checker also finds replicas
//! that differ.
//!
//! A [`Journal`] records the operations of running clients. [`check_strictly`] has more rules for
//! logs from which nothing is removed, and [`coverage()`] tells which records a group has read more
//! than once. [`check_transactions`] also finds reads of aborted or open transactions, torn and
//! lost transactions, and output that does not match the committed input offsets. [`check_queue`]
//! judges what the workers of a queue have seen.
//!
//! Each operation is looked at a fixed number of times, so that millions of them take seconds.

mod anomaly;
mod check;
mod commits;
mod content;
mod coverage;
mod journal;
mod log;
mod operation;
mod queues;
mod readers;
mod records;
mod strict;
#[cfg(test)]
mod tests;
mod transactions;

pub use anomaly::{Anomaly, Evidence};
pub use check::{check, check_strictly};
pub use coverage::{Coverage, Overlap, coverage};
pub use journal::{Journal, OpenTransaction, Sending};
pub use operation::{Action, Operation, Outcome, Reader, RecordId, TopicPartition};
pub use queues::{
    Attempt, DeadLetter, QueueAnomaly, QueueHistory, QueuedRecord, RecordAt, RecordState,
    SentVerdict, check_queue,
};
pub use strict::{Violation, ViolationKind, assert_none};
pub use transactions::{CommitRequest, Input, Transaction, TransactionAnomaly, check_transactions};
