//! Requests of classic members and their responses, independent of the wire protocol.

use bytes::Bytes;
use thalweg_protocol::GroupEpoch;

use crate::client_info::ClientInfo;

/// A protocol by which a member can share partitions, with the member's subscription for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberProtocol {
    /// Its name, such as `range`.
    pub name: String,
    /// Opaque to the broker.
    pub subscription: Bytes,
}

/// A member joins the next generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroup {
    pub group: String,
    /// The member's id; empty for a new member.
    pub member: String,
    /// The id for a new member. The caller chooses it, because groups use no random numbers.
    pub new_member: String,
    /// The instance id of a static member.
    pub instance: Option<String>,
    /// The time without a heartbeat after which the member is removed.
    pub session_timeout_ms: u32,
    /// The time in which the member joins again after a rebalance has begun.
    pub rebalance_timeout_ms: u32,
    /// The purpose of the group, such as `consumer` or `connect`.
    pub protocol_type: String,
    /// The protocols that the member supports, the preferred one first.
    pub protocols: Vec<MemberProtocol>,
    /// Whether a new member learns its id first, and then joins with it. Otherwise a lost response
    /// leaves a member that no client knows.
    pub learns_id: bool,
    /// Whether a static leader that returns understands that it must not assign again.
    pub can_skip_assignment: bool,
    pub client: ClientInfo,
}

/// The response to a join: the new generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Joined {
    pub generation: GroupEpoch,
    pub protocol_type: String,
    /// The protocol that most members prefer among those that all support.
    pub protocol: String,
    pub leader: String,
    pub member: String,
    /// All members with their subscriptions. Only the leader gets them.
    pub members: Vec<JoinedMember>,
    /// Whether the leader must keep the current assignment.
    pub skips_assignment: bool,
}

/// A member, as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    pub member: String,
    pub instance: Option<String>,
    /// Its subscription for the chosen protocol.
    pub subscription: Bytes,
}

/// A member fetches its assignment. The leader sends those of all members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroup {
    pub group: String,
    pub generation: GroupEpoch,
    pub member: String,
    pub instance: Option<String>,
    /// The type and the protocol that the member knows from its join; `None` from older clients.
    pub protocol_type: Option<String>,
    pub protocol: Option<String>,
    /// Member ids and their assignments; empty unless the leader sends it.
    pub assignments: Vec<(String, Bytes)>,
}

/// The response to [`SyncGroup`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Synced {
    pub protocol_type: String,
    pub protocol: String,
    pub assignment: Bytes,
}

/// A classic member's heartbeat, which extends its session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicHeartbeat {
    pub group: String,
    pub generation: GroupEpoch,
    pub member: String,
    pub instance: Option<String>,
}

/// Members leave. Each one succeeds or fails separately.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroup {
    pub group: String,
    pub members: Vec<Leaver>,
}

/// A member that leaves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaver {
    /// Empty if the instance id identifies it.
    pub member: String,
    pub instance: Option<String>,
}
