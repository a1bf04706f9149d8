//! Generates the messages, error codes and hexadecimal blocks in `docs/formats/native-*.md` from
//! their descriptions and the test vectors. `BLESS=1` rewrites these regions of the pages.

use std::collections::BTreeMap;
use std::{env, fs};

use thalweg_protocol::native::{Api, Request};
use thalweg_protocol::testing::{
    Describe, Doc, ERROR_CODES, Enumeration, Field, Shape, Struct, Variant,
};
use thalweg_protocol::{ErrorCode, Retry, with_native_request};

use super::document::{anchor, path};
use super::vectors::{self, Vector};

const MEANING_COLUMN: usize = 39;
const LINE_CHARS_MAX: usize = 100;

/// The vectors of the section "A conversation in bytes".
const CONVERSATION: [&str; 11] = [
    "preface",
    "handshake_request",
    "handshake_response",
    "metadata_1_request",
    "metadata_1_response",
    "init_producer_1_request",
    "init_producer_1_response",
    "produce_1_request",
    "produce_1_response",
    "fetch_2_request",
    "fetch_2_response",
];

#[test]
fn page_of_messages_is_current() {
    check_region("native-messages.md", "messages", &messages());
    check_region("native-messages.md", "enumerations", &enumerations());
}

#[test]
fn page_of_the_protocol_is_current() {
    check_region("native-protocol.md", "errors", &errors());
    for name in CONVERSATION {
        let block = hexadecimal(&vectors::named(name));
        check_region("native-protocol.md", &format!("{name}.hex"), &block);
    }
}

fn check_region(page: &str, region: &str, lines: &[String]) {
    const END: &str = "<!-- /generated -->";
    let start = format!("<!-- generated: {region} -->");
    let text = fs::read_to_string(path(page)).unwrap();
    let (before, rest) = text.split_once(&start).unwrap_or_else(|| panic!("{page} lacks {start}"));
    let (found, after) = rest.split_once(END).unwrap_or_else(|| panic!("{page} lacks {END}"));
    let expected = format!("\n\n{}\n\n", lines.join("\n").trim());
    if found != expected {
        let may_write = env::var_os("BLESS").is_some();
        assert!(may_write, "{page}: the region `{region}` is outdated; run this test with BLESS=1");
        fs::write(path(page), [before, &start, &expected, END, after].concat()).unwrap();
    }
}

/// The table of all requests, and a section for each request.
fn messages() -> Vec<String> {
    let vectors = vectors::all();
    let mut table = vec!["| number | request | versions |\n|---|---|---|".to_owned()];
    let mut sections = Vec::new();
    for &api in Api::ALL {
        let number = api.number();
        let range = api.range();
        let (noun, versions) = match range.version_max {
            max if max == range.version_min => ("version", max.to_string()),
            max => ("versions", format!("{} to {max}", range.version_min)),
        };
        let heading = format!("{number} · {api:?} ({noun} {versions})");
        table.push(format!("| {number} | [{api:?}](#{}) | {versions} |", anchor(&heading)));
        sections.push(format!("\n### {heading}"));
        for (message, direction) in messages_of(api).into_iter().zip(["request", "response"]) {
            let name = message.name;
            let doc = paragraphs(message.doc).join("\n\n");
            let rows = rows(message, "").join("\n");
            let rows = if rows.is_empty() { "(no fields)" } else { &rows };
            sections.push(format!("\n#### {name}\n\n{doc}\n\n```text\n{rows}\n```\n"));
            sections.push(vector_files(&vectors, api, direction));
        }
    }
    [table, sections].concat()
}

/// The request and the response.
fn messages_of(api: Api) -> [&'static Struct; 2] {
    let shapes = with_native_request!(api, R => [R::SHAPE, <R as Request>::Response::SHAPE]);
    shapes.map(|shape| {
        let Shape::Struct(message) = shape else { panic!("a message of {api:?} is no struct") };
        message
    })
}

/// Joins the lines of each paragraph, and turns rustdoc's links into plain names.
fn paragraphs(doc: Doc) -> Vec<String> {
    let lines: Vec<_> = doc.iter().map(|line| line.trim()).collect();
    lines
        .split(|line| line.is_empty())
        .filter(|paragraph| !paragraph.is_empty())
        .map(|paragraph| paragraph.join(" ").replace("[`", "`").replace("`]", "`"))
        .collect()
}

/// The first paragraph.
fn summary(doc: Doc) -> String {
    paragraphs(doc).into_iter().next().unwrap_or_default()
}

