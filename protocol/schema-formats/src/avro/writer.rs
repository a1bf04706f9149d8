//! Encodes JSON, in the form that `reader.rs` prints, as a binary Avro value.
//!
//! No value is rounded or left out to make it fit, except for the digits that a float cannot hold.
//!
//! The JSON does not show which branch of a union a value has, so the branches are tried in order.
//! A *printed* value was decoded from a record, and comes with the names of its branches. It keeps
//! them, and is refused if an unnamed branch is ambiguous.
//!
//! A string may also stand for a date, a time or a decimal, and an array for bytes. Such a
//! *conversion* comes last in a union, so that a branch with a string keeps the text.

use std::collections::{BTreeMap, HashSet};
use std::mem;

use bigdecimal::BigDecimal;

use super::binary::{write_bytes, write_long, write_size};
use super::edit::Unmoved;
use super::layout::{AvroLayout, AvroRecord, Enum, Type, TypeId, qualify, split_name};
use super::logical::Logical;
use crate::budget::StepBudget;
use crate::cells::TimeReader;
use crate::error::{DocumentError, list, short};
use crate::framing::{PAYLOAD_BYTES_MAX, PAYLOAD_CAPACITY};
use crate::output::DEPTH_MAX;
use crate::path::Path;
use crate::value::{Json, Members};

/// Avro reads each of these types as any later type.
const PROMOTIONS: [&str; 4] = ["int", "long", "float", "double"];

const CHOOSE_BRANCH: &str =
    "; name its type with a wrapper, as in {\"TYPE\":VALUE}, or in a JSON line's \"branches\"";

static NO_NAMES: BTreeMap<String, String> = BTreeMap::new();

/// The strings that are converted to times and decimals. A union tries these sets in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Conversions {
    None,
    /// Only the text that the readable form has for the same type.
    Printed,
    All,
}

pub(super) struct AvroWriter<'a> {
    layout: &'a AvroLayout,
    /// Unions try their branches, and defaults have defaults: both can multiply the work.
    budget: &'a mut StepBudget,
    bytes: Vec<u8>,
    depth: usize,
    /// A schema spells its defaults differently: each character of a string stands for a byte.
    is_in_default: bool,
    /// The names of the branches by their paths, if the value was printed with them.
    printed: Option<&'a BTreeMap<String, String>>,
    /// Is kept only for a printed value.
    path: Path,
    /// Set once a printed value fits several branches. Outer unions must then try no other branch.
    is_ambiguous: bool,
    /// If set, the printed names that an edit may have outdated are ignored.
    unmoved: Option<&'a Unmoved>,
    conversions: Conversions,
    /// The number of strings that have failed only because `conversions` lacked them.
    deferred_count: usize,
    time_reader: TimeReader,
}

impl<'a> AvroWriter<'a> {
    pub(super) fn new(layout: &'a AvroLayout, budget: &'a mut StepBudget) -> Self {
        Self {
            layout,
            budget,
            bytes: Vec::with_capacity(PAYLOAD_CAPACITY),
            depth: 0,
            is_in_default: false,
            printed: None,
            path: Path::default(),
            is_ambiguous: false,
            unmoved: None,
            conversions: Conversions::None,
            deferred_count: 0,
            time_reader: |_| None,
        }
    }

    pub(super) fn converting(self, time_reader: TimeReader) -> Self {
        Self { conversions: Conversions::All, time_reader, ..self }
    }

    pub(super) fn keeping(self, printed: Option<&'a BTreeMap<String, String>>) -> Self {
        Self { printed, ..self }
    }

    pub(super) fn with_unmoved(self, unmoved: &'a Unmoved) -> Self {
        Self { unmoved: Some(unmoved), ..self }
    }

    fn may_have_moved(&self, value: &Json) -> bool {
        self.unmoved.is_some_and(|unmoved| !unmoved.contains(value))
    }

    pub(super) fn finish(self) -> Vec<u8> {
        self.bytes
    }

