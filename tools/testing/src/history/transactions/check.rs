//! Checks a history together with its transactions.

use std::collections::BTreeMap;

use super::anomaly::TransactionAnomaly;
use super::cycles::{self, Writers};
use super::transaction::Transaction;
use super::{atomicity, inputs};
use crate::history::anomaly::{Anomaly, Evidence};
use crate::history::check::{by_partition, check_partition};
use crate::history::operation::Operation;

/// Like [`check`](crate::history::check()), for a history in which some records belong to
/// transactions.
///
/// All readers must read only committed records. The history ends when no transaction is open or
/// ending any more: only then may a reader report the end of a log, and only then is each group's
/// offset fetched for the last time.
pub fn check_transactions(
    history: &[Operation],
    transactions: &[Transaction],
) -> Vec<TransactionAnomaly> {
    let mut writers = Writers::new();
    for (index, transaction) in transactions.iter().enumerate() {
        writers.extend(transaction.written.iter().map(|record| (*record, index)));
    }
    // The outcome of its transaction decides whether an acknowledged record must be read.
    let applies = |evidence: &Evidence| match evidence {
        Evidence::Lost { record, .. } => !writers.contains_key(record),
        _ => true,
    };
    let mut found = Vec::new();
    let mut partitions = BTreeMap::new();
    for (partition, operations) in by_partition(history) {
        let (log, evidence) = check_partition(&operations);
        let anomaly = |evidence| TransactionAnomaly::Anomaly(Anomaly { partition, evidence });
        found.extend(evidence.into_iter().filter(applies).map(anomaly));
        partitions.insert(partition, (operations, log));
    }
    let effects = atomicity::check(history, transactions, &mut found);
    cycles::check(transactions, &writers, &mut found);
    inputs::check(&partitions, transactions, &effects, &mut found);
    found
}
