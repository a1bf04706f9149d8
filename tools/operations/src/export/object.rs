//! Records as JSON lines in which the value is JSON itself, and no string.
//!
//! Numbers keep their digits. A key or value that has no such form gets a field of its own, so that
//! `value` has one type for a program that loads the lines into a table.

use std::borrow::Cow;
use std::io::{self, Write};

use serde::Serialize;
use serde_json::value::RawValue;
use thalweg_client::ConsumedRecord;
use thalweg_registry_client::DecodedRecord;

use super::unreadable::{UnreadableValues, address};
use crate::Failure;
use crate::read::JsonHeaders;
use crate::values::exact;

#[derive(Serialize)]
struct ObjectLine<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Option<ObjectKey<'a>>,
    value: Option<Box<RawValue>>,
    #[serde(flatten)]
    headers: JsonHeaders<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_text: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum ObjectKey<'a> {
    Decoded(Box<RawValue>),
    Text(Cow<'a, str>),
}

/// The lines of one file. [`Self::finish`] comes last.
#[derive(Clone, Debug, Default)]
pub struct JsonObjects {
    unreadable: UnreadableValues,
    has_other_value: bool,
    /// The note, until it is taken.
    note: Option<String>,
}

impl JsonObjects {
    pub fn write(
        &mut self,
        out: &mut dyn Write,
        record: &ConsumedRecord,
        decoded: &DecodedRecord,
    ) -> io::Result<()> {
        let stored = record.value.as_deref();
        let text = stored.and_then(|bytes| str::from_utf8(bytes).ok());
        let value = decoded.value_json().or(text).and_then(one_line);
        let is_other = stored.is_some() && value.is_none();
        if is_other {
            self.note_other_value(record, decoded);
        }
        let decoded_key = decoded.key_json().and_then(one_line).map(ObjectKey::Decoded);
        let stored_key = record.key.as_deref().filter(|_| decoded_key.is_none());
        let line = ObjectLine {
            topic: record.topic.as_str(),
            partition: record.partition.get(),
            offset: record.offset.get(),
            timestamp: record.timestamp.get(),
            key: decoded_key.or(stored_key.map(String::from_utf8_lossy).map(ObjectKey::Text)),
            value,
            headers: JsonHeaders::of(record),
            key_base64: exact(stored_key),
            value_text: text.filter(|_| is_other),
            value_base64: exact(stored.filter(|_| is_other)),
        };
        serde_json::to_writer(&mut *out, &line)?;
        out.write_all(b"\n")
    }

    fn note_other_value(&mut self, record: &ConsumedRecord, decoded: &DecodedRecord) {
        if let Some(error) = decoded.value.as_ref().and_then(|value| value.json.as_ref().err()) {
            self.unreadable.add(record, &error.to_string());
        } else if !std::mem::replace(&mut self.has_other_value, true) {
            self.note = Some(format!(
                "a value that is no JSON is in `value_text` or `value_base64`, first at {}",
                address(record)
            ));
        }
    }

    /// Says once that a value has no JSON.
    pub const fn take_note(&mut self) -> Option<String> {
        self.note.take()
    }

    /// Fails if a value was not decoded with its schema.
    pub fn finish(&self) -> Result<(), Failure> {
        self.unreadable.check("its line has only its bytes")
    }
}

/// `None` if the text is no JSON, or is `null`, which would look like a tombstone.
fn one_line(text: &str) -> Option<Box<RawValue>> {
    let json: Box<RawValue> = serde_json::from_str::<Option<_>>(text).ok()??;
    if !json.get().contains(['\n', '\r']) {
        return Some(json);
    }
    // Valid JSON has line breaks only between its tokens.
    RawValue::from_string(json.get().replace(['\n', '\r'], " ")).ok()
}
