//! Requests that describe, elect, move or rebuild the replicas of partitions.

mod audit;
mod describe_moves;
mod describe_replicas;
pub mod elect_leaders;
pub mod elect_where_needed;
pub mod list_reassignments;
pub mod move_replicas;
mod rebuild_replicas;
mod stray_replicas;
