//! The parts of a record that were parsed from an input line.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use thalweg_client::TimestampMs;
use thalweg_registry_client::{Decoded, DecodedRecord, Form};

use crate::values::text_crc;

/// A parsed record, which borrows from its line.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Draft<'a> {
    pub key: Option<Cow<'a, [u8]>>,
    pub value: Option<Cow<'a, [u8]>>,
    pub timestamp: Option<TimestampMs>,
    pub headers: Vec<Header<'a>>,
    /// Whether the record was read from a topic.
    pub is_copy: bool,
    /// The ways in which a new encoding may have changed a copy.
    pub possible_changes: Vec<String>,
    /// The meaning that copied bytes had at their source.
    pub meanings: Meanings,
}

impl Draft<'_> {
    /// The value of the last header with this name.
    pub(super) fn header(&self, name: &str) -> Option<&[u8]> {
        self.headers.iter().rfind(|header| header.0 == name)?.1.as_deref()
    }
}

/// The meanings of a key and a value, each if a schema has decoded it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Meanings {
    pub(super) key: Option<Meaning>,
    pub(super) value: Option<Meaning>,
}

impl Meanings {
    pub(super) fn of(decoded: &DecodedRecord) -> Self {
        Self {
            key: decoded.key.as_ref().and_then(Meaning::of),
            value: decoded.value.as_ref().and_then(Meaning::of),
        }
    }

    /// The form of the JSON that the checksums cover.
    pub(super) fn form(&self) -> Form {
        let is_readable = self.key.iter().chain(&self.value).any(|meaning| meaning.readable);
        if is_readable { Form::Readable } else { Form::Plain }
    }
}

/// The result of a decoding, in the fields of a printed `key_schema` or `value_schema`.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Meaning {
    text_crc: u32,
    #[serde(rename = "type")]
    type_name: Option<String>,
    #[serde(default)]
    times: BTreeMap<String, String>,
    #[serde(default)]
    readable: bool,
}

impl Meaning {
    pub(super) fn of(decoded: &Decoded) -> Option<Self> {
        Some(Self {
            text_crc: text_crc(decoded.json.as_deref().ok()?),
            type_name: decoded.annotations.type_name.clone(),
            times: decoded.annotations.times.clone(),
            readable: decoded.annotations.form == Some(Form::Readable),
        })
    }
}

/// Name and value of a header.
pub type Header<'a> = (Cow<'a, str>, Option<Cow<'a, [u8]>>);
