//! The operations and JSON types that the command line, the HTTP API and the console share.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! An operation takes a client and returns data or a [`Failure`]. It prints nothing, and has only
//! the rights of the client's user.
//!
//! A large operation that several packages await returns a `BoxFuture`. The body of an `async fn`
//! would be compiled again in each of them.

pub mod access;
pub mod advertised;
pub mod binary;
pub mod broker_state;
mod budget;
pub mod clients;
pub mod clock;
pub mod cluster;
pub mod erase;
pub mod export;
pub mod failure;
mod failure_kind;
pub mod find;
pub mod groups;
pub mod health;
pub mod migration;
pub mod monitor;
mod preview;
pub mod publish;
pub mod queues;
mod rate;
pub mod read;
mod remedy;
pub mod remote;
mod results;
pub mod schemas;
pub mod sorting;
pub mod text;
pub mod topics;
pub mod transactions;
pub mod trash;
pub mod values;
pub mod wording;

pub use budget::{MemoryBudget, Reservation};
pub use failure::{Failure, FailureSubject};
pub use failure_kind::FailureKind;
pub use preview::{Fingerprint, Preview};
pub use results::{Listing, Warned};
pub use thalweg_progress::{TimeOfDelivery, time_of_delivery};
pub use wording::Wording;
