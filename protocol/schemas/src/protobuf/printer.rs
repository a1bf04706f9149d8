//! Prints a linked file as text, in one way for all its spellings.
//!
//! Records name their type by its index among the messages of a file, so messages keep their order.
//! All else is sorted. Nested messages come before the fields, so that a compiler puts the types
//! that it makes up for maps last, where they shift no index. If a descriptor has such a type before
//! a message, the text declares that type with `option map_entry`.

use std::collections::{BTreeMap, HashMap, HashSet};

use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, FileDescriptor, Kind,
    MessageDescriptor, OneofDescriptor, ServiceDescriptor, Syntax, Value,
};
use prost_types::FieldDescriptorProto;
use prost_types::field_descriptor_proto::{Label, Type};

use super::catalog::camel_case;
use super::linker::Linked;
use super::options::{assignments, constants, quote, type_name};
use crate::error::short;

/// The highest number of a field.
const NUMBER_MAX: i64 = (1 << 29) - 1;

pub(super) fn print(linked: &Linked, bytes_max: usize) -> Result<String, String> {
    let mut printer = Printer { linked, text: String::new(), depth: 0, bytes_max };
    printer.file(&linked.file)?;
    Ok(printer.text)
}

/// The name and the index of each message that records can have as their type.
pub(super) fn indexes(
    file: &FileDescriptor,
    has_index: impl Fn(&MessageDescriptor) -> bool,
) -> BTreeMap<String, usize> {
    let (mut indexes, mut levels) = (BTreeMap::new(), vec![file.messages().collect::<Vec<_>>()]);
    while let Some(level) = levels.pop() {
        for (index, message) in level.into_iter().filter(&has_index).enumerate() {
            levels.push(message.child_messages().collect());
            if !message.is_map_entry() {
                indexes.insert(message.full_name().to_owned(), index);
            }
        }
    }
    indexes
}

/// A field or an extension.
struct Field {
    declared: FieldDescriptorProto,
    kind: Kind,
    options: DynamicMessage,
    default: Option<Value>,
    /// Whether the field is printed as `map<K, V>`.
    is_map: bool,
}

impl Field {
    fn of_message(field: &FieldDescriptor, is_map: bool) -> Self {
        let declared = field.field_descriptor_proto().clone();
        let default = declared.default_value.as_ref().map(|_| field.default_value());
        Self { declared, kind: field.kind(), options: field.options(), default, is_map }
    }

    fn of_extension(field: &ExtensionDescriptor) -> Self {
        let declared = field.field_descriptor_proto().clone();
        let default = declared.default_value.as_ref().map(|_| field.default_value());
        Self { declared, kind: field.kind(), options: field.options(), default, is_map: false }
    }

    fn group(&self) -> Option<&MessageDescriptor> {
        self.kind.as_message().filter(|_| self.declared.r#type() == Type::Group)
    }

    /// The brackets behind the number.
    fn suffix(&self) -> String {
        let default = self.default.iter().flat_map(|value| constants(&self.kind, value));
        let mut options: Vec<_> = default.map(|value| format!("default = {value}")).collect();
        let json_name = self.declared.json_name();
        if self.declared.extendee.is_none() && json_name != camel_case(self.declared.name(), false)
        {
            options.push(format!("json_name = {}", quote(json_name.as_bytes())));
        }
        options.extend(assignments(&self.options));
        bracketed(&options)
    }
}

/// A statement that declares fields.
enum Statement {
    Field(Field),
    Oneof(OneofDescriptor, Vec<Field>),
    Extend(MessageDescriptor, Field),
}

impl Statement {
    fn fields(&self) -> &[Field] {
        match self {
            Self::Field(field) | Self::Extend(_, field) => std::slice::from_ref(field),
            Self::Oneof(_, fields) => fields,
        }
    }
}

struct Printer<'a> {
    linked: &'a Linked,
    text: String,
    depth: usize,
    bytes_max: usize,
}