    pub(super) fn value(&mut self, id: TypeId, value: &Json) -> Result<(), DocumentError> {
        if !self.budget.spend(value.own_steps()) || self.bytes.len() > PAYLOAD_BYTES_MAX {
            return Err(DocumentError::new(format!("the value exceeds {PAYLOAD_BYTES_MAX} bytes")));
        }
        let layout = self.layout;
        let printed = self.printed;
        if matches!(layout[id], Type::Array(_) | Type::Map(_)) && self.may_have_moved(value) {
            self.printed = printed.and(Some(&NO_NAMES));
        }
        let written = match &layout[id] {
            Type::Union(branches) => self.union(branches, value),
            Type::Array(items) => self.nested(|writer| writer.array(*items, value.array()?)),
            Type::Map(values) => self.nested(|writer| writer.map(*values, value.object()?)),
            Type::Record(record) => self.nested(|writer| writer.record(record, value.object()?)),
            _ => self.converted_scalar(id, value),
        };
        self.printed = printed;
        written
    }

    pub(super) fn default(&mut self, id: TypeId, default: &Json) -> Result<(), DocumentError> {
        let was_in_default = mem::replace(&mut self.is_in_default, true);
        let printed = self.printed.take();
        let written = self.value(id, default);
        self.printed = printed;
        self.is_in_default = was_in_default;
        written
    }

    /// Writes the item or member to which `step` leads.
    fn part(
        &mut self,
        id: TypeId,
        value: &Json,
        step: impl FnOnce(&mut Path),
    ) -> Result<(), DocumentError> {
        let Some(printed) = self.printed.filter(|_| !matches!(value, Json::Null)) else {
            return self.value(id, value);
        };
        let outer = self.path.as_str().len();
        step(&mut self.path);
        self.budget.spend_bytes(self.path.as_str().len());
        let written = match printed.get(self.path.as_str()) {
            Some(name) => self.value_as(id, name, value),
            None => self.value(id, value),
        };
        self.path.truncate(outer);
        written
    }

    /// Writes the value with the named type. A wrapper overrides a printed name, unless it is also
    /// a value of that type, as a map with the key `string` is.
    pub(super) fn value_as(
        &mut self,
        id: TypeId,
        name: &str,
        value: &Json,
    ) -> Result<(), DocumentError> {
        if self.may_have_moved(value) && matches!(self.wrapped(id, name, value), Some(Ok(()))) {
            return Ok(());
        }
        let written = self.named(id, name, value);
        if written.is_ok() || self.is_ambiguous {
            return written;
        }
        self.wrapped(id, name, value).unwrap_or(written)
    }

    /// `None` unless the value is a wrapper in the place of a printed value of the type `former`.
    fn wrapped(
        &mut self,
        id: TypeId,
        former: &str,
        value: &Json,
    ) -> Option<Result<(), DocumentError>> {
        let layout = self.layout;
        let printed = self.printed?;
        let Type::Union(branches) = &layout[id] else { return None };
        let (index, name, inner) = wrapper(layout, branches, value)?;
        if find_type(layout, branches, former) != Ok(index) {
            // The names below this path belong to the former branch.
            self.printed = Some(&NO_NAMES);
        }
        let written = self.branch(branches, index, inner);
        self.printed = Some(printed);
        Some(written.map_err(|error| error.in_member(name)))
    }

    /// The name must be that of the type `id` or of one of its branches.
    fn named(&mut self, id: TypeId, name: &str, value: &Json) -> Result<(), DocumentError> {
        let layout = self.layout;
        let choices = layout.choices(&id);
        self.budget.spend(choices.len() / 4);
        let index = find_type(layout, choices, name).map_err(DocumentError::new)?;
        if !matches!(layout[id], Type::Union(_)) {
            return self.value(id, value);
        }
        // Other registries allow a union with two arrays, or with `bytes` and a decimal.
        let is_namesake = |id: &TypeId| layout[*id].name() == layout[choices[index]].name();
        let loses_digits = self.unmoved.is_some() && is_rounded(&layout[choices[index]], value);
        if loses_digits || choices[index + 1..].iter().any(is_namesake) {
            return self.union(choices, value);
        }
        self.branch(choices, index, value)
    }

    fn nested(
        &mut self,
        write: impl FnOnce(&mut Self) -> Result<(), DocumentError>,
    ) -> Result<(), DocumentError> {
        if self.depth == DEPTH_MAX {
            return Err(DocumentError::new(format!("more than {DEPTH_MAX} levels are nested")));
        }
        self.depth += 1;
        let written = write(self);
        self.depth -= 1;
        written
    }

