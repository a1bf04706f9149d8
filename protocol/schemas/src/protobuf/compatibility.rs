//! Whether a reader parses every message of a writer, and finds its fields with their meaning.
//!
//! The rules are those of Protobuf's guide to updating a message type. As in that guide, an integer
//! may become narrower, `bytes` may become `string`, and an enum may lose symbols.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use prost_reflect::{Cardinality, FileDescriptor, Kind, MessageDescriptor};

use super::options::type_name;
use crate::budget::{Budget, STEPS_MAX};
use crate::error::short;
use crate::finding::Finding;
use crate::walk::FINDINGS_MAX;

pub(super) fn check(reader: &FileDescriptor, writer: &FileDescriptor) -> Vec<Finding> {
    let (reader, writer) = (exported(reader), exported(writer));
    if reader.package_name() != writer.package_name() {
        let [reader, writer] = [&reader, &writer].map(|file| short(file.package_name()));
        let reason = format!("the reader's package is {reader:?}, but the writer's {writer:?}");
        return vec![Finding::incompatible(".", reason)];
    }
    let mut comparison = Comparison::default();
    let mut messages: VecDeque<_> = writer.messages().collect();
    while let Some(message) = messages.pop_front() {
        if let Some(kept) = reader.parent_pool().get_message_by_name(message.full_name()) {
            comparison.enqueue(&kept, &message);
            messages.extend(message.child_messages().filter(|child| !child.is_map_entry()));
        } else {
            comparison.refuse(message.full_name(), "the reader lacks this message");
        }
    }
    comparison.finish()
}

/// For Confluent's serializers, a file with only a public import stands for the imported file.
fn exported(file: &FileDescriptor) -> FileDescriptor {
    let mut public = file.public_dependencies();
    let is_alias = file.messages().len() == 0 && public.len() == 1;
    public.next().filter(|_| is_alias).unwrap_or_else(|| file.clone())
}

/// A field or an extension.
struct Field {
    full_name: String,
    kind: Kind,
    cardinality: Cardinality,
    is_group: bool,
    /// `None` also for the `oneof` that a compiler makes up for `optional`.
    oneof: Option<String>,
}

fn fields(message: &MessageDescriptor) -> BTreeMap<u32, Field> {
    let own = message.fields().map(|it| {
        let oneof =
            it.containing_oneof().filter(|_| !it.field_descriptor_proto().proto3_optional());
        let field = Field {
            full_name: it.full_name().to_owned(),
            kind: it.kind(),
            cardinality: it.cardinality(),
            is_group: it.is_group(),
            oneof: oneof.map(|oneof| oneof.name().to_owned()),
        };
        (it.number(), field)
    });
    let extensions = message.extensions().map(|it| {
        let field = Field {
            full_name: it.full_name().to_owned(),
            kind: it.kind(),
            cardinality: it.cardinality(),
            is_group: it.is_group(),
            oneof: None,
        };
        (it.number(), field)
    });
    own.chain(extensions).collect()
}

/// The types that can read each other's values.
#[derive(PartialEq, Eq)]
enum WireGroup {
    Varint,
    Zigzag,
    Fixed32,
    Fixed64,
    Float,
    Double,
    Bytes,
    Message,
    Group,
}

impl Field {
    const fn wire_group(&self) -> WireGroup {
        match self.kind {
            Kind::Int32
            | Kind::Int64
            | Kind::Uint32
            | Kind::Uint64
            | Kind::Bool
            | Kind::Enum(_) => WireGroup::Varint,
            Kind::Sint32 | Kind::Sint64 => WireGroup::Zigzag,
            Kind::Fixed32 | Kind::Sfixed32 => WireGroup::Fixed32,
            Kind::Fixed64 | Kind::Sfixed64 => WireGroup::Fixed64,
            Kind::Float => WireGroup::Float,
            Kind::Double => WireGroup::Double,
            Kind::String | Kind::Bytes => WireGroup::Bytes,
            Kind::Message(_) if self.is_group => WireGroup::Group,
            Kind::Message(_) => WireGroup::Message,
        }
    }

    fn describe(&self) -> String {
        let name = type_name(&self.kind);
        let name = short(name.trim_start_matches('.'));
        if self.is_group { format!("the group {name}") } else { name.into_owned() }
    }
}

#[derive(Default)]
struct Comparison {
    /// Pairs of a reader's and a writer's message.
    waiting: VecDeque<(MessageDescriptor, MessageDescriptor)>,
    seen: HashSet<(String, String)>,
    findings: Vec<Finding>,
}

