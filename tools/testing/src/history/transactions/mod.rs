//! Judges transactions: their records take effect together, only after a commit, and match the
//! committed input offsets.

mod anomaly;
mod atomicity;
mod check;
mod cycles;
mod inputs;
#[cfg(test)]
mod tests;
mod transaction;

pub use anomaly::TransactionAnomaly;
pub use check::check_transactions;
pub use transaction::{CommitRequest, Input, Transaction};
