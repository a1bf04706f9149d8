//! Runs a handler for each record of a consumer, a queue worker or a transactional transform.
//!
//! Owns the order and the limit of the handler's calls, the reaction to failures, and the stop.
//! Never decides which offset may be committed: the consumer's progress does. `calls` and `failure`
//! serve all three sources; `backlog` and `runner` serve the two that read partitions.
//!
//! Invariants: a record is finished only after its handler has succeeded or its dead letter is
//! stored; the records of one [`Order`] run one at a time, in the order of their offsets.

mod backlog;
mod builder;
mod calls;
mod consume;
mod error;
mod failure;
mod jobs;
mod output;
mod runner;
mod stop;
mod transform;

pub use backlog::Order;
pub use builder::Process;
pub use error::{HandlerError, ProcessError};
pub use failure::{HandlerFailure, OnFailure};
pub use output::TransformOutput;
pub use stop::shutdown_signal;
pub use transform::Transform;
