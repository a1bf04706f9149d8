//! Requests about groups: coordinators, membership, committed offsets, descriptions.
//!
//! A request is in the coordinator's queue when its handler returns, so the requests of one
//! connection are handled in their order.

mod administration;
mod ask;
mod audit;
mod classic;
mod find;
mod heartbeat;
mod offsets;
mod size;
mod stale_commits;

pub use administration::{Delete, Describe, List};
pub(super) use ask::{ask, check_distinct, for_each, led_shards, refused, with_user};
pub(super) use audit::{OffsetChange, audit_offsets};
pub use classic::JoinResponse;
pub use find::{CoordinatorAt, Find};
pub use heartbeat::{PacedHeartbeat, QueueHeartbeat};
pub(super) use offsets::done;
pub use offsets::{EachPartition, FetchAllOffsets};
pub(super) use stale_commits::correct_stale_offsets;
