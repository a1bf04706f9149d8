//! Runs the queues of the partitions that are led here: one task for each
//! [`Queue`](thalweg_queues::Queue).
//!
//! Decides nothing about a record. A task executes the reads, the calls to the group's shard and
//! the dead letters that its state machine asks for, and ends after a minute without fetches, locks
//! and dead letters.
//!
//! The group's shard may be led by another broker. It has the members and the saves
//! (`coordinator/`), and wakes a queue that has work but no task (`coordinator/wakes.rs`).

mod effects;
mod handle;
mod logs;
mod lost_locks;
mod reports;
mod worker;

pub use effects::QueueOptions;
pub use handle::{Acquired, Queues};
pub use logs::{LedLogs, QueueRead, read_for_queue};
pub use thalweg_queues::{RestoredEpochs, import_save, truncate_export};
