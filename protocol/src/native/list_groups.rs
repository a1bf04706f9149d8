//! Lists groups.

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::PartitionIndex;
use crate::declare::enumeration;

enumeration! {
    /// The protocol by which the members of a group share the work.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum GroupKind as u8 {
        /// The coordinator assigns partitions, and members reconcile by heartbeats. Also for groups
        /// that only commit offsets.
        0 => Consumer,
        /// One of the members assigns partitions, in rounds of joining and syncing.
        1 => Classic,
        /// Workers lock single records. Brokers do not send this number: a client sets it for the
        /// groups in a response's `queues`.
        2 => Queue,
    }
}

enumeration! {
    /// The state of a group.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum GroupState as u8 {
        /// It has no members.
        0 => Empty,
        /// A new assignment is about to be computed.
        1 => Assigning,
        /// Partitions are moving between members.
        2 => Reconciling,
        /// Every member owns its assigned partitions.
        3 => Stable,
    }
}

impl GroupState {
    /// Every state, in the order of its number.
    pub const ALL: [Self; 4] = [Self::Empty, Self::Assigning, Self::Reconciling, Self::Stable];

    /// The state's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::Assigning => "assigning",
            Self::Reconciling => "reconciling",
            Self::Stable => "stable",
        }
    }
}

message! {
    /// Requests the groups that the responding broker coordinates. Ask every broker to get all
    /// groups.
    pub struct ListGroupsRequest {
        /// Only groups in one of these states; empty: all groups.
        pub states: Vec<GroupState>,
        /// Only groups that have an offset or an assigned partition in this topic. No group is
        /// listed without the right `describe` on the topic.
        pub topic: Option<String> where version >= 2,
    }

    /// The groups, by name. The groups of the partitions in `missing` are left out; ask again if
    /// the error there can be retried.
    pub struct ListGroupsResponse {
        /// The groups.
        pub groups: Vec<ListedGroup>,
        /// Partitions of `__consumer_offsets` whose groups could not be listed.
        pub missing: Vec<MissingShard>,
        /// The names of those groups that are queues. On the wire, their kind is `Consumer`.
        pub queues: Vec<String>,
    }

    /// One group.
    pub struct ListedGroup {
        /// The group.
        pub group: String,
        /// The protocol of its members.
        pub kind: GroupKind,
        /// Its state.
        pub state: GroupState,
        /// Its number of members.
        pub members: u32,
    }

    /// A partition of `__consumer_offsets` whose groups could not be listed.
    pub struct MissingShard {
        /// The partition.
        pub shard: PartitionIndex,
        /// The reason.
        pub error: ApiError,
    }
}

impl Request for ListGroupsRequest {
    const API: Api = Api::ListGroups;
    type Response = ListGroupsResponse;
}
