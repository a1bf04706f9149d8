//! `thalweg queue`: creates, changes and pauses queues, and lists, retries, skips and redrives
//! their jobs.
//!
//! Owns the options and the output of these commands. `list`, `describe` and `delete` are those of
//! `thalweg group`.

mod change;
mod command;
mod jobs;
mod letters;
mod target;

pub(crate) use command::QueueCommand;
