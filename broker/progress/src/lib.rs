//! How far a group or a queue has come in a partition, and when a delayed job is due. Coordinators,
//! leaders, metrics and tools all derive their figures here, so that they agree.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Does no I/O, and reads no clock.

mod group_position;
mod queue_format;
mod queue_progress;
mod time_of_delivery;

pub use group_position::{GroupPosition, LONG_UNUSED};
pub use queue_format::{ExportHeader, Preamble, SUMMARY_MARK, ScanState};
pub use queue_progress::{
    QUEUE_LOOK_AHEAD, QueueFigures, QueueProgress, QueueSummary, SavedProgress,
};
pub use time_of_delivery::{TimeOfDelivery, time_of_delivery};
