//! Selects a field of a JSON line by a dotted path.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::str::FromStr;

use serde_json::value::RawValue;
use thalweg_protocol::TimestampMs;
use thalweg_protocol::filter::fields_at;

use super::json::{LIST_HINT, parse_moment};
use super::table::LAYOUT_HINT;

/// The names from the outermost object to the field, such as `properties.net`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldPath {
    names: Vec<String>,
    /// The names with dots between them.
    text: String,
}

impl FromStr for FieldPath {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let names: Vec<String> = text.split('.').map(str::to_owned).collect();
        if names.iter().any(String::is_empty) {
            return Err(
                "write it as a name, or as names with dots between them: properties.net".to_owned()
            );
        }
        Ok(Self { names, text: text.to_owned() })
    }
}

/// Maximum number of field names in an error message.
const NAMES_MAX: usize = 12;

impl FieldPath {
    /// The JSON of the field, if one pass over the line finds exactly one.
    fn only_field<'a>(&self, line: &'a str) -> Option<&'a str> {
        // In a search, this name stands for any field.
        if self.text.split('.').any(|name| name == "*") {
            return None;
        }
        let [field] = fields_at(line.as_bytes(), &self.text)[..] else { return None };
        str::from_utf8(field).ok()
    }

    /// The field's JSON. Of several candidates, takes each name as one level, and only if that
    /// fails tries `descend`.
    fn find<'a>(&self, line: &'a RawValue) -> Result<&'a str, String> {
        let line = line.get();
        if let Some(field) = self.only_field(line) {
            return Ok(field);
        }
        let mut found = line;
        for (depth, name) in self.names.iter().enumerate() {
            found = match step(found, name) {
                Some(inner) => inner,
                None => {
                    return descend(line, &self.names).ok_or_else(|| self.missing(depth, found));
                }
            };
        }
        Ok(found)
    }

    /// The column of this name in a row of CSV, which is given as a JSON object. Headings are typed
    /// by people, so the case of their letters may differ.
    pub(super) fn column(&self, row: &RawValue) -> Result<Cow<'_, Self>, String> {
        if self.only_field(row.get()).is_some() {
            return Ok(Cow::Borrowed(self));
        }
        let cells = fields(row.get()).unwrap_or_default();
        let similar = || cells.keys().find(|name| self.is_column(name));
        match cells.get_key_value(&self.text).map(|(name, _)| name).or_else(similar) {
            Some(name) => Ok(Cow::Owned(Self { names: vec![name.clone()], text: name.clone() })),
            None => Err(format!(
                "there is no column {self}, only {}\n  hint: {LAYOUT_HINT}",
                listed(cells.keys())
            )),
        }
    }

    pub(super) fn is_column(&self, heading: &str) -> bool {
        heading.to_lowercase() == self.text.to_lowercase()
    }

    /// The field as a record key; `None` for null. A number keeps its original digits.
    pub(super) fn key<'a>(&self, line: &'a RawValue) -> Result<Option<Cow<'a, str>>, String> {
        let found = self.find(line)?;
        match found.as_bytes().first() {
            Some(b'n') => Ok(None),
            Some(b'"') => serde_json::from_str::<String>(found)
                .map(|text| Some(text.into()))
                .map_err(|error| format!("field {self}: {error}")),
            Some(b'{') => Err(format!(
                "field {self} is an object, which cannot be a key; choose one of its fields: {}",
                listed(fields(found).unwrap_or_default().keys())
            )),
            Some(b'[') => Err(format!("field {self} is a list, which cannot be a key")),
            _ => Ok(Some(found.into())),
        }
    }

    /// The field as a timestamp.
    pub(super) fn timestamp(&self, line: &RawValue) -> Result<TimestampMs, String> {
        let found = self.find(line)?;
        parse_moment(found).ok_or_else(|| {
            format!(
                "field {self} is {found}, which is no moment; expected milliseconds or seconds since 1970, \
                 or a text such as \"2018-02-01T12:30:00Z\""
            )
        })
    }

    /// The error for a missing field: how far the path matches, and which fields exist there.
    fn missing(&self, depth: usize, found: &str) -> String {
        let there = self.names.get(..depth).unwrap_or_default().join(".");
        let at = if there.is_empty() { "it".to_owned() } else { format!("{there:?}") };
        let has = match (fields(found), items(found)) {
            (Some(fields), _) if fields.is_empty() => "has no field at all".to_owned(),
            (Some(fields), _) => format!("has {}", listed(fields.keys())),
            (None, Some(items)) if depth == 0 => {
                format!("is a JSON array of {}{LIST_HINT}", items.len())
            }
            (None, Some(items)) => format!("is a list of {}", items.len()),
            (None, None) => format!("is {found}"),
        };
        format!("there is no field {self}: {at} {has}")
    }
}

