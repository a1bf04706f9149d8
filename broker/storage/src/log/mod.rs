//! The writer of a partition.
//!
//! Each operation of a [`Log`] orders the steps of the parts below. `recovery/open.rs` opens a log.
//!
//! | file | operations |
//! |---|---|
//! | `log.rs` | the state and its invariants; rolling and closing |
//! | `append.rs` | raising the log end |
//! | `truncate.rs` | lowering the log end, and starting over |
//! | `deletion.rs` | raising the log start, and freeing the space below it |
//!
//! | part | owns |
//! |---|---|
//! | `active_segment.rs` | the write position, and when an index entry is due |
//! | `allocator.rs` | reserving blocks, and creating the files of segments |
//! | `producers.rs`, `snapshots.rs` | producers and transactions, and their files |
//! | `folder.rs` | the marks for the next start |
//! | `split.rs` | freeing the deleted records inside a segment |

mod active_segment;
mod allocator;
mod append;
mod append_error;
mod append_outcome;
mod checked_batch;
mod checks;
mod comparison;
mod deletion;
mod folder;
#[expect(clippy::module_inception, reason = "the folder's main value has the folder's name")]
mod log;
mod mirrored;
mod ongoing_truncation;
mod options;
mod producers;
mod retention;
mod roll;
mod snapshots;
mod split;
mod start_state;
mod truncate;
mod truncation_plan;

pub(crate) use active_segment::ActiveSegment;
pub use append_error::AppendError;
pub use append_outcome::{AppendOutcome, Appended, AppendedMarker};
pub use checked_batch::CheckedBatch;
pub use comparison::Repetition;
pub use deletion::{DeletedSegments, Reclaiming};
pub use log::Log;
pub use mirrored::MirroredBatches;
pub(crate) use ongoing_truncation::TRUNCATION_FILE;
pub use options::{CompactionOptions, LogOptions, TailRewrite};
pub use retention::{ActivePolicy, ExpiryReason, RetentionState, expired};
pub use truncate::{Truncation, truncate_logs};

#[cfg(test)]
mod tests;
