//! Creates and changes queues, and receives and acknowledges their records for callers that keep no state.
//!
//! A queue is a group, so [`groups`](crate::groups) lists, describes, resets and deletes it.

mod change;
mod jobs;
mod options;
mod topics;

pub use change::{QueueChange, QueueDone, QueueRequest, alter, create};
pub use jobs::{Acknowledged, FailedReceipt, JsonJob, QueueCache, acknowledge};
pub use options::QueueOptions;