/// Finds a field if names of fields contain dots, as in `{"log.level":"info"}`.
fn descend<'a>(value: &'a str, names: &[String]) -> Option<&'a str> {
    if names.is_empty() {
        return Some(value);
    }
    (1..=names.len()).find_map(|count| {
        let (name, rest) = names.split_at_checked(count)?;
        descend(step(value, &name.join("."))?, rest)
    })
}

fn step<'a>(value: &'a str, name: &str) -> Option<&'a str> {
    match fields(value) {
        Some(fields) => fields.get(name).copied().map(RawValue::get),
        None => items(value)?.get(name.parse::<usize>().ok()?).copied().map(RawValue::get),
    }
}

/// The fields, if the value is an object.
fn fields(value: &str) -> Option<BTreeMap<String, &RawValue>> {
    serde_json::from_str(value).ok()
}

/// The elements, if the value is an array.
fn items(value: &str) -> Option<Vec<&RawValue>> {
    serde_json::from_str(value).ok()
}

fn listed<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    let more = names.len().saturating_sub(NAMES_MAX);
    let names: Vec<&str> = names.take(NAMES_MAX).map(String::as_str).collect();
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}{more}", names.join(", "))
}

impl std::fmt::Display for FieldPath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(path: &str, line: &str) -> Result<Option<String>, String> {
        let path: FieldPath = path.parse().unwrap();
        let key = path.key(serde_json::from_str(line).unwrap())?;
        Ok(key.map(Cow::into_owned))
    }

    #[test]
    fn keys_are_texts_numbers_truths_or_null() {
        let line = r#"{"a":{"b":"x"},"n":1.50,"t":true,"z":null,"l":["p","q"]}"#;
        assert_eq!(key("a.b", line), Ok(Some("x".to_owned())));
        assert_eq!(key("n", line), Ok(Some("1.50".to_owned())));
        assert_eq!(key("t", line), Ok(Some("true".to_owned())));
        assert_eq!(key("z", line), Ok(None));
        assert_eq!(key("l.1", line), Ok(Some("q".to_owned())));
        let dotted = r#"{"a.b":"x","c":{"d.e":{"f":"y"}},"a":1}"#;
        assert_eq!(key("a.b", dotted), Ok(Some("x".to_owned())));
        assert_eq!(key("c.d.e.f", dotted), Ok(Some("y".to_owned())));
    }

    #[test]
    fn one_of_several_candidates_is_the_key() {
        let found = |key: &str| Ok(Some(key.to_owned()));
        assert_eq!(key("id", r#"{"id":1,"id":2}"#), found("2"));
        assert_eq!(key("a.b", r#"{"a":{"b":1},"a.b":2}"#), found("1"));
        assert_eq!(key("a.b", r#"{"a.b":2,"a":{"b":1}}"#), found("1"));
        assert_eq!(key("*", r#"{"*":1}"#), found("1"));
        assert!(key("*", r#"{"a":1}"#).is_err());
    }

    #[test]
    fn a_missing_field_says_what_there_is() {
        let line = r#"{"a":{"b":"x","c":1},"l":[1]}"#;
        let error = |path| key(path, line).unwrap_err();
        assert_eq!(error("x"), r#"there is no field "x": it has a, l"#);
        assert_eq!(error("a.x"), r#"there is no field "a.x": "a" has b, c"#);
        assert_eq!(error("a.b.x"), r#"there is no field "a.b.x": "a.b" is "x""#);
        let list = key("x", r#"[{"x":1},{"x":2}]"#).unwrap_err();
        assert!(
            list.contains("it is a JSON array of 2; ") && list.contains("jq -c '.[]'"),
            "{list}"
        );
        assert!(error("a").contains("choose one of its fields: b, c"));
        assert!("a..b".parse::<FieldPath>().is_err());
    }

    #[test]
    fn moments_are_milliseconds_or_texts() {
        let moment = |line: &str| {
            let path: FieldPath = "t".parse().unwrap();
            path.timestamp(serde_json::from_str(line).unwrap()).map(TimestampMs::get)
        };
        assert_eq!(moment(r#"{"t":1517443200000}"#), Ok(1_517_443_200_000));
        assert_eq!(moment(r#"{"t":"2018-02-01T00:00:00Z"}"#), Ok(1_517_443_200_000));
        assert_eq!(moment(r#"{"t":1517443200.25}"#), Ok(1_517_443_200_250));
        assert_eq!(moment(r#"{"t":"1517443200"}"#), Ok(1_517_443_200_000));
        assert!(moment(r#"{"t":"soon"}"#).unwrap_err().contains("expected milliseconds"));
    }
}
