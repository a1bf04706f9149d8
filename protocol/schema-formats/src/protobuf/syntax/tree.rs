//! The declarations of one file, with the names of types as they were written.

use std::ops::RangeInclusive;

use prost_types::field_descriptor_proto::{Label, Type};

use super::constant::{Assignment, Constant, boolean};
use super::numbers::{OPTION_MAP_ENTRY, OPTION_PACKED};
use crate::protobuf::wire::{self, WireValue};

/// The highest number of a field.
pub(crate) const NUMBER_MAX: i32 = (1 << 29) - 1;

/// Each nested type repeats the names around it, so the length bounds the memory for a schema.
const NAME_BYTES_MAX: usize = 1024;

/// The most messages that are nested in each other.
pub(super) const DEPTH_MAX: usize = 100;

pub(crate) const SCALARS: [(&str, Type); 15] = [
    ("double", Type::Double),
    ("float", Type::Float),
    ("int32", Type::Int32),
    ("int64", Type::Int64),
    ("uint32", Type::Uint32),
    ("uint64", Type::Uint64),
    ("sint32", Type::Sint32),
    ("sint64", Type::Sint64),
    ("fixed32", Type::Fixed32),
    ("fixed64", Type::Fixed64),
    ("sfixed32", Type::Sfixed32),
    ("sfixed64", Type::Sfixed64),
    ("bool", Type::Bool),
    ("string", Type::String),
    ("bytes", Type::Bytes),
];

#[derive(Clone, Default)]
pub(crate) struct File {
    pub(crate) name: String,
    /// The name that a descriptor has for itself; `None` for a text.
    pub(crate) compiled_name: Option<String>,
    /// Empty stands for `proto2`.
    pub(crate) syntax: String,
    pub(crate) package: String,
    pub(crate) imports: Vec<Dependency>,
    pub(crate) options: Options,
    pub(crate) scope: Scope,
    pub(crate) services: Vec<Service>,
}

impl File {
    pub(crate) fn is_proto3(&self) -> bool {
        self.syntax == "proto3"
    }

    /// Calls `visit` for the top of the file and for each message, from the outside in.
    pub(crate) fn walk<'a, E>(
        &'a self,
        mut visit: impl FnMut(&DeclarationScope<'_, 'a>) -> Result<(), E>,
    ) -> Result<(), E> {
        walk(&mut self.package.clone(), None, &self.scope, &mut visit)
    }
}

/// The top of a file, or the inside of a message.
pub(crate) struct DeclarationScope<'n, 'a> {
    /// The package, or the full name of the message.
    pub(crate) name: &'n str,
    pub(crate) message: Option<&'a DeclaredMessage>,
    pub(crate) scope: &'a Scope,
}

impl<'a> DeclarationScope<'_, 'a> {
    /// Includes the extensions that are declared here.
    pub(crate) fn fields(&self) -> impl Iterator<Item = &'a DeclaredField> {
        self.message.into_iter().flat_map(|it| &it.fields).chain(&self.scope.extensions)
    }

    /// The short names of the messages and enums that are declared here.
    pub(crate) fn type_names(&self) -> impl Iterator<Item = &'a str> {
        let messages = self.scope.messages.iter().map(|it| it.name.as_str());
        messages.chain(self.scope.enums.iter().map(|it| it.name.as_str()))
    }
}

