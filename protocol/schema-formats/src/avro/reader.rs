//! Reads an Avro value along its layout, and writes its JSON.
//!
//! A value that does not fit its type is written raw. Only a fault that hides the start of the next
//! value, such as a wrong length, is an error.

use core::fmt::NumBuffer;

use super::binary::AvroInput;
use super::layout::{AvroLayout, AvroRecord, Type, TypeId, split_name};
use super::token::Token;
use crate::json::quoted;
use crate::output::{Form, JsonWriter};
use crate::quantity::Quantity;

pub(super) struct AvroReader<'a> {
    pub(super) layout: &'a AvroLayout,
    pub(super) input: AvroInput<'a>,
    pub(super) output: &'a mut JsonWriter,
}

impl AvroReader<'_> {
    pub(super) fn value(&mut self, id: TypeId) -> Result<(), String> {
        match Token::read(self.layout, id, &mut self.input)? {
            Token::Null => self.output.literal("null"),
            Token::Boolean(flag) => self.output.scalar(flag),
            Token::Integer(number) => self.integer(id, number),
            Token::Float(number) => self.output.float(number),
            Token::Double(number) => self.output.float(number),
            Token::Text(bytes) => self.output.text(bytes),
            Token::Bytes(logical, bytes) => logical.write(bytes, self.output),
            Token::OutOfRange(number) => self.raw_number(number),
            Token::Array(items) => self.array(items),
            Token::Map(values) => self.map(values),
            Token::Union { branches, chosen } => self.union(branches, chosen),
            Token::Record(record) => self.record(record),
        }
    }

    fn integer(&mut self, id: TypeId, number: i64) -> Result<(), String> {
        let Some(time) = self.layout.times.get(&id) else { return self.output.scalar(number) };
        let json = match self.output.begin_quantity() {
            Form::Readable if !time.is_beside_string => {
                time.unit.print(number.into()).map(|text| quoted(&text))
            }
            Form::Plain | Form::Readable | Form::Serde => None,
            Form::Comparable => Some(Quantity::time(time.unit, number.into()).json()),
        };
        match json {
            Some(json) => self.output.time(time.name, &json),
            None => self.output.time(time.name, number.format_into(&mut NumBuffer::new())),
        }
    }

    fn raw_number(&mut self, number: i64) -> Result<(), String> {
        self.output.mark_raw();
        self.output.scalar(number)
    }

    fn union(&mut self, branches: &[TypeId], branch: TypeId) -> Result<(), String> {
        let layout = self.layout;
        let has_value = |id: &TypeId| !matches!(layout[*id], Type::Null);
        if has_value(&branch) && branches.iter().copied().filter(has_value).nth(1).is_some() {
            let kind = &layout[branch];
            if self.output.is_for_serde() {
                let short = split_name(kind.name()).1;
                let is_unique = layout.find_branch(branches, short).is_some();
                self.output.open("{")?;
                self.output.member(if is_unique { short } else { kind.name() })?;
                self.value(branch)?;
                return self.output.close("}");
            }
            self.output.name_branch(kind.name(), matches!(kind, Type::Record(_)));
        }
        self.value(branch)
    }

    fn record(&mut self, record: &AvroRecord) -> Result<(), String> {
        self.output.name_type(&record.name.full);
        self.output.open("{")?;
        for field in &record.fields {
            self.output.field(&field.quoted_name)?;
            self.value(field.kind)?;
        }
        self.output.close("}")
    }

    /// A few bytes can announce billions of nulls; the limit of the output ends that loop.
    fn array(&mut self, items: TypeId) -> Result<(), String> {
        self.output.open("[")?;
        let mut index = 0;
        while let Some(count) = self.input.block()? {
            for _ in 0..count {
                self.output.item(index)?;
                self.value(items)?;
                index += 1;
            }
        }
        self.output.close("]")
    }

    /// Sorts the entries, so that equal maps have equal text.
    fn map(&mut self, values: TypeId) -> Result<(), String> {
        self.output.open("{")?;
        let start = self.output.position();
        let mut members = Vec::new();
        while let Some(count) = self.input.block()? {
            for _ in 0..count {
                let key = self.input.bytes()?;
                self.output.key(key)?;
                self.value(values)?;
                members.push((key, self.output.latest_member()));
            }
        }
        if !members.is_sorted_by(|(key, _), (next_key, _)| key < next_key) {
            // Of the entries with one key, the last counts.
            members.reverse();
            members.sort_by_key(|(key, _)| *key);
            members.dedup_by_key(|(key, _)| *key);
            self.output.arrange(start, members.into_iter().map(|(_, member)| member));
        }
        self.output.close("}")
    }
}
