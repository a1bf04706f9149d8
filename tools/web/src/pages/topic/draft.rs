//! A record as the fields of a form, and back.
//!
//! Browsers change carriage returns and NUL in a field, and cannot hold bytes that are not UTF-8.
//! Such a key or value is edited in Base64.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use thalweg_client::ConsumedRecord;
use thalweg_operations::Failure;
use thalweg_operations::publish::{Draft, Encoders, SchemaOptions, Spellings, spellings_of_line};
use thalweg_operations::read::{Encoding, JsonRecord};
use thalweg_registry_client::{DecodedRecord, VersionName};

use crate::error::HttpError;
use crate::pages::command_line::CommandLine;
use crate::pages::form;

/// The fields of a printed record that have the schema and the stored bytes of a part.
const KEY_ORIGIN: [&str; 2] = ["key_schema", "key_base64"];
const VALUE_ORIGIN: [&str; 2] = ["value_schema", "value_base64"];

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct DraftFields {
    /// Empty for a record without a key.
    pub(super) key: String,
    pub(super) value: String,
    pub(super) tombstone: bool,
    /// Lines of `NAME=VALUE` or `NAME: VALUE`, or of `NAME` for a header without a value.
    pub(super) headers: String,
    pub(super) partition: String,
    /// Of the value, and of the parts that have no encoding of their own.
    pub(super) encoding: Encoding,
    key_encoding: Option<Encoding>,
    /// Of the values of headers.
    headers_encoding: Option<Encoding>,
    /// `SUBJECT` or `SUBJECT@VERSION`; empty for a part that is published as it is.
    pub(super) key_schema: String,
    pub(super) value_schema: String,
    pub(super) message: String,
    /// The user's answer to the warning that the topic's records have a schema.
    pub(super) without_schema: bool,
    /// The user's answer to the warning that the record may miss its key.
    pub(super) key_confirmed: bool,
    /// Present if the user has accepted the changes that the new encoding of a copy may make.
    pub(super) types_confirmed: Option<String>,
    /// The result of [`origins`] for the record that is copied; empty if its types may change.
    pub(super) origins: String,
    /// The key and the partition of the record that is copied. The partition is empty if the form
    /// holds no copy.
    pub(super) original_key: String,
    pub(super) original_partition: String,
}

/// `Text` if a form's field keeps all `parts` unchanged, or else `Base64`. `controls` are the
/// control characters that this field keeps.
fn encoding_for<'a>(parts: impl IntoIterator<Item = &'a [u8]>, controls: &str) -> Encoding {
    let is_kept = |char: char| !char.is_control() || controls.contains(char);
    let is_text = |bytes| str::from_utf8(bytes).is_ok_and(|text| text.chars().all(is_kept));
    if parts.into_iter().all(is_text) { Encoding::Text } else { Encoding::Base64 }
}

fn encode(bytes: &[u8], encoding: Encoding) -> String {
    match encoding {
        Encoding::Text | Encoding::Readable => String::from_utf8_lossy(bytes).into_owned(),
        Encoding::Base64 => STANDARD.encode(bytes),
    }
}

fn decode(label: &str, text: &str, encoding: Encoding) -> Result<Cow<'static, [u8]>, HttpError> {
    if encoding != Encoding::Base64 {
        return Ok(text.as_bytes().to_vec().into());
    }
    let invalid = |error| HttpError::invalid(format!("the {label} is not Base64: {error}"));
    STANDARD.decode(without_whitespace(text)).map(Cow::Owned).map_err(invalid)
}

/// Base64 without the line breaks that programs put into it.
fn without_whitespace(base64: &str) -> String {
    base64.split_whitespace().collect()
}

/// The fields of a printed record with which a new encoding keeps its types, branches and units, as
/// a JSON object. Empty for a record without a schema.
fn origins(record: &ConsumedRecord, decoded: &DecodedRecord) -> String {
    let printed = json!(JsonRecord::new(record, decoded, Encoding::Text));
    let mut kept = Map::new();
    for names in [KEY_ORIGIN, VALUE_ORIGIN] {
        if printed.get(names[0]).is_some() {
            kept.extend(names.map(|name| (name.to_owned(), printed[name].clone())));
        }
    }
    if kept.is_empty() { String::new() } else { Value::Object(kept).to_string() }
}

