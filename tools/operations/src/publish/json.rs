//! Parses records in the form in which `consume --format json` prints them.
//!
//! A key, a value or the headers may appear twice in a line: *shown* as text or decoded JSON, and
//! *exact* in a field such as `value_base64`. The exact bytes are published, so a line whose shown
//! form was edited is refused. A line with an `offset` counts as *printed* by `consume`, and is
//! checked more strictly than a line that somebody has written.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use serde_json::value::RawValue;
use thalweg_client::TimestampMs;
use thalweg_registry_client::{KeptAnnotations, schema_id};
use thalweg_units::timestamp;

use super::draft::{Draft, Header, Meaning, Meanings};
use super::encoding::{Encoders, Spelling, Spellings};
use crate::text;
use crate::values::text_crc;

type ShownHeader<'a> = (Cow<'a, str>, Option<Cow<'a, str>>);

/// Removing the field is no remedy: it would corrupt binary headers, such as the ids of schemas.
const EDITED_HEADERS: &str = "its headers and headers_base64 disagree; make the same edit in \
    headers_base64, with the values in Base64";

/// The fields of a record. The topic is accepted but ignored, and the partition is read only on
/// request.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Printed<'a> {
    #[serde(rename = "topic")]
    _topic: Option<IgnoredAny>,
    #[serde(rename = "partition")]
    _partition: Option<IgnoredAny>,
    offset: Option<IgnoredAny>,
    #[serde(borrow)]
    timestamp: Option<&'a RawValue>,
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    #[serde(borrow)]
    value: &'a RawValue,
    #[serde(borrow)]
    headers: Option<Vec<ShownHeader<'a>>>,
    /// If set, key, value and headers are in Base64.
    encoding: Option<Encoding>,
    /// The exact bytes in Base64, if the field without this suffix could not represent them.
    key_base64: Option<String>,
    value_base64: Option<String>,
    headers_base64: Option<Vec<(String, Option<String>)>>,
    #[serde(borrow)]
    key_schema: Option<&'a RawValue>,
    #[serde(borrow)]
    value_schema: Option<&'a RawValue>,
}

impl Printed<'_> {
    /// The meanings of the parts whose exact bytes are published.
    fn meanings(&self, encoders: &Encoders) -> Meanings {
        let parse = |schema: &RawValue| serde_json::from_str::<Meaning>(schema.get()).ok();
        let copies_key = self.key_base64.is_some() && !encoders.encodes_keys();
        let copies_value = self.value_base64.is_some() && !encoders.encodes_values();
        Meanings {
            key: self.key_schema.filter(|_| copies_key).and_then(parse),
            value: self.value_schema.filter(|_| copies_value).and_then(parse),
        }
    }

    /// Fails if the exact bytes would replace a text that was edited, as for a redaction.
    fn check_edits(&self, encoders: &Encoders) -> Result<(), String> {
        if self.encoding == Some(Encoding::Base64) {
            return Ok(());
        }
        if self.key_schema.is_none() || !encoders.encodes_keys() {
            self.check_part("key", self.key, self.key_base64.as_deref(), self.key_schema)?;
        }
        if self.value_schema.is_none() || !encoders.encodes_values() {
            let exact = self.value_base64.as_deref();
            self.check_part("value", Some(self.value), exact, self.value_schema)?;
        }
        self.check_headers()
    }

    fn check_part(
        &self,
        part: &str,
        shown: Option<&RawValue>,
        exact: Option<&str>,
        schema: Option<&RawValue>,
    ) -> Result<(), String> {
        let Some(exact) = exact else { return Ok(()) };
        let shown = shown.map(text).transpose()?.flatten().unwrap_or_default();
        let schema = schema.and_then(|schema| serde_json::from_str::<Value>(schema.get()).ok());
        if let Some(schema) = schema.filter(|schema| schema["error"].is_null()) {
            // Earlier releases print no checksum.
            if schema["text_crc"].as_u64().is_none_or(|crc| crc == u64::from(text_crc(&shown))) {
                return Ok(());
            }
            return Err(format!(
                "its {part} was edited, but {part}_base64 still has the original; encode the \
                 edit with `--{part}-schema`, or remove {part}_base64 to publish it as text"
            ));
        }
        let stored = bytes(part, exact)?;
        // A line that `consume` has not printed may have any placeholder.
        let is_printed = self.offset.is_some() || shown.contains(char::REPLACEMENT_CHARACTER);
        let may_be_decoded =
            schema_id(&stored).is_some() && serde_json::from_str::<IgnoredAny>(&shown).is_ok();
        if is_printed && !may_be_decoded && shown != String::from_utf8_lossy(&stored) {
            return Err(disagreement(part));
        }
        Ok(())
    }

    fn check_headers(&self) -> Result<(), String> {
        let headers = self.headers.as_deref().unwrap_or_default();
        let is_printed = self.offset.is_some() || !headers.is_empty();
        let Some(exact) = self.headers_base64.as_ref().filter(|_| is_printed) else {
            return Ok(());
        };
        if exact.len() != headers.len() {
            return Err(EDITED_HEADERS.to_owned());
        }
        for ((name, value), (shown_name, shown)) in exact.iter().zip(headers) {
            let stored = value.as_deref().map(|value| bytes("header", value)).transpose()?;
            let is_placeholder =
                self.offset.is_none() && shown.as_deref().is_none_or(str::is_empty);
            let is_equal = stored.as_deref().map(String::from_utf8_lossy) == *shown;
            if name != shown_name || !(is_equal || is_placeholder) {
                return Err(EDITED_HEADERS.to_owned());
            }
        }
        Ok(())
    }
}

