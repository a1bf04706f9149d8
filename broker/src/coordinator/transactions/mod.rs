//! The parts of a transaction that reach beyond its shard: permits, markers, and the search for orphans.
//!
//! Owns the calls between a shard and the participants of its transactions, on this broker and on others. Decides nothing
//! about a transaction: the shard's state machine does, and it repeats markers until they are confirmed.
//!
//! Invariants: a marker is confirmed only when it is committed at its participant; a marker of a shard's earlier leader is
//! refused; an open transaction is an orphan only if every shard has answered that it does not know it.

mod calls;
mod markers;
mod messages;
mod orphans;
mod permits;

pub use calls::CallShards;
pub(super) use calls::Calls;
pub(super) use markers::send_markers;
pub use messages::{Marked, ShardCall, ShardReply};
pub(super) use orphans::Orphans;
pub(super) use permits::Permits;