    fn converted_scalar(&mut self, id: TypeId, value: &Json) -> Result<(), DocumentError> {
        let layout = self.layout;
        let kind = &layout[id];
        let is_binary = matches!(kind, Type::Bytes(_) | Type::Fixed(_));
        if is_binary && matches!(value, Json::Array(_)) {
            self.check_conversion(Conversions::All, value)?;
        }
        let Some(text) = value.as_str().filter(|_| !self.is_in_default) else {
            return self.scalar(kind, value);
        };
        let Some(time) = layout.times.get(&id) else {
            let is_decimal = match kind {
                Type::Bytes(logical) => logical.is_decimal(),
                Type::Fixed(fixed) => fixed.logical.is_decimal(),
                _ => false,
            };
            if is_decimal {
                self.check_conversion(Conversions::All, value)?;
            }
            return self.scalar(kind, value);
        };
        let count = time.unit.count(text, self.time_reader).map_err(DocumentError::new)?;
        let is_printed = time.unit.print(count).is_some_and(|printed| printed == text);
        let needed = if is_printed { Conversions::Printed } else { Conversions::All };
        self.check_conversion(needed, value)?;
        self.scalar(kind, &Json::Number(count.to_string().into()))
            .map_err(|_| value.is_not(format!("a time within the range of a {}", time.name)))
    }

    fn check_conversion(&mut self, needed: Conversions, value: &Json) -> Result<(), DocumentError> {
        if self.conversions < needed {
            self.deferred_count += 1;
            return Err(value.is_not("a number"));
        }
        Ok(())
    }

    fn scalar(&mut self, scalar: &Type, value: &Json) -> Result<(), DocumentError> {
        match scalar {
            Type::Null if matches!(value, Json::Null) => {}
            Type::Boolean => self.bytes.push(value.boolean()?.into()),
            Type::Int => {
                let number = value.integer::<i32>().ok_or_else(|| value.is_not("an int"))?;
                write_long(number.into(), &mut self.bytes);
            }
            Type::Long => {
                write_long(value.integer().ok_or_else(|| value.is_not("a long"))?, &mut self.bytes);
            }
            Type::Float => {
                let number = value.float::<f32>().ok_or_else(|| value.is_not("a float"))?;
                self.bytes.extend(number.to_le_bytes());
            }
            Type::Double => {
                let number = value.float::<f64>().ok_or_else(|| value.is_not("a double"))?;
                self.bytes.extend(number.to_le_bytes());
            }
            Type::String => write_bytes(value.string()?.as_bytes(), &mut self.bytes),
            Type::Bytes(logical) => write_bytes(&self.raw(*logical, value, None)?, &mut self.bytes),
            Type::Fixed(fixed) => {
                let bytes = self.raw(fixed.logical, value, Some(fixed.size))?;
                if bytes.len() != fixed.size {
                    return Err(value.is_not(format!("a value of {} bytes", fixed.size)));
                }
                self.bytes.extend(bytes);
            }
            Type::Enum(declared) => self.symbol(declared, value)?,
            other => return Err(value.is_not(other.name())),
        }
        Ok(())
    }

    fn raw(
        &self,
        logical: Logical,
        value: &Json,
        size: Option<usize>,
    ) -> Result<Vec<u8>, DocumentError> {
        if !self.is_in_default {
            return logical.bytes(value, size);
        }
        let bytes: Result<_, _> = value.string()?.chars().map(u8::try_from).collect();
        bytes.map_err(|_| value.is_not("characters up to U+00FF"))
    }

    fn symbol(&mut self, declared: &Enum, value: &Json) -> Result<(), DocumentError> {
        self.budget.spend_bytes(declared.symbols.len());
        let index = declared.symbols.iter().position(|symbol| Some(&**symbol) == value.as_str());
        let expected = || value.is_not(format!("one of {}", list(&declared.symbols)));
        write_size(index.ok_or_else(expected)?, &mut self.bytes);
        Ok(())
    }

    fn array(&mut self, kind: TypeId, items: &[Json]) -> Result<(), DocumentError> {
        self.begin_block(items.len());
        for (index, item) in items.iter().enumerate() {
            self.part(kind, item, |path| path.push_item(index))
                .map_err(|error| error.in_item(index))?;
        }
        self.bytes.push(0);
        Ok(())
    }

