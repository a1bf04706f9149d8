//! Describes, verifies, sweeps and attaches the store of tiered topics.

mod attach;
mod catalogs;
mod describe;
pub(super) mod store;
mod sweep_topic;
mod verify;
