//! Reads a Protobuf message along its type, and writes its JSON.
//!
//! Fields have the names of the schema and also appear with default values, so that a search for
//! `quantity=0` finds them. A field that is unknown or does not fit its type is written raw.

use std::borrow::Cow;
use std::collections::BTreeMap;

use prost_types::field_descriptor_proto::Type;

use super::catalog::{Catalog, CatalogField, CatalogMessage, Enum, FieldKind};
use super::quantities::QuantityType;
use super::well_known::{Form, VALUE};
use super::wire::{self, FieldValues, WireValue};
use crate::error::cause;
use crate::output::{self, JsonWriter};

pub(super) struct ProtobufReader<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) output: &'a mut JsonWriter,
}

impl ProtobufReader<'_> {
    pub(super) fn whole(&mut self, message: &CatalogMessage, bytes: &[u8]) -> Result<(), String> {
        self.message(message, &collect(message, &[WireValue::Bytes(bytes)])?)
    }

    fn message(
        &mut self,
        message: &CatalogMessage,
        fields: &FieldValues<'_>,
    ) -> Result<(), String> {
        if let Some(json) = self.quantity(message, fields) {
            return self.output.literal(&json);
        }
        match Form::of(&message.name) {
            Form::Object => return self.object(message, fields),
            Form::Any if !fields.has_values() => return self.output.literal("{}"),
            Form::Any => {
                let parts = last_bytes(fields, 1).zip(last_bytes(fields, 2));
                if let (2, Some((url, bytes))) = (fields.len(), parts) {
                    return self.any(url, bytes);
                }
            }
            Form::Unwrapped => {
                let Some((number, values)) = fields.iter().next() else {
                    self.output.mark_raw();
                    return self.output.literal("null");
                };
                if let (1, Some(field)) = (fields.len(), message.fields.get(&number)) {
                    if message.name == VALUE && values.last().is_some_and(is_not_finite) {
                        // The name of this number would be taken for a string.
                        self.output.mark_raw();
                    }
                    return self.field(field, values);
                }
            }
            Form::Text(form) => {
                if let Some(text) = (form.print)(fields) {
                    return self.output.text(text.as_bytes());
                }
            }
        }
        self.output.mark_raw();
        self.object(message, fields)
    }

    /// The JSON of a date, a decimal or the like, unless it is that of the plain form.
    fn quantity(&mut self, message: &CatalogMessage, fields: &FieldValues<'_>) -> Option<String> {
        let kind = QuantityType::of(&message.name)?;
        match self.output.begin_quantity() {
            output::Form::Plain | output::Form::Serde => None,
            output::Form::Readable => kind.read(message, fields)?.readable,
            output::Form::Comparable => Some(kind.read(message, fields)?.quantity.json()),
        }
    }

    fn object(&mut self, message: &CatalogMessage, fields: &FieldValues<'_>) -> Result<(), String> {
        self.output.open("{")?;
        self.members(message, fields)?;
        self.output.close("}")
    }

    fn members(
        &mut self,
        message: &CatalogMessage,
        fields: &FieldValues<'_>,
    ) -> Result<(), String> {
        for (number, values) in fields.iter() {
            if let Some(field) = message.fields.get(&number) {
                self.output.field(&field.quoted_name)?;
                self.field(field, values)?;
            } else if !self.output.is_for_serde() {
                self.output.member(&number.to_string())?;
                self.raw(values)?;
            }
        }
        Ok(())
    }

    fn any(&mut self, url: &[u8], bytes: &[u8]) -> Result<(), String> {
        let catalog = self.catalog;
        let value = [WireValue::Bytes(bytes)];
        let name = str::from_utf8(url).ok().and_then(|url| url.rsplit('/').next());
        let message = name.and_then(|name| catalog.message(name));
        let contained = message.and_then(|message| Some((message, collect(message, &value).ok()?)));
        self.output.open("{")?;
        self.output.member("@type")?;
        self.output.text(url)?;
        match contained {
            Some((message, fields)) if Form::is_spread_in_any(&message.name) => {
                self.members(message, &fields)?;
            }
            Some((message, fields)) => {
                self.output.member("value")?;
                self.message(message, &fields)?;
            }
            // The program may know the type that its schema lacks.
            None if self.output.is_for_serde() => {
                self.output.member("value")?;
                self.output.bytes(bytes)?;
            }
            None => {
                self.output.member("value")?;
                self.raw(&value)?;
            }
        }
        self.output.close("}")
    }

    fn field(&mut self, field: &CatalogField, values: &[WireValue<'_>]) -> Result<(), String> {
        if !field.is_repeated {
            return self.single(field.kind, values);
        }
        let catalog = self.catalog;
        let scalar = match field.kind {
            FieldKind::Scalar(scalar) => scalar,
            FieldKind::Enum(_) => Type::Enum,
            FieldKind::Message(id) => match collect_map(&catalog[id], values) {
                Some(map) => return self.map(&map),
                None => Type::Message,
            },
            FieldKind::Unknown => Type::Bytes,
        };
        let mut items = Vec::with_capacity(values.len());
        for value in values {
            match value.unpack(scalar) {
                Some(numbers) => items.extend(numbers),
                None => items.push(*value),
            }
        }
        self.array(field.kind, &items)
    }

    fn array(&mut self, kind: FieldKind, items: &[WireValue<'_>]) -> Result<(), String> {
        self.output.open("[")?;
        for (index, item) in items.iter().enumerate() {
            self.output.item(index)?;
            self.single(kind, &[*item])?;
        }
        self.output.close("]")
    }

    fn map(&mut self, map: &Map<'_>) -> Result<(), String> {
        if map.has_unknown_fields {
            self.output.mark_raw();
        }
        self.output.open("{")?;
        for (key, entry) in &map.entries {
            self.output.key(key)?;
            self.single(map.value_kind, entry.get(2).unwrap_or_default())?;
        }
        self.output.close("}")
    }

    /// Writes one value. Of several occurrences, messages are merged, and otherwise the last
    /// counts.
    fn single(&mut self, kind: FieldKind, values: &[WireValue<'_>]) -> Result<(), String> {
        let catalog = self.catalog;
        let last = |scalar| values.last().copied().unwrap_or(WireValue::zero(scalar));
        match kind {
            FieldKind::Scalar(scalar) => self.scalar(scalar, last(scalar)),
            FieldKind::Enum(id) => self.symbol(&catalog[id], last(Type::Enum)),
            FieldKind::Message(id) => match collect(&catalog[id], values) {
                Ok(fields) => self.message(&catalog[id], &fields),
                Err(_) => self.raw(values),
            },
            FieldKind::Unknown => self.raw(values),
        }
    }

    fn scalar(&mut self, scalar: Type, value: WireValue<'_>) -> Result<(), String> {
        match (scalar, value) {
            (Type::Bool, WireValue::Varint(bits)) => self.output.scalar(bits != 0),
            (Type::Float, WireValue::Fixed32(bits)) => self.output.float(f32::from_bits(bits)),
            (Type::Double, WireValue::Fixed64(bits)) => self.output.float(f64::from_bits(bits)),
            (Type::String, WireValue::Bytes(bytes)) => self.output.text(bytes),
            (Type::Bytes, WireValue::Bytes(bytes)) => self.output.bytes(bytes),
            _ => match value.integer(scalar) {
                // Printing is faster with 64 bits.
                Some(number) => match i64::try_from(number) {
                    Ok(narrow) => self.output.scalar(narrow),
                    Err(_) => self.output.scalar(number),
                },
                None => self.raw(&[value]),
            },
        }
    }

    /// Enums are open: a number without a name is valid.
    fn symbol(&mut self, declared: &Enum, value: WireValue<'_>) -> Result<(), String> {
        if declared.name == "google.protobuf.NullValue" {
            return self.output.literal("null");
        }
        let number = value.integer(Type::Int32).and_then(|number| i32::try_from(number).ok());
        match number.and_then(|number| declared.symbols.get(&number)) {
            Some(symbol) => self.output.text(symbol.as_bytes()),
            None => self.scalar(Type::Int32, value),
        }
    }

    /// Writes values without a type: numbers as unsigned, and the rest in Base64.
    fn raw(&mut self, values: &[WireValue<'_>]) -> Result<(), String> {
        let [value] = values else { return self.array(FieldKind::Unknown, values) };
        self.output.mark_raw();
        match *value {
            WireValue::Varint(bits) | WireValue::Fixed64(bits) => self.output.scalar(bits),
            WireValue::Fixed32(bits) => self.output.scalar(bits),
            WireValue::Bytes(bytes) => self.output.bytes(bytes),
        }
    }
}

/// Merges the occurrences of a message. An implicit field that is absent gets no values.
fn collect<'a>(
    message: &CatalogMessage,
    occurrences: &[WireValue<'a>],
) -> Result<FieldValues<'a>, String> {
    let mut values = Vec::new();
    for occurrence in occurrences {
        let WireValue::Bytes(mut bytes) = *occurrence else {
            return Err("a number is no message".to_owned());
        };
        // A value with its key has at least two bytes.
        values.reserve(message.fields.len().min(bytes.len() / 2));
        while !bytes.is_empty() {
            values.push(wire::read(&mut bytes).map_err(cause)?);
        }
    }
    if !message.oneofs.is_empty() {
        remove_replaced(message, &mut values);
    }
    Ok(FieldValues::new(values, &message.implicit))
}

/// Removes the values that precede a value of another field of their `oneof`.
fn remove_replaced(message: &CatalogMessage, values: &mut Vec<(u32, WireValue<'_>)>) {
    // For each `oneof` its last field, or `None` once another field has been met.
    let mut chosen = BTreeMap::new();
    values.reverse();
    values.retain(|(number, _)| {
        let Some(oneof) = message.fields.get(number).and_then(|field| field.oneof) else {
            return true;
        };
        let last = chosen.entry(oneof).or_insert(Some(*number));
        last.take_if(|last| last != number);
        last.is_some()
    });
    values.reverse();
}

fn is_not_finite(value: &WireValue<'_>) -> bool {
    matches!(*value, WireValue::Fixed64(bits) if !f64::from_bits(bits).is_finite())
}

/// The value of a field of the type `string` or `bytes`.
fn last_bytes<'a>(fields: &FieldValues<'a>, number: u32) -> Option<&'a [u8]> {
    match fields.get(number)?.last() {
        Some(WireValue::Bytes(bytes)) => Some(bytes),
        Some(_) => None,
        None => Some(&[]),
    }
}

struct Map<'a> {
    value_kind: FieldKind,
    /// The entries by the text of their keys. Sorted, so that equal maps have equal text.
    entries: BTreeMap<Cow<'a, [u8]>, FieldValues<'a>>,
    /// Whether an entry has more than its key and value, for which the JSON has no place.
    has_unknown_fields: bool,
}

/// `None` if the values are not the entries of a map.
fn collect_map<'a>(entry: &CatalogMessage, values: &[WireValue<'a>]) -> Option<Map<'a>> {
    let key = entry.fields.get(&1).filter(|_| entry.is_map_entry)?;
    let FieldKind::Scalar(key_type) = key.kind else { return None };
    let mut entries = BTreeMap::new();
    let mut has_unknown_fields = false;
    for value in values {
        let fields = collect(entry, &[*value]).ok()?;
        has_unknown_fields |= fields.iter().any(|(number, _)| number > 2);
        let key = fields.get(1).and_then(|keys| keys.last().copied());
        let key = match (key_type, key.unwrap_or(WireValue::zero(key_type))) {
            (Type::String, WireValue::Bytes(text)) => Cow::Borrowed(text),
            (Type::Bool, WireValue::Varint(bits)) => (bits != 0).to_string().into_bytes().into(),
            (_, number) => number.integer(key_type)?.to_string().into_bytes().into(),
        };
        entries.insert(key, fields);
    }
    Some(Map { value_kind: entry.fields.get(&2)?.kind, entries, has_unknown_fields })
}
