//! Rewrites a writer's value as a value of a reader's schema, by the rules of Avro's specification.
//!
//! Fields are matched by name or alias, missing fields and symbols get the reader's defaults, and
//! numbers are promoted. As in `compatibility.rs`, another scale or unit is refused. Avro's Rust
//! library is unfit: it ignores aliases, and takes the first record of a union whose fields fit.

use super::binary::{AvroInput, write_bytes, write_long, write_size};
use super::compatibility::{is_same_name, mismatch};
use super::layout::{AvroField, AvroLayout, AvroRecord, Enum, Type, TypeId};
use super::logical::Logical;
use super::writer::AvroWriter;
use crate::budget::StepBudget;
use crate::error::{DocumentError, list, short};
use crate::output::DEPTH_MAX;

pub(super) fn resolve(
    reader: &AvroLayout,
    writer: &AvroLayout,
    payload: &[u8],
) -> Result<Vec<u8>, String> {
    // A whole value of the type `bytes` has no length.
    match (&reader[reader.root], &writer[writer.root]) {
        (Type::Bytes(wanted), Type::Bytes(written)) => {
            check_scales(*wanted, *written)?;
            return Ok(payload.to_vec());
        }
        (wanted @ Type::Bytes(_), written) | (wanted, written @ Type::Bytes(_)) => {
            return Err(mismatch(wanted, written));
        }
        _ => {}
    }
    let mut resolver = Resolver {
        reader,
        writer,
        input: AvroInput(payload),
        output: Vec::with_capacity(payload.len()),
        budget: StepBudget::for_value(payload.len()),
        depth: 0,
    };
    resolver.value(reader.root, writer.root)?;
    match resolver.input.0.len() {
        0 => Ok(resolver.output),
        rest => Err(format!("{rest} bytes follow the end of the Avro value")),
    }
}

struct Resolver<'a> {
    reader: &'a AvroLayout,
    writer: &'a AvroLayout,
    input: AvroInput<'a>,
    output: Vec<u8>,
    /// A few bytes can announce billions of nulls.
    budget: StepBudget,
    depth: usize,
}

impl Resolver<'_> {
    fn value(&mut self, reader_id: TypeId, writer_id: TypeId) -> Result<(), DocumentError> {
        if !self.budget.spend(1) || self.depth == DEPTH_MAX {
            return Err(DocumentError::new("the value has too many parts or levels"));
        }
        let reader = self.reader;
        let writer = self.writer;
        let writer_id = self.written_branch(writer_id).map_err(DocumentError::new)?;
        let reader_id = self.wanted_branch(reader_id, &writer[writer_id])?;
        self.depth += 1;
        match (&reader[reader_id], &writer[writer_id]) {
            (Type::Record(wanted), Type::Record(written)) => self.record(wanted, written)?,
            (Type::Array(wanted), Type::Array(written)) => self.blocks(*wanted, *written, false)?,
            (Type::Map(wanted), Type::Map(written)) => self.blocks(*wanted, *written, true)?,
            _ => self.scalar(reader_id, writer_id).map_err(DocumentError::new)?,
        }
        self.depth -= 1;
        Ok(())
    }

    fn written_branch(&mut self, id: TypeId) -> Result<TypeId, String> {
        let Type::Union(branches) = &self.writer[id] else { return Ok(id) };
        let index = self.input.long()?;
        let branch = usize::try_from(index).ok().and_then(|index| branches.get(index));
        branch.copied().ok_or_else(|| format!("a union has no branch {index}"))
    }

    /// Prefers the same type to one with another name, or to a promotion.
    fn wanted_branch(&mut self, id: TypeId, written: &Type) -> Result<TypeId, DocumentError> {
        let reader = self.reader;
        let choices = reader.choices(&id);
        let kinds = || choices.iter().map(|choice| &reader[*choice]);
        let same = kinds().position(|kind| kind.name() == written.name() && reads(kind, written));
        let index = same.or_else(|| kinds().position(|kind| reads(kind, written)));
        match (index, &reader[id]) {
            (Some(index), Type::Union(_)) => {
                write_size(index, &mut self.output);
                Ok(choices[index])
            }
            (Some(_), _) => Ok(id),
            (None, Type::Union(_)) => Err(DocumentError::new(format!(
                "the writer has {}, but the reader only {}",
                short(written.name()),
                list(kinds().map(Type::name))
            ))),
            (None, wanted) => Err(DocumentError::new(mismatch(wanted, written))),
        }
    }

    /// The writer's fields may have another order, so each is resolved into a buffer of its own.
    fn record(&mut self, wanted: &AvroRecord, written: &AvroRecord) -> Result<(), DocumentError> {
        self.budget.spend(wanted.fields.len() / 4);
        let mut resolved = vec![None; wanted.fields.len()];
        for (position, field) in written.fields.iter().enumerate() {
            let start = self.output.len();
            let target = target_of(position, wanted, written);
            match target {
                Some(index) => self.value(wanted.fields[index].kind, field.kind),
                None => self.skip(field.kind),
            }
            .map_err(|error| error.in_member(&field.name))?;
            let bytes = self.output.split_off(start);
            if let Some(index) = target {
                resolved[index] = Some(bytes);
            }
        }
        for (field, bytes) in wanted.fields.iter().zip(resolved) {
            let bytes = bytes.map_or_else(|| self.default_of(field), Ok);
            self.output.extend(bytes.map_err(|error| error.in_member(&field.name))?);
        }
        Ok(())
    }

    /// Reads a value with the writer's own schema. The caller discards the output.
    fn skip(&mut self, id: TypeId) -> Result<(), DocumentError> {
        let reader = std::mem::replace(&mut self.reader, self.writer);
        self.value(id, id)?;
        self.reader = reader;
        Ok(())
    }

    fn default_of(&mut self, field: &AvroField) -> Result<Vec<u8>, DocumentError> {
        let default = field.default.as_ref().ok_or_else(|| {
            DocumentError::new("the writer lacks this field, and the reader has no default")
        })?;
        let mut writer = AvroWriter::new(self.reader, &mut self.budget);
        writer.default(field.kind, default)?;
        Ok(writer.finish())
    }

    fn blocks(
        &mut self,
        wanted: TypeId,
        written: TypeId,
        has_keys: bool,
    ) -> Result<(), DocumentError> {
        while let Some(count) = self.input.block().map_err(DocumentError::new)? {
            write_long(count.cast_signed(), &mut self.output);
            for _ in 0..count {
                if has_keys {
                    write_bytes(self.input.bytes().map_err(DocumentError::new)?, &mut self.output);
                }
                self.value(wanted, written)?;
            }
        }
        self.output.push(0);
        Ok(())
    }

    /// The reader's type [`reads`] the writer's.
    #[expect(clippy::cast_precision_loss, reason = "the specification demands these promotions")]
    fn scalar(&mut self, reader_id: TypeId, writer_id: TypeId) -> Result<(), String> {
        let Self { reader, writer, input, output, .. } = self;
        if let Some(wanted) = reader.times.get(&reader_id)
            && let Some(written) = writer.times.get(&writer_id)
            && wanted.name.trim_start_matches("local-") != written.name.trim_start_matches("local-")
        {
            return Err(format!("the reader has {}, but the writer {}", wanted.name, written.name));
        }
        match (&reader[reader_id], &writer[writer_id]) {
            (Type::Float, Type::Int | Type::Long) => {
                output.extend((input.long()? as f32).to_le_bytes());
            }
            (Type::Double, Type::Int | Type::Long) => {
                output.extend((input.long()? as f64).to_le_bytes());
            }
            (Type::Double, Type::Float) => {
                output.extend(f64::from(f32::from_le_bytes(input.array()?)).to_le_bytes());
            }
            (Type::Enum(wanted), Type::Enum(written)) => {
                write_size(symbol(wanted, written, input.long()?)?, output);
            }
            (Type::Fixed(wanted), Type::Fixed(written)) => {
                check_scales(wanted.logical, written.logical)?;
                output.extend(input.fixed(written.size)?);
            }
            (Type::Bytes(wanted), Type::Bytes(written)) => {
                check_scales(*wanted, *written)?;
                write_bytes(input.bytes()?, output);
            }
            (_, Type::String | Type::Bytes(_)) => write_bytes(input.bytes()?, output),
            (_, Type::Int | Type::Long) => write_long(input.long()?, output),
            (_, Type::Boolean) => output.extend(input.fixed(1)?),
            (_, Type::Float) => output.extend(input.fixed(4)?),
            (_, Type::Double) => output.extend(input.fixed(8)?),
            _ => {}
        }
        Ok(())
    }
}

