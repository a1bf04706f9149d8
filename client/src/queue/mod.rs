//! Receives single records of a queue, and acknowledges them by their receipts.
//!
//! [`Queue`] sends single requests. A [`Worker`] adds membership, renewals and batching.

mod delivery;
mod handle;
mod held;
mod receipt_text;
mod worker;

pub use delivery::{Acknowledgement, Delivery, InvalidReceipt, LockReceipt, Verdict};
pub use handle::{Queue, QueueMembership};
pub use worker::{Confirmation, Job, Worker, WorkerBuilder, WorkerMetrics, WorkerStats};
