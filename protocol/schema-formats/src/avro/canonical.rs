//! Rewrites an Avro schema into a canonical text, which is equal for all its spellings and yields
//! its identity. On the way, checks the rules that decoding ignores, such as valid and unique
//! names.
//!
//! Avro's Parsing Canonical Form is no use here: it drops defaults, aliases and logical types, so a
//! new version that changes only those would be taken for the old version.

use std::collections::{BTreeSet, HashSet};

use super::layout::{AvroLayout, qualify, split_name};
use crate::error::{DocumentError, short};
use crate::value::{Json, Members};

pub(super) const PRIMITIVES: [&str; 8] =
    ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];

/// Names are compared in each step of a check of compatibility.
const NAME_BYTES_MAX: usize = 1024;

/// The layout was parsed from the text, so the text has the shape of a schema.
pub(super) fn of(layout: &AvroLayout, text: &str) -> Result<String, String> {
    if let Some(name) = layout.endless_record() {
        return Err(format!(
            "the record {} contains itself, so it has no value; use a union with null",
            short(name)
        ));
    }
    let mut schema = Json::parse_schema(text)?;
    Rewriter { layout, defined: HashSet::new() }.schema(&mut schema, "")?;
    Ok(schema.canonical())
}

struct Rewriter<'a> {
    layout: &'a AvroLayout,
    /// The full names that the text has defined so far.
    defined: HashSet<String>,
}

impl Rewriter<'_> {
    /// Returns the name of the type as a branch of a union.
    fn schema(&mut self, schema: &mut Json, namespace: &str) -> Result<String, DocumentError> {
        match schema {
            Json::String(name) => {
                let full_name = qualify(name, namespace).map_err(DocumentError::new)?;
                if !PRIMITIVES.contains(&&**name) && self.layout.defines(&full_name) {
                    *name = full_name.into();
                }
                Ok((**name).to_owned())
            }
            Json::Array(branches) => self.union(branches, namespace),
            Json::Object(members) => {
                let name = self.object(members, namespace)?;
                if let (1, Some(inner)) = (members.len(), members.get("type")) {
                    *schema = inner.clone();
                }
                Ok(name)
            }
            other => Err(other.is_not("an Avro type")),
        }
    }

    fn union(&mut self, branches: &mut [Json], namespace: &str) -> Result<String, DocumentError> {
        let mut names = HashSet::new();
        for (index, branch) in branches.iter_mut().enumerate() {
            let name = self.schema(branch, namespace).map_err(|error| error.in_item(index))?;
            if let Some(name) = names.replace(name) {
                return Err(
                    DocumentError::new(format!("the union has {name} twice")).in_item(index)
                );
            }
        }
        Ok("union".to_owned())
    }

    fn object(&mut self, members: &mut Members, namespace: &str) -> Result<String, DocumentError> {
        let kind = members.get("type").and_then(Json::as_str).unwrap_or_default().to_owned();
        match kind.as_str() {
            "array" => self.member(members, "items", namespace).and(Ok(kind)),
            "map" => self.member(members, "values", namespace).and(Ok(kind)),
            "record" | "error" | "enum" | "fixed" => self.definition(&kind, members, namespace),
            _ => self.member(members, "type", namespace),
        }
    }

    fn member(
        &mut self,
        members: &mut Members,
        key: &str,
        outer: &str,
    ) -> Result<String, DocumentError> {
        let schema =
            members.get_mut(key).ok_or_else(|| DocumentError::new(format!("{key} is missing")))?;
        self.schema(schema, outer).map_err(|error| error.in_member(key))
    }

    fn definition(
        &mut self,
        kind: &str,
        members: &mut Members,
        outer: &str,
    ) -> Result<String, DocumentError> {
        let own = members.remove("namespace");
        let name = members.get("name").and_then(Json::as_str).unwrap_or_default();
        let full_name = qualify(name, own.as_ref().and_then(Json::as_str).unwrap_or(outer));
        let full_name = full_name.map_err(DocumentError::new)?;
        // Namespaces are not checked: Debezium makes them from the names of servers.
        let (namespace, name) = split_name(&full_name);
        check_name(name).map_err(|error| error.in_member("name"))?;
        if PRIMITIVES.contains(&full_name.as_str()) || !self.defined.insert(full_name.clone()) {
            return Err(DocumentError::new(format!("the type {full_name} is defined already")));
        }
        members.insert("name".into(), Json::String(full_name.clone().into()));
        rewrite_common(members, namespace)?;
        match kind {
            "enum" => check_symbols(members)?,
            "fixed" => {}
            _ => self.fields(members, namespace).map_err(|error| error.in_member("fields"))?,
        }
        Ok(full_name)
    }

    fn fields(&mut self, record: &mut Members, namespace: &str) -> Result<(), DocumentError> {
        let Some(Json::Array(fields)) = record.get_mut("fields") else { return Ok(()) };
        let mut names = HashSet::new();
        for (index, field) in fields.iter_mut().enumerate() {
            let Json::Object(field) = field else { continue };
            self.field(field, namespace, &mut names).map_err(|error| error.in_item(index))?;
        }
        Ok(())
    }

    fn field(
        &mut self,
        field: &mut Members,
        namespace: &str,
        names: &mut HashSet<String>,
    ) -> Result<(), DocumentError> {
        let name = field.get("name").and_then(Json::as_str).unwrap_or_default();
        check_new_name(name, names).map_err(|error| error.in_member("name"))?;
        if field.get("order").and_then(Json::as_str) == Some("ascending") {
            field.remove("order");
        }
        rewrite_common(field, "")?;
        self.member(field, "type", namespace).map(drop)
    }
}