impl Printer<'_> {
    fn file(&mut self, file: &FileDescriptor) -> Result<(), String> {
        let syntax = if file.syntax() == Syntax::Proto3 { "proto3" } else { "proto2" };
        self.line(&format!("syntax = \"{syntax}\";"))?;
        if !file.package_name().is_empty() {
            self.line(&format!("package {};", file.package_name()))?;
        }
        let declared = file.file_descriptor_proto();
        let mut imports: Vec<_> = declared.dependency.iter().zip(0..).collect();
        imports.sort_unstable();
        self.separate(!imports.is_empty());
        for (name, index) in imports {
            let public = declared.public_dependency.contains(&index).then_some("public ");
            let weak = declared.weak_dependency.contains(&index).then_some("weak ");
            let modifier = public.or(weak).unwrap_or_default();
            self.line(&format!("import {modifier}{};", quote(name.as_bytes())))?;
        }
        self.separate(!assignments(&file.options()).is_empty());
        self.options(&file.options())?;
        self.body(file.messages().collect(), file.enums().collect(), extends(file.extensions()))?;
        let mut services: Vec<_> = file.services().collect();
        services.sort_by(|a, b| a.name().cmp(b.name()));
        services.iter().try_for_each(|service| self.service(service))
    }

    /// A group declares a message, so its statement takes the place of that message.
    fn body(
        &mut self,
        messages: Vec<MessageDescriptor>,
        mut enums: Vec<EnumDescriptor>,
        statements: Vec<Statement>,
    ) -> Result<(), String> {
        let mut owners = HashMap::new();
        for (position, statement) in statements.iter().enumerate() {
            let groups = statement.fields().iter().filter_map(Field::group);
            owners.extend(groups.map(|group| (group.full_name().to_owned(), position)));
        }
        // A group with a type from elsewhere could contain itself.
        let beside: HashSet<_> = messages.iter().map(MessageDescriptor::full_name).collect();
        if let Some(name) = owners.keys().filter(|name| !beside.contains(name.as_str())).min() {
            return Err(format!("the group {} is not declared beside its field", short(name)));
        }
        let mut statements: Vec<_> = statements.into_iter().map(Some).collect();
        for message in messages {
            if let Some(position) = owners.remove(message.full_name()) {
                statements[position].take().map_or(Ok(()), |it| self.statement(&it))?;
            } else {
                self.block(&format!("message {}", message.name()), |it| it.message(&message))?;
            }
        }
        enums.sort_by(|a, b| a.name().cmp(b.name()));
        for declared in &enums {
            self.block(&format!("enum {}", declared.name()), |it| it.symbols(declared))?;
        }
        statements.iter().flatten().try_for_each(|statement| self.statement(statement))
    }

    fn message(&mut self, message: &MessageDescriptor) -> Result<(), String> {
        self.options(&message.options())?;
        let declared = message.descriptor_proto();
        let inclusive = |start: i32, end: i32| (i64::from(start), i64::from(end) - 1);
        let reserved = declared.reserved_range.iter().map(|it| inclusive(it.start(), it.end()));
        self.ranges("reserved", reserved.collect(), NUMBER_MAX)?;
        self.reserved_names(message.reserved_names().collect())?;
        let extensions = declared.extension_range.iter().map(|it| inclusive(it.start(), it.end()));
        self.ranges("extensions", extensions.collect(), NUMBER_MAX)?;

        let entries = self.implied_entries(message);
        let children = message.child_messages().filter(|it| !entries.contains(it.name()));
        let mut statements = field_statements(message, &entries);
        statements.extend(extends(message.child_extensions()));
        self.body(children.collect(), message.child_enums().collect(), statements)
    }

    /// The names of the nested types that `map<K, V>` can stand for without shifting an index.
    fn implied_entries(&self, message: &MessageDescriptor) -> HashSet<String> {
        let used: HashSet<_> = message.fields().filter_map(|field| entry_name(&field)).collect();
        let children: Vec<_> = message.child_messages().collect();
        let last = children.iter().rposition(|child| !child.is_map_entry());
        let is_implied = |(position, child): &(usize, &MessageDescriptor)| {
            used.contains(child.name()) && (Some(*position) > last || !self.linked.has_index(child))
        };
        children.iter().enumerate().filter(is_implied).map(|(_, it)| it.name().to_owned()).collect()
    }

    fn statement(&mut self, statement: &Statement) -> Result<(), String> {
        match statement {
            Statement::Field(field) => self.field(field, false),
            Statement::Oneof(oneof, fields) => {
                self.block(&format!("oneof {}", oneof.name()), |it| {
                    it.options(&oneof.options())?;
                    fields.iter().try_for_each(|field| it.field(field, true))
                })
            }
            Statement::Extend(extended, field) => self
                .block(&format!("extend .{}", extended.full_name()), |it| it.field(field, false)),
        }
    }

    fn field(&mut self, field: &Field, is_in_oneof: bool) -> Result<(), String> {
        let declared = &field.declared;
        let is_proto2 = self.linked.file.syntax() == Syntax::Proto2;
        let label = match declared.label() {
            _ if field.is_map => "",
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            _ if !is_in_oneof && (is_proto2 || declared.proto3_optional()) => "optional ",
            Label::Optional => "",
        };
        let (number, suffix) = (declared.number(), field.suffix());
        if let Some(group) = field.group() {
            let head = format!("{label}group {} = {number}{suffix}", group.name());
            return self.block(&head, |it| it.message(group));
        }
        let kind = match &field.kind {
            Kind::Message(entry) if field.is_map => {
                let kinds: Vec<_> = entry.fields().map(|it| type_name(&it.kind())).collect();
                format!("map<{}>", kinds.join(", "))
            }
            kind => type_name(kind),
        };
        self.line(&format!("{label}{kind} {} = {number}{suffix};", declared.name()))
    }

    /// Symbols keep their order: the first symbol is the default.
    fn symbols(&mut self, declared: &EnumDescriptor) -> Result<(), String> {
        self.options(&declared.options())?;
        let ranges =
            declared.reserved_ranges().map(|it| ((*it.start()).into(), (*it.end()).into()));
        self.ranges("reserved", ranges.collect(), i32::MAX.into())?;
        self.reserved_names(declared.reserved_names().collect())?;
        let mut symbols: Vec<_> = declared.values().collect();
        symbols.sort_by(|a, b| a.path().cmp(b.path()));
        for symbol in symbols {
            let suffix = bracketed(&assignments(&symbol.options()));
            self.line(&format!("{} = {}{suffix};", symbol.name(), symbol.number()))?;
        }
        Ok(())
    }

    fn service(&mut self, service: &ServiceDescriptor) -> Result<(), String> {
        self.block(&format!("service {}", service.name()), |printer| {
            printer.options(&service.options())?;
            for method in service.methods() {
                let part = |is_stream, message: MessageDescriptor| {
                    format!("({}.{})", if is_stream { "stream " } else { "" }, message.full_name())
                };
                let input = part(method.is_client_streaming(), method.input());
                let output = part(method.is_server_streaming(), method.output());
                let head = format!("rpc {}{input} returns {output}", method.name());
                printer.block(&head, |it| it.options(&method.options()))?;
            }
            Ok(())
        })
    }

    /// The ranges include their ends, and do not overlap.
    fn ranges(
        &mut self,
        keyword: &str,
        mut ranges: Vec<(i64, i64)>,
        max: i64,
    ) -> Result<(), String> {
        ranges.sort_unstable();
        for run in ranges.chunk_by(|before, after| before.1 + 1 == after.0) {
            let range = match (run[0].0, run[run.len() - 1].1) {
                (start, end) if start == end => start.to_string(),
                (start, end) if end >= max => format!("{start} to max"),
                (start, end) => format!("{start} to {end}"),
            };
            self.line(&format!("{keyword} {range};"))?;
        }
        Ok(())
    }

    fn reserved_names(&mut self, mut names: Vec<&str>) -> Result<(), String> {
        names.sort_unstable();
        names.iter().try_for_each(|it| self.line(&format!("reserved {};", quote(it.as_bytes()))))
    }

    fn options(&mut self, options: &DynamicMessage) -> Result<(), String> {
        assignments(options).iter().try_for_each(|option| self.line(&format!("option {option};")))
    }

    fn block(
        &mut self,
        head: &str,
        body: impl FnOnce(&mut Self) -> Result<(), String>,
    ) -> Result<(), String> {
        self.separate(self.depth == 0);
        self.line(&format!("{head} {{"))?;
        self.depth += 1;
        body(self)?;
        self.depth -= 1;
        self.line("}")
    }

    fn separate(&mut self, is_needed: bool) {
        self.text.extend(is_needed.then_some('\n'));
    }

    fn line(&mut self, line: &str) -> Result<(), String> {
        self.text.extend(std::iter::repeat_n("  ", self.depth).chain([line, "\n"]));
        if self.text.len() > self.bytes_max {
            return Err(format!("as printed text, the schema exceeds {} bytes", self.bytes_max));
        }
        Ok(())
    }
}

