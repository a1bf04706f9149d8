//! Requests about queues. Their members, lists and descriptions are those of `groups`, and their
//! settings those of `configs`.

mod copies;
mod defaults;
mod export;
mod first_join;
mod jobs;
mod lost_locks;
mod offsets;
mod receive;
mod start_epochs;

pub(super) use copies::check_start;
pub(super) use defaults::forget_defaults;
pub use export::{ExportQueue, Exported};
pub(super) use first_join::prepare_join;
pub use offsets::{DeleteQueueOffsets, StartQueue};
pub use receive::{Receive, Received};