/// Spells `doc` and `aliases` in one way, since Avro's Java library prints them in its own way.
fn rewrite_common(members: &mut Members, namespace: &str) -> Result<(), DocumentError> {
    if matches!(members.get("doc"), Some(Json::Null)) {
        members.remove("doc");
    }
    let Some(aliases) = members.remove("aliases") else { return Ok(()) };
    let full_name = |alias: &Json| qualify(alias.string()?, namespace).map_err(DocumentError::new);
    let aliases = aliases.array().and_then(|aliases| aliases.iter().map(full_name).collect());
    let aliases: BTreeSet<String> = aliases.map_err(|error| error.in_member("aliases"))?;
    if !aliases.is_empty() {
        let aliases = aliases.into_iter().map(|alias| Json::String(alias.into())).collect();
        members.insert("aliases".into(), Json::Array(aliases));
    }
    Ok(())
}

fn check_symbols(members: &Members) -> Result<(), DocumentError> {
    let mut names = HashSet::new();
    let symbols = members.get("symbols").map_or(Ok(&[][..]), Json::array)?;
    for (index, symbol) in symbols.iter().enumerate() {
        let checked = check_new_name(symbol.string()?, &mut names);
        checked.map_err(|error| error.in_item(index).in_member("symbols"))?;
    }
    match members.get("default") {
        Some(default @ Json::String(symbol)) if !names.contains(&**symbol) => {
            Err(default.is_not("one of the symbols").in_member("default"))
        }
        _ => Ok(()),
    }
}

fn check_new_name(name: &str, names: &mut HashSet<String>) -> Result<(), DocumentError> {
    check_name(name)?;
    if names.insert(name.to_owned()) {
        Ok(())
    } else {
        Err(DocumentError::new(format!("the name {} occurs twice", short(name))))
    }
}

/// As in Java, letters and digits may be those of any script.
fn check_name(name: &str) -> Result<(), DocumentError> {
    let is_valid = name.starts_with(|char: char| char.is_alphabetic() || char == '_')
        && name.chars().all(|char| char.is_alphanumeric() || char == '_');
    if !is_valid {
        let rule = "a name has letters, digits and _, and begins with no digit";
        Err(DocumentError::new(format!("{:?} is invalid: {rule}", short(name))))
    } else if name.len() > NAME_BYTES_MAX {
        Err(DocumentError::new(format!("a name exceeds {NAME_BYTES_MAX} bytes")))
    } else {
        Ok(())
    }
}
