//! Renders the bytes of a key, a value or a header: JSON as a tree, other text as it is, the rest
//! as an integer or in hex.
//!
//! Never converts a number or reorders a field: the page shows the digits that the producer wrote.
//!
//! Bytes that were decoded with a schema are shown as the resulting JSON. Their `Annotations` name
//! the record types, the fields that do not fit the schema, and a second reading if the bytes are
//! ambiguous.

use std::fmt::Write as _;

use maud::{Html, html};
use thalweg_operations::binary::{self, Integer, hex};
use thalweg_operations::values;
use thalweg_registry_client::{Annotations, Decoded, SchemaKey, may_be_coincidence, schema_id};

use super::json;
use crate::pages::ui::{self, Tone};

/// The most bytes of a key or value on the page of a record.
pub(super) const SHOWN_BYTES_MAX: usize = 64 * 1024;

/// The same for binary data, of which each byte takes four characters.
const DUMPED_BYTES_MAX: usize = 4 * 1024;

/// The most bytes of a key or value in the row of a table.
const PREVIEW_BYTES_MAX: usize = 240;

/// The same for binary data.
const PREVIEW_HEX_BYTES_MAX: usize = 32;

const DUMP_LINE_BYTES: usize = 16;

/// A key, a value, or the name or value of a header.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordField<'a> {
    bytes: Option<&'a [u8]>,
    decoded: Option<&'a Decoded>,
}

impl<'a> RecordField<'a> {
    pub(super) const fn new(bytes: Option<&'a [u8]>, decoded: Option<&'a Decoded>) -> Self {
        Self { bytes, decoded }
    }

    /// The decoded JSON if there is any, else the bytes if they are text.
    fn text(self) -> Option<&'a str> {
        let json = self.decoded.and_then(|it| it.json.as_deref().ok());
        json.or_else(|| binary::text(self.bytes?))
    }

    /// The number that the bytes may be, unless they have been decoded.
    fn integer(self) -> Option<Integer> {
        binary::integer(self.bytes?).filter(|_| self.text().is_none())
    }

    /// The schema that the registry was asked for, or that the bytes clearly name.
    fn schema(self) -> Option<SchemaKey> {
        let named = self.bytes.filter(|bytes| !may_be_coincidence(bytes)).and_then(schema_id);
        self.decoded.map(|it| it.schema).or(named.map(SchemaKey::Id))
    }

    /// The schema, if the registry has it.
    pub(super) fn known_schema(self) -> Option<SchemaKey> {
        self.decoded.filter(|it| it.format.is_some()).map(|it| it.schema)
    }

    fn annotations(self) -> Option<&'a Annotations> {
        self.decoded.map(|it| &it.annotations)
    }

    /// The beginning of the content, on one line.
    pub(super) fn preview(self) -> Html {
        match (self.bytes, self.text()) {
            (None, _) => absent("null"),
            (Some([]), _) => absent("empty"),
            (_, Some(text)) => {
                let start = beginning(text, PREVIEW_BYTES_MAX);
                let is_json = text.starts_with(['{', '[']);
                html! {
                    @if let Some(annotations) = self.annotations() { (type_label(annotations)) }
                    @if is_json { (json::line(start)) } @else { (ui::name(start)) }
                    @if start.len() < text.len() { "…" }
                    @if let Some(other) = self.annotations().and_then(|it| it.other_reading.as_ref()) {
                        " " span.absent { "or " (beginning(other, PREVIEW_BYTES_MAX)) " if written by Apicurio" }
                    }
                }
            }
            (Some(bytes), None) => {
                if let Some(integer) = self.integer() {
                    return number(integer, bytes);
                }
                let start = bytes.get(..PREVIEW_HEX_BYTES_MAX).unwrap_or(bytes);
                html! { span.hex { (hex(start)) } @if start.len() < bytes.len() { "…" } }
            }
        }
    }

    /// The preview, which opens the whole content if it is only the beginning.
    pub(super) fn expandable(self) -> Html {
        let bytes_max =
            if self.text().is_some() { PREVIEW_BYTES_MAX } else { PREVIEW_HEX_BYTES_MAX };
        if self.bytes.is_none_or(|bytes| bytes.len() <= bytes_max) {
            return self.preview();
        }
        html! {
            details.expandable {
                summary { span.beginning { (self.preview()) " " } span.dim { (self.description()) } }
                div.content { (self.full()) }
            }
        }
    }

    /// The format and the size, such as `JSON, 712 B`.
    pub(super) fn description(self) -> String {
        let Some(bytes) = self.bytes else { return String::new() };
        let format = match (self.decoded.and_then(|it| it.format), self.schema(), self.text()) {
            (Some(format), Some(schema), _) => format!("{format}, schema {schema}"),
            (None, Some(schema), _) => format!("schema {schema}"),
            (_, None, Some(text)) if json::is_valid(text) => "JSON".to_owned(),
            (_, None, Some(_)) => "text".to_owned(),
            (_, None, None) => "binary".to_owned(),
        };
        format!("{format}, {}", values::size(bytes.len() as u64))
    }

    /// The whole content, or its beginning and a note if it is too large.
    pub(super) fn full(self) -> Html {
        let body = match (self.bytes, self.text()) {
            (None, _) => absent("null"),
            (Some([]), _) => absent("empty"),
            (_, Some(text)) => full_text(text),
            (Some(bytes), None) => {
                let start = bytes.get(..DUMPED_BYTES_MAX).unwrap_or(bytes);
                html! {
                    @if let Some(integer) = self.integer() { p.mono { (number(integer, bytes)) } }
                    pre.code.dump tabindex="0" { (dump(start)) } (truncation_note(start.len(), bytes.len()))
                }
            }
        };
        html! {
            (self.schema_notice())
            @if let Some(annotations) = self.annotations() { (types(annotations)) }
            (body)
        }
    }

    fn schema_notice(self) -> Html {
        match (self.decoded.map(|it| &it.json), self.schema()) {
            (Some(Err(error)), _) => ui::notice(Tone::Warn, &ui::prose(&error.to_string())),
            (Some(Ok(_)), _) => self.annotations().map_or_default(decoding_notice),
            (None, Some(schema)) => {
                let hint = format!(
                    "These bytes seem to be written with schema {schema}. If another registry has \
                     that schema, start the console with `--schema-registry URL`."
                );
                ui::notice(Tone::Plain, &ui::prose(&hint))
            }
            (None, None) => html! {},
        }
    }
}