impl DraftFields {
    /// Names the record's partition, because its producer may assign keys in another way than this
    /// form would.
    pub(super) fn of(record: &ConsumedRecord, decoded: &DecodedRecord) -> Self {
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        let key_encoding = encoding_for(key, "");
        let encoding = encoding_for(value, "\n\t");
        let headers_encoding = encoding_for(record.headers.iter().filter_map(|it| it.value), "");
        let headers = record.headers.iter().map(|header| match header.value {
            Some(value) => format!("{}={}", header.key_text(), encode(value, headers_encoding)),
            None => header.key_text().into_owned(),
        });
        let key = encode(key.unwrap_or_default(), key_encoding);
        Self {
            origins: origins(record, decoded),
            original_key: key.clone(),
            original_partition: record.partition.to_string(),
            key,
            value: encode(value.unwrap_or_default(), encoding),
            tombstone: value.is_none(),
            headers: headers.collect::<Vec<_>>().join("\n"),
            partition: record.partition.to_string(),
            encoding,
            key_encoding: Some(key_encoding),
            headers_encoding: Some(headers_encoding),
            ..Self::default()
        }
    }

    /// The copy with the JSON of its key instead of the bytes.
    pub(super) fn with_key_json(&self, json: &str, schema: &VersionName) -> Self {
        Self {
            key: json.to_owned(),
            original_key: json.to_owned(),
            key_encoding: Some(Encoding::Text),
            key_schema: schema.to_string(),
            ..self.clone()
        }
    }

    /// The same for its value.
    pub(super) fn with_value_json(&self, json: &str, schema: &VersionName) -> Self {
        let value_schema = schema.to_string();
        Self { value: json.to_owned(), encoding: Encoding::Text, value_schema, ..self.clone() }
    }

    /// An empty form that encodes with those of the topic's subjects that exist.
    pub(super) fn with_subjects(subjects: &[String]) -> Self {
        let subject =
            |end| subjects.iter().find(|it| it.ends_with(end)).cloned().unwrap_or_default();
        Self { key_schema: subject("-key"), value_schema: subject("-value"), ..Self::default() }
    }

    pub(super) fn schemas(&self) -> Result<SchemaOptions, HttpError> {
        let has_subject =
            !(self.key_schema.trim().is_empty() && self.value_schema.trim().is_empty());
        if !has_subject && !self.message.trim().is_empty() {
            return Err(HttpError::invalid(
                "a message type needs the value's or the key's subject",
            ));
        }
        Ok(SchemaOptions {
            key: form::optional("the key's schema", &self.key_schema, str::parse)?,
            value: form::optional("the value's schema", &self.value_schema, str::parse)?,
            message: Some(self.message.trim().to_owned()).filter(|it| !it.is_empty()),
        })
    }

    pub(super) fn key_encoding(&self) -> Encoding {
        self.key_encoding.unwrap_or(self.encoding)
    }

    pub(super) fn headers_encoding(&self) -> Encoding {
        self.headers_encoding.unwrap_or(self.encoding)
    }

    /// Whether publishing these fields would reproduce the key and the headers of `record`. A form
    /// cannot hold an empty key, nor a header's name with a separator or a control character.
    pub(super) fn is_copy_of(&self, record: &ConsumedRecord) -> bool {
        self.draft().is_ok_and(|draft| {
            let headers =
                draft.headers.iter().map(|(name, value)| (name.as_bytes(), value.as_deref()));
            draft.key.as_deref() == record.key.as_deref()
                && draft.headers.iter().all(|(name, _)| !name.contains(char::is_control))
                && headers.eq(record.headers.iter().map(|header| (header.key, header.value)))
        })
    }

