//! Digests by which a stored row is compared with the row that its record gives today.
//!
//! A digest leaves out nulls, and takes each number in its widest type, so new and widened columns
//! do not change it. A row that has the value's bytes or text is compared by these alone, because
//! a schema may have been registered since.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

use arrow_array::cast::AsArray;
use arrow_array::types::{
    Date32Type, Decimal128Type, Float32Type, Float64Type, Int32Type, Int64Type,
    Time64MicrosecondType, TimestampMicrosecondType,
};
use arrow_array::{Array, ArrayRef, ArrowPrimitiveType, RecordBatch, StructArray};
use arrow_buffer::ArrowNativeType;
use arrow_schema::{DataType, FieldRef, TimeUnit};
use parquet::arrow::PARQUET_FIELD_ID_META_KEY;
use thalweg_operations::Failure;
use thalweg_protocol::batch::RecordRef;

use crate::columns::RECORD;

/// The digest of a null.
const NULL: u64 = 0;

#[derive(Clone, Copy, Debug)]
pub struct StoredRow {
    pub history: i32,
    pub partition: i32,
    pub offset: i64,
    pub digest: u64,
    pub schema_id: Option<u32>,
}

#[derive(Clone, Copy, Debug)]
pub struct ExpectedRow {
    decoded: u64,
    undecoded: u64,
}

impl ExpectedRow {
    pub const fn matches(&self, digest: u64) -> bool {
        digest == self.decoded || digest == self.undecoded
    }
}

/// The batch may have any schema that its table has had. Its fields need their ids.
pub fn stored_rows(batch: &RecordBatch) -> Result<Vec<StoredRow>, Failure> {
    let histories = numbers::<Int32Type>(batch, "history")?;
    let partitions = numbers::<Int32Type>(batch, "partition")?;
    let offsets = numbers::<Int64Type>(batch, "offset")?;
    let ids = record_part(batch, "schema_id")?.as_primitive_opt::<Int32Type>();
    let ids = ids.ok_or_else(|| lacks("schema_id"))?;
    let stored = |(row, digests)| StoredRow {
        history: histories[row],
        partition: partitions[row],
        offset: offsets[row],
        schema_id: ids.is_valid(row).then(|| ids.value(row).cast_unsigned()),
        digest: digest::<[u64; 2]>(digests),
    };
    Ok(row_digests(batch)?.into_iter().enumerate().map(stored).collect())
}

/// `records` begins with those of the batch.
pub(super) fn expected_rows(
    batch: &RecordBatch,
    records: &[RecordRef<'_>],
) -> Result<Vec<ExpectedRow>, Failure> {
    let expected = |([rest, value], record): ([u64; 2], &RecordRef<'_>)| ExpectedRow {
        decoded: digest([rest, value]),
        undecoded: digest([rest, record.value.map_or(NULL, digest)]),
    };
    Ok(row_digests(batch)?.into_iter().zip(records).map(expected).collect())
}

/// For each row, the digest of the record without its value, and that of the value.
fn row_digests(batch: &RecordBatch) -> Result<Vec<[u64; 2]>, Failure> {
    let of = |name| record_part(batch, name).map(|array| digests(array));
    let times = of("timestamp")?;
    let keys = of("key")?;
    let headers = of("headers")?;
    let texts = of("text")?;
    let bytes = of("bytes")?;
    let schema_ids = record_part(batch, "schema_id")?;
    let columns = batch.schema_ref().fields().iter().zip(batch.columns());
    let values = sums(columns.filter(|(field, _)| field.name() != RECORD), batch.num_rows());
    let of_row = |row: usize| {
        let value = match (texts[row], bytes[row]) {
            // Only the schema's id tells a tombstone from a value whose columns are all null.
            (NULL, NULL) if schema_ids.is_null(row) => values[row],
            (NULL, NULL) => digest(values[row]),
            (NULL, kept) | (kept, _) => kept,
        };
        [digest((times[row], keys[row], headers[row])), value]
    };
    Ok((0..batch.num_rows()).map(of_row).collect())
}

fn record_part<'a>(batch: &'a RecordBatch, name: &str) -> Result<&'a ArrayRef, Failure> {
    let record = batch.column_by_name(RECORD).and_then(|record| record.as_struct_opt());
    record.and_then(|record| record.column_by_name(name)).ok_or_else(|| lacks(name))
}