/// Whether the types match or can be promoted, whatever they contain.
fn reads(reader: &Type, writer: &Type) -> bool {
    use Type::{Bytes, Double, Fixed, Float, Int, Long, String};
    match (reader, writer) {
        (Long, Int)
        | (Float, Int | Long)
        | (Double, Int | Long | Float)
        | (String, Bytes(_))
        | (Bytes(_), String) => true,
        (Fixed(reader), Fixed(writer)) if reader.size != writer.size => false,
        _ if std::mem::discriminant(reader) != std::mem::discriminant(writer) => false,
        _ => reader.named().zip(writer.named()).is_none_or(|(a, b)| is_same_name(a, b)),
    }
}

/// The position of the reader's field for a field of the writer. Most fields keep their position.
fn target_of(position: usize, reader: &AvroRecord, writer: &AvroRecord) -> Option<usize> {
    let written = &writer.fields[position];
    let has_name = |field: &AvroField| field.name == written.name;
    if reader.fields.get(position).is_some_and(has_name) {
        return Some(position);
    }
    let is_renamed = |field: &AvroField| {
        field.aliases.contains(&written.name)
            && writer.fields.iter().all(|other| other.name != field.name)
    };
    reader.fields.iter().position(has_name).or_else(|| reader.fields.iter().position(is_renamed))
}

fn symbol(reader: &Enum, writer: &Enum, index: i64) -> Result<usize, String> {
    let written = usize::try_from(index).ok().and_then(|index| writer.symbols.get(index));
    let written = written.ok_or_else(|| format!("an enum has no symbol {index}"))?;
    let position = reader.symbols.iter().position(|symbol| symbol == written).or(reader.default);
    position
        .ok_or_else(|| format!("the reader's enum has no default, and lacks {}", short(written)))
}

fn check_scales(reader: Logical, writer: Logical) -> Result<(), String> {
    let scale = |logical| match logical {
        Logical::Decimal { scale, .. } => Some(scale),
        _ => None,
    };
    if reader.is_decimal() && writer.is_decimal() && scale(reader) != scale(writer) {
        return Err("the decimals of the reader and the writer have different scales".to_owned());
    }
    Ok(())
}
