//! The metadata and the rules of a data contract: how they are inherited, merged and compared. Only
//! clients execute them.
//!
//! The *number* is the metadata property `confluent:version`. The *essence* of a JSON value is that
//! value without nulls, `false`, and empty lists and objects.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::response::{Code, Error, quoted};
use crate::schema::{Object, SchemaContent, Version};
use crate::settings::Config;

pub(crate) const RULE_LISTS: [&str; 3] = ["migrationRules", "domainRules", "encodingRules"];

const MIGRATION_MODES: [&str; 3] = ["UPGRADE", "DOWNGRADE", "UPDOWN"];
const OTHER_MODES: [&str; 3] = ["WRITE", "READ", "WRITEREAD"];

/// The property with the number of a version. It gives a repeated schema an id of its own.
const NUMBER: &str = "confluent:version";

pub(crate) fn property<'a>(content: &'a SchemaContent, name: &str) -> Option<&'a str> {
    content.metadata.as_ref()?.get("properties")?.get(name)?.as_str()
}

pub(crate) fn has_rule_of_type(content: &SchemaContent, wanted: &str) -> bool {
    content.rules.iter().flat_map(each_rule).any(|(_, rule)| rule["type"] == wanted)
}

/// Each rule with the name of its list.
fn each_rule(rules: &Object) -> impl Iterator<Item = (&'static str, &Value)> {
    RULE_LISTS.into_iter().flat_map(|list| {
        let items = rules.get(list).and_then(Value::as_array).into_iter().flatten();
        items.map(move |rule| (list, rule))
    })
}

/// Refuses rules that clients would confuse, or never execute.
pub(crate) fn check_rules(rules: Option<&Object>) -> Result<(), Error> {
    let mut names = BTreeSet::new();
    for (list, rule) in rules.into_iter().flat_map(each_rule) {
        let name = rule["name"].as_str().unwrap_or_default();
        let modes = if list == "migrationRules" { MIGRATION_MODES } else { OTHER_MODES };
        let need = if name.is_empty() || !names.insert(name) {
            "a name of its own".to_owned()
        } else if rule["mode"].as_str().is_some_and(|mode| !modes.contains(&mode)) {
            format!("one of the modes {}", modes.join(", "))
        } else {
            continue;
        };
        let message = format!("the rule {} in {list} needs {need}", quoted(name));
        return Err(Code::InvalidRules.because(message));
    }
    Ok(())
}

/// Gives a new schema the metadata and rules that it inherits from `previous` and from the
/// settings.
pub(crate) fn complete(content: &mut SchemaContent, previous: Option<&Version>, config: &Config) {
    let previous = previous.map(|version| &version.schema.content);
    let metadata = content.metadata.take().or_else(|| previous?.metadata.clone());
    let rules = content.rules.take().or_else(|| previous?.rules.clone());
    content.metadata =
        merged([config.default_metadata.clone(), metadata, config.override_metadata.clone()]);
    content.rules =
        merged([config.default_rule_set.clone(), rules, config.override_rule_set.clone()]);
}

pub(crate) fn has_number(content: &SchemaContent) -> bool {
    property(content, NUMBER).is_some()
}

pub(crate) fn set_number(content: &mut SchemaContent, number: i32) {
    let properties = Object::from_iter([(NUMBER.to_owned(), number.to_string().into())]);
    let numbered = Object::from_iter([("properties".to_owned(), properties.into())]);
    content.metadata = merged([content.metadata.take(), Some(numbered)]);
}

/// Removes the number, and also the metadata if that has nothing else.
pub(crate) fn remove_number(content: &mut SchemaContent) {
    content.metadata.as_mut().and_then(take_number);
    content.metadata.take_if(|metadata| essence(metadata).is_empty());
}

fn take_number(metadata: &mut Object) -> Option<Value> {
    let properties = metadata.get_mut("properties")?.as_object_mut()?;
    let number = properties.remove(NUMBER);
    if properties.is_empty() {
        metadata.remove("properties");
    }
    number
}

/// Later layers win, by the key of each property or tag, and by the name of each rule.
fn merged(layers: impl IntoIterator<Item = Option<Object>>) -> Option<Object> {
    let name = |item: &Value| item.get("name").unwrap_or(item).to_string();
    let merge = |mut lower: Object, upper: Object| {
        for (member, value) in upper.into_iter().filter(|(_, value)| !value.is_null()) {
            match (lower.entry(member).or_insert(Value::Null), value) {
                (Value::Object(old), Value::Object(new)) => old.extend(new),
                (Value::Array(old), Value::Array(new)) => {
                    let replaced: BTreeSet<_> = new.iter().map(name).collect();
                    old.retain(|item| !replaced.contains(&name(item)));
                    old.extend(new);
                }
                (old, new) => *old = new,
            }
        }
        lower
    };
    layers.into_iter().flatten().reduce(merge).filter(|object| !object.is_empty())
}

/// How closely the contract of a version must resemble that of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MatchStrictness {
    Equal,
    /// Either may leave out the number of the version.
    BesidesNumber,
    /// The request may also leave out the metadata or the rules.
    AsFarAsGiven,
}

/// The test for versions whose contracts resemble that of `content`.
pub(crate) fn matcher(
    content: &SchemaContent,
    strictness: MatchStrictness,
) -> impl Fn(&Version) -> bool + use<> {
    let wanted = Essence::of(content);
    let takes_any_metadata =
        strictness == MatchStrictness::AsFarAsGiven && content.metadata.is_none();
    let takes_any_rules = strictness == MatchStrictness::AsFarAsGiven && content.rules.is_none();
    move |version| {
        let stored = Essence::of(&version.schema.content);
        let number_matches = match (&wanted.number, &stored.number) {
            (None, _) if strictness != MatchStrictness::Equal => true,
            (Some(number), None) if strictness != MatchStrictness::Equal => {
                number.as_str() == Some(&version.key.number.to_string())
            }
            (wanted, stored) => wanted == stored,
        };
        number_matches
            && (takes_any_metadata || wanted.metadata == stored.metadata)
            && (takes_any_rules || wanted.rules == stored.rules)
    }
}

/// A contract without the fields that have their defaults, which one client writes and another
/// leaves out.
struct Essence {
    number: Option<Value>,
    metadata: Object,
    rules: Object,
}

impl Essence {
    fn of(content: &SchemaContent) -> Self {
        let mut metadata = content.metadata.as_ref().map_or_default(essence);
        let rules = content.rules.as_ref().map_or_default(essence);
        Self { number: take_number(&mut metadata), metadata, rules }
    }
}

/// Whether a member of a request says anything. Some clients send all members, most of them empty.
pub(crate) fn is_given(value: &Value) -> bool {
    *value != "" && !essence_of(value).is_null()
}

fn essence(object: &Object) -> Object {
    let entries = object.iter().map(|(key, value)| (key.clone(), essence_of(value)));
    entries.filter(|(_, value)| !value.is_null()).collect()
}

fn essence_of(value: &Value) -> Value {
    match value {
        Value::Bool(false) => Value::Null,
        Value::Array(items) if items.is_empty() => Value::Null,
        Value::Array(items) => items.iter().map(essence_of).collect(),
        Value::Object(object) => Some(essence(object)).filter(|it| !it.is_empty()).into(),
        other => other.clone(),
    }
}