    fn map(&mut self, kind: TypeId, members: &Members) -> Result<(), DocumentError> {
        self.begin_block(members.len());
        for (key, value) in members {
            self.budget.spend_bytes(key.len());
            write_bytes(key.as_bytes(), &mut self.bytes);
            self.part(kind, value, |path| path.push_member(key))
                .map_err(|error| error.in_member(key))?;
        }
        self.bytes.push(0);
        Ok(())
    }

    fn begin_block(&mut self, count: usize) {
        if count > 0 {
            write_size(count, &mut self.bytes);
        }
    }

    fn record(&mut self, record: &AvroRecord, members: &Members) -> Result<(), DocumentError> {
        self.budget.spend(record.fields.len() / 4);
        let values = record.fields.iter().map(|field| members.get(field.name.as_str()));
        let values: Vec<_> = values.collect();
        let known = values.iter().flatten().count();
        if known < members.len() && !self.is_in_default {
            return Err(unknown_member(record, members));
        }
        for (field, value) in record.fields.iter().zip(values) {
            let written = match (value, &field.default) {
                (Some(value), _) => {
                    self.part(field.kind, value, |path| path.push_member(&field.name))
                }
                (None, Some(default)) => self.default(field.kind, default).map_err(|_| {
                    DocumentError::new(
                        "the field is missing, and its default does not fit its type",
                    )
                }),
                (None, None) => Err(DocumentError::new("the field is missing, and has no default")),
            };
            written.map_err(|error| error.in_member(&field.name))?;
        }
        Ok(())
    }

    /// Tries the branches with ever more conversions.
    fn union(&mut self, branches: &[TypeId], value: &Json) -> Result<(), DocumentError> {
        let allowed = self.conversions;
        for fewer in [Conversions::None, Conversions::Printed] {
            if fewer < allowed && self.has_choice(branches) {
                let deferred_before = self.deferred_count;
                self.conversions = fewer;
                let written = self.first_fit(branches, value);
                self.conversions = allowed;
                if written.is_ok() || self.is_ambiguous || self.deferred_count == deferred_before {
                    return written;
                }
            }
        }
        self.first_fit(branches, value)
    }

    /// Whether a union has several types besides `null`.
    fn has_choice(&self, branches: &[TypeId]) -> bool {
        let has_value = |branch: &&TypeId| !matches!(self.layout[**branch], Type::Null);
        branches.iter().filter(has_value).nth(1).is_some()
    }

    /// Takes the first branch that holds the value exactly, or else the branch that a wrapper such
    /// as `{"int": 1}` names, or else a float that holds the value roughly.
    fn first_fit(&mut self, branches: &[TypeId], value: &Json) -> Result<(), DocumentError> {
        let layout = self.layout;
        let mut deepest = None;
        let mut rough = None;
        let has_choice = self.has_choice(branches);
        for (index, branch) in branches.iter().enumerate() {
            if !self.budget.spend(1) {
                break;
            }
            let kind = &layout[*branch];
            // The only type besides `null` takes the value even if it rounds.
            if has_choice && is_rounded(kind, value) {
                // A `double` rounds less, so it replaces an earlier candidate; a `float` does not.
                rough = rough.filter(|_| matches!(kind, Type::Float)).or(Some(index));
            } else if matches!(kind, Type::Null) == matches!(value, Json::Null) {
                let Err(error) = self.branch(branches, index, value) else {
                    return self.check_only_fit(branches, index, value);
                };
                if self.is_ambiguous {
                    return Err(error);
                }
                deepest = Some(DocumentError::deeper(deepest, error));
            }
        }
        if let Some((index, name, inner)) = wrapper(layout, branches, value) {
            return self.branch(branches, index, inner).map_err(|error| error.in_member(name));
        }
        match rough {
            Some(index) => self.branch(branches, index, value),
            None => Err(self.no_branch(branches, value, deepest)),
        }
    }

    /// Fails if a printed value also fits a branch behind the branch `first`.
    fn check_only_fit(
        &mut self,
        branches: &[TypeId],
        first: usize,
        value: &Json,
    ) -> Result<(), DocumentError> {
        if self.printed.is_none() || matches!(value, Json::Null) {
            return Ok(());
        }
        let layout = self.layout;
        for (index, rival) in branches.iter().enumerate().skip(first + 1) {
            let rival = &layout[*rival];
            if matches!(rival, Type::Null) || is_rounded(rival, value) {
                continue;
            }
            if self.branch(branches, index, value).is_ok() || self.is_ambiguous {
                self.is_ambiguous = true;
                // A caller that checks an edit has its own advice.
                let remedy = if self.unmoved.is_some() { "" } else { CHOOSE_BRANCH };
                return Err(DocumentError::new(format!(
                    "the value fits both {} and {}{remedy}",
                    short(layout[branches[first]].name()),
                    short(rival.name())
                )));
            }
        }
        Ok(())
    }

