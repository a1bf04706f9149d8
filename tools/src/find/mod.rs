//! `thalweg find`: searches a topic by key, header, field or text.
//!
//! Every result ends with a summary that says whether it is complete, and how to continue it.

mod command;
mod text;

pub(crate) use command::FindArgs;