fn walk<'a, E>(
    name: &mut String,
    message: Option<&'a DeclaredMessage>,
    scope: &'a Scope,
    visit: &mut impl FnMut(&DeclarationScope<'_, 'a>) -> Result<(), E>,
) -> Result<(), E> {
    visit(&DeclarationScope { name, message, scope })?;
    let outer_bytes = name.len();
    for message in &scope.messages {
        name.extend([if outer_bytes == 0 { "" } else { "." }, &message.name]);
        walk(name, Some(message), &message.scope, visit)?;
        name.truncate(outer_bytes);
    }
    Ok(())
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Dependency {
    pub(crate) path: String,
    pub(crate) visibility: Visibility,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Visibility {
    Public,
    Private,
    Weak,
}

/// The declarations that both files and messages have.
#[derive(Clone, Default)]
pub(crate) struct Scope {
    pub(crate) messages: Vec<DeclaredMessage>,
    pub(crate) enums: Vec<Enum>,
    pub(crate) extensions: Vec<DeclaredField>,
}

#[derive(Clone, Default)]
pub(crate) struct DeclaredMessage {
    pub(crate) name: String,
    /// Whether the parser has made up this type for a `map<K, V>`. Message indexes skip it.
    pub(crate) is_implied: bool,
    pub(crate) options: Options,
    pub(crate) fields: Vec<DeclaredField>,
    pub(crate) oneofs: Vec<Oneof>,
    pub(crate) scope: Scope,
    pub(crate) reserved: Reserved,
    pub(crate) extension_ranges: Vec<RangeInclusive<i32>>,
}

impl DeclaredMessage {
    pub(crate) fn is_map_entry(&self) -> bool {
        self.options.flag("map_entry", OPTION_MAP_ENTRY) == Some(true)
    }
}

/// A field or an extension.
#[derive(Clone)]
pub(crate) struct DeclaredField {
    pub(crate) name: String,
    pub(crate) number: i32,
    /// `None` where a text has no label: in a `oneof`, and for an ordinary field of proto3.
    pub(crate) label: Option<Label>,
    pub(crate) kind: FieldType,
    pub(crate) extendee: Option<String>,
    /// A position in the `oneofs` of the message.
    pub(crate) oneof: Option<usize>,
    pub(crate) default: Option<Constant>,
    pub(crate) json_name: Option<String>,
    pub(crate) options: Options,
    /// The bytes of the text before the field; `None` in a descriptor.
    pub(crate) offset: Option<usize>,
}

impl DeclaredField {
    pub(crate) fn is_repeated(&self) -> bool {
        self.label == Some(Label::Repeated)
    }

    pub(crate) fn is_packed(&self) -> Option<bool> {
        self.options.flag("packed", OPTION_PACKED)
    }

    pub(crate) fn json_name(&self) -> String {
        self.json_name.clone().unwrap_or_else(|| camel_case(&self.name, false))
    }

    /// The name that `protoc` gives to the entries of a map in this field.
    pub(crate) fn entry_name(&self) -> String {
        format!("{}Entry", camel_case(&self.name, true))
    }

    /// The names of the types that the declaration refers to.
    pub(crate) fn references(&self) -> impl Iterator<Item = &str> {
        let own = match &self.kind {
            FieldType::Scalar(_) => None,
            FieldType::Named(name) | FieldType::Group(name) => Some(name.as_str()),
        };
        own.into_iter().chain(self.extendee.as_deref())
    }
}

#[derive(Clone)]
pub(crate) enum FieldType {
    Scalar(Type),
    /// A message or an enum.
    Named(String),
    Group(String),
}

#[derive(Clone, Default)]
pub(crate) struct Oneof {
    pub(crate) name: String,
    pub(crate) options: Options,
}

#[derive(Clone, Default)]
pub(crate) struct Reserved {
    pub(crate) ranges: Vec<RangeInclusive<i32>>,
    pub(crate) names: Vec<String>,
}

#[derive(Clone, Default)]
pub(crate) struct Enum {
    pub(crate) name: String,
    pub(crate) options: Options,
    pub(crate) symbols: Vec<Symbol>,
    pub(crate) reserved: Reserved,
}

#[derive(Clone)]
pub(crate) struct Symbol {
    pub(crate) name: String,
    pub(crate) number: i32,
    pub(crate) options: Options,
}

#[derive(Clone, Default)]
pub(crate) struct Service {
    pub(crate) name: String,
    pub(crate) options: Options,
    pub(crate) methods: Vec<Method>,
}

impl Service {
    /// The names of the types that the methods refer to.
    pub(crate) fn references(&self) -> impl Iterator<Item = &str> {
        self.methods
            .iter()
            .flat_map(|method| [method.input.type_name.as_str(), &method.output.type_name])
    }
}

#[derive(Clone)]
pub(crate) struct Method {
    pub(crate) name: String,
    pub(crate) input: Argument,
    pub(crate) output: Argument,
    pub(crate) options: Options,
}

#[derive(Clone)]
pub(crate) struct Argument {
    pub(crate) type_name: String,
    pub(crate) is_stream: bool,
}

#[derive(Clone, Default)]
pub(crate) struct Options {
    /// The options that a descriptor has as the fields of a message.
    pub(crate) encoded: Vec<u8>,
    pub(crate) written: Vec<Assignment>,
}

impl Options {
    fn flag(&self, name: &str, number: u32) -> Option<bool> {
        let written = self.written.iter().rfind(|assignment| assignment.sets(name));
        if let Some(Assignment { value: Constant::Literal(literal), .. }) = written {
            return boolean(literal);
        }
        match wire::read_all(&self.encoded).ok()?.get(number)?.last()? {
            WireValue::Varint(bits) => Some(*bits != 0),
            _ => None,
        }
    }
}

/// The name that `protoc` derives from a field's name: for its JSON, or for the entries of a map.
pub(crate) fn camel_case(name: &str, mut is_upper: bool) -> String {
    let mut camel = String::new();
    for char in name.chars() {
        if char != '_' {
            camel.push(if is_upper { char.to_ascii_uppercase() } else { char });
        }
        is_upper = char == '_';
    }
    camel
}

pub(crate) fn qualify(scope: &str, name: &str) -> Result<String, String> {
    if scope.len() + name.len() > NAME_BYTES_MAX {
        return Err(format!("a name exceeds {NAME_BYTES_MAX} bytes"));
    }
    Ok(if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") })
}
