//! `thalweg export verify`: compares every row of a table with the record that its topic has.
//!
//! The files of a table are in no useful order. So their rows are first sorted into `windows` of
//! offsets, and the `comparison` then reads the topic one window at a time.

mod command;
mod comparison;
mod windows;

pub(crate) use command::VerifyArgs;
