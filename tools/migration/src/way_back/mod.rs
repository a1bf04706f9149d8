//! Undoes a migration: finds the offsets from which Kafka's MirrorMaker copies new records back to
//! the old cluster, checks its copies, and translates the offsets of groups.
//!
//! The source (`theirs`) is still the old cluster, although records now flow to it. Thalweg is
//! "here" (`ours`).
//!
//! ```text
//!     here:        |-- copied --| seal | a | b | aborted | c |
//!     the source:  |-- copied --| a | b | b | c |
//!                               ^ the end at the promotion
//! ```
//!
//! MirrorMaker appends the committed records in their order, and may repeat some. So each record is
//! looked up in the source, behind its predecessor. A group continues behind the first copy of the
//! last record that it has read. A *foreign record* is in the source, and nowhere in the log here.

mod driver;
mod facts;
mod logs;
mod result;
#[cfg(test)]
mod tests;
mod verdict;

pub use driver::WayBack;
pub use result::{Position, Returned, Returning};
