//! The reference of the JSON output, from the schemas of the printed types.
//!
//! No rewrite removes a field from the page or changes its type, so that no script breaks by
//! accident. `tests/cli/command_line/json_output.rs` compares the page with real output.

use std::collections::BTreeSet;

use serde_json::Value;

use super::outputs::{self, DocumentedOutput};
use super::page::{ReferencePage, codes, sentence, table};

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or_default(Vec::as_slice)
}

fn alternatives(schema: &Value) -> impl Iterator<Item = &Value> {
    list(&schema["oneOf"]).iter().chain(list(&schema["anyOf"]))
}

/// Such as `[int] or null`.
fn type_name(schema: &Value) -> String {
    let types = list(&schema["type"]).iter().chain([&schema["type"]]).filter_map(Value::as_str);
    let names = types.map(|name| match name {
        "string" => "text".to_owned(),
        "integer" => "int".to_owned(),
        "boolean" => "bool".to_owned(),
        "array" if schema["prefixItems"].is_array() => {
            let items: Vec<_> = list(&schema["prefixItems"]).iter().map(type_name).collect();
            format!("[{}]", items.join(", "))
        }
        "array" => format!("[{}]", type_name(&schema["items"])),
        "object" if schema["properties"].is_null() => {
            format!("map of {}", type_name(&schema["additionalProperties"]))
        }
        other => other.to_owned(),
    });
    let mut names: Vec<_> = names.chain(alternatives(schema).map(type_name)).collect();
    names.dedup();
    assert!(!names.is_empty(), "no type in {schema}");
    names.join(" or ")
}

/// The values of an enumeration.
fn values(schema: &Value) -> Vec<&str> {
    let own = list(&schema["enum"]).iter().chain([&schema["const"]]).filter_map(Value::as_str);
    own.chain(alternatives(schema).flat_map(values)).collect()
}

fn meaning(schema: &Value) -> String {
    let doc = schema["description"].as_str().unwrap_or_default().replace("`None`", "`null`");
    format!("{doc} {}", sentence(&codes(values(schema))))
}

/// Path, type and meaning of each field below `path`, in the order of their declaration.
fn rows(path: &str, schema: &Value) -> Vec<[String; 3]> {
    if schema["items"].is_object() {
        return rows(&format!("{path}[]"), &schema["items"]);
    }
    let position = |name: &str| list(&schema["required"]).iter().position(|other| other == name);
    let mut fields: Vec<_> = schema["properties"].as_object().into_iter().flatten().collect();
    fields.sort_by_key(|&(name, _)| (position(name).unwrap_or(usize::MAX), name));
    let mut found: Vec<_> = alternatives(schema).flat_map(|other| rows(path, other)).collect();
    for (name, field) in fields {
        let path = format!("{path}.{name}");
        let presence = if position(name).is_some() { "" } else { ", optional" };
        found.push([codes([&path]), type_name(field) + presence, meaning(field)]);
        found.extend(rows(&path, field));
    }
    found
}

/// One section, or a section for each `kind` of document.
fn sections(output: &DocumentedOutput) -> String {
    let fields = |schema: &Value| table(["field", "type", "meaning"], rows("", schema));
    let (command, others) = output.commands.split_first().unwrap();
    let mut parts = vec![format!("\n### {command}\n")];
    if !others.is_empty() {
        parts.push(format!("\nAlso for {}.\n", codes(others)));
    }
    parts.extend(output.note.map(|note| format!("\n{note}\n")));
    let variants = list(&output.schema["oneOf"]);
    if variants.is_empty() {
        parts.push(fields(&output.schema));
    }
    for variant in variants {
        let kind = values(&variant["properties"]["kind"]).concat();
        parts.push(format!("\n### {command}: {kind}\n{}", fields(variant)));
    }
    parts.concat()
}

/// Heading, path and type of each field in a generated text.
fn documented_fields(text: &str) -> BTreeSet<Vec<&str>> {
    let mut found = BTreeSet::new();
    for section in text.split("\n### ") {
        for row in section.lines().filter(|line| line.starts_with("| `")) {
            found.insert(section.lines().take(1).chain(row.split(" | ").take(2)).collect());
        }
    }
    found
}

#[test]
fn page_of_json_is_current_and_keeps_its_fields() {
    let mut parts = Vec::new();
    for (heading, outputs) in outputs::all() {
        parts.push(format!("\n## {heading}\n"));
        parts.extend(outputs.iter().map(sections));
    }
    let text = parts.concat();
    let page = ReferencePage::read("json-output");
    let lost = &documented_fields(page.generated()) - &documented_fields(&text);
    assert!(
        lost.is_empty(),
        "scripts may use these fields; name the change in CHANGELOG.md, and delete their rows from the page: {lost:#?}"
    );
    page.compare(&text);
}
