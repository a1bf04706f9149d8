//! Moves the leadership of partitions.

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};

message! {
    /// Requests elections; each succeeds or fails on its own.
    ///
    /// Without `unclean`, only a replica with every committed record is elected; if there is none,
    /// the error is `LeaderNotAvailable`. With `unclean`, the records that the new leader lacks are
    /// lost.
    pub struct ElectLeadersRequest {
        /// The partitions.
        pub elections: Vec<Election>,
    }

    /// One election.
    #[derive(Copy)]
    pub struct Election {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// The broker to elect; -1: the controller chooses. A clean election of a named broker
        /// makes it the preferred leader, and pins the partition.
        pub leader: BrokerId,
        /// Accept a leader that may lack committed records; only for partitions without a leader.
        pub unclean: bool,
    }

    /// The results, in the order of the request.
    pub struct ElectLeadersResponse {
        /// The elections.
        pub elections: Vec<Elected>,
    }

    /// The result of one election.
    pub struct Elected {
        /// The topic.
        pub topic: TopicId,
        /// The partition.
        pub partition: PartitionIndex,
        /// Why no leader was elected.
        pub error: Option<ApiError>,
        /// The new leader, or -1.
        pub leader: BrokerId,
        /// Its epoch.
        pub leader_epoch: LeaderEpoch,
    }
}

impl Request for ElectLeadersRequest {
    const API: Api = Api::ElectLeaders;
    type Response = ElectLeadersResponse;
}
