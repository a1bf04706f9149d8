//! `thalweg migrate`: copies a cluster into mirrors, and shows, verifies and promotes them.

pub(crate) mod back;
mod command;
mod copy;
pub(crate) mod forget;
mod metrics;
mod options;
mod progress;
mod promote;
mod rescue;
mod status;
mod verify;

pub(crate) use command::MigrateArgs;
pub(crate) use progress::StatusLine;
