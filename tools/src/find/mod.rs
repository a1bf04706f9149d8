//! `thalweg find`: searches topics by key, header, field or text.
//!
//! Every result ends with a summary that says whether it is complete, and how to continue it.

mod command;
mod conditions;
mod text;

pub(crate) use command::FindArgs;
pub(crate) use conditions::{Conditions, SearchedTopics};
