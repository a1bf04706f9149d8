//! `thalweg trash`: lists deleted topics, restores them, and purges them.
//!
//! Owns the options and the output of these commands.

mod command;
mod list;
mod merge;
mod purge;
mod restore;

pub(crate) use command::TrashCommand;