    pub(super) fn draft(&self) -> Result<Draft<'_>, HttpError> {
        let mut headers = Vec::new();
        for (name, value) in self.header_pairs() {
            let value =
                value.map(|text| decode("value of a header", text, self.headers_encoding()));
            headers.push((name.into(), value.transpose()?));
        }
        Ok(Draft {
            key: self.key().map(|key| decode("key", key, self.key_encoding())).transpose()?,
            value: self.value().map(|value| decode("value", &value, self.encoding)).transpose()?,
            timestamp: None,
            headers,
            ..Draft::default()
        })
    }

    /// The record with its schemas applied. A copy is checked like a line that `consume` prints.
    pub(super) fn encoded(&self, encoders: &Encoders) -> Result<Draft<'_>, HttpError> {
        let mut draft = self.draft()?;
        if self.printed_parts().is_empty() {
            encoders.apply(&mut draft, &Spellings::default()).map_err(HttpError::invalid)?;
            return Ok(draft);
        }
        let hint = "name the schema of the copied record as SUBJECT@VERSION; to change a type or \
                    unit, turn off \"Keep the types and units\"";
        spellings_of_line(self.json().to_string().as_bytes(), encoders)
            .and_then(|spellings| encoders.apply(&mut draft, &spellings))
            .map_err(|cause| Failure::usage(cause).with_hint(hint))?;
        Ok(draft)
    }

    /// The text and the origin of each copied part that is encoded anew, as fields of a line.
    fn printed_parts(&self) -> Vec<(&'static str, Value)> {
        let Ok(origins) = serde_json::from_str::<Value>(&self.origins) else { return Vec::new() };
        let draft = self.draft().unwrap_or_default();
        let mut fields = Vec::new();
        for (part, names, subject, content) in [
            ("key", KEY_ORIGIN, &self.key_schema, &draft.key),
            ("value", VALUE_ORIGIN, &self.value_schema, &draft.value),
        ] {
            let Some(content) = content else { continue };
            if !subject.trim().is_empty() && origins[names[0]].is_object() {
                fields.push((part, json!(String::from_utf8_lossy(content))));
                fields.extend(names.map(|name| (name, origins[name].clone())));
            }
        }
        fields
    }

    pub(super) fn command<'a>(&self, topic: &'a str) -> CommandLine<'a> {
        let command = CommandLine::new("produce", topic)
            .option("--partition", self.partition.trim())
            .option("--key-schema", self.key_schema.trim())
            .option("--value-schema", self.value_schema.trim())
            .option("--message", self.message.trim());
        let is_plain = [self.key_encoding(), self.encoding, self.headers_encoding()]
            == [Encoding::Text; 3]
            && self.printed_parts().is_empty()
            && self.header_pairs().all(|(name, value)| value.is_some() && name == name.trim());
        let is_line =
            |value: &String| !value.trim().is_empty() && !value.contains(char::is_control);
        if let Some(value) = self.value().filter(|value| is_plain && is_line(value)) {
            let command = command.option("--key", &self.key).input(&value);
            return self.header_pairs().fold(command, |command, (name, value)| {
                command.option("--header", &format!("{name}={}", value.unwrap_or_default()))
            });
        }
        command.flag("--format json").input(&self.json().to_string())
    }

    /// The record for `produce --format json`, which needs the field `value` even beside
    /// `value_base64`.
    fn json(&self) -> Value {
        let mut record = json!({ "value": null });
        match self.key_encoding() {
            Encoding::Text | Encoding::Readable => record["key"] = json!(self.key()),
            Encoding::Base64 => record["key_base64"] = json!(self.key().map(without_whitespace)),
        }
        match self.encoding {
            Encoding::Text | Encoding::Readable => record["value"] = json!(self.value()),
            Encoding::Base64 => {
                record["value_base64"] = json!(self.value().as_deref().map(without_whitespace));
            }
        }
        let headers = self.header_pairs();
        match self.headers_encoding() {
            Encoding::Text | Encoding::Readable => {
                record["headers"] = headers.map(|header| json!(header)).collect();
            }
            Encoding::Base64 => {
                record["headers_base64"] = headers
                    .map(|(name, value)| json!([name, value.map(without_whitespace)]))
                    .collect();
            }
        }
        for (name, field) in self.printed_parts() {
            record[name] = field;
        }
        record
    }

    fn key(&self) -> Option<&str> {
        Some(self.key.as_str()).filter(|key| !key.is_empty())
    }

    /// Browsers send each line break as CR LF.
    fn value(&self) -> Option<String> {
        (!self.tombstone).then(|| self.value.replace("\r\n", "\n"))
    }

    fn header_pairs(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        form::lines(&self.headers).map(header_pair)
    }
}

/// Splits a line at its first `=`, or as in HTTP at a colon. Without a space after it, a colon may
/// belong to a name, as in `app:trace=7`.
fn header_pair(line: &str) -> (&str, Option<&str>) {
    match (line.split_once('='), line.split_once(':')) {
        (Some((name, value)), _) if !name.contains(": ") => (name, Some(value)),
        (_, Some((name, value))) => {
            let (name, value) = line.split_once(": ").unwrap_or((name, value));
            (name, Some(value.trim_start()))
        }
        _ => (line, None),
    }
}
