//! Requests that describe, elect, move or rebuild the replicas of partitions.

pub(crate) mod describe_moves;
pub(crate) mod describe_replicas;
pub(crate) mod elect_leaders;
pub(crate) mod elect_where_needed;
pub(crate) mod list_reassignments;
pub(crate) mod move_replicas;
pub(crate) mod rebuild_replicas;
pub(crate) mod stray_replicas;
