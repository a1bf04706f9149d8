//! `thalweg find`: searches a topic by key, header, field or text.
//!
//! Every result ends with a summary that says whether it is complete, and how to continue it.

mod options;
mod run;
mod text;

pub(crate) use options::FindArgs;
