//! The parts of a transaction that reach beyond its shard: permits, markers, and the search for
//! orphans.
//!
//! Makes the calls between a shard and the participants of its transactions, on this broker and on
//! others. Decides nothing about a transaction: the shard's state machine does, and it repeats
//! markers until they are confirmed.
//!
//! Invariants: a marker is confirmed only when it is committed at its participant; a marker of a
//! shard's earlier leader is refused; an open transaction is an orphan only if every shard has
//! answered that it does not know it.

mod markers;
mod orphans;
mod permits;

pub(super) use markers::send_markers;
pub(super) use orphans::Orphans;
pub(super) use permits::Permits;
