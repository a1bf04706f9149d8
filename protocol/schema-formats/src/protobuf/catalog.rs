//! The messages and enums of a schema, with the types of their fields resolved.
//!
//! Keeps only the parts that reading, writing and comparing need. Options, reserved numbers,
//! clashing names and the visibility of imports are never checked, and a type that no file defines
//! is [`FieldKind::Unknown`].

use std::collections::{BTreeMap, HashMap};
use std::ops::Index;

use prost::encoding::{MAX_TAG, MIN_TAG};
use prost_types::field_descriptor_proto::{Label, Type};

use super::files::Files;
use super::syntax::tree::{self, FieldType, File, SCALARS, qualify};
use crate::json::quoted;

/// Each message and enum has a copy of the names around it.
const TYPES_MAX: usize = 50_000;

/// The position of a message type in its [`Catalog`]. Messages refer to each other in cycles.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct MessageId(usize);

#[derive(Clone, Copy)]
pub(super) struct EnumId(usize);

#[derive(Clone, Copy)]
pub(super) enum FieldKind {
    Scalar(Type),
    Enum(EnumId),
    Message(MessageId),
    Unknown,
}

pub(super) struct CatalogField {
    /// An extension has its full name, in brackets.
    pub(super) name: String,
    /// The name as a string of JSON.
    pub(super) quoted_name: String,
    pub(super) kind: FieldKind,
    pub(super) is_repeated: bool,
    /// A position in the `oneofs` of the message.
    pub(super) oneof: Option<usize>,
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
pub(super) struct CatalogMessage {
    /// Includes the package.
    pub(super) name: String,
    pub(super) fields: BTreeMap<u32, CatalogField>,
    /// The numbers of the fields by their names, and by the names of Protobuf's JSON.
    pub(super) numbers: HashMap<String, u32>,
    pub(super) required: Vec<u32>,
    pub(super) oneofs: Vec<String>,
    /// The numbers of the fields whose absence means zero or empty, not unset, in ascending order.
    pub(super) implicit: Vec<u32>,
    /// The nested types, as message indexes count them.
    pub(super) children: Vec<MessageId>,
    /// The number of the nested types that `map<K, V>` implies. Only a compiler counts them.
    pub(super) implied_count: usize,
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
    messages: Vec<CatalogMessage>,
    enums: Vec<Enum>,
    names: HashMap<String, FieldKind>,
}

/// A field that waits until all types have their names.
struct Unlinked<'a> {
    field: &'a tree::DeclaredField,
    file: &'a File,
    /// The message that declares the field; `None` at the top of the file.
    scope: Option<MessageId>,
}

impl Catalog {
    pub(super) fn link(files: &Files) -> Result<Self, String> {
        let mut catalog = Self::default();
        let mut unlinked = Vec::new();
        let root = files.root();
        for file in files.all.iter().map(AsRef::as_ref) {
            let messages = catalog.add_scope(file, None, &file.scope, &mut unlinked)?;
            if std::ptr::eq(file, root) {
                catalog.roots = messages;
            }
        }
        for field in &unlinked {
            catalog.add_field(field)?;
        }
        for message in &mut catalog.messages {
            message.implicit.sort_unstable();
        }
        Ok(catalog)
    }

    /// The length of all full names, which may be far greater than that of the text.
    pub(super) fn name_bytes(&self) -> usize {
        let fields = self.messages.iter().flat_map(|message| message.fields.values());
        self.names.keys().chain(fields.map(|field| &field.name)).map(String::len).sum()
    }

    pub(super) fn message(&self, full_name: &str) -> Option<&CatalogMessage> {
        match self.names.get(full_name)? {
            FieldKind::Message(id) => Some(&self[*id]),
            _ => None,
        }
    }

    /// Looks for a name in the scope and then in the scopes around it.
    pub(super) fn resolve(&self, scope: &str, name: &str) -> FieldKind {
        let found = candidates(scope, name).find_map(|full_name| self.names.get(&full_name));
        found.copied().unwrap_or(FieldKind::Unknown)
    }

    pub(super) fn kind(&self, scope: &str, field: &tree::DeclaredField) -> FieldKind {
        match &field.kind {
            FieldType::Scalar(scalar) => FieldKind::Scalar(*scalar),
            FieldType::Named(name) | FieldType::Group(name) => self.resolve(scope, name),
        }
    }

    /// The name of a scalar type, or the full name of another type with a leading dot.
    pub(super) fn type_name(&self, kind: FieldKind) -> String {
        match kind {
            FieldKind::Message(id) => format!(".{}", self[id].name),
            FieldKind::Enum(id) => format!(".{}", self[id].name),
            FieldKind::Scalar(scalar) => {
                SCALARS.iter().filter(|(_, it)| *it == scalar).map(|(name, _)| *name).collect()
            }
            FieldKind::Unknown => "an undefined type".to_owned(),
        }
    }

