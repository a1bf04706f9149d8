//! Requests that describe, elect, move or rebuild the replicas of partitions.

mod audit;
mod describe_moves;
mod describe_replicas;
pub(crate) mod elect_leaders;
pub(crate) mod elect_where_needed;
pub(crate) mod list_reassignments;
pub(crate) mod move_replicas;
mod rebuild_replicas;
mod stray_replicas;
