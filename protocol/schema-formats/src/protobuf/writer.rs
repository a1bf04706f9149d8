//! Writes the JSON that the reader prints, or Protobuf's own JSON, as a message.
//!
//! The bytes are those of Google's serializers: fields are in the order of their numbers, and
//! implicit zeros are left out. So a key has the same partition as with those serializers.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};

use prost_types::field_descriptor_proto::Type;

use super::catalog::{Catalog, CatalogField, CatalogMessage, Encoding, Enum, FieldKind};
use super::quantities::QuantityType;
use super::well_known::{Form, VALUE};
use super::wire::{self, WireValue};
use crate::cells::TimeReader;
use crate::error::{DocumentError, list, short};
use crate::value::{Json, Members};

const NULL_VALUE: &str = "google.protobuf.NullValue";

pub(super) struct ProtobufWriter<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) time_reader: TimeReader,
}

impl ProtobufWriter<'_> {
    pub(super) fn message(
        &self,
        message: &CatalogMessage,
        value: &Json,
        output: &mut Vec<u8>,
    ) -> Result<(), DocumentError> {
        let form = Form::of(&message.name);
        if let Form::Text(text_form) = form
            && let Some(bytes) = value.as_str().and_then(text_form.parse)
        {
            output.extend(bytes);
            return Ok(());
        }
        if let Some(kind) = QuantityType::of(&message.name)
            && let Some(members) = kind.members(value, self.time_reader)?
        {
            return self.members(message, &mut members.iter(), output);
        }
        match (form, value) {
            (Form::Any, _) => self.any(value.object()?, output),
            (Form::Unwrapped, _) => {
                let number = if message.name == VALUE { kind_of_value(value) } else { 1 };
                let field =
                    message.fields.get(&number).ok_or_else(|| value.is_not(&message.name))?;
                self.field(number, field, value, output)
            }
            (Form::Object, _) | (Form::Text(_), Json::Object(_)) => {
                self.members(message, &mut value.object()?.iter(), output)
            }
            (Form::Text(form), _) => {
                Err(value.is_not(format!("a string such as {:?}", form.example)))
            }
        }
    }

    fn members<'v>(
        &self,
        message: &CatalogMessage,
        members: &mut dyn Iterator<Item = (&'v Cow<'v, str>, &'v Json<'v>)>,
        output: &mut Vec<u8>,
    ) -> Result<(), DocumentError> {
        for (number, (field, value)) in self.fields(message, members)? {
            self.field(number, field, value, output).map_err(|it| it.in_member(&field.name))?;
        }
        Ok(())
    }

    /// The fields that the members set, by number.
    fn fields<'m, 'v>(
        &self,
        message: &'m CatalogMessage,
        members: &mut dyn Iterator<Item = (&'v Cow<'v, str>, &'v Json<'v>)>,
    ) -> Result<BTreeMap<u32, (&'m CatalogField, &'v Json<'v>)>, DocumentError> {
        let mut fields = BTreeMap::new();
        let mut chosen = BTreeMap::new();
        for (name, value) in members {
            let Some(number) = message.numbers.get(&**name) else {
                let names = list(message.fields.values().map(|field| &field.name));
                let reason = format!("{} has no such field; it has {names}", short(&message.name));
                return Err(DocumentError::new(reason).in_member(name));
            };
            let field = &message.fields[number];
            if matches!(value, Json::Null) && !self.has_null(field) {
                continue;
            }
            if fields.insert(*number, (field, value)).is_some() {
                return Err(DocumentError::new("the field occurs under two names").in_member(name));
            }
            if let Some(rival) = field.oneof.and_then(|oneof| chosen.insert(oneof, name)) {
                let reason = format!("{} is set too, and both are in one oneof", short(rival));
                return Err(DocumentError::new(reason).in_member(name));
            }
        }
        match message.required.iter().find(|number| !fields.contains_key(number)) {
            Some(number) => Err(DocumentError::new("the field is required, but missing")
                .in_member(&message.fields[number].name)),
            None => Ok(fields),
        }
    }

    /// Whether `null` is a value of the field. In other fields it means unset.
    fn has_null(&self, field: &CatalogField) -> bool {
        match field.kind {
            FieldKind::Message(id) => !field.is_repeated && self.catalog[id].name == VALUE,
            FieldKind::Enum(id) => !field.is_repeated && self.catalog[id].name == NULL_VALUE,
            _ => false,
        }
    }

    fn any(&self, members: &Members, output: &mut Vec<u8>) -> Result<(), DocumentError> {
        if members.is_empty() {
            return Ok(());
        }
        let url = members.get("@type").unwrap_or(&Json::Null);
        let url = url.string().map_err(|error| error.in_member("@type"))?;
        let inner = members.get("value").filter(|_| members.len() == 2);
        let mut bytes = Vec::new();
        match (url.rsplit('/').next().and_then(|name| self.catalog.message(name)), inner) {
            (Some(message), _) if Form::is_spread_in_any(&message.name) => {
                let mut fields = members.iter().filter(|(name, _)| *name != "@type");
                self.members(message, &mut fields, &mut bytes)?;
            }
            (Some(message), Some(inner)) => {
                self.message(message, inner, &mut bytes).map_err(|it| it.in_member("value"))?;
            }
            (None, Some(inner)) => bytes = inner.bytes().map_err(|it| it.in_member("value"))?,
            (Some(_), None) => {
                return Err(DocumentError::new("expected the members @type and value"));
            }
            (None, None) => {
                let reason =
                    format!("the schema lacks {}, so value must have its bytes", short(url));
                return Err(DocumentError::new(reason));
            }
        }
        for (number, bytes) in [(1, url.as_bytes()), (2, &bytes)] {
            if !bytes.is_empty() {
                WireValue::Bytes(bytes).write(number, output);
            }
        }
        Ok(())
    }

    fn field(
        &self,
        number: u32,
        field: &CatalogField,
        value: &Json,
        output: &mut Vec<u8>,
    ) -> Result<(), DocumentError> {
        match field.kind {
            _ if !field.is_repeated => self.occurrence(number, field, value, output),
            FieldKind::Message(id) if self.catalog[id].is_map_entry => {
                let mut keys = HashSet::new();
                for (key, value) in value.object()? {
                    let entry = self.entry(&self.catalog[id], key, value, &mut keys);
                    WireValue::Bytes(&entry.map_err(|it| it.in_member(key))?).write(number, output);
                }
                Ok(())
            }
            _ => self.items(number, field, value.array()?, output),
        }
    }

    fn items(
        &self,
        number: u32,
        field: &CatalogField,
        items: &[Json],
        output: &mut Vec<u8>,
    ) -> Result<(), DocumentError> {
        let mut packed = Vec::new();
        let target = if field.encoding == Encoding::Packed { &mut packed } else { &mut *output };
        for (index, item) in items.iter().enumerate() {
            self.occurrence(number, field, item, target).map_err(|it| it.in_item(index))?;
        }
        if !packed.is_empty() {
            WireValue::Bytes(&packed).write(number, output);
        }
        Ok(())
    }

    fn occurrence(
        &self,
        number: u32,
        field: &CatalogField,
        value: &Json,
        output: &mut Vec<u8>,
    ) -> Result<(), DocumentError> {
        match (field.encoding, self.single(field.kind, value, &mut Vec::new())?) {
            (Encoding::UnlessZero, wire) if wire.is_zero() => {}
            (Encoding::Packed, wire) => wire.write_without_key(output),
            (Encoding::Group, WireValue::Bytes(fields)) => {
                wire::write_group(number, fields, output);
            }
            (_, wire) => wire.write(number, output),
        }
        Ok(())
    }

    /// `keys` collects the encoded keys of the map.
    fn entry(
        &self,
        entry: &CatalogMessage,
        key: &str,
        value: &Json,
        keys: &mut HashSet<Vec<u8>>,
    ) -> Result<Vec<u8>, DocumentError> {
        let kind =
            |number| entry.fields.get(&number).map_or(FieldKind::Unknown, |field| field.kind);
        let key = match (kind(1), key.parse()) {
            (FieldKind::Scalar(Type::Bool), Ok(flag)) => Json::Bool(flag),
            _ => Json::String(key.into()),
        };
        let mut bytes = Vec::new();
        self.single(kind(1), &key, &mut Vec::new())?.write(1, &mut bytes);
        if !keys.insert(bytes.clone()) {
            return Err(DocumentError::new("the key occurs in two spellings"));
        }
        self.single(kind(2), value, &mut Vec::new())?.write(2, &mut bytes);
        Ok(bytes)
    }

    /// A value with a length has its bytes in the buffer.
    fn single<'b>(
        &self,
        kind: FieldKind,
        value: &'b Json<'b>,
        buffer: &'b mut Vec<u8>,
    ) -> Result<WireValue<'b>, DocumentError> {
        match kind {
            FieldKind::Message(id) => self.message(&self.catalog[id], value, buffer)?,
            FieldKind::Scalar(Type::Bytes) => *buffer = value.bytes()?,
            FieldKind::Scalar(kind) => return scalar(kind, value),
            FieldKind::Enum(id) => return symbol(&self.catalog[id], value),
            FieldKind::Unknown => {
                return Err(DocumentError::new(
                    "no file of the schema defines the type of the field",
                ));
            }
        }
        Ok(WireValue::Bytes(buffer))
    }
}