fn vector_files(vectors: &[Vector], api: Api, direction: &str) -> String {
    let files: Vec<_> = vectors
        .iter()
        .filter(|vector| vector.api == api.number() && vector.name.ends_with(direction))
        .map(|vector| format!("`{}.hex`", vector.name))
        .collect();
    assert!(!files.is_empty(), "the {direction} of {api:?} has no test vector");
    format!("Test vectors: {}", files.join(", "))
}

/// The fields of a struct. The fields of its parts are indented.
fn rows(owner: &Struct, indent: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for field in owner.fields {
        assert!(!summary(field.doc).is_empty(), "{}.{} has no doc comment", owner.name, field.name);
        let label = format!("{indent}{}", field.name);
        let head = format!("{label:28} {}", notation(field.shape));
        lines.extend(wrap(&head, &meaning(field)));
        if let Shape::Struct(part) = innermost(field.shape) {
            lines.extend(rows(part, &format!("{indent}  ")));
        }
    }
    lines
}

/// `T` of a type such as `Option<Vec<T>>`.
fn innermost(shape: &Shape) -> &Shape {
    match shape {
        Shape::Optional(inner) | Shape::List(inner) => innermost(inner),
        _ => shape,
    }
}

/// A type in the notation of the pages.
fn notation(shape: &Shape) -> String {
    match shape {
        Shape::Plain(name) => (*name).to_owned(),
        Shape::Optional(value) => format!("{}?", notation(value)),
        Shape::List(Shape::Struct(_)) => "[ ]".to_owned(),
        Shape::List(element) => format!("[{}]", notation(element)),
        Shape::Struct(_) => "{ }".to_owned(),
        Shape::Enumeration(enumeration) => enumeration.tag.to_owned(),
    }
}

/// The summary of a field, with its first version and the numbers of its enum.
fn meaning(field: &Field) -> String {
    let mut parts = Vec::new();
    if field.since > 0 {
        parts.push(format!("From version {} on:", field.since));
    }
    parts.push(summary(field.doc));
    if let Shape::Enumeration(Enumeration { name, variants, .. }) = innermost(field.shape) {
        let variants: Vec<_> =
            variants.iter().map(|variant| format!("{}={}", variant.number, variant.name)).collect();
        parts.push(format!("{name}: {}.", variants.join(", ")));
    }
    parts.join(" ")
}

/// Puts `meaning` into its column to the right of `head`.
fn wrap(head: &str, meaning: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = format!("{head:MEANING_COLUMN$}");
    for word in meaning.split_inclusive(' ') {
        if line.len() + word.len() > LINE_CHARS_MAX {
            lines.push(line.trim_end().to_owned());
            line = " ".repeat(MEANING_COLUMN);
        }
        line.push_str(word);
    }
    lines.push(line);
    lines
}

/// The enums that occur in any message, by their names.
fn used_enumerations() -> BTreeMap<&'static str, &'static Enumeration> {
    let mut found = BTreeMap::new();
    let mut waiting: Vec<_> = Api::ALL.iter().copied().flat_map(messages_of).collect();
    while let Some(owner) = waiting.pop() {
        for field in owner.fields {
            match innermost(field.shape) {
                Shape::Struct(part) => waiting.push(part),
                Shape::Enumeration(enumeration) => {
                    found.insert(enumeration.name, enumeration);
                }
                _ => {}
            }
        }
    }
    found
}

fn enumerations() -> Vec<String> {
    let mut lines = Vec::new();
    for (name, enumeration) in used_enumerations() {
        lines.push(format!("\n### {name}\n\n| number | name | means |\n|---|---|---|"));
        for Variant { name, doc, number } in enumeration.variants {
            lines.push(format!("| {number} | `{name}` | {} |", summary(doc)));
        }
    }
    lines
}

fn errors() -> Vec<String> {
    let mut lines = vec!["| code | name | retry | means |\n|---|---|---|---|".to_owned()];
    for (code, Variant { name, doc, number }) in ErrorCode::ALL.iter().zip(ERROR_CODES) {
        let retry = match code.retry() {
            Retry::Later => "later",
            Retry::AfterRefresh => "after refresh",
            Retry::SameSequence => "same sequence",
            Retry::Never => "never",
        };
        let summary = summary(doc);
        assert!(summary.len() > 10, "{name} needs a doc comment");
        lines.push(format!("| {number} | `{name}` | {retry} | {summary} |"));
    }
    lines
}

fn hexadecimal(vector: &Vector) -> Vec<String> {
    let mut lines = vec![format!("```text\n# {}.hex", vector.name)];
    for (row, bytes) in vector.bytes.chunks(16).enumerate() {
        let pairs: Vec<_> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        lines.push(format!("{:04x}  {}", row * 16, pairs.join(" ")));
    }
    lines.push("```".to_owned());
    lines
}
