//! Whether a reader resolves every value of a writer, by the rules of Avro's specification.
//!
//! The check of Avro's Rust library is unfit: it ignores the aliases of named types, and takes two
//! uses of a name for compatible without comparing their definitions. `scripts/schema-oracles`
//! compares this check with that of the Java library. That library ignores logical types, whereas
//! this check refuses another scale or unit: a reader would take the same number for another value.

use std::collections::{HashMap, HashSet};

use super::layout::{
    AvroField, AvroLayout, AvroRecord, Enum, Name, Type, TypeId, qualify, split_name,
};
use super::logical::Logical;
use super::writer::AvroWriter;
use crate::cells::TimeUnit;
use crate::error::{PathSegment, list, short};
use crate::finding::Incompatibility;
use crate::walk::Walk;

pub(super) fn check(reader: &AvroLayout, writer: &AvroLayout) -> Vec<Incompatibility> {
    let mut comparison = Comparison { reader, writer, walk: Walk::new() };
    comparison.compare(reader.root, writer.root);
    comparison.walk.finish()
}

struct Comparison<'a> {
    reader: &'a AvroLayout,
    writer: &'a AvroLayout,
    walk: Walk<'a, (TypeId, TypeId)>,
}

impl<'a> Comparison<'a> {
    fn compare(&mut self, reader_id: TypeId, writer_id: TypeId) {
        let reader: &'a Type = &self.reader[reader_id];
        let writer: &'a Type = &self.writer[writer_id];
        let defined = |kind: &Type, id| kind.named().map_or(id, |name| name.definition);
        if !self.walk.enter((defined(reader, reader_id), defined(writer, writer_id))) {
            return;
        }
        match (reader, writer) {
            (_, Type::Union(branches)) => {
                for branch in branches.iter() {
                    self.compare(reader_id, *branch);
                }
            }
            (Type::Union(branches), _) => self.union(branches, writer_id),
            _ if !self.matches(reader, writer) => self.walk.refuse(mismatch(reader, writer)),
            (Type::Array(reader), Type::Array(writer)) => {
                self.within(PathSegment::EachItem, |it| it.compare(*reader, *writer));
            }
            (Type::Map(reader), Type::Map(writer)) => {
                self.within(PathSegment::EachMember, |it| it.compare(*reader, *writer));
            }
            (Type::Fixed(reader), Type::Fixed(writer)) if reader.size != writer.size => {
                let reader = reader.size;
                let writer = writer.size;
                self.walk.refuse(format!("the reader has {reader} bytes, and the writer {writer}"));
            }
            (Type::Enum(reader), Type::Enum(writer)) => self.symbols(reader, writer),
            (Type::Record(reader), Type::Record(writer)) => self.record(reader, writer),
            (Type::Bytes(reader), Type::Bytes(writer)) => self.scales(*reader, *writer),
            (Type::Fixed(reader), Type::Fixed(writer)) => {
                self.scales(reader.logical, writer.logical);
            }
            _ => self.units(reader_id, writer_id),
        }
        self.walk.leave();
    }

    fn scales(&mut self, reader: Logical, writer: Logical) {
        let describe = |logical| match logical {
            Logical::Decimal { scale, .. } => Some(format!("a decimal with the scale {scale}")),
            Logical::BigDecimal => Some("a big-decimal".to_owned()),
            _ => None,
        };
        if let (Some(reader), Some(writer)) = (describe(reader), describe(writer))
            && reader != writer
        {
            self.refuse_other_values(&reader, &writer);
        }
    }

    fn units(&mut self, reader_id: TypeId, writer_id: TypeId) {
        // A time keeps its digits if it gains or loses its zone.
        let without_zone = |unit| match unit {
            TimeUnit::SinceEpoch { nanos } => TimeUnit::Local { nanos },
            unit => unit,
        };
        if let Some(reader) = self.reader.times.get(&reader_id)
            && let Some(writer) = self.writer.times.get(&writer_id)
            && without_zone(reader.unit) != without_zone(writer.unit)
        {
            self.refuse_other_values(reader.name, writer.name);
        }
    }

    fn refuse_other_values(&mut self, reader: &str, writer: &str) {
        self.walk.refuse(format!(
            "the reader has {reader}, but the writer {writer}, so it would read other values; add \
             a field with a new name instead"
        ));
    }

    fn within(&mut self, segment: PathSegment<'a>, compare: impl FnOnce(&mut Self)) {
        self.walk.path.push(segment);
        compare(self);
        self.walk.path.pop();
    }

