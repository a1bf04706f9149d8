//! Transactions: records and a consumer's offsets that all take effect, or none does.
//!
//! Owns the producer's id and epoch, the requests to its coordinator, and the decision what a
//! failure means for the application. Never batches or sends records itself: an ordinary producer
//! does that, under the epoch of the current transaction.
//!
//! Invariants: a commit is requested only after every record and offset was acknowledged; each
//! transaction that has written has its own epoch, so late requests cannot join the next one; no
//! transaction begins while the outcome of a commit is unknown.

mod coordinator;
mod error;
mod failure;
mod handle;
mod producer;
mod session;

pub use error::{TransactionCause, TransactionError};
pub use handle::Transaction;
pub use producer::TransactionalProducer;
