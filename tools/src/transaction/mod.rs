//! `thalweg transaction`: lists and describes transactional ids, and aborts their open
//! transactions.
//!
//! Owns the options and the output of these commands.

pub(crate) mod abort;
mod command;
mod describe;
mod list;

pub(crate) use command::TransactionCommand;
