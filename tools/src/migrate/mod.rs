//! `thalweg migrate`: copies a cluster into mirrors, and shows, verifies and promotes them.

mod command;
mod copy;
mod metrics;
mod options;
mod preview;
mod progress;
mod promote;
mod status;
mod verify;

pub(crate) use command::MigrateArgs;
