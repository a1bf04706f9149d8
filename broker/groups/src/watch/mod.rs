//! Follows one group over time, and reports how it reads. The metrics and all tools take their
//! facts from that report, so they agree.
//!
//! A committed offset is only a lower bound of a reader's position, and membership is optional. So
//! a group is judged by its own habits:
//!
//! | habit | is learnt from | scales |
//! |---|---|---|
//! | the *commit interval* | the last commits in each partition | the normal delay, and the time after which a partition is stuck |
//! | the pause between runs | the last times without a reader | the time after which a group is abandoned |
//!
//! A *direct reader* is no member: a consumer that assigns its partitions itself, or a worker that
//! receives over HTTP. Only its commits or its jobs show it.
//!
//! Pure. Nothing is stored, so a new coordinator learns the habits again.

mod group;
mod membership;
mod observation;
mod partition;
mod runs;
mod trend;
mod usual;

pub use group::GroupWatch;
pub use observation::{GroupObservation, GroupReaders, ObservedPartition};
