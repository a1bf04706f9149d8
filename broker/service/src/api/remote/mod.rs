//! Describes, verifies and attaches the store of tiered topics.

mod attach;
mod catalogs;
mod describe;
mod store;
mod verify;

pub(super) use store::check_erasure;
