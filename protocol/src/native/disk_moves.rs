//! Moves replicas between the log directories of one broker.

use super::wire::message;
use super::{Api, Request};
use crate::{BrokerId, PartitionIndex};

message! {
    /// Orders moves between the log directories of a broker, or begins or cancels the drain of one
    /// directory. Send it to that broker. A repetition changes nothing, and a refused request has
    /// no effect. Needs the right to alter the cluster.
    pub struct MoveBetweenDisksRequest {
        /// The broker that gets the request.
        pub broker: BrokerId,
        /// A log directory, as in the broker's `data_dirs`.
        pub directory: String,
        /// The replicas that move into the directory. Naming a replica that is there already
        /// cancels its move.
        pub replicas: Vec<NamedReplica>,
        /// Whether all replicas leave the directory from now on; none changes nothing. The drain of
        /// the directory with the metadata is refused.
        pub drain: Option<bool>,
    }

    /// A replica of the broker.
    pub struct NamedReplica {
        /// The topic's name.
        pub topic: String,
        /// The partition.
        pub partition: PartitionIndex,
    }

    /// The change is stored. The replicas move after the response.
    pub struct MoveBetweenDisksResponse {}

    /// Lists the moves between the log directories of the responding broker. Needs the right to
    /// describe the cluster.
    pub struct DescribeDiskMovesRequest {}

    /// The moves and drains of the responding broker.
    pub struct DescribeDiskMovesResponse {
        /// The running move first, then the ordered moves that wait.
        pub moves: Vec<DescribedDiskMove>,
        /// The directories that are being drained, or are empty after a drain.
        pub drains: Vec<DescribedDiskDrain>,
    }

    /// The move of one replica to another log directory.
    pub struct DescribedDiskMove {
        /// The topic's name.
        pub topic: String,
        /// The partition.
        pub partition: PartitionIndex,
        /// The directory that has the replica.
        pub from: String,
        /// The directory that gets the replica.
        pub to: String,
        /// `order`, `drain`, `disk` for a disk that is too full, or `balance`.
        pub reason: String,
        /// The size of the replica.
        pub total_bytes: u64,
        /// The bytes that remain to be copied.
        pub remaining_bytes: u64,
        /// Why the move does not advance, unless it only waits for its turn.
        pub waits_for: Option<String>,
    }

    /// The drain of one log directory.
    pub struct DescribedDiskDrain {
        /// The directory.
        pub directory: String,
        /// The number of replicas that it still has.
        pub replicas: u32,
        /// Their size.
        pub bytes: u64,
        /// Why a replica cannot leave, if one cannot.
        pub waits_for: Option<String>,
    }
}

impl Request for MoveBetweenDisksRequest {
    const API: Api = Api::MoveBetweenDisks;
    type Response = MoveBetweenDisksResponse;
}

impl Request for DescribeDiskMovesRequest {
    const API: Api = Api::DescribeDiskMoves;
    type Response = DescribeDiskMovesResponse;
}
