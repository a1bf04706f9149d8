//! A record as the fields of a form, and back.
//!
//! Browsers change carriage returns and NUL in a field, and cannot hold bytes that are not UTF-8. Such a record is edited
//! in Base64.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::json;
use thalweg_client::ConsumedRecord;
use thalweg_operations::publish::Draft;
use thalweg_operations::read::Encoding;

use crate::error::HttpError;
use crate::pages::command_line::CommandLine;
use crate::pages::form;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    /// Empty for a record without a key.
    pub(super) key: String,
    pub(super) value: String,
    pub(super) tombstone: bool,
    /// Lines of `NAME=VALUE`, or of `NAME` for a header without a value.
    pub(super) headers: String,
    pub(super) partition: String,
    /// Applies to the key, the value and the values of headers.
    pub(super) encoding: Encoding,
}

impl Fields {
    pub(super) fn of(record: &ConsumedRecord) -> Self {
        let is_text = |bytes: &[u8], controls: &str| {
            let is_kept = |char: char| !char.is_control() || controls.contains(char);
            str::from_utf8(bytes).is_ok_and(|text| text.chars().all(is_kept))
        };
        let is_text = record.key.as_deref().is_none_or(|key| is_text(key, ""))
            && record.value.as_deref().is_none_or(|value| is_text(value, "\n\t"))
            && record.headers.iter().filter_map(|it| it.value).all(|value| is_text(value, ""));
        let encode = |bytes: &[u8]| {
            if is_text {
                String::from_utf8_lossy(bytes).into_owned()
            } else {
                STANDARD.encode(bytes)
            }
        };
        let headers = record.headers.iter().map(|header| match header.value {
            Some(value) => format!("{}={}", header.key_text(), encode(value)),
            None => header.key_text().into_owned(),
        });
        Self {
            key: record.key.as_deref().map(encode).unwrap_or_default(),
            value: record.value.as_deref().map(encode).unwrap_or_default(),
            tombstone: record.value.is_none(),
            headers: headers.collect::<Vec<_>>().join("\n"),
            partition: String::new(),
            encoding: if is_text { Encoding::Text } else { Encoding::Base64 },
        }
    }

    /// False for an empty key, and for names of headers that a line cannot hold.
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
        let decode = |label: &str, text: &str| -> Result<Cow<'static, [u8]>, HttpError> {
            if self.encoding == Encoding::Text {
                return Ok(text.as_bytes().to_vec().into());
            }
            let digits: String = text.split_whitespace().collect();
            let invalid = |error| HttpError::invalid(format!("the {label} is not Base64: {error}"));
            STANDARD.decode(digits).map(Cow::Owned).map_err(invalid)
        };
        let mut headers = Vec::new();
        for (name, value) in self.header_pairs() {
            headers
                .push((name.into(), value.map(|it| decode("value of a header", it)).transpose()?));
        }
        Ok(Draft {
            key: self.key().map(|key| decode("key", key)).transpose()?,
            value: self.value().map(|value| decode("value", &value)).transpose()?,
            timestamp: None,
            headers,
        })
    }

    pub(super) fn command<'a>(&self, topic: &'a str) -> CommandLine<'a> {
        let command =
            CommandLine::new("produce", topic).option("--partition", self.partition.trim());
        let is_plain = self.encoding == Encoding::Text
            && self.header_pairs().all(|(name, value)| value.is_some() && name == name.trim());
        let is_line =
            |value: &String| !value.trim().is_empty() && !value.contains(char::is_control);
        if let Some(value) = self.value().filter(|value| is_plain && is_line(value)) {
            let command = command.option("--key", &self.key).input(&value);
            return form::lines(&self.headers)
                .fold(command, |it, line| it.option("--header", line));
        }
        let headers: Vec<_> = self.header_pairs().collect();
        let mut line = json!({ "key": self.key(), "value": self.value(), "headers": headers });
        if self.encoding == Encoding::Base64 {
            line["encoding"] = "base64".into();
        }
        command.flag("--format json").input(&line.to_string())
    }

    fn key(&self) -> Option<&str> {
        Some(self.key.as_str()).filter(|key| !key.is_empty())
    }

    /// Browsers send each line break as CR LF.
    fn value(&self) -> Option<String> {
        (!self.tombstone).then(|| self.value.replace("\r\n", "\n"))
    }

    fn header_pairs(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        let lines = form::lines(&self.headers);
        lines.map(|line| line.split_once('=').map_or((line, None), |(name, it)| (name, Some(it))))
    }
}
