//! Requests about transactions: their coordinators, participants, ends and descriptions.
//!
//! A transaction begins with `init_producer`, and its records pass through `produce`.

mod administration;
mod audit;
mod end;
mod enlist;
mod find;
mod offsets;

pub(crate) use administration::{AbortOrphans, Describe, Described, List};
pub(super) use audit::AuditedStart;
pub(crate) use end::End;
pub(super) use end::ask_for_pair;
pub(crate) use enlist::{AddGroup, AddPartitions, Added};
pub(crate) use find::Find;
pub(crate) use offsets::CommitOffsets;