impl Comparison {
    fn enqueue(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        if self.seen.insert((reader.full_name().to_owned(), writer.full_name().to_owned())) {
            self.waiting.push_back((reader.clone(), writer.clone()));
        }
    }

    fn refuse(&mut self, path: &str, reason: impl Into<String>) {
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(Finding::incompatible(path, reason));
        }
    }

    fn finish(mut self) -> Vec<Finding> {
        let mut budget = Budget::default();
        while let Some((reader, writer)) = self.waiting.pop_front() {
            let (read, written) = (fields(&reader), fields(&writer));
            if !budget.spend(1 + read.len() + written.len()) {
                let reason = format!("the comparison takes more than {STEPS_MAX} steps");
                return vec![Finding::undecided(writer.full_name(), reason)];
            }
            self.message(&read, &written);
            self.oneofs(&read, &written);
        }
        self.findings
    }

    fn message(&mut self, read: &BTreeMap<u32, Field>, written: &BTreeMap<u32, Field>) {
        let is_required =
            |it: Option<&Field>| it.is_some_and(|it| it.cardinality == Cardinality::Required);
        for (number, reader) in read {
            if is_required(Some(reader)) && !is_required(written.get(number)) {
                let reason = format!("the reader requires field {number}, but the writer does not");
                self.refuse(&reader.full_name, reason);
            }
        }
        for (number, writer) in written {
            if is_required(Some(writer)) && !is_required(read.get(number)) {
                let reason = format!("the writer requires field {number}, but the reader does not");
                self.refuse(&writer.full_name, reason);
            }
            if let Some(reader) = read.get(number) {
                self.field(*number, reader, writer);
            }
        }
    }

    fn field(&mut self, number: u32, reader: &Field, writer: &Field) {
        let has_same_name = match (&reader.kind, &writer.kind) {
            // The name of a map's entries follows the name of the field, which may change.
            (Kind::Message(a), Kind::Message(b)) => match (a.is_map_entry(), b.is_map_entry()) {
                (true, true) => true,
                (false, false) => a.full_name() == b.full_name(),
                _ => false,
            },
            (Kind::Enum(a), Kind::Enum(b)) => a.full_name() == b.full_name(),
            _ => true,
        };
        let is_repeated = |field: &Field| field.cardinality == Cardinality::Repeated;
        let group = reader.wire_group();
        let is_numeric = !matches!(group, WireGroup::Bytes | WireGroup::Message | WireGroup::Group);
        if group != writer.wire_group() || !has_same_name {
            let (read, written) = (reader.describe(), writer.describe());
            let reason =
                format!("the reader has {read} in field {number}, but the writer {written}");
            self.refuse(&reader.full_name, reason);
        } else if is_numeric && is_repeated(reader) != is_repeated(writer) {
            let side = if is_repeated(reader) { "reader" } else { "writer" };
            let reason = format!("field {number} is numeric, and only the {side} repeats it");
            self.refuse(&reader.full_name, reason);
        } else if let (Kind::Message(reader), Kind::Message(writer)) = (&reader.kind, &writer.kind)
        {
            self.enqueue(reader, writer);
        }
    }

    /// A reader keeps only the last field of a `oneof`, so it must not join fields that a writer may
    /// set together. The names of `oneof`s may change.
    fn oneofs(&mut self, read: &BTreeMap<u32, Field>, written: &BTreeMap<u32, Field>) {
        let existing: HashSet<_> = written.values().filter_map(|it| it.oneof.as_ref()).collect();
        let (mut successors, mut sources) = (HashMap::new(), HashMap::new());
        for (number, writer) in written {
            let Some(reader) = read.get(number) else { continue };
            if let Some(old) = &writer.oneof {
                let successor = *successors.entry(old).or_insert(&reader.oneof);
                if reader.oneof.is_none() || *successor != reader.oneof {
                    let reason =
                        format!("field {number} has left the writer's oneof {}", short(old));
                    self.refuse(&reader.full_name, reason);
                    continue;
                }
            }
            let Some(new) = &reader.oneof else { continue };
            let source = writer.oneof.as_ref().ok_or(number);
            let is_foreign = existing.contains(new) && source != Ok(new);
            if is_foreign || *sources.entry(new).or_insert(source) != source {
                let reason = format!(
                    "the reader's oneof {} joins field {number} with fields that the writer may set beside it",
                    short(new)
                );
                self.refuse(&reader.full_name, reason);
            }
        }
    }
}
