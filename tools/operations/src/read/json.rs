//! A record as JSON, which keeps every byte.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::ConsumedRecord;

use crate::values::exact;

/// The conversion of the bytes of keys, values and headers to text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum Encoding {
    /// As text; in JSON, bytes that are not UTF-8 become U+FFFD
    #[default]
    Text,
    /// In Base64, which keeps every byte
    Base64,
}

/// One record in JSON.
#[derive(Debug, Serialize, JsonSchema)]
pub struct JsonRecord<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Option<Cow<'a, str>>,
    value: Option<Cow<'a, str>>,
    headers: Vec<JsonHeader<'a>>,
    /// The encoding of key, value and headers; `None` for text.
    #[serde(skip_serializing_if = "Option::is_none")]
    encoding: Option<&'static str>,
    /// The exact bytes in Base64, if the field without this suffix is not valid UTF-8 and so contains U+FFFD.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    headers_base64: Option<Vec<JsonHeader<'a>>>,
}

/// Name and value of a header.
type JsonHeader<'a> = (Cow<'a, str>, Option<Cow<'a, str>>);

impl<'a> JsonRecord<'a> {
    /// The record in the form for JSON, which `produce --format json` can read.
    pub fn new(record: &'a ConsumedRecord, encoding: Encoding) -> Self {
        let is_text = encoding == Encoding::Text;
        let show =
            |bytes: &'a [u8]| if is_text { String::from_utf8_lossy(bytes) } else { base64(bytes) };
        let exact = |bytes: Option<&[u8]>| exact(bytes.filter(|_| is_text));
        let headers = |show: &dyn Fn(&'a [u8]) -> Cow<'a, str>| -> Vec<JsonHeader<'a>> {
            let headers = record.headers.iter();
            headers.map(|header| (header.key_text(), header.value.map(show))).collect()
        };
        let has_exact_headers = record.headers.iter().any(|header| exact(header.value).is_some());
        Self {
            topic: record.topic.as_str(),
            partition: record.partition.get(),
            offset: record.offset.get(),
            timestamp: record.timestamp.get(),
            key: record.key.as_deref().map(show),
            value: record.value.as_deref().map(show),
            headers: headers(&show),
            encoding: (!is_text).then_some("base64"),
            key_base64: exact(record.key.as_deref()),
            value_base64: exact(record.value.as_deref()),
            headers_base64: has_exact_headers.then(|| headers(&|bytes| base64(bytes))),
        }
    }
}

fn base64(bytes: &[u8]) -> Cow<'static, str> {
    STANDARD.encode(bytes).into()
}
