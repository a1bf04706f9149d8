//! Classic groups: members join, one of them assigns the partitions, and the others get their part
//! from the broker.
//!
//! ```text
//! no group, Empty     -> PreparingRebalance:  a member joins; the first rebalance waits for more
//!                                             members
//! PreparingRebalance  -> CompletingRebalance: all known members have joined, or the longest
//!                                             rebalance timeout has expired; dynamic members that
//!                                             have not joined are then removed
//! PreparingRebalance  -> Empty:               no member is left
//! CompletingRebalance -> Stable:              the leader has sent the assignments
//! CompletingRebalance,
//! Stable              -> PreparingRebalance:  a member joins, changes its protocols, leaves or
//!                                             expires; the leader joins again; a member does not
//!                                             fetch its assignment in time
//! ```
//! The state follows from the records: [`StoredGeneration`] says whether the members must join
//! again, and each assignment names its generation. So a coordinator that loads a group continues
//! in the same state. Only the joins of an unfinished rebalance are lost; their clients repeat
//! them.
//!
//! Subscriptions and assignments are opaque bytes. Only descriptions look into them, and
//! the modules `guests` and `conversion`, by which both protocols share a group.
//!
//! Invariants: a generation has one assignment, and no member gets one of an earlier generation;
//! every pending request is completed or abandoned, once.

mod consumer_protocol;
mod conversion;
mod expiry;
mod group;
pub(crate) mod guests;
mod join;
mod membership;
mod rebalance;
mod request;
mod reserved;
mod state;
mod stored;
mod support;
mod sync;
#[cfg(test)]
mod tests;

pub(crate) use conversion::{forget_other_form, make_consumer, plan_guests};
pub(crate) use expiry::{abandon, expire_members, load};
pub(crate) use join::join;
pub(crate) use membership::{heartbeat, leave};
pub(crate) use rebalance::try_complete_rebalance;
pub use request::{
    ClassicHeartbeat, JoinGroup, Joined, JoinedMember, LeaveGroup, Leaver, MemberProtocol,
    SyncGroup, Synced,
};
pub(crate) use reserved::ReservedIds;
pub(crate) use state::{Classic, ClassicMember};
pub use stored::{StoredAssignment, StoredClassicMember, StoredGeneration};
pub(crate) use stored::{
    put_assignment, put_classic_member, put_generation, take_assignment, take_classic_member,
    take_generation,
};
pub(crate) use sync::{check_writer, sync};
