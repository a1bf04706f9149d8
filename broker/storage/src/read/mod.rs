//! Reading a log without the writer's lock: by offset without a copy, by time, with the aborted
//! transactions, for replicas, for scrubs and syncs.

mod aborts;
mod log_slice;
#[expect(clippy::module_inception, reason = "the folder's main value has the folder's name")]
mod read;
mod reader;
mod replay;
mod replica;
mod scrub;
mod segment_pin;
mod skipped;
mod sync;
mod time_lookup;
mod unstable;
mod verifier;
mod verify;
mod visit;
mod witnesses;

pub use log_slice::LogSlice;
pub use read::Read;
pub use reader::LogReader;
pub(crate) use reader::Shared;
pub(crate) use replay::{Replay, Replayed};
pub(crate) use replica::is_as_written;
pub use scrub::{ScrubPosition, ScrubResult};
pub use segment_pin::SegmentPin;
pub(crate) use skipped::SkippedMarks;
pub use sync::sync_by_journal;
pub use time_lookup::TimedOffset;
pub(crate) use unstable::Unstable;
pub(crate) use verify::BatchChecks;
pub(crate) use visit::visit;
pub(crate) use witnesses::TheirBatches;
pub use witnesses::{AskReplicas, OtherReplicas};
