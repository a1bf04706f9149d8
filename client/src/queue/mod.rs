//! Receives single records of a queue, and acknowledges them by their receipts.

mod delivery;
mod handle;

pub use delivery::{Acknowledgement, Delivery, InvalidReceipt, LockReceipt};
pub use handle::{Queue, QueueMembership};