    /// Whether the types match or can be promoted, whatever they contain.
    fn matches(&mut self, reader: &Type, writer: &Type) -> bool {
        use Type::{Bytes, Double, Float, Int, Long, String};
        match (reader, writer) {
            (Long, Int)
            | (Float, Int | Long)
            | (Double, Int | Long | Float)
            | (String, Bytes(_))
            | (Bytes(_), String) => true,
            _ if std::mem::discriminant(reader) != std::mem::discriminant(writer) => false,
            _ => reader.named().zip(writer.named()).is_none_or(|(reader, writer)| {
                self.walk.spend(reader.aliases.len()) && is_same_name(reader, writer)
            }),
        }
    }

    fn union(&mut self, branches: &[TypeId], writer_id: TypeId) {
        let layout = self.reader;
        let writer = &self.writer[writer_id];
        self.walk.budget.spend_bytes(branches.len());
        let mut first_failure = None;
        for branch in branches {
            if self.matches(&layout[*branch], writer) {
                let trial = self.walk.begin_trial();
                self.compare(*branch, writer_id);
                let findings = self.walk.end_trial(trial);
                if findings.is_empty() {
                    return;
                }
                first_failure.get_or_insert(findings);
            }
        }
        if let Some(findings) = first_failure {
            return self.walk.report(findings);
        }
        let names = list(branches.iter().map(|branch| layout[*branch].name()));
        let name = short(writer.name());
        self.walk.refuse(format!("the writer has {name}, but the reader only {names}"));
    }

    fn symbols(&mut self, reader: &Enum, writer: &Enum) {
        if reader.default.is_some() || !self.walk.spend(reader.symbols.len() + writer.symbols.len())
        {
            return;
        }
        let known: HashSet<_> = reader.symbols.iter().collect();
        let missing = list(writer.symbols.iter().filter(|symbol| !known.contains(symbol)));
        if !missing.is_empty() {
            let name = short(&reader.name.full);
            self.walk
                .refuse(format!("the reader's enum {name} has no default, and lacks {missing}"));
        }
    }

    fn record(&mut self, reader: &'a AvroRecord, writer: &AvroRecord) {
        let aliases: usize = reader.fields.iter().map(|field| field.aliases.len()).sum();
        if !self.walk.spend(reader.fields.len() + aliases + writer.fields.len()) {
            return;
        }
        let written: HashMap<_, _> =
            writer.fields.iter().map(|field| (&field.name, field)).collect();
        for field in &reader.fields {
            let names = std::iter::once(&field.name).chain(&field.aliases);
            let mut sources = names.filter_map(|name| written.get(name).copied());
            let first = sources.next();
            let second = sources.find(|other| first.is_some_and(|it| it.name != other.name));
            self.within(PathSegment::Member(field.name.as_str().into()), |comparison| {
                match (first, second) {
                    (Some(source), None) => comparison.compare(field.kind, source.kind),
                    (Some(first), Some(second)) => comparison.walk.refuse(format!(
                        "the reader's aliases match two of the writer's fields, {}",
                        list([&first.name, &second.name])
                    )),
                    (None, _) => comparison.added(field),
                }
            });
        }
    }

    fn added(&mut self, field: &AvroField) {
        let Some(default) = &field.default else {
            return self.walk.refuse("the writer lacks this field, and the reader has no default");
        };
        if let Err(error) =
            AvroWriter::new(self.reader, &mut self.walk.budget).default(field.kind, default)
        {
            self.walk.refuse(format!(
                "the writer lacks this field, and the reader's default does not fit ({error})"
            ));
        }
    }
}

/// Namespaces do not count, except in aliases.
pub(super) fn is_same_name(reader: &Name, writer: &Name) -> bool {
    let (namespace, name) = split_name(&reader.full);
    let is_writer = |alias: &String| qualify(alias, namespace).is_ok_and(|it| it == writer.full);
    name == split_name(&writer.full).1 || reader.aliases.iter().any(is_writer)
}

pub(super) fn mismatch(reader: &Type, writer: &Type) -> String {
    let describe = |kind: &Type| match kind {
        Type::Record(_) => format!("the record {}", short(kind.name())),
        Type::Enum(_) => format!("the enum {}", short(kind.name())),
        Type::Fixed(_) => format!("the fixed {}", short(kind.name())),
        _ => kind.name().to_owned(),
    };
    let is_renamed = std::mem::discriminant(reader) == std::mem::discriminant(writer);
    let hint = if is_renamed { "; an alias allows a new name" } else { "" };
    format!("the reader has {}, but the writer {}{hint}", describe(reader), describe(writer))
}
