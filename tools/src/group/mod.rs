//! `thalweg group`: lists and describes groups, resets their offsets, exports offsets to a file and
//! imports them, deletes groups and offsets.
//!
//! Owns the options and the output of these commands, and the file of offsets. A reset without
//! `--execute` only shows the changes.

mod alter;
mod command;
mod delete;
mod describe;
mod describe_queue;
mod file;
mod kinds;
mod list;
mod prune;
mod reset;

pub(crate) use command::GroupCommand;
pub(crate) use delete::DeleteArgs;
pub(crate) use describe::DescribeArgs;
pub(crate) use kinds::Kinds;
pub(crate) use list::GroupListArgs;
