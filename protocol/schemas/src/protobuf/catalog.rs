//! The messages and enums of a schema, with the types of their fields resolved.
//!
//! Keeps only the parts that reading and writing need. Options, reserved numbers, clashing names and the
//! visibility of imports are never checked, and a type that no file defines is [`Kind::Unknown`].

use std::collections::{BTreeMap, HashMap};
use std::ops::Index;

use prost::encoding::{MAX_TAG, MIN_TAG};
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, UninterpretedOption,
};

use super::files::{File, Files};

/// Each nested type repeats the names around it, so the length bounds the memory for a schema.
pub(super) const NAME_BYTES_MAX: usize = 1024;

/// The position of a message type in its [`Catalog`]. Messages refer to each other in cycles.
#[derive(Clone, Copy)]
pub(super) struct MessageId(usize);

#[derive(Clone, Copy)]
pub(super) struct EnumId(usize);

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Scalar(Type),
    Enum(EnumId),
    Message(MessageId),
    Unknown,
}

pub(super) struct Field {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) is_repeated: bool,
    pub(super) oneof: Option<i32>,
    pub(super) encoding: Encoding,
}

/// The way in which serializers write a field.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    /// Each value has its own key.
    Plain,
    /// The same, but zero or empty is left out.
    UnlessZero,
    /// All numbers share one key and one length.
    Packed,
    Group,
}

#[derive(Default)]
pub(super) struct Message {
    /// Includes the package.
    pub(super) name: String,
    pub(super) fields: BTreeMap<u32, Field>,
    /// The numbers of the fields by their names, and by the names of Protobuf's JSON.
    pub(super) numbers: HashMap<String, u32>,
    pub(super) required: Vec<u32>,
    /// The numbers of the fields whose absence means zero or empty, not unset.
    pub(super) implicit: Vec<u32>,
    /// The nested types, as message indexes count them.
    pub(super) children: Vec<MessageId>,
    pub(super) is_map_entry: bool,
}

pub(super) struct Enum {
    pub(super) name: String,
    pub(super) symbols: HashMap<i32, String>,
    pub(super) numbers: BTreeMap<String, i32>,
}

#[derive(Default)]
pub(super) struct Catalog {
    /// The top-level messages of the schema's own file.
    pub(super) roots: Vec<MessageId>,
    messages: Vec<Message>,
    enums: Vec<Enum>,
    names: HashMap<String, Kind>,
}

/// A field that waits until all types have their names.
struct Unlinked<'a> {
    field: &'a FieldDescriptorProto,
    file: &'a File,
    /// The message that declares the field; `None` at the top of the file.
    scope: Option<MessageId>,
}

impl Catalog {
    pub(super) fn link(files: &Files) -> Result<Self, String> {
        let (mut catalog, mut unlinked) = (Self::default(), Vec::new());
        for (position, file) in files.all.iter().enumerate() {
            let (descriptor, package) = (&file.descriptor, file.descriptor.package());
            catalog.add_enums(package, &descriptor.enum_type)?;
            for message in &descriptor.message_type {
                let id = catalog.add_message(file, package, message, &mut unlinked)?;
                catalog.roots.extend((position == files.root).then_some(id));
            }
            let extensions = descriptor.extension.iter();
            unlinked.extend(extensions.map(|field| Unlinked { field, file, scope: None }));
        }
        for field in &unlinked {
            catalog.add_field(field)?;
        }
        Ok(catalog)
    }

    pub(super) fn message(&self, full_name: &str) -> Option<&Message> {
        match self.names.get(full_name)? {
            Kind::Message(id) => Some(&self[*id]),
            _ => None,
        }
    }

    fn add_enums(&mut self, scope: &str, enums: &[EnumDescriptorProto]) -> Result<(), String> {
        for declared in enums {
            let name = qualify(scope, declared.name())?;
            // Of several names for a number, the first counts.
            let values = declared.value.iter().rev();
            let symbols = values.map(|value| (value.number(), value.name().to_owned())).collect();
            self.names.entry(name.clone()).or_insert(Kind::Enum(EnumId(self.enums.len())));
            let numbers = declared.value.iter().map(|it| (it.name().to_owned(), it.number()));
            self.enums.push(Enum { name, symbols, numbers: numbers.collect() });
        }
        Ok(())
    }

