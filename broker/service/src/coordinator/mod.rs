//! Consumer groups with their committed offsets, transactions, and the saves of queues.
//!
//! Owns the groups and transactional ids whose shard, a partition of the internal topic
//! `__consumer_offsets`, is led here. Their state is determined by the records in the shard. The
//! pure [`thalweg_groups::ShardState`] turns requests into records, and one `replay` applies them,
//! both live and when loading. Each shard has a worker, which appends the records of a round and
//! sends the responses and markers once the records are committed. Shards and partitions reach each
//! other by `calls`. `registry` runs the schema registry if `_schemas` is led here.
//!
//! A *shard round* is one step of the shard's state: for the requests that were queued together,
//! for a tick, or for a change of topics. Its output is records, responses and markers.
//!
//! Invariants: a partition has at most one owner in a group; a response or marker is sent only
//! after every record on which it is based was committed; while a shard is loading, requests wait,
//! and then get "loading", never "no offset".

mod batches;
mod calls;
mod counts;
mod dead_letters;
mod error;
mod eviction;
mod figures;
mod follow;
mod heartbeat_watermark;
mod holds;
mod lag;
mod leader_offsets;
mod load;
mod load_failure;
mod log_ends;
mod messages;
mod outdated;
mod registry;
mod restarts;
mod restored;
mod router;
mod service;
mod serving;
mod shard;
mod shard_options;
mod shares;
mod topics;
mod transactions;
mod wakes;
mod writer;

pub use calls::{CallShards, Calls, ListSchemas};
pub use error::CoordinatorError;
pub(crate) use holds::HoldReport;
pub use log_ends::{AskLogEnds, BatchRead, LogEnd};
pub use messages::{Marked, ShardCall, ShardReply};
pub use registry::SchemaRegistry;
pub(crate) use registry::{Handled, RegistryCall, RegistryError, SchemasLeadership};
pub use restored::{RestoredOffset, restored_shards};
pub use service::{Coordinator, CoordinatorListing, CoordinatorOptions};
pub use topics::changes_between;
