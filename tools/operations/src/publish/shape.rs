//! Converts a line to a record with key, value, timestamp, headers and partition.
//!
//! A `LineFormat` holds the user's options. `LineFormat::draft` parses a line into a `Draft`, and
//! encodes its key and value if schemas are named. `LineFormat::record` adds the topic, the
//! partition and the common headers.

use std::borrow::Cow;
use std::io::{self, BufRead};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use thalweg_client::{DELIVER_AT_HEADER, Record};

use super::draft::Draft;
use super::encoding::{Encoders, Spelling, Spellings};
use super::fields::FieldPath;
use super::json;
use super::table::{self, CsvTable};
use crate::Failure;
use crate::clock::wall_clock;
use crate::remedy::FIELDS_NEED_VALUES;
use crate::text::CsvOptions;

/// The format of a line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum Format {
    /// The value of a record
    #[default]
    Value,
    /// The value of a record, byte for byte: nothing is decompressed, converted or removed
    Bytes,
    /// The key of a record without a value (a tombstone), which deletes the key from a compacted
    /// topic
    Key,
    /// A whole record, as `consume --format json` prints it
    Json,
    /// A row of CSV below a heading; the value is a JSON object with a field for each column
    Csv,
}

/// The source of the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// The line itself, if its format has a key.
    Line,
    /// The same key for every line.
    Fixed(String),
    /// The part of the line before this separator; the rest is the value.
    Before(String),
    Field(FieldPath),
}

/// The options that determine how a line becomes a record.
#[derive(Clone, Debug)]
pub struct LineFormat {
    pub topic: String,
    pub format: Format,
    pub csv: CsvOptions,
    pub key: KeySource,
    pub timestamp_field: Option<FieldPath>,
    pub headers: Vec<(String, String)>,
    /// The time from the reading of a line until queues deliver its record.
    pub delay: Option<Duration>,
    pub partition: Option<i32>,
    /// Whether a whole record goes to the partition that it names.
    pub keeps_partitions: bool,
    pub encoders: Encoders,
    /// Whether the user accepts records that the topic's readers may misread or fail to decode, and
    /// records that override newer values or miss their keys.
    pub is_confirmed: bool,
}

impl Format {
    /// Whether a line holds a value, and maybe its key.
    pub const fn is_value(self) -> bool {
        matches!(self, Self::Value | Self::Bytes)
    }
}

