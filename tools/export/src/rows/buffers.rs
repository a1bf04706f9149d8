//! The values of each column of some rows, before they become Arrow's arrays.
//!
//! Arrow's own builders can neither take back a row nor widen their type. A buffer has the same
//! form for every type, and gets its nulls only when a later value or the array needs them.

use std::mem;
use std::sync::Arc;

use arrow_array::types::{
    Date32Type, Decimal128Type, Float32Type, Float64Type, Int32Type, Int64Type,
    Time64MicrosecondType, TimestampMicrosecondType,
};
use arrow_array::{
    ArrayRef, ArrowPrimitiveType, BooleanArray, LargeBinaryArray, ListArray, MapArray,
    PrimitiveArray, RecordBatch, StringArray, StructArray, new_null_array,
};
use arrow_buffer::{ArrowNativeType, BooleanBuffer, NullBuffer, OffsetBuffer};
use arrow_schema::{ArrowError, DataType, Fields};
use iceberg::arrow::schema_to_arrow_schema;
use iceberg::spec::{NestedFieldRef, SchemaRef, Type};
use thalweg_operations::Failure;
use thalweg_schema_formats::{ColumnSink, ColumnValue};

use super::writer::cannot_encode;
use crate::columns::index_of;

/// The index of the struct that has the top-level columns.
const ROW: usize = 0;

/// The memory for a value or a null, without the bytes of a string.
pub(super) const CELL_BYTES: usize = size_of::<i64>() + size_of::<bool>();

/// The most memory for the columns of one value.
const VALUE_BYTES_MAX: usize = 32 * 1024 * 1024;

pub(super) struct Buffers {
    schema: SchemaRef,
    /// By the [index](index_of) of the column.
    columns: Vec<ColumnBuffer>,
    /// Includes the nulls that are not written yet.
    bytes: usize,
    bytes_before_row: usize,
}

#[derive(Default)]
struct ColumnBuffer {
    links: ColumnLinks,
    present: Vec<bool>,
    /// For each value or null: an integer, the bits of a float, or else its start in `data` or
    /// among the items.
    numbers: Vec<i64>,
    /// The bytes of strings and decimals.
    data: Vec<u8>,
}

#[derive(Default)]
struct ColumnLinks {
    /// The struct of a field. The field has a value or a null for each value or null of the struct.
    owner: Option<usize>,
    /// The fields of a struct, the element of a list, or the key and the value of a map.
    children: Vec<usize>,
    /// The first child of a list or a map.
    items: Option<usize>,
    /// The memory for a row or an item with the fields of its structs; 0 for such a field.
    bytes: usize,
}

impl Buffers {
    pub(super) fn new(schema: SchemaRef) -> Self {
        let mut buffers = Self {
            schema: Arc::clone(&schema),
            columns: Vec::new(),
            bytes: 0,
            bytes_before_row: 0,
        };
        buffers.evolve(schema);
        buffers
    }

    /// Keeps the rows, which are null in the new columns.
    pub(super) fn evolve(&mut self, schema: SchemaRef) {
        let count = schema.highest_field_id().as_usize() + 1;
        self.columns.resize_with(count.max(self.columns.len()), ColumnBuffer::default);
        self.arrange(ROW, &Type::Struct(schema.as_struct().clone()), None);
        self.schema = schema;
    }

    /// Sets the links of a column and of its parts. Returns the memory for one of its values.
    fn arrange(&mut self, index: usize, kind: &Type, owner: Option<usize>) -> usize {
        let parts: Vec<&NestedFieldRef> = match kind {
            Type::Struct(fields) => fields.fields().iter().collect(),
            Type::List(list) => vec![&list.element_field],
            Type::Map(map) => vec![&map.key_field, &map.value_field],
            _ => Vec::new(),
        };
        let is_struct = kind.is_struct();
        let children: Vec<_> = parts.iter().map(|part| index_of(part)).collect();
        let arrange = |part: &NestedFieldRef| {
            self.arrange(index_of(part), &part.field_type, is_struct.then_some(index))
        };
        let inner: usize = parts.into_iter().map(arrange).sum();
        let bytes = CELL_BYTES + if is_struct { inner } else { 0 };
        self.columns[index].links = ColumnLinks {
            owner,
            items: children.first().copied().filter(|_| !is_struct),
            children,
            bytes: if owner.is_some() { 0 } else { bytes },
        };
        bytes
    }