    /// Returns the messages that indexes count.
    fn add_scope<'a>(
        &mut self,
        file: &'a File,
        owner: Option<MessageId>,
        scope: &'a tree::Scope,
        unlinked: &mut Vec<Unlinked<'a>>,
    ) -> Result<Vec<MessageId>, String> {
        if self.messages.len() + self.enums.len() + scope.enums.len() > TYPES_MAX {
            return Err(format!("the files have more than {TYPES_MAX} messages and enums"));
        }
        let outer = owner.map_or(&file.package, |id| &self[id].name).clone();
        for declared in &scope.enums {
            self.add_enum(qualify(&outer, &declared.name)?, &declared.symbols);
        }
        let mut counted = Vec::new();
        for declared in &scope.messages {
            let id = self.add_message(qualify(&outer, &declared.name)?, declared);
            let fields = declared.fields.iter();
            unlinked.extend(fields.map(|field| Unlinked { field, file, scope: Some(id) }));
            self.messages[id.0].children =
                self.add_scope(file, Some(id), &declared.scope, unlinked)?;
            counted.extend((!declared.is_implied).then_some(id));
        }
        unlinked.extend(scope.extensions.iter().map(|field| Unlinked {
            field,
            file,
            scope: owner,
        }));
        Ok(counted)
    }

    fn add_enum(&mut self, name: String, declared: &[tree::Symbol]) {
        // Of several names for a number, the first counts.
        let symbols =
            declared.iter().rev().map(|symbol| (symbol.number, symbol.name.clone())).collect();
        let numbers = declared.iter().map(|symbol| (symbol.name.clone(), symbol.number)).collect();
        self.names.entry(name.clone()).or_insert(FieldKind::Enum(EnumId(self.enums.len())));
        self.enums.push(Enum { name, symbols, numbers });
    }

    fn add_message(&mut self, name: String, declared: &tree::DeclaredMessage) -> MessageId {
        let id = MessageId(self.messages.len());
        self.names.entry(name.clone()).or_insert(FieldKind::Message(id));
        self.messages.push(CatalogMessage {
            name,
            oneofs: declared.oneofs.iter().map(|oneof| oneof.name.clone()).collect(),
            implied_count: declared.scope.messages.iter().filter(|it| it.is_implied).count(),
            is_map_entry: declared.is_map_entry(),
            ..CatalogMessage::default()
        });
        id
    }

    fn add_field(&mut self, &Unlinked { field, file, scope }: &Unlinked<'_>) -> Result<(), String> {
        let scope_name = scope.map_or(&file.package, |id| &self[id].name);
        let kind = self.kind(scope_name, field);
        let (owner, name) = match &field.extendee {
            None => (scope, field.name.clone()),
            Some(extended) => {
                let FieldKind::Message(owner) = self.resolve(scope_name, extended) else {
                    return Ok(());
                };
                (Some(owner), format!("[{}]", qualify(scope_name, &field.name)?))
            }
        };
        let number = u32::try_from(field.number);
        let (Some(owner), Ok(number @ MIN_TAG..=MAX_TAG)) = (owner, number) else {
            return Ok(());
        };
        let message = &mut self.messages[owner.0];
        if message.fields.contains_key(&number) {
            return Ok(());
        }
        let is_repeated = field.is_repeated();
        let encoding = encoding(field, file, kind);
        if field.extendee.is_none() {
            let is_implicit = is_repeated || encoding == Encoding::UnlessZero;
            message.implicit.extend(is_implicit.then_some(number));
            message.numbers.entry(field.json_name()).or_insert(number);
        }
        message.required.extend((field.label == Some(Label::Required)).then_some(number));
        message.numbers.insert(name.clone(), number);
        let quoted_name = quoted(&name);
        let linked =
            CatalogField { name, quoted_name, kind, is_repeated, oneof: field.oneof, encoding };
        message.fields.insert(number, linked);
        Ok(())
    }
}

/// The full names that a name may stand for, from the innermost scope outwards.
pub(super) fn candidates(scope: &str, name: &str) -> impl Iterator<Item = String> {
    let innermost = Some(scope).filter(|scope| !scope.is_empty() && !name.starts_with('.'));
    let scopes = std::iter::successors(innermost, |scope| Some(scope.rsplit_once('.')?.0));
    let qualified = scopes.map(move |scope| format!("{scope}.{name}"));
    qualified.chain([name.trim_start_matches('.').to_owned()])
}

impl Index<MessageId> for Catalog {
    type Output = CatalogMessage;

    fn index(&self, id: MessageId) -> &CatalogMessage {
        &self.messages[id.0]
    }
}

impl Index<EnumId> for Catalog {
    type Output = Enum;

    fn index(&self, id: EnumId) -> &Enum {
        &self.enums[id.0]
    }
}

fn encoding(field: &tree::DeclaredField, file: &File, kind: FieldKind) -> Encoding {
    if matches!(field.kind, FieldType::Group(_)) {
        return Encoding::Group;
    }
    if !field.is_repeated() {
        let has_presence = !file.is_proto3()
            || field.label.is_some()
            || field.oneof.is_some()
            || field.extendee.is_some()
            || matches!(kind, FieldKind::Message(_) | FieldKind::Unknown);
        return if has_presence { Encoding::Plain } else { Encoding::UnlessZero };
    }
    let is_packed = match kind {
        FieldKind::Scalar(Type::String | Type::Bytes)
        | FieldKind::Message(_)
        | FieldKind::Unknown => false,
        _ => field.is_packed().unwrap_or(matches!(file.syntax.as_str(), "proto3" | "editions")),
    };
    if is_packed { Encoding::Packed } else { Encoding::Plain }
}
