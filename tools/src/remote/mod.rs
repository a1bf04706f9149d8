//! `thalweg remote`: shows, verifies and attaches the store of tiered topics.

mod attach;
mod catalogs;
mod command;
mod status;
mod verify;

pub(crate) use command::RemoteCommand;