    pub(super) const fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// The number of rows, or of the items of a list if that is higher.
    pub(super) fn longest(&self) -> usize {
        self.columns.iter().map(|buffer| buffer.numbers.len()).max().unwrap_or_default()
    }

    pub(super) fn begin_row(&mut self) {
        self.bytes_before_row = self.bytes;
        self.add(ROW, ColumnValue::Nested);
    }

    /// Removes all values of the row that has begun.
    pub(super) fn clear_row(&mut self) {
        self.truncate(ROW, self.columns[ROW].numbers.len() - 1);
        self.bytes = self.bytes_before_row;
        self.begin_row();
    }

    fn truncate(&mut self, index: usize, length: usize) {
        let buffer = &mut self.columns[index];
        let Some(start) = buffer.numbers.get(length).map(|start| start.as_usize()) else { return };
        buffer.present.truncate(length);
        buffer.numbers.truncate(length);
        buffer.data.truncate(start);
        let inner_length = if buffer.links.items.is_some() { start } else { length };
        for child in buffer.links.children.clone() {
            self.truncate(child, inner_length);
        }
    }

    /// Adds a value to the newest row, struct or list. Ignores an index without a column.
    #[inline]
    pub(super) fn add(&mut self, index: usize, value: ColumnValue<'_>) {
        let Some(buffer) = self.columns.get(index) else { return };
        let start = self.next_start(buffer);
        let position = buffer.links.owner.map_or(0, |owner| self.columns[owner].numbers.len() - 1);
        let buffer = &mut self.columns[index];
        if buffer.numbers.len() < position {
            buffer.add_nulls(position, start);
        }
        let mut store = |bytes: &[u8]| {
            buffer.data.extend_from_slice(bytes);
            self.bytes += bytes.len();
            start
        };
        let number = match value {
            ColumnValue::Null | ColumnValue::Nested => start,
            ColumnValue::Boolean(flag) => flag.into(),
            ColumnValue::Integer(number) => number,
            ColumnValue::Float(number) => number.to_bits().cast_signed(),
            ColumnValue::Decimal(digits) => store(&digits.to_le_bytes()),
            ColumnValue::Text(text) => store(text.as_bytes()),
            ColumnValue::Bytes(bytes) => store(bytes),
        };
        buffer.numbers.push(number);
        buffer.present.push(!matches!(value, ColumnValue::Null));
        self.bytes += buffer.links.bytes;
    }

    #[inline]
    fn next_start(&self, buffer: &ColumnBuffer) -> i64 {
        let items = buffer.links.items.map(|items| self.columns[items].numbers.len());
        i64::usize_as(items.unwrap_or(buffer.data.len()))
    }

    pub(super) fn into_batch(mut self) -> Result<RecordBatch, Failure> {
        let schema = schema_to_arrow_schema(&self.schema).map_err(cannot_encode)?;
        let rows = self.columns[ROW].numbers.len();
        let children = mem::take(&mut self.columns[ROW].links.children);
        let rows = self.take_struct(schema.fields(), &children, rows, None);
        rows.map(RecordBatch::from).map_err(cannot_encode)
    }

    fn take_struct(
        &mut self,
        fields: &Fields,
        children: &[usize],
        length: usize,
        nulls: Option<NullBuffer>,
    ) -> Result<StructArray, ArrowError> {
        let pairs = children.iter().zip(fields);
        let arrays = pairs.map(|(child, field)| self.take(*child, field.data_type(), length));
        StructArray::try_new(fields.clone(), arrays.collect::<Result<_, _>>()?, nulls)
    }

