//! A member of a queue, which receives jobs, renews their locks and acknowledges them.
//!
//! One task (`driver`) owns the state. `locks` decides about renewals and `links` about the
//! requests to each leader; neither reads a clock nor sends.
//!
//! Invariants: the undecided jobs and the requested records are together at most the concurrency.
//! Every job ends with exactly one decision, if only by being dropped.

mod builder;
mod calls;
mod driver;
mod handle;
mod job;
mod links;
mod locks;
mod metrics;

pub use builder::WorkerBuilder;
pub use handle::Worker;
pub use job::{Confirmation, Job};
pub use metrics::{WorkerMetrics, WorkerStats};