impl LineFormat {
    /// Each line is the value of a record without a key.
    pub fn new(topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            format: Format::Value,
            csv: CsvOptions::default(),
            key: KeySource::Line,
            timestamp_field: None,
            headers: Vec::new(),
            delay: None,
            partition: None,
            keeps_partitions: false,
            encoders: Encoders::default(),
            is_confirmed: false,
        }
    }

    /// Fails if the options contradict each other.
    pub fn check(&self) -> Result<(), Failure> {
        let takes_fields = self.key != KeySource::Line || self.timestamp_field.is_some();
        let is_csv = self.format == Format::Csv;
        let problem = if is_csv && matches!(self.key, KeySource::Before(_)) {
            "in CSV, `--key-field` names the column with the key, and `--csv-separator` separates the cells"
        } else if !is_csv && self.csv.decimal_mark.is_some() {
            "`--csv-decimal-mark` needs `--format csv`"
        } else if !is_csv && self.csv != CsvOptions::default() {
            "`--csv-separator`, `--csv-columns` and `--csv-skip-lines` need `--format csv`"
        } else if table::repeated(&self.csv.columns).is_some() {
            "`--csv-columns` names a column twice"
        } else if self.keeps_partitions && self.format != Format::Json {
            "`--keep-partitions` needs `--format json`, whose records name their partitions"
        } else if self.keeps_partitions && self.partition.is_some() {
            "`--keep-partitions` and `--partition` exclude each other"
        } else if self.delay.is_some() && self.headers.iter().any(|it| it.0 == DELIVER_AT_HEADER) {
            "a delay sets the header thalweg.deliver.at: leave out the delay or the header"
        } else if !is_csv && !self.format.is_value() && takes_fields {
            return Err(Failure::usage(FIELDS_NEED_VALUES));
        } else {
            return Ok(());
        };
        Err(Failure::usage(problem))
    }

    /// Whether each line is JSON and so must be UTF-8.
    pub fn is_json(&self) -> bool {
        let is_encoded = self.encoders.encodes_values() && self.format.is_value();
        matches!(self.format, Format::Json | Format::Csv)
            || self.has_fields()
            || (is_encoded && !matches!(self.key, KeySource::Before(_)))
    }

    fn has_fields(&self) -> bool {
        self.timestamp_field.is_some() || matches!(self.key, KeySource::Field(_))
    }

    /// Reads the heading of CSV, whose rows are then lines for [`Self::draft`].
    pub fn table<R: BufRead>(&self, input: R) -> io::Result<CsvTable<R>> {
        let mut table = CsvTable::open(input, &self.csv)?;
        table.has_schema = self.encoders.encodes_values();
        if self.csv.decimal_mark.is_none() {
            table.mark_points_ambiguous(|heading| {
                let is_key =
                    matches!(&self.key, KeySource::Field(field) if field.is_column(heading));
                self.encoders.has_numbers(heading) || (is_key && self.encoders.has_numeric_keys())
            });
        }
        Ok(table)
    }

    /// Parses a line. Returns `None` for an empty line if lines contain JSON or keys, or if all
    /// have the same key: the empty value would replace that of the line before. Otherwise an empty
    /// line is a record with an empty value.
    pub fn draft<'a>(&'a self, line: &'a [u8]) -> Result<Option<Draft<'a>>, String> {
        let has_fields = self.has_fields();
        let needs_content = self.is_json()
            || !self.format.is_value()
            || matches!(self.key, KeySource::Before(_))
            || (self.format == Format::Value && matches!(self.key, KeySource::Fixed(_)));
        if needs_content && line.iter().all(u8::is_ascii_whitespace) {
            return Ok(None);
        }
        let as_value = || Draft { value: Some(line.into()), ..Draft::default() };
        let (mut draft, spellings) = match self.format {
            Format::Value | Format::Bytes => (as_value(), Spellings::default()),
            Format::Csv => (as_value(), self.spellings_of_row()),
            Format::Key => {
                (Draft { key: Some(line.into()), ..Draft::default() }, Spellings::default())
            }
            Format::Json => json::record(line, &self.encoders)?,
        };
        if has_fields {
            let json = serde_json::from_slice::<&RawValue>(line).map_err(|error| {
                json::unfinished(line, &error).unwrap_or_else(|| {
                    let problem = json::problem(line, &error);
                    format!("the line is not JSON, so it has no fields: {problem}")
                })
            })?;
            self.take_fields(json, &mut draft)?;
        }
        match &self.key {
            KeySource::Fixed(key) => draft.key = Some(key.as_bytes().into()),
            KeySource::Before(separator) => {
                let (key, value) = split(line, separator.as_bytes()).ok_or_else(|| {
                    format!("there is no {separator:?} between a key and a value")
                })?;
                let parts = key.split(|byte| *byte == b'"').count();
                if key.starts_with(b"\"") && parts.is_multiple_of(2) {
                    return Err(format!(
                        "the first {separator:?} is within quotation marks, which have no meaning here; choose a separator that \
                         no key contains"
                    ));
                }
                draft.key = Some(key.into());
                draft.value = Some(value.into());
            }
            KeySource::Line | KeySource::Field(_) => {}
        }
        let applied = self.encoders.apply(&mut draft, &spellings);
        applied.map_err(|cause| self.unfinished_json(line).unwrap_or(cause))?;
        if let Some(delay) = self.delay {
            let delay_ms = i64::try_from(delay.as_millis()).unwrap_or(i64::MAX);
            let due = wall_clock().get().saturating_add(delay_ms).to_string();
            draft.headers.retain(|(name, _)| name != DELIVER_AT_HEADER);
            draft.headers.push((DELIVER_AT_HEADER.into(), Some(due.into_bytes().into())));
        }
        Ok(Some(draft))
    }

    /// Explains a line that a schema cannot encode because its JSON continues on the next line.
    fn unfinished_json(&self, line: &[u8]) -> Option<String> {
        let error = serde_json::from_slice::<&RawValue>(line).err()?;
        json::unfinished(line, &error).filter(|_| self.is_json() || self.format == Format::Key)
    }

    fn spellings_of_row(&self) -> Spellings {
        let mut spellings = Spellings::default();
        if matches!(self.key, KeySource::Field(_)) {
            spellings.key = Spelling::Cell(self.csv.decimal_mark);
        }
        spellings.value = Spelling::Row(self.csv.decimal_mark);
        spellings
    }

    /// Sets the timestamp and the key that come from fields.
    fn take_fields<'a>(&'a self, json: &RawValue, draft: &mut Draft<'_>) -> Result<(), String> {
        let is_row = self.format == Format::Csv;
        let find = |field: &'a FieldPath| {
            if is_row { field.column(json) } else { Ok(Cow::Borrowed(field)) }
        };
        if let Some(field) = &self.timestamp_field {
            draft.timestamp = Some(find(field)?.timestamp(json)?);
        }
        if let KeySource::Field(field) = &self.key {
            // An empty cell is the null of CSV.
            let key = find(field)?.key(json)?.filter(|key| !(is_row && key.is_empty()));
            let is_read_as_json = !is_row && self.encoders.encodes_keys();
            draft.key = key.map(|key| {
                let mut key = key.into_owned();
                if is_read_as_json && key.trim_start().starts_with('"') {
                    // These quotation marks belong to the key, so the encoder must not remove them.
                    key = Value::String(key).to_string();
                }
                key.into_bytes().into()
            });
        }
        Ok(())
    }

    /// The partition that a line with a record names, if partitions are kept.
    pub(super) fn kept_partition(&self, line: &[u8]) -> Result<Option<i32>, String> {
        self.keeps_partitions.then(|| json::partition(line)).transpose()
    }

    /// The record of a line.
    pub fn record<'a>(&'a self, draft: &'a Draft<'_>, kept_partition: Option<i32>) -> Record<'a> {
        let mut record = Record::to(&self.topic);
        if let Some(key) = &draft.key {
            record = record.key(key);
        }
        if let Some(value) = &draft.value {
            record = record.value(value);
        }
        if let Some(timestamp) = draft.timestamp {
            record = record.timestamp(timestamp);
        }
        if let Some(partition) = kept_partition.or(self.partition) {
            record = record.partition(partition);
        }
        for (name, value) in &draft.headers {
            record = match value {
                Some(value) => record.header(name, value),
                None => record.header_null(name),
            };
        }
        self.headers.iter().fold(record, |record, (name, value)| record.header(name, value))
    }
}

