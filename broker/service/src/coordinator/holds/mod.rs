//! Finds the [holds](thalweg_partition::QueueHolds) of all queues, for retention and compaction on
//! this broker, and reports those that need an operator.

mod lookup;
mod report;
mod rules;

pub(super) use lookup::look_up_when_wanted;
pub(crate) use report::HoldReport;