/// The type for a row, without its namespace. If the value wraps another record, the inner type is
/// shown, because it is more specific.
fn type_label(annotations: &Annotations) -> Html {
    let inner = annotations.inner_records().next().map(|branch| &branch.type_name);
    let name = inner.or(annotations.type_name.as_ref()).and_then(|it| it.rsplit('.').next());
    html! {
        @if let Some(name) = name {
            span.type-name { (ui::name(beginning(name, PREVIEW_BYTES_MAX))) " " }
        }
    }
}

fn types(annotations: &Annotations) -> Html {
    let whole = annotations.type_name.iter().map(|name| (name, None));
    let inner = annotations.inner_records().map(|branch| (&branch.type_name, Some(&branch.path)));
    let types: Vec<_> = whole.chain(inner).collect();
    html! {
        @if !types.is_empty() {
            p.mono { @for (index, (name, path)) in types.into_iter().enumerate() {
                @if index > 0 { ", " }
                span.type-name { (ui::name(name)) }
                @if let Some(path) = path { span.dim { " at " (ui::name(path)) } }
            } }
        }
    }
}

fn decoding_notice(annotations: &Annotations) -> Html {
    let paths = annotations.raw_fields.join(", ");
    html! {
        @if !paths.is_empty() {
            (ui::notice(Tone::Warn, &html! {
                "These fields do not fit the schema, and are shown raw: " code { (ui::name(&paths)) }
            }))
        }
        @if let Some(other) = &annotations.other_reading {
            (ui::notice(Tone::Warn, &html! {
                "These bytes are shown as Confluent's serializers mean them. If Apicurio's serializer has written them, they mean "
                code { (other) } "."
            }))
        }
    }
}

fn number(Integer { value, type_name }: Integer, bytes: &[u8]) -> Html {
    html! { span.hex title=(hex(bytes)) { (value) } " " span.absent { (type_name) } }
}

fn absent(word: &str) -> Html {
    html! { span.absent { (word) } }
}