fn scalar<'a>(scalar: Type, value: &'a Json<'a>) -> Result<WireValue<'a>, DocumentError> {
    let wire = match scalar {
        Type::Bool => Some(WireValue::Varint(value.boolean()?.into())),
        Type::String => Some(WireValue::Bytes(value.string()?.as_bytes())),
        Type::Float => value.float::<f32>().map(|number| WireValue::Fixed32(number.to_bits())),
        Type::Double => value.float::<f64>().map(|number| WireValue::Fixed64(number.to_bits())),
        // Protobuf's JSON has 64-bit integers and the keys of maps in strings.
        _ => (value.integer().or_else(|| value.as_str()?.parse().ok()))
            .and_then(|number| WireValue::of_integer(scalar, number)),
    };
    wire.ok_or_else(|| {
        let name = scalar.as_str_name().trim_start_matches("TYPE_").to_lowercase();
        value.is_not(format!("a number of the type {name}"))
    })
}

fn symbol(declared: &Enum, value: &Json) -> Result<WireValue<'static>, DocumentError> {
    let number = match value {
        Json::Null if declared.name == NULL_VALUE => Some(0),
        Json::String(name) => declared.numbers.get(&**name).copied(),
        _ => value.integer::<i32>(),
    };
    number
        .and_then(|number| WireValue::of_integer(Type::Int32, number.into()))
        .ok_or_else(|| value.is_not(format!("one of {}", list(declared.numbers.keys()))))
}

/// The number of the field of `google.protobuf.Value` for this kind of JSON.
const fn kind_of_value(value: &Json) -> u32 {
    match value {
        Json::Null => 1,
        Json::Number(_) => 2,
        Json::String(_) => 3,
        Json::Bool(_) => 4,
        Json::Object(_) => 5,
        Json::Array(_) => 6,
    }
}
