//! The coordinators of groups and of transactional ids.

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::{BrokerId, PartitionIndex};

message! {
    /// Requests the coordinators of groups or transactional ids; any broker responds.
    ///
    /// Send every other request about a group to its coordinator, and ask again after
    /// `NotCoordinator`. `CoordinatorLoading` here means that `__consumer_offsets` is being
    /// created.
    pub struct FindCoordinatorRequest {
        /// The groups; they need not exist.
        pub groups: Vec<String>,
        /// Whether the names in `groups` are transactional ids.
        pub transactional: bool,
    }

    /// The coordinators, in the order of the request.
    pub struct FindCoordinatorResponse {
        /// The coordinators, in the order of the request.
        pub coordinators: Vec<GroupCoordinator>,
    }

    /// The coordinator of one group.
    pub struct GroupCoordinator {
        /// The group.
        pub group: String,
        /// Why it is not known.
        pub error: Option<ApiError>,
        /// The partition of `__consumer_offsets` that holds the group, or -1.
        pub shard: PartitionIndex,
        /// The broker that leads this partition, or -1.
        pub broker: BrokerId,
        /// The host name or address to connect to.
        pub host: String,
        /// The port to connect to.
        pub port: u16,
    }
}

impl Request for FindCoordinatorRequest {
    const API: Api = Api::FindCoordinator;
    type Response = FindCoordinatorResponse;
}
