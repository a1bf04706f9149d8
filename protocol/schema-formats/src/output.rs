//! JSON text of bounded size and depth, and the facts about it that JSON cannot hold.
//!
//! The JSON may have 64 KiB plus 256 times the size of its value, and at most 8 MiB. The lists of
//! branches and of raw fields keep their first 256 KiB and 16 KiB.
//!
//! A field that does not fit its type is written raw:
//!
//! - a string that is not UTF-8 as text, with `\xfc` for each such byte;
//! - an Avro enum or boolean out of range as its number;
//! - an Avro decimal, UUID or duration with a wrong length in Base64;
//! - a Protobuf `Timestamp`, `Duration` or `FieldMask` without a text form as its fields;
//! - a Protobuf `Value` that is empty or not finite as `null`, or a string such as `"NaN"`;
//! - a Protobuf map whose entries have unknown fields as only its keys and values;
//! - an `Any` whose type the schema lacks as `@type`, and `value` in Base64;
//! - a Protobuf field with another encoding, or with a type from a missing import, as a number or
//!   in Base64. A field that the schema lacks is also named by its number.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;

use crate::error::cause;
use crate::path::Path;
use crate::times::Times;

/// Names and default values come from the schema, so a few bytes can stand for a lot of text. The
/// text may have the base size plus a multiple of the payload, up to the maximum.
const BYTES_BASE: usize = 64 * 1024;
const GROWTH_MAX: usize = 256;
const BYTES_MAX: usize = 8 * 1024 * 1024;

/// The first buffer has this size plus twice that of the payload, which suits most values.
const CAPACITY_BASE: usize = 128;

/// The most nested objects and arrays. This limit also bounds the recursion of the readers.
pub(crate) const DEPTH_MAX: usize = 128;

/// A list of [`Annotations`] ends with the entry that reaches its size.
const BRANCH_BYTES_MAX: usize = 256 * 1024;
pub(crate) const RAW_FIELD_BYTES_MAX: usize = 16 * 1024;

/// The most inner records that are named to a person.
const SHOWN_RECORDS_MAX: usize = 500;

/// The way in which JSON shows [quantities](crate::Quantity), such as dates and decimals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Form {
    /// For programs: Avro's dates and times are numbers, and Protobuf's messages have fields.
    #[default]
    Plain,
    /// As people write them. An encoder takes this form, too.
    Readable,
    /// For searches: see [`Quantity::of_field`](crate::Quantity::of_field).
    Comparable,
    /// For Rust's types: the plain form, except that bytes are arrays of numbers, Avro's decimals
    /// are strings, a union with several types wraps its value as in `{"TYPE":VALUE}`, and unknown
    /// Protobuf fields are left out. An encoder takes this form, too.
    Serde,
}

/// Facts about a decoded key or value. Paths look like `.items[0].price`, and `.` is the whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Annotations {
    /// The full name of the Avro record or Protobuf message, or the title of the JSON Schema.
    pub type_name: Option<String>,
    /// The values of the Avro unions that have several types besides `null`.
    pub branches: Vec<Branch>,
    /// The logical types of Avro's dates and times by their paths, in which `[*]` is any item.
    pub times: BTreeMap<String, String>,
    /// The paths of the values that do not fit their type, and so are shown raw.
    pub raw_fields: Vec<String>,
    /// If the schema is a single Avro decimal, its bytes may also be valid as a length followed by
    /// the number, which is how Apicurio writes them. This is the JSON of that second reading.
    pub other_reading: Option<String>,
    /// The form of the quantities; `None` if there are none, and so all forms are equal.
    pub form: Option<Form>,
}

/// The type that a value has within its Avro union.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Branch {
    pub path: String,
    /// The full name of a named type, or else a name such as `bytes`.
    pub type_name: String,
    pub is_record: bool,
}

impl Annotations {
    /// The branches that matter to a person, because they tell the kind of an event.
    pub fn inner_records(&self) -> impl Iterator<Item = &Branch> {
        self.branches.iter().filter(|branch| branch.is_record).take(SHOWN_RECORDS_MAX)
    }
}

/// The part of an open object or array that is being written.
enum OpenPart {
    None,
    /// The position of the member's quoted name in the text.
    Member(Range<usize>),
    Item(usize),
}

/// An open object or array.
struct OpenLevel {
    part: OpenPart,
    /// The length of the part's path, once the writer's `path` includes the part.
    path_length: Option<usize>,
}

/// Writes one line of JSON, and fails at a limit.
#[derive(Default)]
pub(crate) struct JsonWriter {
    /// Is UTF-8 between the calls.
    text: Vec<u8>,
    /// The text that [`Self::arrange`] has removed still counts towards the limit.
    bytes_removed: usize,
    bytes_max: usize,
    levels: Vec<OpenLevel>,
    /// Few values need their path, so only [`Self::update_path`] writes it.
    path: Path,
    annotations: Annotations,
    times: Times,
    form: Form,
    hides_times: bool,
    branch_bytes: usize,
    raw_field_bytes: usize,
}

