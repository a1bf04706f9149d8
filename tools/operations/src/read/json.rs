//! A record as JSON, which keeps every byte.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::ConsumedRecord;
use thalweg_registry_client::{
    Annotations, Decoded, DecodedRecord, Decoder, Form, SchemaFormat, SchemaKey,
};

use crate::values::{exact, text_crc};

/// The conversion of the bytes of keys, values and headers to text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum Encoding {
    /// As text; in JSON, bytes that are not UTF-8 become U+FFFD
    #[default]
    Text,
    /// In Base64, which keeps every byte
    Base64,
    /// As text, and the dates, times and decimals of a schema as people write them
    Readable,
}

impl Encoding {
    /// Decodes a key and a value that have a schema. Base64 asks for the bytes, so then nothing is
    /// decoded.
    pub async fn decode(self, decoder: &Decoder, record: &ConsumedRecord) -> DecodedRecord {
        let form = match self {
            Self::Text => Form::Plain,
            Self::Readable => Form::Readable,
            Self::Base64 => return DecodedRecord::NONE,
        };
        let decoder = decoder.for_topic(record.topic.as_str()).in_form(form);
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        decoder.record(key, value, record.headers.borrow()).await
    }
}

/// One record in JSON.
#[derive(Debug, Serialize, JsonSchema)]
pub struct JsonRecord<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Option<Cow<'a, str>>,
    /// If a schema decodes a key or value, this is the text of its JSON.
    value: Option<Cow<'a, str>>,
    /// The name and the value of each header.
    headers: Vec<JsonHeader<'a>>,
    /// The encoding of key, value and headers; `None` for text.
    #[serde(skip_serializing_if = "Option::is_none")]
    encoding: Option<&'static str>,
    /// The exact bytes in Base64, if the field without this suffix is decoded with a schema, or is
    /// not valid UTF-8 and so contains U+FFFD.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    headers_base64: Option<Vec<JsonHeader<'a>>>,
    /// The schema of the key, if a registry is in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_schema: Option<RecordSchema>,
    /// The schema of the value, if a registry is in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    value_schema: Option<RecordSchema>,
}

/// The schema of a key or value. Without an `error`, the key or value is the text of its JSON.
#[derive(Debug, Serialize, JsonSchema)]
struct RecordSchema {
    /// 0 if the record names its schema by a guid.
    id: u32,
    /// The guid in the record's header.
    #[serde(skip_serializing_if = "Option::is_none")]
    guid: Option<String>,
    /// `avro`, `protobuf` or `json`; null if the schema is missing.
    format: Option<&'static str>,
    /// The reason why the bytes were not decoded.
    error: Option<String>,
    /// The full name of the Avro record or Protobuf message, or the title of the JSON Schema.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    type_name: Option<String>,
    /// By their paths, the types of the values whose Avro union has several types besides `null`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    branches: BTreeMap<String, String>,
    /// By their paths, the logical types of Avro's dates and times; `[*]` is any item.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    times: BTreeMap<String, String>,
    /// True if dates, times and decimals are shown as people write them.
    #[serde(skip_serializing_if = "Option::is_none")]
    readable: Option<bool>,
    /// The paths of the values that do not fit their type, and so are shown raw.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    raw_fields: Vec<String>,
    /// The text of the JSON if Apicurio's serializer has written this Avro decimal. The bytes allow
    /// both readings.
    #[serde(skip_serializing_if = "Option::is_none")]
    other_reading: Option<String>,
    /// The CRC-32 of the decoded text, by which `produce` notices an edit.
    #[serde(skip_serializing_if = "Option::is_none")]
    text_crc: Option<u32>,
}

impl From<&Decoded> for RecordSchema {
    fn from(decoded: &Decoded) -> Self {
        let Annotations { type_name, branches, times, raw_fields, other_reading, form } =
            decoded.annotations.clone();
        let (id, guid) = match decoded.schema {
            SchemaKey::Id(id) => (id.get(), None),
            SchemaKey::Guid(guid) => (0, Some(guid.to_string())),
        };
        Self {
            id,
            guid,
            format: decoded.format.map(SchemaFormat::name),
            error: decoded.json.as_ref().err().map(ToString::to_string),
            type_name,
            branches: branches.into_iter().map(|branch| (branch.path, branch.type_name)).collect(),
            times,
            readable: (form == Some(Form::Readable)).then_some(true),
            raw_fields,
            other_reading,
            text_crc: decoded.json.as_deref().ok().map(text_crc),
        }
    }
}

/// Name and value of a header.
type JsonHeader<'a> = (Cow<'a, str>, Option<Cow<'a, str>>);

/// The headers of a record as text, with the same fields as in a [`JsonRecord`].
#[derive(Debug, Serialize)]
pub(crate) struct JsonHeaders<'a> {
    headers: Vec<JsonHeader<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    headers_base64: Option<Vec<JsonHeader<'a>>>,
}

impl<'a> JsonHeaders<'a> {
    pub(crate) fn of(record: &'a ConsumedRecord) -> Self {
        let is_binary = record.headers.iter().any(|header| exact(header.value).is_some());
        Self {
            headers: headers(record, String::from_utf8_lossy),
            headers_base64: is_binary.then(|| headers(record, base64)),
        }
    }
}

fn headers<'a>(
    record: &'a ConsumedRecord,
    show: impl Fn(&'a [u8]) -> Cow<'a, str>,
) -> Vec<JsonHeader<'a>> {
    record.headers.iter().map(|header| (header.key_text(), header.value.map(&show))).collect()
}

impl<'a> JsonRecord<'a> {
    /// The record in the form for JSON, which `produce --format json` can read.
    pub fn new(record: &'a ConsumedRecord, decoded: &'a DecodedRecord, encoding: Encoding) -> Self {
        let is_text = encoding != Encoding::Base64;
        let show =
            |bytes: &'a [u8]| if is_text { String::from_utf8_lossy(bytes) } else { base64(bytes) };
        let exact = |bytes: Option<&[u8]>| exact(bytes.filter(|_| is_text));
        let JsonHeaders { headers, headers_base64 } = if is_text {
            JsonHeaders::of(record)
        } else {
            JsonHeaders { headers: headers(record, show), headers_base64: None }
        };
        let part = |bytes: Option<&'a [u8]>, json: Option<&'a str>| match json {
            Some(json) => (Some(json.into()), bytes.map(|bytes| STANDARD.encode(bytes))),
            None => (bytes.map(show), exact(bytes)),
        };
        let (key, key_base64) = part(record.key.as_deref(), decoded.key_json());
        let (value, value_base64) = part(record.value.as_deref(), decoded.value_json());
        Self {
            topic: record.topic.as_str(),
            partition: record.partition.get(),
            offset: record.offset.get(),
            timestamp: record.timestamp.get(),
            key,
            value,
            headers,
            encoding: (!is_text).then_some("base64"),
            key_base64,
            value_base64,
            headers_base64,
            key_schema: decoded.key.as_ref().map(Into::into),
            value_schema: decoded.value.as_ref().map(Into::into),
        }
    }
}

fn base64(bytes: &[u8]) -> Cow<'_, str> {
    STANDARD.encode(bytes).into()
}