fn disagreement(part: &str) -> String {
    format!("its {part} and {part}_base64 disagree; remove {part}_base64 to publish the text")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Encoding {
    Text,
    Base64,
}

pub(super) const LIST_HINT: &str =
    "; expected one value on each line (JSON Lines): convert the array with `jq -c '.[]' FILE`";

/// Parses a line. A key or value that was decoded with a schema gets its exact bytes back. If it is
/// to be encoded anew, it stays JSON instead, and `Spellings` names its former schema.
pub(super) fn record<'a>(
    line: &'a [u8],
    encoders: &Encoders,
) -> Result<(Draft<'a>, Spellings), String> {
    let printed = parse(line)?;
    printed.check_edits(encoders)?;
    convert(printed, encoders)
}

fn parse(line: &[u8]) -> Result<Printed<'_>, String> {
    let explain = |problem: String| {
        format!(
            "it is no record as `consume --format json` prints it, such as {{\"key\":\"a\",\"value\":\"b\"}}: {problem}"
        )
    };
    // The parser would take a list for the fields in their order.
    if line.trim_ascii_start().starts_with(b"[") {
        return Err(explain(format!("it is a JSON array{LIST_HINT}")));
    }
    serde_json::from_slice(line)
        .map_err(|error| explain(unfinished(line, &error).unwrap_or_else(|| problem(line, &error))))
}

fn convert<'a>(
    printed: Printed<'a>,
    encoders: &Encoders,
) -> Result<(Draft<'a>, Spellings), String> {
    let meanings = printed.meanings(encoders);
    let timestamp = printed.timestamp.map(|time| moment(time.get(), printed.offset.is_some()));
    let timestamp = timestamp.transpose()?.flatten();
    let is_base64 = printed.encoding == Some(Encoding::Base64);
    let field = |name: &str, shown: Option<&'_ RawValue>, exact: Option<String>| match exact {
        Some(exact) => bytes(name, &exact).map(Some),
        None => match shown.map(text).transpose()?.flatten() {
            Some(text) if is_base64 => bytes(name, &text).map(Some),
            text => Ok(text.map(|text| text.into_owned().into_bytes())),
        },
    };
    let key_schema = printed.key_schema.filter(|_| encoders.encodes_keys());
    let value_schema = printed.value_schema.filter(|_| encoders.encodes_values());
    let spellings = Spellings {
        key: spelling("key", key_schema, printed.key_base64.as_deref())?,
        value: spelling("value", value_schema, printed.value_base64.as_deref())?,
    };
    let key = field("key", printed.key, printed.key_base64.filter(|_| key_schema.is_none()))?;
    let value = field(
        "value",
        Some(printed.value),
        printed.value_base64.filter(|_| value_schema.is_none()),
    )?;
    let headers = match printed.headers_base64 {
        Some(headers) => {
            headers.into_iter().map(|(name, value)| exact_header(name, value)).collect()
        }
        None if is_base64 => {
            let headers = printed.headers.into_iter().flatten();
            headers
                .map(|(name, value)| exact_header(name.into_owned(), value.map(Cow::into_owned)))
                .collect()
        }
        None => Ok(printed.headers.into_iter().flatten().map(shown_header).collect()),
    };
    let draft = Draft {
        key: key.map(Cow::Owned),
        value: value.map(Cow::Owned),
        timestamp,
        headers: headers?,
        is_copy: printed.offset.is_some(),
        possible_changes: Vec::new(),
        meanings,
    };
    Ok((draft, spellings))
}