/// The name of a field's type, if `map<K, V>` would make up exactly that type.
fn entry_name(field: &FieldDescriptor) -> Option<String> {
    let name = format!("{}Entry", camel_case(field.name(), true));
    let full_name = format!("{}.{name}", field.parent_message().full_name());
    (field.is_map() && field.kind().as_message()?.full_name() == full_name).then_some(name)
}

/// The fields by number. A `oneof` is at the place of its first field.
fn field_statements(message: &MessageDescriptor, entries: &HashSet<String>) -> Vec<Statement> {
    let field = |field: &FieldDescriptor| {
        Field::of_message(field, entry_name(field).is_some_and(|name| entries.contains(&name)))
    };
    let (mut statements, mut printed) = (Vec::new(), HashSet::new());
    for declared in message.fields() {
        let is_optional = declared.field_descriptor_proto().proto3_optional();
        let Some(oneof) = declared.containing_oneof().filter(|_| !is_optional) else {
            statements.push(Statement::Field(field(&declared)));
            continue;
        };
        if printed.insert(oneof.name().to_owned()) {
            let mut fields: Vec<_> = oneof.fields().map(|it| field(&it)).collect();
            fields
                .sort_by_key(|it| (it.group().map(|it| it.path().to_vec()), it.declared.number()));
            statements.push(Statement::Oneof(oneof, fields));
        }
    }
    statements
}

fn extends(extensions: impl Iterator<Item = ExtensionDescriptor>) -> Vec<Statement> {
    let mut extensions: Vec<_> = extensions.collect();
    extensions.sort_by(|a, b| a.name().cmp(b.name()));
    extensions
        .iter()
        .map(|it| Statement::Extend(it.containing_message(), Field::of_extension(it)))
        .collect()
}

fn bracketed(options: &[String]) -> String {
    if options.is_empty() { String::new() } else { format!(" [{}]", options.join(", ")) }
}
