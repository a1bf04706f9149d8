//! Reads records: the fetcher prefetches with long polls, the handle checks the batches and returns
//! records.
//!
//! Owns positions, the prefetched data and its limit, and the reaction to a log that has moved on,
//! was truncated or is damaged. Never skips a record unless a policy allows it.
//!
//! Invariants: a partition's records are returned in the order of their offsets, each once;
//! prefetched data exceeds its limit by at most one response.

mod builder;
mod commit;
mod committer;
mod consumed;
mod fetch_buffer;
mod fetcher;
mod group;
mod group_event;
mod group_options;
mod handle;
mod log_ends;
mod metrics;
mod options;
mod progress;
mod range;
mod range_end;
mod shared;
mod start;
mod start_at;
mod unfinished;
mod work;

pub use builder::ConsumerBuilder;
pub use commit::{CommitError, CommitOffset, Committed, FailedCommit, GroupPartition};
pub use committer::Committer;
pub use consumed::{BatchRecordIter, BatchRecords, ConsumedBatch, ConsumedRecord, Lag};
pub use group_event::{AssignedPartition, Event, GroupEvent};
pub use handle::Consumer;
pub(crate) use handle::{CommitOutcome, Positions};
pub use metrics::{ConsumerMetrics, ConsumerStats};
pub use options::{OnCorrupt, OnOutOfRange};
pub(crate) use progress::ConsumerProgress;
pub use range::PartitionRange;
pub(crate) use range::{RangeLookup, await_transactions};
pub(crate) use range_end::{SEARCH_ROUTE, advancing};
pub(crate) use start::{committed_in, resolve};
pub use start_at::StartAt;
pub use work::Work;