    fn no_branch(
        &self,
        branches: &[TypeId],
        value: &Json,
        deepest: Option<DocumentError>,
    ) -> DocumentError {
        let kinds = || branches.iter().map(|branch| &self.layout[*branch]);
        let has_choice = self.has_choice(branches);
        deepest
            .filter(|error| !has_choice || !error.is_about_whole())
            .or_else(|| self.wrong_time(branches, value))
            .unwrap_or_else(|| value.is_not(format!("one of {}", list(kinds().map(Type::name)))))
    }

    /// The reason why a string that begins like a time does not fit the union's first time.
    fn wrong_time(&self, branches: &[TypeId], value: &Json) -> Option<DocumentError> {
        let text =
            value.as_str().filter(|text| text.starts_with(|it: char| it.is_ascii_digit()))?;
        let time = branches.iter().find_map(|branch| self.layout.times.get(branch))?;
        let reason = time.unit.count(text, self.time_reader).err()?;
        (!self.is_in_default).then(|| DocumentError::new(reason))
    }

    /// Writes nothing if the value does not fit the branch.
    fn branch(
        &mut self,
        branches: &[TypeId],
        index: usize,
        value: &Json,
    ) -> Result<(), DocumentError> {
        let start = self.bytes.len();
        write_size(index, &mut self.bytes);
        self.value(branches[index], value).inspect_err(|_| self.bytes.truncate(start))
    }
}

/// The position and the name of the branch that a wrapper chooses, and the value in the wrapper.
fn wrapper<'a>(
    layout: &AvroLayout,
    branches: &[TypeId],
    value: &'a Json<'a>,
) -> Option<(usize, &'a str, &'a Json<'a>)> {
    let Json::Object(members) = value else { return None };
    let (name, inner) = members.first_key_value().filter(|_| members.len() == 1)?;
    Some((layout.find_branch(branches, name)?, &**name, inner))
}

/// The position of the type with this name or alias, or else of the next wider number.
pub(super) fn find_type(
    layout: &AvroLayout,
    choices: &[TypeId],
    name: &str,
) -> Result<usize, String> {
    let kinds = || choices.iter().map(|choice| &layout[*choice]);
    let mut wider = PROMOTIONS.into_iter().skip_while(|number| *number != name);
    layout
        .find_branch(choices, name)
        .or_else(|| kinds().position(|kind| has_alias(kind, name)))
        .or_else(|| wider.find_map(|number| kinds().position(|kind| kind.name() == number)))
        .ok_or_else(|| {
            let names = list(kinds().map(Type::name));
            format!(
                "the name {} does not identify a type of the schema; choose from {names}",
                short(name)
            )
        })
}

fn has_alias(kind: &Type, full_name: &str) -> bool {
    let Some(name) = kind.named() else { return false };
    let namespace = split_name(&name.full).0;
    name.aliases.iter().any(|alias| qualify(alias, namespace).is_ok_and(|it| it == full_name))
}

fn unknown_member(record: &AvroRecord, members: &Members) -> DocumentError {
    let names = || record.fields.iter().map(|field| field.name.as_str());
    let known: HashSet<_> = names().collect();
    let unknown =
        members.keys().map(|name| &**name).find(|name| !known.contains(name)).unwrap_or("");
    let reason = format!("{} has no such field; it has {}", record.name.full, list(names()));
    DocumentError::new(reason).in_member(unknown)
}

/// Whether the type is a float that would be printed as another number.
fn is_rounded(kind: &Type, value: &Json) -> bool {
    let printed = match kind {
        Type::Float => value.float::<f32>().map(|number| format!("{number:e}")),
        Type::Double => value.float::<f64>().map(|number| format!("{number:e}")),
        _ => None,
    };
    printed.is_some_and(|text| text.parse::<BigDecimal>().ok() != value.decimal().ok())
}
