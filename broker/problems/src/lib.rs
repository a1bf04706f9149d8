//! The cluster's list of problems, which brokers and tools share: the table of all kinds, and the
//! problems that the parts of one broker report ([`Readiness`]). [`Racks`] finds the partitions
//! that the loss of a rack would stop.
//!
//! This package is internal to Thalweg: any release may change its API.

mod kind;
mod problem;
mod racks;
mod readiness;

pub use kind::ProblemKind;
pub use problem::Problem;
pub use racks::Racks;
pub use readiness::{ListedReason, Readiness};
