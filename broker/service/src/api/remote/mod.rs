//! Describes, verifies and attaches the store of tiered topics.

mod attach;
mod catalogs;
mod describe;
mod store;
mod verify;
