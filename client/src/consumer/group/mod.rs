//! Group membership: assignment and revocation of partitions, and commits.
//!
//! Owns [`Member`](member::Member), a pure state machine that gets the coordinator's responses and
//! decides what to send, which partitions to read and which to release; and the worker task that
//! executes its decisions. The task is separate from the application's, so heartbeats are sent no
//! matter how long a record takes. Never returns records.
//!
//! Invariants: a partition that the member keeps is never interrupted by changes of others; a
//! revoked partition is reported as released only when the application has finished with it or the
//! drain timeout has expired; a commit covers only what the partition's
//! [progress](super::progress) allows.

mod initial_partitions;
mod member;
mod worker;

pub(crate) use initial_partitions::InitialPartitions;
pub(crate) use worker::{
    CommitItem, ExplicitCommit, GroupCommands, GroupHandle, GroupStart, GroupTaskCommand,
};