/// Parses a separator. Accepts `\t`, because most shells pass it on unchanged instead of a tab.
pub fn separator(text: &str) -> Result<String, String> {
    if text.is_empty() {
        return Err("it cannot be empty".to_owned());
    }
    Ok(text.replace(r"\t", "\t").replace(r"\0", "\0"))
}

/// Splits at the first `separator`.
fn split<'a>(line: &'a [u8], separator: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let at = line.windows(separator.len()).position(|window| window == separator)?;
    let (key, rest) = line.split_at_checked(at)?;
    Some((key, rest.get(separator.len()..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shape(format: Format, key: KeySource) -> LineFormat {
        LineFormat { format, key, ..LineFormat::new("t") }
    }

    fn check(shape: &LineFormat, line: &str, key: Option<&str>, value: Option<&str>) {
        let bytes = |text: Option<&str>| text.map(|text| Cow::Owned(text.as_bytes().to_vec()));
        let expected = Draft { key: bytes(key), value: bytes(value), ..Draft::default() };
        assert_eq!(shape.draft(line.as_bytes()), Ok(Some(expected)), "{line:?}");
    }

    #[test]
    fn keys_come_from_where_they_are_said_to_be() {
        let by = |key| shape(Format::Value, key);
        check(&by(KeySource::Line), "a:b", None, Some("a:b"));
        let fixed = KeySource::Fixed("k".to_owned());
        check(&by(fixed.clone()), "a", Some("k"), Some("a"));
        assert_eq!(by(fixed.clone()).draft(b""), Ok(None));
        check(&shape(Format::Bytes, fixed), "", Some("k"), Some(""));
        check(&by(KeySource::Line), "", None, Some(""));
        let before = by(KeySource::Before("::".to_owned()));
        check(&before, "a::b::c", Some("a"), Some("b::c"));
        check(&before, "a::", Some("a"), Some(""));
        assert!(before.draft(b"a:b").unwrap_err().contains("\"::\""));
        check(&before, "\"a\"::b", Some("\"a\""), Some("b"));
        assert!(before.draft(b"\"a::b\"::c").unwrap_err().contains("within quotation marks"));
        let field = by(KeySource::Field("id".parse().unwrap()));
        let line = r#"{"id":12345678901234567890123}"#;
        check(&field, line, Some("12345678901234567890123"), Some(line));
        assert_eq!(field.draft(b"  "), Ok(None));
        assert_eq!(before.draft(b""), Ok(None));
        assert_eq!(shape(Format::Key, KeySource::Line).draft(b""), Ok(None));
        for (line, expected) in [
            (&b"["[..], "jq -c '.[]'"),
            (b"{", "jq -c"),
            (b"{\"id\":1},", "without a comma"),
            (b"{\"id\":\"gr\xF6\xDFe\"}", "UTF-8"),
        ] {
            assert!(field.draft(line).unwrap_err().contains(expected), "{line:?}");
        }
        check(&shape(Format::Key, KeySource::Line), "a", Some("a"), None);
    }
}
