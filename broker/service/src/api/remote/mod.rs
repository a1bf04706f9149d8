//! Describes, verifies and attaches the store of tiered topics.

mod attach;
mod attach_messages;
mod catalogs;
mod describe;
mod schemas;
mod store;
mod verify;
