//! Requests about queues. Their members, lists and descriptions are those of `groups`, and their
//! settings those of `configs`.

mod copies;
mod export;
mod jobs;
mod lost_locks;
mod offsets;
mod receive;
mod start_epochs;

pub(super) use copies::check_start;
pub use export::{ExportQueue, Exported};
pub use offsets::{DeleteQueueOffsets, StartQueue};
pub use receive::{Receive, Received};
