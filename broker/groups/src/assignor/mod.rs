//! Assignors distribute the partitions of topics among the members that are subscribed to them.
//!
//! Invariants: each partition of a subscribed topic is assigned to exactly one subscriber; equal
//! inputs have equal outputs; if nothing has changed, the assignment remains the same.

mod choice;
mod cohorts;
mod interface;
mod range;
mod sticky;

pub use choice::{ASSIGNORS, assignor, default_assignor};
pub use interface::{Assignor, Candidate};
pub use range::Range;
pub use sticky::Sticky;
