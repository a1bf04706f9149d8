//! Compares the outcome of each transaction with the records that were read.

use std::collections::HashMap;
use std::time::Duration;

use super::anomaly::TransactionAnomaly;
use super::transaction::Transaction;
use crate::history::operation::{Action, Operation, Outcome, Reader, RecordId};

/// Whether a transaction took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Committed,
    Aborted,
    /// The outcome is unknown, and the transaction has no record that could reveal it.
    Undetermined,
}

/// The time and the reader of the earliest read of each record.
type FirstReads = HashMap<RecordId, (Duration, Reader)>;

/// Returns the effect of each transaction.
pub(super) fn check(
    history: &[Operation],
    transactions: &[Transaction],
    found: &mut Vec<TransactionAnomaly>,
) -> Vec<Effect> {
    let reads = first_reads(history);
    let judge = |(index, transaction): (usize, &Transaction)| {
        found.extend(anomaly(index, transaction, &reads));
        let is_read = transaction.written.iter().any(|record| reads.contains_key(record));
        match transaction.outcome() {
            Outcome::Ok(()) => Effect::Committed,
            Outcome::Unknown if is_read => Effect::Committed,
            Outcome::Unknown if transaction.written.is_empty() => Effect::Undetermined,
            Outcome::Unknown | Outcome::Failed => Effect::Aborted,
        }
    };
    transactions.iter().enumerate().map(judge).collect()
}

fn first_reads(history: &[Operation]) -> FirstReads {
    let mut reads = FirstReads::new();
    for operation in history {
        let Action::Poll { reader, records } = &operation.action else { continue };
        let read = (operation.end, *reader);
        for (_, record) in records {
            reads.entry(*record).and_modify(|first| *first = read.min(*first)).or_insert(read);
        }
    }
    reads
}

fn anomaly(index: usize, judged: &Transaction, reads: &FirstReads) -> Option<TransactionAnomaly> {
    let read = judged.written.iter().filter_map(|record| Some((*reads.get(record)?, *record)));
    let Some(((read, reader), record)) = read.min() else {
        let record = *judged.written.first().filter(|_| judged.outcome() == Outcome::Ok(()))?;
        return Some(TransactionAnomaly::LostCommit { transaction: index, record });
    };
    let Some(commit) = judged.commit.filter(|commit| commit.outcome != Outcome::Failed) else {
        return Some(TransactionAnomaly::AbortedRead { transaction: index, record, reader });
    };
    if read < commit.start {
        let requested = commit.start;
        return Some(TransactionAnomaly::EarlyRead { transaction: index, record, read, requested });
    }
    let missing = *judged.written.iter().find(|record| !reads.contains_key(record))?;
    Some(TransactionAnomaly::Torn { transaction: index, read: record, missing })
}