    fn add_message<'a>(
        &mut self,
        file: &'a File,
        scope: &str,
        declared: &'a DescriptorProto,
        unlinked: &mut Vec<Unlinked<'a>>,
    ) -> Result<MessageId, String> {
        let (id, name) = (MessageId(self.messages.len()), qualify(scope, declared.name())?);
        let is_map_entry = has_map_flag(declared) || has_map_option(declared);
        self.names.entry(name.clone()).or_insert(Kind::Message(id));
        self.messages.push(Message { name: name.clone(), is_map_entry, ..Message::default() });
        self.add_enums(&name, &declared.enum_type)?;
        for nested in &declared.nested_type {
            let child = self.add_message(file, &name, nested, unlinked)?;
            // Indexes count the declared types, and the parser has made up those for `map<K, V>`.
            if file.compiled.is_some() || !has_map_flag(nested) {
                self.messages[id.0].children.push(child);
            }
        }
        let fields = declared.field.iter().chain(&declared.extension);
        unlinked.extend(fields.map(|field| Unlinked { field, file, scope: Some(id) }));
        Ok(id)
    }

    fn add_field(&mut self, &Unlinked { field, file, scope }: &Unlinked<'_>) -> Result<(), String> {
        let scope_name = scope.map_or(file.descriptor.package(), |id| &self[id].name);
        let kind = match field.type_name() {
            "" => Kind::Scalar(field.r#type()),
            name => self.resolve(scope_name, name),
        };
        let (owner, name) = match field.extendee() {
            "" => (scope, field.name().to_owned()),
            extended => {
                let Kind::Message(owner) = self.resolve(scope_name, extended) else {
                    return Ok(());
                };
                (Some(owner), format!("[{}]", qualify(scope_name, field.name())?))
            }
        };
        let number = u32::try_from(field.number());
        let (Some(owner), Ok(number @ MIN_TAG..=MAX_TAG)) = (owner, number) else {
            return Ok(());
        };
        let is_repeated = field.label() == Label::Repeated;
        let has_zero = file.descriptor.syntax() == "proto3"
            && field.oneof_index.is_none()
            && matches!(kind, Kind::Scalar(_) | Kind::Enum(_));
        let message = &mut self.messages[owner.0];
        if message.fields.contains_key(&number) {
            return Ok(());
        }
        if field.extendee().is_empty() && (is_repeated || has_zero) {
            message.implicit.push(number);
        }
        message.required.extend((field.label() == Label::Required).then_some(number));
        if field.extendee().is_empty() {
            let json_name = field.json_name.clone().unwrap_or_else(|| camel_case(&name, false));
            message.numbers.entry(json_name).or_insert(number);
        }
        message.numbers.insert(name.clone(), number);
        let encoding = encoding(field, file, kind, has_zero);
        let linked = Field { name, kind, is_repeated, oneof: field.oneof_index, encoding };
        message.fields.insert(number, linked);
        Ok(())
    }

    /// Looks for a name in the scope and then in the scopes around it.
    fn resolve(&self, mut scope: &str, name: &str) -> Kind {
        while !scope.is_empty() && !name.starts_with('.') {
            if let Some(kind) = self.names.get(&format!("{scope}.{name}")) {
                return *kind;
            }
            scope = scope.rsplit_once('.').map_or("", |(outer, _)| outer);
        }
        self.names.get(name.trim_start_matches('.')).copied().unwrap_or(Kind::Unknown)
    }
}

impl Index<MessageId> for Catalog {
    type Output = Message;

    fn index(&self, id: MessageId) -> &Message {
        &self.messages[id.0]
    }
}

impl Index<EnumId> for Catalog {
    type Output = Enum;

    fn index(&self, id: EnumId) -> &Enum {
        &self.enums[id.0]
    }
}

fn encoding(field: &FieldDescriptorProto, file: &File, kind: Kind, has_zero: bool) -> Encoding {
    if field.r#type() == Type::Group {
        return Encoding::Group;
    }
    if field.label() != Label::Repeated {
        let is_implicit = has_zero && field.extendee().is_empty();
        return if is_implicit { Encoding::UnlessZero } else { Encoding::Plain };
    }
    let options = field.options.as_ref();
    let declared = options.and_then(|it| it.packed.or(flag(&it.uninterpreted_option, "packed")));
    let is_packed = match kind {
        Kind::Scalar(Type::String | Type::Bytes) | Kind::Message(_) | Kind::Unknown => false,
        _ => declared.unwrap_or(matches!(file.descriptor.syntax(), "proto3" | "editions")),
    };
    if is_packed { Encoding::Packed } else { Encoding::Plain }
}

/// The name that `protoc` derives from a field's name: for its JSON, or for the entries of a map.
pub(super) fn camel_case(name: &str, mut is_upper: bool) -> String {
    let mut camel = String::new();
    for char in name.chars() {
        if char != '_' {
            camel.push(if is_upper { char.to_ascii_uppercase() } else { char });
        }
        is_upper = char == '_';
    }
    camel
}

/// Whether a compiler or the parser has made this type for the entries of a map.
pub(super) fn has_map_flag(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| options.map_entry == Some(true))
}

/// Text that was generated from a compiled file declares such a type with `option map_entry`.
pub(super) fn has_map_option(message: &DescriptorProto) -> bool {
    let options = message.options.as_ref();
    options.and_then(|options| flag(&options.uninterpreted_option, "map_entry")) == Some(true)
}

fn flag(options: &[UninterpretedOption], wanted: &str) -> Option<bool> {
    let is_wanted = |option: &&UninterpretedOption| matches!(&option.name[..], [name] if name.name_part == wanted && !name.is_extension);
    options.iter().find(is_wanted).map(|option| option.identifier_value() == "true")
}

pub(super) fn qualify(scope: &str, name: &str) -> Result<String, String> {
    if scope.len() + name.len() > NAME_BYTES_MAX {
        return Err(format!("a name exceeds {NAME_BYTES_MAX} bytes"));
    }
    Ok(if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") })
}
