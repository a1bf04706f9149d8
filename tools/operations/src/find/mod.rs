//! Searches a topic by key, header, field or text.
//!
//! [`Finder`] runs a search and adds the groups to its hits, and [`Line`] has its results as JSON.
//! Every result ends with a [`FindSummary`] that says whether it is complete.

mod decoding;
mod field;
mod finder;
mod groups;
mod matcher;
mod newest_first;
mod report;
mod request;
mod sample;

pub use field::FieldTest;
pub use finder::{Finder, Hit};
pub use groups::{GroupOffsets, GroupPosition};
pub use matcher::RecordMatcher;
pub use newest_first::NewestFirst;
pub use report::{FindProgress, FindSummary, Line, PROGRESS_INTERVAL, UndecodedValues};
pub use request::{FindRequest, SearchKey, bytes_max, key_base64};
