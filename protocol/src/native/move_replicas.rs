//! Moves the replicas of partitions to other brokers.

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::declare::enumeration;
use crate::{BrokerId, PartitionIndex};

enumeration! {
    /// The change to the placement of a partition.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum MoveAction as u8 {
        /// Starts a move, or replaces the target of the current move. Its end pins the partition.
        0 => Start,
        /// Returns to the brokers that had the replicas before the current move.
        1 => Cancel,
        /// Leaves the placement to the balancer again.
        2 => Unpin,
    }
}

message! {
    /// Requests changes of placements; each succeeds or fails on its own.
    ///
    /// `InvalidPlacement` refuses a list that is empty or shorter than `min.insync.replicas`,
    /// repeats a broker, or adds an unknown or draining broker.
    pub struct MoveReplicasRequest {
        /// The partitions.
        pub moves: Vec<PartitionMove>,
        /// Check only; change nothing.
        pub validate_only: bool,
    }

    /// The change to one partition.
    pub struct PartitionMove {
        /// The topic's name.
        pub topic: String,
        /// The partition.
        pub partition: PartitionIndex,
        /// The kind of change.
        pub action: MoveAction,
        /// The brokers that are to have a replica, the preferred leader first. Only for the start
        /// of a move.
        pub to: Vec<BrokerId>,
    }

    /// The results, in the order of the request. The moves go on after the response.
    pub struct MoveReplicasResponse {
        /// The partitions.
        pub moves: Vec<MovedPartition>,
    }

    /// The result for one partition.
    pub struct MovedPartition {
        /// The topic's name.
        pub topic: String,
        /// The partition.
        pub partition: PartitionIndex,
        /// Why the change was refused.
        pub error: Option<ApiError>,
        /// Whether anything was changed, or would be. A cancellation without a move changes
        /// nothing.
        pub changed: bool,
    }
}

impl Request for MoveReplicasRequest {
    const API: Api = Api::MoveReplicas;
    type Response = MoveReplicasResponse;
}
