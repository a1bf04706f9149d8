//! Tiered topics on real brokers, with a bucket that fails.

pub mod bucket;
mod deletion;
mod full_disk;
mod leaders;
mod operation;
mod recovery;
pub mod topic;
