//! The routes that create and change queues, and that receive and acknowledge their records.
//!
//! No state outlives a request: a receipt is all that another broker needs for an acknowledgement.

mod acknowledge;
mod receive;
mod routes;

pub(super) use routes::routes;