fn numbers<'a, T: ArrowPrimitiveType>(
    batch: &'a RecordBatch,
    name: &str,
) -> Result<&'a [T::Native], Failure> {
    let array = record_part(batch, name)?.as_primitive_opt::<T>();
    Ok(array.filter(|array| array.null_count() == 0).ok_or_else(|| lacks(name))?.values())
}

fn lacks(name: &str) -> Failure {
    Failure::failed(format!("a row of the table has no {RECORD}.{name}"))
}

/// The digest of each value.
fn digests(array: &dyn Array) -> Vec<u64> {
    let mut all = match array.data_type() {
        DataType::Boolean => array.as_boolean().values().iter().map(digest).collect(),
        DataType::Int32 => widened::<Int32Type, _>(array, i64::from),
        DataType::Date32 => widened::<Date32Type, _>(array, i64::from),
        DataType::Int64 => widened::<Int64Type, _>(array, i64::from),
        DataType::Time64(TimeUnit::Microsecond) => {
            widened::<Time64MicrosecondType, _>(array, i64::from)
        }
        DataType::Timestamp(TimeUnit::Microsecond, _) => {
            widened::<TimestampMicrosecondType, _>(array, i64::from)
        }
        DataType::Float32 => widened::<Float32Type, _>(array, |it| f64::from(it).to_bits()),
        DataType::Float64 => widened::<Float64Type, _>(array, f64::to_bits),
        DataType::Decimal128(..) => widened::<Decimal128Type, _>(array, i128::from),
        DataType::Utf8 => of_bytes(array.as_string::<i32>().iter().map(|it| it.map(str::as_bytes))),
        DataType::Binary => of_bytes(array.as_binary::<i32>().iter()),
        DataType::LargeBinary => of_bytes(array.as_binary::<i64>().iter()),
        DataType::Struct(_) => of_structs(array.as_struct()),
        DataType::List(_) => {
            let list = array.as_list::<i32>();
            of_lists(list.value_offsets(), &digests(list.values()))
        }
        DataType::Map(..) => {
            let map = array.as_map();
            let entries = digests(map.keys()).into_iter().zip(digests(map.values()));
            of_lists(map.value_offsets(), &entries.map(digest).collect::<Vec<_>>())
        }
        // An export writes no other type, so any value is a difference.
        _ => vec![!NULL; array.len()],
    };
    for (digest, is_present) in all.iter_mut().zip(array.logical_nulls().iter().flatten()) {
        *digest = if is_present { *digest } else { NULL };
    }
    all
}

fn widened<T: ArrowPrimitiveType, W: Hash>(
    array: &dyn Array,
    widen: impl Fn(T::Native) -> W,
) -> Vec<u64> {
    array.as_primitive::<T>().values().iter().map(|number| digest(widen(*number))).collect()
}

fn of_bytes<'a>(values: impl Iterator<Item = Option<&'a [u8]>>) -> Vec<u64> {
    values.map(|bytes| bytes.map_or(NULL, digest)).collect()
}

fn of_structs(array: &StructArray) -> Vec<u64> {
    sums(array.fields().iter().zip(array.columns()), array.len()).into_iter().map(digest).collect()
}

fn of_lists(offsets: &[i32], items: &[u64]) -> Vec<u64> {
    let of_list = |[start, end]: &[i32; 2]| digest(&items[start.as_usize()..end.as_usize()]);
    offsets.array_windows().map(of_list).collect()
}

/// For each position, a digest of the columns that are not null, whatever their order.
fn sums<'a>(
    columns: impl Iterator<Item = (&'a FieldRef, &'a ArrayRef)>,
    length: usize,
) -> Vec<u64> {
    let mut sums = vec![NULL; length];
    for (field, array) in columns.filter(|(_, array)| array.null_count() < length) {
        let id = digest(field.metadata().get(PARQUET_FIELD_ID_META_KEY));
        for (sum, value) in sums.iter_mut().zip(digests(array)).filter(|(_, it)| *it != NULL) {
            *sum = sum.wrapping_add(digest((id, value)));
        }
    }
    sums
}

/// Digests are never stored, so the hash function may change between releases.
fn digest<T: Hash>(value: T) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}
