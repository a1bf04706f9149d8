//! JSON as a tree of `<details>`, or as one line.
//!
//! Names, strings and numbers are copied from the source, so digits, order and duplicate fields
//! survive.

use std::fmt;

use maud::{Html, html};
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use thalweg_operations::values;

use crate::pages::ui;

/// Deeper values stay on one line. This bounds the recursion, and how often a byte is parsed.
const DEPTH_MAX: usize = 16;

/// Deeper values are closed at first.
const OPEN_DEPTH_MAX: usize = 3;

/// An object or array of at most this length stays on one line.
const INLINE_BYTES_MAX: usize = 48;

pub(super) fn is_valid(text: &str) -> bool {
    serde_json::from_str::<&RawValue>(text).is_ok()
}

/// `None` unless the text is a JSON object or array.
pub(super) fn tree(text: &str) -> Option<Html> {
    let root: &RawValue = serde_json::from_str(text).ok()?;
    root.get().starts_with(['{', '[']).then(|| html! { div.json { (node(None, root, 0)) } })
}

/// Marks the names of fields. The text may end anywhere, and need not be valid.
pub(super) fn line(text: &str) -> Html {
    let mut parts = Vec::new();
    let mut done = 0;
    let mut string_start = None;
    let mut is_escaped = false;
    for (position, char) in text.char_indices() {
        match (string_start, char) {
            (Some(_), _) if is_escaped => is_escaped = false,
            (Some(_), '\\') => is_escaped = true,
            (None, '"') => string_start = Some(position),
            (Some(start), '"') => {
                string_start = None;
                let end = position + 1;
                if text[end..].trim_start().starts_with(':') {
                    parts.push((&text[done..start], &text[start..end]));
                    done = end;
                }
            }
            _ => {}
        }
    }
    html! {
        @for (before, name) in parts { (between(before)) span.name { (ui::name(name)) } }
        (between(&text[done..]))
    }
}

/// Replaces the line breaks and indentation of formatted JSON by a space each.
fn between(text: &str) -> Html {
    let mut lines = text.split('\n').map(|line| line.trim_end_matches('\r'));
    html! {
        (ui::name(lines.next().unwrap_or_default()))
        @for line in lines { " " (ui::name(line.trim_start_matches([' ', '\t']))) }
    }
}

fn node(name: Option<&RawValue>, value: &RawValue, depth: usize) -> Html {
    let label = html! { @if let Some(name) = name { span.name { (ui::name(name.get())) } ": " } };
    let text = value.get();
    let is_inline = depth >= DEPTH_MAX || (depth > 0 && text.len() <= INLINE_BYTES_MAX);
    let children = if is_inline { None } else { serde_json::from_str(text).ok() };
    let Some(Children(children)) = children.filter(|it: &Children<'_>| !it.0.is_empty()) else {
        return html! { div { (label) (leaf(text)) } };
    };
    let (open, close, noun) =
        if text.starts_with('{') { ("{", "}", "field") } else { ("[", "]", "item") };
    html! {
        details open[depth <= OPEN_DEPTH_MAX] {
            summary {
                (label) (open)
                span.folded { " " (values::count(children.len(), noun)) " " (close) }
            }
            div.children { @for (name, value) in children { (node(name, value, depth + 1)) } }
            (close)
        }
    }
}

fn leaf(text: &str) -> Html {
    let class = match text.as_bytes().first() {
        Some(b'{' | b'[') => return line(text),
        Some(b'"') => "string",
        Some(b't' | b'f' | b'n') => "literal",
        _ => "number",
    };
    html! { span class=(class) { (ui::name(text)) } }
}

/// The fields of an object with their names, or the items of an array, in the order of the source.
struct Children<'a>(Vec<(Option<&'a RawValue>, &'a RawValue)>);

impl<'a> Deserialize<'a> for Children<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self(Vec::new()))
    }
}

impl<'a> Visitor<'a> for Children<'a> {
    type Value = Self;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        while let Some((name, value)) = fields.next_entry()? {
            self.0.push((Some(name), value));
        }
        Ok(self)
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut items: A) -> Result<Self, A::Error> {
        while let Some(value) = items.next_element()? {
            self.0.push((None, value));
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The text that a browser shows.
    fn text(markup: Html) -> String {
        let html = markup.into_string();
        let parts = html.split('<').map(|part| part.split_once('>').map_or(part, |it| it.1));
        parts.collect::<String>().replace("&quot;", "\"")
    }

    #[test]
    fn digits_order_and_duplicates_survive() {
        let source = r#"{"z":18446744073709551617,"a":1.10,"z":1e400,"\ud800":[]}"#;
        let shown = r#"{ 4 fields }"z": 18446744073709551617"a": 1.10"z": 1e400"\ud800": []}"#;
        assert_eq!(text(tree(source).unwrap()), shown);
    }

    #[test]
    fn only_objects_and_arrays_are_trees() {
        for source in ["12", "\"a\"", "{\"a\":1", "{} {}", ""] {
            assert!(tree(source).is_none(), "{source}");
        }
    }

    #[test]
    fn deep_nesting_ends_in_one_line() {
        let source = "[".repeat(30_000) + &"]".repeat(30_000);
        let shown = tree(&source).unwrap().into_string();
        assert_eq!(shown.matches("<details").count(), DEPTH_MAX);
    }

    #[test]
    fn line_marks_names_and_keeps_the_text() {
        let source = r#"{"a\":":"b\\", "ü" : ["c"],"d"#;
        assert_eq!(text(line(source)), source);
        assert_eq!(line(source).into_string().matches("class=\"name\"").count(), 2);
        assert_eq!(text(line("{\r\n\t\"a\": 1\n}")), "{ \"a\": 1 }");
    }
}
