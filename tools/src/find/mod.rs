//! `thalweg find`: searches a topic by key, header, field or text.
//!
//! `finder` runs a search and adds the groups to its hits, and `report` has its results as JSON. Neither prints, so that other
//! frontends can use them. Every result ends with a summary that says whether it is complete.

mod finder;
mod groups;
mod options;
mod report;
mod run;
mod text;

pub(crate) use options::FindArgs;
