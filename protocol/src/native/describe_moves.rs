//! Moves of replicas, drains of brokers, and the state of the balancer.

use super::wire::message;
use super::{Api, Request};
use crate::{BrokerId, PartitionIndex};

message! {
    /// Requests the moves and drains that are under way. Any broker responds, after waiting up to a
    /// second for the controller.
    pub struct DescribeMovesRequest {}

    /// The moves and drains. Their progress is known only if the controller responds.
    pub struct DescribeMovesResponse {
        /// The setting `balance`: `on`, `heal` or `off`.
        pub balance: Option<String>,
        /// The moves of the topics that the caller may describe.
        pub moves: Vec<DescribedMove>,
        /// The draining brokers. A broker without replicas and vote is drained.
        pub drains: Vec<DescribedDrain>,
        /// None if the controller does not answer: then the lists may be out of date.
        pub balancer: Option<BalancerState>,
    }

    /// The move of one partition.
    pub struct DescribedMove {
        /// The topic's name.
        pub topic: String,
        /// The partition.
        pub partition: PartitionIndex,
        /// The brokers with a replica before the move.
        pub from: Vec<BrokerId>,
        /// The brokers with a replica after the move; equal to `from` if it was cancelled.
        pub to: Vec<BrokerId>,
        /// `manual`, `factor`, `grow`, `heal`, `drain`, `rack`, `disk` or `balance`. Later releases
        /// may add reasons.
        pub reason: String,
        /// The size of all new replicas when they are complete; 0 if it is unknown.
        pub total_bytes: u64,
        /// The part of that size that is still to be copied.
        pub remaining_bytes: u64,
        /// The rate at which that part shrinks; 0 if it is unknown.
        pub bytes_per_second: u64,
        /// The time that copying still takes at this rate.
        pub remaining_ms: Option<u64>,
        /// Why the move makes no progress, for people.
        pub waits_for: Option<String>,
    }

    /// A broker that gives up its replicas. It is drained once it has no replica and no vote.
    #[derive(Copy)]
    pub struct DescribedDrain {
        /// The broker.
        pub broker: BrokerId,
        /// The number of replicas that it still has.
        pub replicas: u32,
        /// Their size, if the broker has reported it recently.
        pub log_bytes: Option<u64>,
        /// Whether it is still a voter.
        pub is_voter: bool,
    }

    /// The state of the balancer after its last round.
    pub struct BalancerState {
        /// A summary for people, such as `idle`.
        pub activity: String,
        /// Whether it has done all that it can: nothing moves, is queued or pauses.
        pub is_settled: bool,
        /// The number of moves and elections that wait for their turn; an estimate.
        pub queued: u32,
        /// Why it does not even out replicas and leaders for now, for people.
        pub pause: Option<String>,
        /// The difference between the brokers with the most and the fewest replicas.
        pub replica_skew: u32,
        /// The same for leaders.
        pub leader_skew: u32,
        /// The things that it cannot do.
        pub blocked_moves: Vec<BlockedMove>,
    }

    /// Moves that the balancer cannot make.
    pub struct BlockedMove {
        /// The reason that these moves would have.
        pub reason: String,
        /// The number of affected partitions; 0 if no certain ones are concerned.
        pub partitions: u32,
        /// Whether copies are missing, a drain cannot end, or a disk fills up.
        pub is_urgent: bool,
        /// The cause and the remedy, for people.
        pub message: String,
        /// One of the affected partitions, such as `events:0`, if the caller may describe its
        /// topic.
        pub example: Option<String>,
    }
}

impl Request for DescribeMovesRequest {
    const API: Api = Api::DescribeMoves;
    type Response = DescribeMovesResponse;
}
