//! Generates the messages, error codes and hexadecimal blocks in `docs/formats/native-*.md` from
//! the declarations and the test vectors. `BLESS=1` rewrites these regions of the pages.

use std::any::type_name;
use std::{env, fs};

use thalweg_protocol::native::{Api, Request};
use thalweg_protocol::{ErrorCode, Retry, with_native_request};

use super::declarations::{Declarations, Member};
use super::document::{anchor, path};
use super::vectors::{self, Vector};

const MEANING_COLUMN: usize = 39;
const LINE_CHARS_MAX: usize = 100;

/// The vectors of the section "A conversation in bytes".
const CONVERSATION: [&str; 11] = [
    "preface",
    "handshake_request",
    "handshake_response",
    "metadata_request",
    "metadata_response",
    "init_producer_request",
    "init_producer_response",
    "produce_request",
    "produce_response",
    "fetch_request",
    "fetch_response",
];

#[test]
fn page_of_messages_is_current() {
    let declarations = Declarations::read();
    check_region("native-messages.md", "messages", &messages(&declarations));
    check_region("native-messages.md", "enumerations", &enumerations(&declarations));
}

#[test]
fn page_of_the_protocol_is_current() {
    check_region("native-protocol.md", "errors", &errors(&Declarations::read()));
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
fn messages(declarations: &Declarations) -> Vec<String> {
    let vectors = vectors::all();
    let mut table = vec!["| number | request | versions |\n|---|---|---|".to_owned()];
    let mut sections = Vec::new();
    for &api in Api::ALL {
        let number = api.number();
        let range = api.range();
        let (noun, versions) = match range.version_max {
            0 => ("version", "0".to_owned()),
            max => ("versions", format!("{} to {max}", range.version_min)),
        };
        let heading = format!("{number} · {api:?} ({noun} {versions})");
        table.push(format!("| {number} | [{api:?}](#{}) | {versions} |", anchor(&heading)));
        sections.push(format!("\n### {heading}"));
        let names = with_native_request!(api, R => message_names::<R>());
        for (name, direction) in names.into_iter().zip(["request", "response"]) {
            let doc = &declarations.item(name).doc;
            let rows = rows(declarations, name, "").join("\n");
            let rows = if rows.is_empty() { "(no fields)" } else { &rows };
            sections.push(format!("\n#### {name}\n\n{doc}\n\n```text\n{rows}\n```\n"));
            sections.push(vector_files(&vectors, api, direction));
        }
    }
    [table, sections].concat()
}

fn message_names<R: Request>() -> [&'static str; 2] {
    [type_name::<R>(), type_name::<R::Response>()].map(|path| path.rsplit("::").next().unwrap())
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
fn rows(declarations: &Declarations, name: &str, indent: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for field in &declarations.item(name).members {
        assert!(!field.summary.is_empty(), "{name}.{} has no doc comment", field.name);
        let kind = wire_type(declarations, &field.kind);
        let label = format!("{indent}{}", field.name);
        let head = format!("{label:28} {}", kind.replace("[{ }]", "[ ]"));
        lines.extend(wrap(&head, &meaning(declarations, field)));
        if kind.contains("{ }") {
            lines.extend(rows(declarations, innermost(&field.kind), &format!("{indent}  ")));
        }
    }
    lines
}

/// `T` of a type such as `Option<Vec<T>>`.
fn innermost(kind: &str) -> &str {
    kind.trim_end_matches('>').rsplit('<').next().unwrap()
}

/// A Rust type in the notation of the pages.
fn wire_type(declarations: &Declarations, kind: &str) -> String {
    let inside = |outer: &str| kind.strip_prefix(outer)?.strip_suffix('>');
    if let Some(inner) = inside("Option<") {
        return format!("{}?", wire_type(declarations, inner));
    }
    if let Some(inner) = inside("Vec<") {
        return format!("[{}]", wire_type(declarations, inner));
    }
    let name = match kind {
        "u8" | "u16" | "u32" | "u64" | "i8" | "i16" | "i32" | "i64" | "bool" => kind,
        "String" => "text",
        "Bytes" | "Secret" | "Headers" => "bytes",
        "TopicId" | "DirectoryId" | "ClusterId" => "uuid",
        "BrokerEpoch" | "Offset" | "ProducerId" | "TimestampMs" | "OffsetQuery" => "i64",
        "BrokerId" | "GroupEpoch" | "LeaderEpoch" | "MemberEpoch" | "PartitionIndex" => "i32",
        "ProducerEpoch" => "i16",
        "ErrorCode" | "KeyPartitioning" => "u16",
        "Operation" | "ResourceKind" | "ScramHash" | "Operator" => "u8",
        "Acl" => "acl",
        "AclFilter" => "filter",
        "Quota" => "quota",
        "AccessChange" => "change",
        _ => declarations.enumerations.get(kind).map_or("{ }", |found| &found.wire_type),
    };
    name.to_owned()
}

/// The summary of a field, with its first version and the numbers of its enum.
fn meaning(declarations: &Declarations, field: &Member) -> String {
    let mut parts = Vec::new();
    parts.extend(field.since.iter().map(|version| format!("From version {version} on:")));
    parts.push(field.summary.clone());
    let kind = innermost(&field.kind);
    if let Some(enumeration) = declarations.enumerations.get(kind) {
        let variants: Vec<_> =
            enumeration.variants.iter().map(|(number, name)| format!("{number}={name}")).collect();
        parts.push(format!("{kind}: {}.", variants.join(", ")));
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

fn enumerations(declarations: &Declarations) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, enumeration) in &declarations.enumerations {
        lines.push(format!("\n### {name}\n\n| number | name | means |\n|---|---|---|"));
        for (number, variant) in &enumeration.variants {
            let summary = &declarations.item(name).member(variant).summary;
            lines.push(format!("| {number} | `{variant}` | {summary} |"));
        }
    }
    lines
}

fn errors(declarations: &Declarations) -> Vec<String> {
    let mut lines = vec!["| code | name | retry | means |\n|---|---|---|---|".to_owned()];
    for code in ErrorCode::ALL {
        let name = format!("{code:?}");
        let retry = match code.retry() {
            Retry::Later => "later",
            Retry::AfterRefresh => "after refresh",
            Retry::SameSequence => "same sequence",
            Retry::Never => "never",
        };
        let summary = &declarations.item("ErrorCode").member(&name).summary;
        assert!(summary.len() > 10, "{name} needs a doc comment");
        lines.push(format!("| {} | `{name}` | {retry} | {summary} |", code.number()));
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