impl JsonWriter {
    pub(crate) fn for_payload(payload: &[u8], form: Form) -> Self {
        let bytes_max = payload.len().saturating_mul(GROWTH_MAX).saturating_add(BYTES_BASE);
        let bytes_max = bytes_max.min(BYTES_MAX);
        let text = Vec::with_capacity(bytes_max.min(CAPACITY_BASE + 2 * payload.len()));
        Self { text, bytes_max, form, ..Self::default() }
    }

    /// Writes each date or time as `null`, so that only plain numbers remain.
    pub(crate) fn hiding_times(self) -> Self {
        Self { hides_times: true, ..self }
    }

    pub(crate) fn is_for_serde(&self) -> bool {
        self.form == Form::Serde
    }

    pub(crate) fn finish(self) -> (String, Annotations) {
        let text = String::from_utf8(self.text).expect("the writer adds only UTF-8");
        (text, Annotations { times: self.times.types, ..self.annotations })
    }

    fn check_size(&self) -> Result<(), String> {
        #[cold]
        fn too_large(bytes_max: usize) -> String {
            format!("the JSON exceeds {bytes_max} bytes")
        }

        if self.text.len() + self.bytes_removed > self.bytes_max {
            return Err(too_large(self.bytes_max));
        }
        Ok(())
    }

    /// Writes text that is JSON already.
    pub(crate) fn literal(&mut self, json: &str) -> Result<(), String> {
        self.text.extend_from_slice(json.as_bytes());
        self.check_size()
    }

    /// Writes a finite number, a boolean, a string, or bytes as an array of numbers.
    pub(crate) fn scalar(&mut self, value: impl Serialize) -> Result<(), String> {
        serde_json::to_writer(&mut self.text, &value).map_err(cause)?;
        self.check_size()
    }

    /// Writes bytes that should be UTF-8 as a string.
    pub(crate) fn text(&mut self, bytes: &[u8]) -> Result<(), String> {
        if is_plain(bytes) {
            self.text.push(b'"');
            self.text.extend_from_slice(bytes);
            self.text.push(b'"');
            return self.check_size();
        }
        self.with_text(bytes, |output, text| output.scalar(text))
    }

    /// Spells each byte that is not UTF-8 as in `M\xfcller`, and then marks the value as raw.
    fn with_text(
        &mut self,
        bytes: &[u8],
        write: fn(&mut Self, &str) -> Result<(), String>,
    ) -> Result<(), String> {
        if let Ok(text) = simdutf8::basic::from_utf8(bytes) {
            return write(self, text);
        }
        let mut text = String::new();
        for chunk in bytes.utf8_chunks() {
            text.push_str(chunk.valid());
            text.extend(chunk.invalid().escape_ascii().map(char::from));
        }
        write(self, &text)?;
        self.mark_raw();
        Ok(())
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) -> Result<(), String> {
        if self.is_for_serde() {
            return self.scalar(bytes);
        }
        self.text(STANDARD.encode(bytes).as_bytes())
    }

    /// JSON has only finite numbers. The others get the names of Protobuf's JSON.
    pub(crate) fn float(
        &mut self,
        number: impl Serialize + Into<f64> + Copy,
    ) -> Result<(), String> {
        let wide: f64 = number.into();
        if wide.is_finite() {
            self.scalar(number)
        } else if wide.is_nan() {
            self.scalar("NaN")
        } else {
            self.scalar(if wide.is_sign_positive() { "Infinity" } else { "-Infinity" })
        }
    }

    /// Begins an object or an array.
    pub(crate) fn open(&mut self, bracket: &str) -> Result<(), String> {
        if self.levels.len() == DEPTH_MAX {
            return Err(format!("more than {DEPTH_MAX} levels are nested"));
        }
        self.levels.push(OpenLevel { part: OpenPart::None, path_length: None });
        self.literal(bracket)
    }

    pub(crate) fn close(&mut self, bracket: &str) -> Result<(), String> {
        self.levels.pop();
        self.literal(bracket)
    }

    /// Begins the next member of the open object.
    pub(crate) fn member(&mut self, name: &str) -> Result<(), String> {
        let start = self.separate();
        self.scalar(name)?;
        self.end_name(start)
    }

    /// The same for a field, whose name was [quoted](crate::json::quoted) with its schema.
    #[inline]
    pub(crate) fn field(&mut self, quoted_name: &str) -> Result<(), String> {
        let start = self.separate();
        self.text.extend_from_slice(quoted_name.as_bytes());
        self.end_name(start)
    }

    /// The same for the key of a map, whose bytes should be UTF-8.
    pub(crate) fn key(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.with_text(bytes, Self::member)
    }

    fn end_name(&mut self, start: usize) -> Result<(), String> {
        self.begin(OpenPart::Member(start..self.text.len()));
        self.literal(":")
    }