/// The former schemas of the parts of a line that are encoded anew.
pub fn spellings_of_line(line: &[u8], encoders: &Encoders) -> Result<Spellings, String> {
    convert(parse(line)?, encoders).map(|(_, spellings)| spellings)
}

fn spelling(
    part: &str,
    schema: Option<&RawValue>,
    stored: Option<&str>,
) -> Result<Spelling, String> {
    let Some(schema) = schema else { return Ok(Spelling::Json) };
    let mut origin: KeptAnnotations = serde_json::from_str(schema.get())
        .map_err(|error| format!("its {part}_schema is not as `consume` prints it: {error}"))?;
    origin.stored = bytes(part, stored.unwrap_or_default())?;
    match &origin.error {
        Some(error) => {
            Err(format!("its {part} was not decoded, so it cannot be encoded anew: {error}"))
        }
        None => Ok(Spelling::Printed(origin)),
    }
}

/// Whether `consume` has printed the line.
pub(super) fn is_printed(line: &[u8]) -> bool {
    serde_json::from_slice::<Printed<'_>>(line).is_ok_and(|printed| printed.offset.is_some())
}

/// The partition of a line that holds a record.
pub(super) fn partition(line: &[u8]) -> Result<i32, String> {
    #[derive(Deserialize)]
    struct Placed {
        partition: i32,
    }
    serde_json::from_slice::<Placed>(line).map(|placed| placed.partition).map_err(|_| {
        "`--keep-partitions` needs the number of a partition in each record, such as \"partition\":0".to_owned()
    })
}

/// Explains a line that is only the beginning of a JSON value, as in a file that is formatted for
/// people.
pub(super) fn unfinished(line: &[u8], error: &serde_json::Error) -> Option<String> {
    match line.trim_ascii() {
        _ if !error.is_eof() || text::is_odd(line) => None,
        [b'[', ..] => Some(format!("the line begins a JSON array of several lines{LIST_HINT}")),
        [b'{', ..] => Some(
            "the line begins a JSON object and does not end it; expected one value on each line (JSON Lines): \
             convert the file with `jq -c . FILE`"
                .to_owned(),
        ),
        _ => None,
    }
}

/// Explains why a line is not valid JSON.
pub(super) fn problem(line: &[u8], error: &serde_json::Error) -> String {
    match line.trim_ascii() {
        _ if text::is_odd(line) => format!("it is {}", text::problem(line)),
        [.., b','] => {
            format!("{error}; expected one value on each line, without a comma behind it")
        }
        [first, ..] if !b"{[".contains(first) && line.iter().any(|byte| b",;\t".contains(byte)) => {
            format!("{error}; `--format csv` reads CSV")
        }
        _ => error.to_string(),
    }
}

/// The record's timestamp; `None` for null and -1. A record with an offset was printed by
/// `consume`, so its number is milliseconds. In other records it may also be seconds, and a string
/// may be a date.
fn moment(json: &str, is_printed: bool) -> Result<Option<TimestampMs>, String> {
    match json.parse::<i64>() {
        _ if json == "null" => return Ok(None),
        Ok(-1) => return Ok(None),
        Ok(ms) if is_printed => return Ok(Some(TimestampMs::new(ms))),
        _ => {}
    }
    let known = parse_moment(json).map(Some);
    known.ok_or_else(|| {
        format!(
            "its timestamp is {json}; expected milliseconds since 1970, or \"2018-02-01T12:30:00Z\""
        )
    })
}

/// Reads a moment from a JSON string or number.
pub(super) fn parse_moment(json: &str) -> Option<TimestampMs> {
    match serde_json::from_str(json) {
        Ok(Value::Number(_)) => timestamp::parse_number(json),
        Ok(Value::String(text)) => {
            timestamp::parse(&text).or_else(|| timestamp::parse_number(&text))
        }
        _ => None,
    }
}

/// A string without quotes; any other value as it is written; `None` for null.
fn text(json: &RawValue) -> Result<Option<Cow<'_, str>>, String> {
    match json.get() {
        "null" => Ok(None),
        text if text.starts_with('"') => serde_json::from_str::<String>(text)
            .map(|text| Some(text.into()))
            .map_err(|error| error.to_string()),
        other => Ok(Some(other.into())),
    }
}

