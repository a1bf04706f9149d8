//! The JSON of Confluent's REST API, and the names in its paths.

use std::fmt;
use std::str::FromStr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thalweg_schema_formats::SchemaFormat;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// A schema, as a registry takes and returns it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Document {
    pub schema: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_type: Option<SchemaFormat>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub references: Option<Vec<Reference>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guid: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reference {
    /// The name of an Avro type, the path of a Protobuf file, or the `$ref` of a JSON Schema.
    pub name: String,
    pub subject: String,
    pub version: i32,
}

/// The part of a record that has a schema.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum RecordPart {
    Key,
    Value,
}

impl RecordPart {
    /// The subject that serializers use by default.
    pub(crate) fn subject(self, topic: &str) -> String {
        match self {
            Self::Key => format!("{topic}-key"),
            Self::Value => format!("{topic}-value"),
        }
    }
}

/// A version of a subject.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Version {
    pub subject: String,
    pub version: i32,
    pub id: u32,
    #[serde(flatten)]
    pub document: Document,
}

/// `SUBJECT` or `SUBJECT@VERSION`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct VersionName {
    pub subject: String,
    /// `None` for the latest version.
    pub version: Option<i32>,
}

impl Document {
    pub fn format(&self) -> SchemaFormat {
        self.schema_type.unwrap_or_default()
    }

    pub fn references(&self) -> &[Reference] {
        self.references.as_deref().unwrap_or_default()
    }
}

impl Reference {
    pub fn target(&self) -> VersionName {
        VersionName::new(&self.subject, self.version)
    }
}

impl Version {
    /// Whether the registry has answered from another context, because the subject itself has no
    /// such version.
    pub fn is_substitute_for(&self, subject: &str) -> bool {
        self.subject != subject && split_context(&self.subject).1 == subject
    }

    pub fn name(&self) -> VersionName {
        VersionName::new(&self.subject, self.version)
    }
}

impl VersionName {
    pub fn new(subject: &str, version: impl Into<Option<i32>>) -> Self {
        Self { subject: subject.to_owned(), version: version.into() }
    }

    /// The version that this name means in a schema of the subject `referrer`, whose context
    /// applies unless the name has its own.
    #[must_use]
    pub fn seen_from(&self, referrer: &str) -> Self {
        if self.subject.starts_with(":.") {
            return self.clone();
        }
        Self::new(&[split_context(referrer).0, &self.subject].concat(), self.version)
    }

    pub fn path(&self) -> String {
        let version = self.version.map_or_else(|| "latest".to_owned(), |it| it.to_string());
        format!("/subjects/{}/versions/{version}", escaped(&self.subject))
    }
}

/// An `@` that no version follows belongs to the subject.
impl FromStr for VersionName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
        let name = match text.rsplit_once('@') {
            Some((subject, "latest")) => Self::new(subject, None),
            Some((subject, version)) if is_number(version) => match version.parse::<i32>() {
                Ok(version @ 1..) => Self::new(subject, version),
                _ => return Err("expected a version from 1 on after the @, or latest".to_owned()),
            },
            _ => Self::new(text, None),
        };
        if name.subject.is_empty() {
            return Err("expected SUBJECT or SUBJECT@VERSION, such as orders-value@2".to_owned());
        }
        Ok(name)
    }
}

impl fmt::Display for VersionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.subject)?;
        self.version.map_or(Ok(()), |version| write!(f, "@{version}"))
    }
}

/// The prefix `:.CONTEXT:` of a subject, which is empty without a context, and the rest.
pub fn split_context(subject: &str) -> (&str, &str) {
    let name = subject.strip_prefix(":.").and_then(|rest| rest.split_once(':'));
    subject.split_at(subject.len() - name.map_or(subject, |(_, name)| name).len())
}

/// A name for a path or a query.
pub fn escaped(name: &str) -> String {
    utf8_percent_encode(name, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_follows_the_last_at_sign() {
        let parse = str::parse::<VersionName>;
        assert_eq!(parse("a@b@2"), Ok(VersionName::new("a@b", 2)));
        assert_eq!(parse("a@b"), Ok(VersionName::new("a@b", None)));
        assert_eq!(parse("a/b@latest").unwrap().path(), "/subjects/a%2Fb/versions/latest");
        for bad in ["", "@1", "a@", "a@0", "a@-1", "a@99999999999"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
