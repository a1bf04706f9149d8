//! Finds transactions that have read each other's records. Cycles of writes are allowed:
//! transactions may interleave.

use std::collections::HashMap;

use super::anomaly::TransactionAnomaly;
use super::transaction::Transaction;
use crate::history::operation::RecordId;

/// The index of the transaction that has sent each record.
pub(super) type Writers = HashMap<RecordId, usize>;

#[derive(Clone, Copy, Debug)]
enum Visit {
    New,
    /// The transaction is at this depth of the current path.
    OnPath(usize),
    Done,
}

/// A depth-first search without recursion, because a chain of reads may be as long as the history.
/// Each reported cycle leaves the search, so no transaction is visited or reported twice.
pub(super) fn check(
    transactions: &[Transaction],
    writers: &Writers,
    found: &mut Vec<TransactionAnomaly>,
) {
    let mut visits = vec![Visit::New; transactions.len()];
    for root in 0..transactions.len() {
        if !matches!(visits[root], Visit::New) {
            continue;
        }
        visits[root] = Visit::OnPath(0);
        let mut path = vec![(root, transactions[root].read.iter())];
        while let Some((reader, records)) = path.last_mut() {
            let Some(writer) = records.find_map(|record| writers.get(record).copied()) else {
                visits[*reader] = Visit::Done;
                path.pop();
                continue;
            };
            match visits[writer] {
                Visit::New => {
                    visits[writer] = Visit::OnPath(path.len());
                    path.push((writer, transactions[writer].read.iter()));
                }
                Visit::OnPath(depth) => {
                    let cycle: Vec<usize> = path.drain(depth..).map(|(index, _)| index).collect();
                    for index in &cycle {
                        visits[*index] = Visit::Done;
                    }
                    found.push(TransactionAnomaly::ReadCycle { transactions: cycle });
                }
                Visit::Done => {}
            }
        }
    }
}
