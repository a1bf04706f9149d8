//! `thalweg trash restore --merge`: appends the records of a newer topic to the deleted topic of
//! the same name, and gives the name back, while its producers and workers run.
//!
//! ```text
//!     deleted topic:   | its own records | copies: the newer offset 0, 1, 2, ...
//!                                        ^ own end
//! ```
//!
//! The deleted topic stays in the trash until the last step, so no producer can overtake a copy.
//! The copies keep their batches and the distances of their offsets. So a producer continues its
//! sequence, a position moves by one addition, and the log end shows where to continue after an
//! interruption.
//!
//! `driver` has the steps, `copying` the records, and `readers` the groups and queues, for which
//! `positions` decides.

mod copying;
mod driver;
mod pair;
mod positions;
mod readers;
#[cfg(test)]
mod tests;

pub use driver::Merge;
pub use pair::MergeStage;