fn full_text(text: &str) -> Html {
    let start = beginning(text, SHOWN_BYTES_MAX);
    let tree = (start.len() == text.len()).then(|| json::tree(text)).flatten();
    tree.unwrap_or_else(|| {
        html! {
            // The element `code` keeps a leading line break, which browsers drop right after
            // `<pre>`.
            pre.code { code {
                @for (index, line) in start.split('\n').enumerate() {
                    @if index > 0 { "\n" }
                    (ui::name(line))
                }
            } }
            (truncation_note(start.len(), text.len()))
        }
    })
}

fn truncation_note(shown: usize, all: usize) -> Html {
    let [shown_size, all_size] = [shown, all].map(|bytes| values::size(bytes as u64));
    html! { @if shown < all { p.dim { "These are the first " (shown_size) " of " (all_size) "." } } }
}

/// At most `bytes_max` bytes of whole characters.
fn beginning(text: &str, bytes_max: usize) -> &str {
    (0..=bytes_max.min(text.len())).rev().find_map(|end| text.get(..end)).unwrap_or_default()
}

/// Lines of position, hex digits and printable characters.
fn dump(bytes: &[u8]) -> String {
    let mut dump = String::new();
    for (index, line) in bytes.chunks(DUMP_LINE_BYTES).enumerate() {
        let letter = |byte: &u8| if matches!(byte, b' '..=b'~') { char::from(*byte) } else { '.' };
        let letters: String = line.iter().map(letter).collect();
        let position = index * DUMP_LINE_BYTES;
        let width = 3 * DUMP_LINE_BYTES;
        _ = writeln!(dump, "{position:04x}  {:width$} {letters}", hex(line));
    }
    dump
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plain(bytes: &[u8]) -> RecordField<'_> {
        RecordField::new(Some(bytes), None)
    }

    #[test]
    fn null_differs_from_empty_and_from_the_word() {
        let shown =
            [RecordField::new(None, None), plain(b""), plain(b"null")].map(RecordField::preview);
        let expected =
            [r#"<span class="absent">null</span>"#, r#"<span class="absent">empty</span>"#, "null"];
        assert_eq!(shown.map(Html::into_string), expected);
    }

    #[test]
    fn markup_and_controls_are_shown_as_text() {
        for bytes in ["<b>\u{1b}\u{202e}", "{\"<b>\":\"\u{202e}<b>\"}", "{<b>\u{1b}"] {
            for shown in [plain(bytes.as_bytes()).preview(), plain(bytes.as_bytes()).full()] {
                let shown = shown.into_string();
                assert!(shown.contains("&lt;b&gt;") && !shown.contains("<b>"), "{shown}");
                assert!(!shown.contains(['\u{1b}', '\u{202e}']), "{shown}");
            }
        }
    }

    #[test]
    fn bytes_that_are_no_utf8_are_hex() {
        let content = plain(b"a\xff<");
        assert_eq!(content.description(), "binary, 3 B");
        assert!(content.preview().into_string().contains("61 ff 3c"));
        assert!(content.full().into_string().contains(" a.&lt;\n"));
    }

    #[test]
    fn integers_are_numbers_and_name_no_schema() {
        let long = 1_000_000_000_000_i64.to_be_bytes();
        for (bytes, number) in [(&7_i32.to_be_bytes()[..], ">7<"), (&long[..], ">1000000000000<")] {
            assert!(plain(bytes).description().starts_with("binary"));
            for shown in [plain(bytes).preview(), plain(bytes).full()].map(Html::into_string) {
                assert!(shown.contains(number) && !shown.contains("schema"), "{shown}");
            }
        }
    }

    #[test]
    fn large_text_ends_between_characters() {
        let text = format!("a{}", "ü".repeat(SHOWN_BYTES_MAX));
        let content = plain(text.as_bytes());
        assert!(content.preview().into_string().ends_with("ü…"));
        let full = content.full().into_string();
        assert!(
            full.len() < SHOWN_BYTES_MAX + 200 && full.contains("These are the first 64.0 KiB")
        );
    }

    #[test]
    fn framed_value_names_its_schema() {
        let content = plain(b"\0\0\0\0\x07\x02a");
        assert_eq!(content.description(), "schema 7, 7 B");
        assert!(content.full().into_string().contains("--schema-registry URL"));
    }
}
