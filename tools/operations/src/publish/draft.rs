//! The parts of a record that were parsed from an input line.

use std::borrow::Cow;

use thalweg_client::TimestampMs;

/// A parsed record, which borrows from its line.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Draft<'a> {
    pub key: Option<Cow<'a, [u8]>>,
    pub value: Option<Cow<'a, [u8]>>,
    pub timestamp: Option<TimestampMs>,
    pub headers: Vec<Header<'a>>,
    /// The warning if a `_base64` field of the line overrides a text that differs from it.
    pub ignored_edit: Option<String>,
}

/// Name and value of a header.
pub type Header<'a> = (Cow<'a, str>, Option<Cow<'a, [u8]>>);
