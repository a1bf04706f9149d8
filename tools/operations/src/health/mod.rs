//! Answers whether the cluster is healthy, for `cluster check`, `cluster status`, `top`, the HTTP
//! API and the console.
//!
//! One broker checks the metadata, and asks all brokers for their own problems. `find` adds what
//! only a client can see: brokers that do not answer it, their clocks, and the reports of copiers.
//! The kinds of problems are a table in `thalweg_problems`. Whatever cannot be checked is an entry,
//! too.
//!
//! The list counts the partitions of topics that the user may not describe, but does not name them.
//! After a restart, a range that a log marks as lost is listed only once a reader has met it.

pub(crate) mod clocks;
mod disk_contents;
mod find;
mod headline;
mod list;
mod mirrors;
mod racks;
mod voters;

pub use find::{ask_and_find, before_stop, find};
pub use list::{Health, ShownProblem};
pub use voters::attendance;
