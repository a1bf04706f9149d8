//! The entries of the cluster's list of problems, which brokers and tools share.
//!
//! `kind` has the table of all kinds. `CONTRIBUTING.md` says how to add a kind.

mod kind;
mod problem;

pub use kind::ProblemKind;
pub use problem::{CONSUMERS_GO_ON, Problem};