    /// Begins the next item of the open array.
    pub(crate) fn item(&mut self, index: usize) -> Result<(), String> {
        self.separate();
        self.begin(OpenPart::Item(index));
        self.check_size()
    }

    /// Returns the position of the next member or item.
    fn separate(&mut self) -> usize {
        if !matches!(self.text.last(), Some(b'{' | b'[')) {
            self.text.push(b',');
        }
        self.text.len()
    }

    fn begin(&mut self, part: OpenPart) {
        if let Some(level) = self.levels.last_mut() {
            *level = OpenLevel { part, path_length: None };
        }
    }

    /// The position of the latest member of the open object, for [`Self::arrange`].
    pub(crate) fn latest_member(&self) -> Range<usize> {
        let end = self.text.len();
        match self.levels.last().map(|level| &level.part) {
            Some(OpenPart::Member(name)) => name.start..end,
            _ => end..end,
        }
    }

    /// The position at which the next text is written.
    pub(crate) const fn position(&self) -> usize {
        self.text.len()
    }

    /// Replaces the content of the open object, which begins at `start`, with these of its members.
    pub(crate) fn arrange(&mut self, start: usize, members: impl Iterator<Item = Range<usize>>) {
        let content = self.text.split_off(start);
        for member in members {
            self.separate();
            self.text.extend_from_slice(&content[member.start - start..member.end - start]);
        }
        self.bytes_removed += start + content.len() - self.text.len();
        self.begin(OpenPart::None);
    }

    /// Makes `path` the path of the value that is being written.
    fn update_path(&mut self) {
        let included = self.levels.iter().take_while(|level| level.path_length.is_some()).count();
        let (outer, inner) = self.levels.split_at_mut(included);
        self.path.truncate(outer.last().and_then(|level| level.path_length).unwrap_or_default());
        for level in inner {
            match &level.part {
                OpenPart::None => {}
                OpenPart::Member(name) => {
                    self.path.push_member(&unquoted(&self.text[name.clone()]));
                }
                OpenPart::Item(index) => self.path.push_item(*index),
            }
            level.path_length = Some(self.path.as_str().len());
        }
    }

    /// Notes the type of the next value, if that is the whole.
    pub(crate) fn name_type(&mut self, name: &str) {
        if self.levels.is_empty() {
            self.annotations.type_name = Some(name.to_owned());
        }
    }

    /// Notes the branch of the next value, unless [`Self::name_type`] tells it.
    pub(crate) fn name_branch(&mut self, name: &str, is_record: bool) {
        let is_whole_record = is_record && self.levels.is_empty();
        if !is_whole_record && self.branch_bytes < BRANCH_BYTES_MAX {
            self.update_path();
            let path = self.path.as_str().to_owned();
            self.branch_bytes += path.len() + name.len();
            self.annotations.branches.push(Branch { path, type_name: name.to_owned(), is_record });
        }
    }

    /// Notes that the next value is a quantity, and returns the form that it must have.
    pub(crate) const fn begin_quantity(&mut self) -> Form {
        self.annotations.form = Some(self.form);
        self.form
    }

    /// Writes the JSON of a date or a time, and notes its logical type.
    pub(crate) fn time(&mut self, name: &str, json: &str) -> Result<(), String> {
        self.update_path();
        self.times.note(self.path.as_str(), name);
        if self.hides_times { self.literal("null") } else { self.literal(json) }
    }

    pub(crate) fn note_other_reading(&mut self, json: Option<String>) {
        self.annotations.other_reading = json;
    }

    /// Notes that the current value does not fit its type.
    pub(crate) fn mark_raw(&mut self) {
        if self.raw_field_bytes < RAW_FIELD_BYTES_MAX {
            self.update_path();
            let path = self.path.as_str().to_owned();
            if self.annotations.raw_fields.last() != Some(&path) {
                self.raw_field_bytes += path.len();
                self.annotations.raw_fields.push(path);
            }
        }
    }
}

/// Whether the bytes are ASCII that needs no escape. Without a branch and without an early end, the
/// compiler tests many bytes at once.
fn is_plain(bytes: &[u8]) -> bool {
    let is_special = |byte: u8| {
        let is_control_or_not_ascii = byte.cast_signed() < b' '.cast_signed();
        u8::from(is_control_or_not_ascii) | u8::from(byte == b'"') | u8::from(byte == b'\\')
    };
    bytes.iter().fold(0, |found, byte| found | is_special(*byte)) == 0
}

/// The content of a string that the writer has written.
fn unquoted(json: &[u8]) -> Cow<'_, str> {
    let content = &json[1..json.len() - 1];
    if content.contains(&b'\\') {
        Cow::Owned(serde_json::from_slice(json).unwrap_or_default())
    } else {
        Cow::Borrowed(str::from_utf8(content).unwrap_or_default())
    }
}
