//! JSON as producers write it: the payloads of JSON Schema, and the text of Avro schemas.

use std::borrow::Cow;

use serde::de::IgnoredAny;
use serde_json::Value;

use crate::error::cause;

/// Python writes these words for the numbers that JSON lacks.
const NON_FINITE: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

/// The title of a JSON Schema, unless the schema offers several types.
pub(crate) fn title(schema: &str) -> Option<String> {
    let schema: Value = serde_json::from_str(schema).ok()?;
    let has_choice = ["oneOf", "anyOf"].iter().any(|keyword| schema.get(keyword).is_some());
    schema.get("title")?.as_str().filter(|_| !has_choice).map(str::to_owned)
}

/// The names of the properties that a JSON Schema lists at its top.
pub(crate) fn properties(schema: &str) -> Vec<String> {
    let schema: Value = serde_json::from_str(schema).unwrap_or_default();
    let properties = schema.get("properties").and_then(Value::as_object);
    properties.map_or_default(|properties| properties.keys().cloned().collect())
}

/// Checks the syntax, and keeps the text, so that no number is rounded.
pub(crate) fn one_line(payload: &[u8]) -> Result<String, String> {
    let text = standard(str::from_utf8(payload).map_err(cause)?)?;
    // Inside of strings, these characters are escaped.
    Ok(text.replace(['\n', '\r', '\t'], ""))
}

/// Valid JSON from a text that may have comments, as Avro's Java library allows, and `NaN`.
pub(crate) fn standard(text: &str) -> Result<Cow<'_, str>, String> {
    let Err(error) = serde_json::from_str::<IgnoredAny>(text) else { return Ok(text.into()) };
    let rewritten = without_extensions(text);
    serde_json::from_str::<IgnoredAny>(&rewritten).map_err(|_| cause(error))?;
    Ok(rewritten.into())
}

/// A number of `stored` that [`one_line`] prints as a string, if `copy` has gained that string.
pub(crate) fn quoted_number(stored: &str, copy: &str) -> Option<&'static str> {
    let printed = standard(stored).ok()?;
    NON_FINITE.into_iter().find(|word| {
        let string = quoted(word);
        let count = |text: &str| text.matches(string.as_str()).count();
        count(&printed).min(count(copy)) > count(stored)
    })
}

/// Valid JSON without the white space between its tokens.
pub(crate) fn compact(json: &str) -> String {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let is_kept = |char: &char| {
        is_in_string ^= *char == '"' && !is_escaped;
        is_escaped = *char == '\\' && !is_escaped;
        is_in_string || !char.is_ascii_whitespace()
    };
    json.chars().filter(is_kept).collect()
}

pub(crate) fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

fn without_extensions(mut rest: &str) -> String {
    let mut json = String::with_capacity(rest.len());
    let mut is_in_string = false;
    let mut is_escaped = false;
    while let Some(char) = rest.chars().next() {
        if !is_in_string {
            if let Some(after) = after_comment(rest) {
                json.push(' ');
                rest = after;
                continue;
            }
            if let Some(word) = NON_FINITE.into_iter().find(|word| rest.starts_with(word)) {
                json.extend(["\"", word, "\""]);
                rest = &rest[word.len()..];
                continue;
            }
        }
        is_in_string ^= char == '"' && !is_escaped;
        is_escaped = char == '\\' && !is_escaped;
        json.push(char);
        rest = &rest[char.len_utf8()..];
    }
    json
}

/// The text behind a leading comment.
fn after_comment(text: &str) -> Option<&str> {
    let (comment, end) = match text.strip_prefix("//") {
        Some(comment) => (comment, "\n"),
        None => (text.strip_prefix("/*")?, "*/"),
    };
    Some(comment.split_once(end).map_or("", |(_, after)| after))
}
