//! Records as files for other programs: CSV, and JSON lines whose values are objects.
//!
//! Owns the rule that an export changes no value silently: each change gets a note, and an export
//! that lacks a value fails. Never prints.

mod cell;
mod csv;
mod object;
mod scan;
mod unreadable;

pub use csv::{CsvRows, GUARD_RULE};
pub use object::JsonObjects;
pub use scan::ExportedRecords;
pub use unreadable::UnreadableValues;