fn bytes(name: &str, base64: &str) -> Result<Vec<u8>, String> {
    STANDARD.decode(base64).map_err(|error| format!("its {name} is no base64: {error}"))
}

fn exact_header(name: String, value: Option<String>) -> Result<Header<'static>, String> {
    let value = value.map(|value| bytes("header", &value)).transpose()?;
    Ok((name.into(), value.map(Cow::Owned)))
}

fn shown_header<'a>((name, value): ShownHeader<'a>) -> Header<'a> {
    let bytes = |value: Cow<'a, str>| match value {
        Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
        Cow::Owned(text) => Cow::Owned(text.into_bytes()),
    };
    (name, value.map(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(line: &str, key: Option<&[u8]>, value: Option<&[u8]>) {
        let (read, _) = record(line.as_bytes(), &Encoders::default()).unwrap();
        assert_eq!((read.key.as_deref(), read.value.as_deref()), (key, value), "{line}");
    }

    #[test]
    fn records_are_read_as_people_write_them() {
        check(r#"{"key":"a","value":"b\n"}"#, Some(b"a"), Some(b"b\n"));
        check(r#"{"value":{"n":1.50}}"#, None, Some(br#"{"n":1.50}"#));
        check(r#"{"key":7,"value":null}"#, Some(b"7"), None);
        check(r#"{"value":"\ufffd","value_base64":"/w=="}"#, None, Some(b"\xFF"));
        check(r#"{"encoding":"base64","key":"/w==","value":"YQ=="}"#, Some(b"\xFF"), Some(b"a"));
    }

    #[test]
    fn whole_records_are_read() {
        let line = r#"{"topic":"t","partition":1,"offset":7,"timestamp":5,"key":null,"value":"v","headers":[["a","1"],["a",null]]}"#;
        let (read, _) = record(line.as_bytes(), &Encoders::default()).unwrap();
        let value = Some(Cow::Borrowed(&b"1"[..]));
        assert_eq!(read.headers, [("a".into(), value), ("a".into(), None)]);
        assert_eq!(read.timestamp, Some(TimestampMs::new(5)));
    }

    #[test]
    fn times_are_copied_or_read_as_people_write_them() {
        let time = |fields: &str| {
            let line = format!("{{\"value\":\"\",{fields}}}");
            record(line.as_bytes(), &Encoders::default()).unwrap().0.timestamp.map(TimestampMs::get)
        };
        assert_eq!(time(r#""offset":1,"timestamp":1517443200"#), Some(1_517_443_200));
        assert_eq!(time(r#""offset":1,"timestamp":-7"#), Some(-7));
        assert_eq!(time(r#""timestamp":1517443200"#), Some(1_517_443_200_000));
        assert_eq!(time(r#""timestamp":"2018-02-01""#), Some(1_517_443_200_000));
        assert_eq!((time(r#""timestamp":-1"#), time(r#""timestamp":null"#)), (None, None));
    }

    #[test]
    fn what_is_no_record_is_told() {
        for (line, expected) in [
            ("text", "no record as"),
            (
                r#"["t",0,1,2,"k","v",[],null,null,null,null]"#,
                "it is a JSON array; expected one value",
            ),
            (r#"{"key":"a"}"#, "missing field `value`"),
            (r#"{"vale":"a","value":"b"}"#, "unknown field `vale`"),
            (r#"{"value":"a","key_base64":"?"}"#, "its key is no base64"),
            (r#"{"value":"a","timestamp":"soon"}"#, "its timestamp is"),
        ] {
            let error = record(line.as_bytes(), &Encoders::default()).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }

    #[test]
    fn edit_that_exact_bytes_would_override_is_refused() {
        let refusal = |line: &str| record(line.as_bytes(), &Encoders::default()).err();
        for (line, expected) in [
            (r#"{"offset":1,"value":null,"value_base64":"/w=="}"#, "value_base64 disagree"),
            (r#"{"value":"","key":"a\ufffd","key_base64":"/w=="}"#, "key_base64 disagree"),
            (
                r#"{"value":"","headers":[["h","x"]],"headers_base64":[["h","/w=="]]}"#,
                "headers_base64 disagree",
            ),
            (r#"{"offset":1,"value":"","headers_base64":[["h","/w=="]]}"#, "make the same edit"),
        ] {
            assert!(refusal(line).unwrap().contains(expected), "{line}");
        }
        assert_eq!(refusal(r#"{"value":"","headers_base64":[["h","/w=="]]}"#), None);
    }
}
