//! Requests about transactions: their coordinators, participants, ends and descriptions.
//!
//! A transaction begins with `init_producer`, and its records pass through `produce`.

mod administration;
mod audit;
mod end;
mod enlist;
mod export;
mod find;
mod offsets;

pub use administration::{AbortOrphans, Describe, Described, List};
pub(super) use audit::AuditedStart;
pub use end::End;
pub(super) use end::ask_for_pair;
pub use enlist::{AddGroup, AddPartitions, Added};
pub use find::Find;
pub use offsets::CommitOffsets;
