//! Turns lines into records, and publishes the records of a body that is in memory as a whole.
//!
//! [`CsvTable`] turns a row of CSV into a line.
//! [`LineFormat`] parses a line, for every frontend. [`Publisher`] checks all records of a [`Body`]
//! before it sends the first, and reports the outcome of each.

mod body;
mod body_check;
mod check;
mod delivery;
mod draft;
mod encoding;
mod fields;
mod format_warnings;
mod json;
mod keys;
mod plain;
mod producers;
mod publisher;
mod reencoded;
mod refusal;
mod republish;
mod sample;
mod schema_check;
mod schemas;
mod shape;
mod table;
mod tombstones;

pub use body::{Body, BodyFormat};
pub use check::{TopicRules, record_bytes_max};
pub use delivery::{FailedLines, Publication, Published, StoredRecords};
pub use draft::{Draft, Header, Meanings};
pub use encoding::{EncoderCache, Encoders, SchemaExample, SchemaOptions, Spellings};
pub use fields::FieldPath;
pub use format_warnings::{SAMPLE_LINES, check_lines, warning_about_lines};
pub use json::spellings_of_line;
pub use keys::missed_key;
pub use plain::{PlainParts, UnusedSubject};
pub use publisher::Publisher;
pub use refusal::{invalid_index, own_refusal};
pub(crate) use republish::REPUBLISHED_MAX;
pub use republish::{CopyKind, CopyRequest, Republished, republish};
pub use schema_check::SchemaCheck;
pub use schemas::{CopyCheck, missing_schema};
pub use shape::{Format, KeySource, LineFormat, separator};
pub use table::{CsvTable, JsonRow};
pub use tombstones::TombstoneRouter;