    #[expect(clippy::cast_possible_truncation, reason = "each value fits its column's type")]
    fn take(
        &mut self,
        index: usize,
        kind: &DataType,
        length: usize,
    ) -> Result<ArrayRef, ArrowError> {
        let end = self.next_start(&self.columns[index]);
        let mut buffer = mem::take(&mut self.columns[index]);
        if buffer.numbers.is_empty() {
            return Ok(new_null_array(kind, length));
        }
        buffer.add_nulls(length, end);
        let ColumnBuffer { links, present, numbers, data } = buffer;
        let bits = || BooleanBuffer::collect_bool(length, |position| present[position]);
        let nulls = present.contains(&false).then(|| NullBuffer::new(bits()));
        let starts = || numbers.iter().copied().chain([end]);
        let offsets = || OffsetBuffer::new(starts().map(|start| start as i32).collect());
        let float = |bits: i64| f64::from_bits(bits.cast_unsigned());
        let digits = |start: i64| {
            data[start.as_usize()..].first_chunk().map_or(0, |bytes| i128::from_le_bytes(*bytes))
        };
        Ok(match kind {
            DataType::Boolean => {
                let flags = BooleanBuffer::collect_bool(length, |position| numbers[position] != 0);
                Arc::new(BooleanArray::new(flags, nulls))
            }
            DataType::Int32 => array::<Int32Type>(kind, numbers, nulls, |it| it as i32),
            DataType::Date32 => array::<Date32Type>(kind, numbers, nulls, |it| it as i32),
            DataType::Int64 => array::<Int64Type>(kind, numbers, nulls, |it| it),
            DataType::Time64(_) => array::<Time64MicrosecondType>(kind, numbers, nulls, |it| it),
            DataType::Timestamp(..) => {
                array::<TimestampMicrosecondType>(kind, numbers, nulls, |it| it)
            }
            DataType::Float32 => array::<Float32Type>(kind, numbers, nulls, |it| float(it) as f32),
            DataType::Float64 => array::<Float64Type>(kind, numbers, nulls, float),
            DataType::Decimal128(..) => array::<Decimal128Type>(kind, numbers, nulls, digits),
            DataType::Utf8 => Arc::new(StringArray::try_new(offsets(), data.into(), nulls)?),
            DataType::LargeBinary => {
                let offsets = OffsetBuffer::new(starts().collect());
                Arc::new(LargeBinaryArray::try_new(offsets, data.into(), nulls)?)
            }
            DataType::Struct(fields) => {
                Arc::new(self.take_struct(fields, &links.children, length, nulls)?)
            }
            DataType::List(element) => {
                let items = self.take(links.children[0], element.data_type(), end.as_usize())?;
                Arc::new(ListArray::try_new(Arc::clone(element), offsets(), items, nulls)?)
            }
            DataType::Map(entry, _) if let DataType::Struct(fields) = entry.data_type() => {
                let entries = self.take_struct(fields, &links.children, end.as_usize(), None)?;
                Arc::new(MapArray::try_new(Arc::clone(entry), offsets(), entries, nulls, false)?)
            }
            _ => return Err(ArrowError::SchemaError(format!("a column has the type {kind}"))),
        })
    }
}

impl ColumnSink for Buffers {
    #[inline]
    fn put(&mut self, index: usize, value: ColumnValue<'_>) -> Result<(), String> {
        self.add(index, value);
        if self.bytes - self.bytes_before_row > VALUE_BYTES_MAX {
            return Err(format!("the columns of the value exceed {VALUE_BYTES_MAX} bytes"));
        }
        Ok(())
    }
}

impl ColumnBuffer {
    fn add_nulls(&mut self, length: usize, start: i64) {
        self.present.resize(length, false);
        self.numbers.resize(length, start);
    }
}

fn array<T: ArrowPrimitiveType>(
    kind: &DataType,
    numbers: Vec<i64>,
    nulls: Option<NullBuffer>,
    convert: impl Fn(i64) -> T::Native,
) -> ArrayRef {
    let values: Vec<_> = numbers.into_iter().map(convert).collect();
    Arc::new(PrimitiveArray::<T>::new(values.into(), nulls).with_data_type(kind.clone()))
}
