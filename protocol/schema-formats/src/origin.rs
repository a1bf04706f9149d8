//! Checks that a decoded record keeps its meaning when it is encoded again with another schema.
//!
//! A record is printed as a *line* of JSON. Its `KeptAnnotations` is the part of that line which
//! plain JSON would lose: the type, the branches of unions, the units of times, and the *raw*
//! fields, which did not fit their type and are shown by a substitute.
//!
//! The new schema must have each type under its full name or an Avro alias. A number may also move
//! to a wider branch, such as from `int` to `long`.
//!
//! A record is refused if the schema lacks its type or one of its branches, if `--message` names
//! another type although the schema has the record's own, or if a value fits several branches and
//! the record names none. It is also refused if it was not decoded, if a raw field would get
//! another value, or if a field has changed between `bytes` and `string`, which a search in the
//! stored bytes shows. A date or time must not get another logical type while it is a
//! number.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use serde::Deserialize;

use crate::error::{DocumentError, short};
use crate::output::{Annotations, Form, RAW_FIELD_BYTES_MAX};
use crate::path::WHOLE;
use crate::source::SchemaFormat;
use crate::value::Json;

/// A search compares only the beginning of a long string, which bounds its time.
const COMPARED_BYTES_MAX: usize = 32;

const CHANGED_BYTES: &str = "the field has changed between bytes and string, and would get another value; \
                             convert it from or to Base64 in the copy";

/// The branches of Avro whose values mean the same in the JSON of every format.
const PLAIN_BRANCHES: [&str; 8] =
    ["boolean", "int", "long", "float", "double", "string", "array", "map"];

/// The [`Annotations`] that a new encoding must keep, in their printed form.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct KeptAnnotations {
    #[serde(rename = "type")]
    pub(crate) type_name: Option<String>,
    pub(crate) branches: BTreeMap<String, String>,
    pub(crate) times: BTreeMap<String, String>,
    pub(crate) raw_fields: Vec<String>,
    /// The reason why the bytes were not decoded.
    pub error: Option<String>,
    pub(crate) format: Option<String>,
    /// Whether the JSON was printed in the readable form.
    pub(crate) readable: bool,
    /// The checksum of the printed JSON, which shows an edit.
    pub text_crc: Option<u64>,
    /// The bytes that were decoded; empty if the line lacks them.
    #[serde(skip)]
    pub stored: Vec<u8>,
}

impl KeptAnnotations {
    /// The form in which the JSON was printed.
    pub const fn form(&self) -> Form {
        if self.readable { Form::Readable } else { Form::Plain }
    }

    pub(crate) fn whole_type(&self) -> Option<&str> {
        self.type_name.as_ref().or_else(|| self.branches.get(WHOLE)).map(String::as_str)
    }

    /// Fails if a format without Avro's unions would lose a branch.
    pub(crate) fn check_plain_branches(&self) -> Result<(), String> {
        let mut branches = self.branches.iter();
        match branches.find(|(_, name)| !PLAIN_BRANCHES.contains(&name.as_str())) {
            None => Ok(()),
            Some((path, name)) => Err(format!(
                "at {}: only Avro can keep the branch {}; remove it from \"branches\" to give it up",
                short(path),
                short(name)
            )),
        }
    }

    /// Fails if a field has changed between `bytes` and `string`. Avro and Protobuf allow that
    /// change, but JSON has the bytes in Base64, so only the stored bytes show which of the two a
    /// text was.
    pub(crate) fn check_bytes(&self, json: &[u8], payload: &[u8]) -> Result<(), String> {
        let was_json = self.format.as_deref() == Some(SchemaFormat::Json.name());
        if was_json || self.stored.is_empty() || self.stored.ends_with(payload) {
            return Ok(());
        }
        let text = String::from_utf8_lossy(json);
        let value = Json::parse_value(&text)?;
        // For each string that is valid Base64, count its text and its decoded bytes in the new
        // payload, minus those in the old. If one form has gained and the other has lost, the type
        // has changed.
        let mut growth = Occurrences::default();
        visit_base64(&value, &mut |text, bytes| {
            growth.watch(text);
            growth.watch(bytes);
            Ok(())
        })?;
        growth.add(payload, 1);
        growth.add(&self.stored, -1);
        Ok(visit_base64(&value, &mut |text, bytes| {
            let is_replaced = growth.sign(text) * growth.sign(bytes) < 0;
            if is_replaced { Err(DocumentError::new(CHANGED_BYTES)) } else { Ok(()) }
        })?)
    }

    /// Fails if the substitute for a raw field, such as `M\xfcller`, has become its real value.
    pub(crate) fn check_raw_fields(&self, encoded: &Annotations) -> Result<(), String> {
        let remedy = "correct the value and remove \"raw_fields\", or copy the record without naming a schema";
        if self.raw_fields.iter().map(String::len).sum::<usize>() >= RAW_FIELD_BYTES_MAX {
            return Err(format!("the copy lists only some of its raw fields; {remedy}"));
        }
        let kept: HashSet<_> = encoded.raw_fields.iter().collect();
        match self.raw_fields.iter().find(|path| !kept.contains(path)) {
            None => Ok(()),
            Some(path) => Err(format!(
                "at {}: the field is shown raw, and would get another value; {remedy}",
                short(path)
            )),
        }
    }
}

/// Calls `visit` with each string that is valid Base64, and with the bytes that it would stand for.
fn visit_base64(
    value: &Json,
    visit: &mut impl FnMut(&[u8], &[u8]) -> Result<(), DocumentError>,
) -> Result<(), DocumentError> {
    match value {
        Json::Array(items) => items.iter().enumerate().try_for_each(|(index, item)| {
            visit_base64(item, visit).map_err(|error| error.in_item(index))
        }),
        Json::Object(members) => members.iter().try_for_each(|(name, member)| {
            visit_base64(member, visit).map_err(|error| error.in_member(name))
        }),
        Json::String(text) => value.base64().map_or(Ok(()), |bytes| visit(text.as_bytes(), &bytes)),
        _ => Ok(()),
    }
}

/// Counts many parts in one pass over an encoding.
#[derive(Default)]
struct Occurrences {
    /// By the beginning of each part.
    counts: HashMap<Vec<u8>, i64>,
    /// The lengths of these beginnings, by their first byte.
    lengths: BTreeMap<u8, BTreeSet<usize>>,
}

impl Occurrences {
    fn watch(&mut self, part: &[u8]) {
        let Some(first) = part.first() else { return };
        self.lengths.entry(*first).or_default().insert(beginning(part).len());
        self.counts.insert(beginning(part).to_vec(), 0);
    }

    fn add(&mut self, encoding: &[u8], weight: i64) {
        for (position, first) in encoding.iter().enumerate() {
            for length in self.lengths.get(first).into_iter().flatten() {
                let window = encoding.get(position..position + length);
                if let Some(count) = window.and_then(|window| self.counts.get_mut(window)) {
                    *count += weight;
                }
            }
        }
    }

    fn sign(&self, part: &[u8]) -> i64 {
        self.counts.get(beginning(part)).map_or(0, |count| count.signum())
    }
}

fn beginning(part: &[u8]) -> &[u8] {
    part.get(..COMPARED_BYTES_MAX).unwrap_or(part)
}
