//! Erases chosen records from all copies that the cluster has, and reports what remains.
//!
//! An [`ErasurePlan`] finds the records, and changes nothing. An [`Erasure`] gives the brokers
//! their orders and follows them. An [`ErasureReport`] describes either.
//!
//! Invariants:
//!
//! - An order names only records that the plan has read, each with the leader epoch of its batch.
//!   So it cannot hit another record that an election has put at the same offset.
//! - The result is `complete` only after a search without gaps, and a positive answer from the
//!   controller, from every broker and from the store.
//! - A list that the user's rights may have shortened proves nothing. Hidden settings refuse the
//!   erasure, hidden topics prevent `complete`, and hidden groups get a note.
//! - No state is kept. A repeated erasure finds what is left, and waits for the open orders.
//! - A report has no condition, and no part of a record.

mod batches;
mod elsewhere;
mod matches;
mod partition;
mod plan;
mod report;
mod request;
mod run;
mod tables;
mod verdict;

pub use plan::ErasurePlan;
pub use report::{ErasureReport, ErasureResult, PartitionState};
pub use request::{ChosenRecords, ErasureRequest, PositionRange};
pub use run::Erasure;
pub use tables::EXPORT_GROUP_PREFIX;
