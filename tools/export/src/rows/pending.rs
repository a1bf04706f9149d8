//! The rows that are not encoded yet, with the columns that they have added.

use std::mem;

use thalweg_protocol::PartitionIndex;
use thalweg_protocol::batch::RecordRef;
use thalweg_schema_formats::{ColumnSchema, ColumnTree, ColumnValue};

use super::buffers::{Buffers, CELL_BYTES};
use crate::columns::Columns;

/// The memory at which the rows are encoded.
const ROW_GROUP_BYTES: usize = 16 * 1024 * 1024;

/// The most memory for the nulls that a new schema adds to the earlier rows.
const ADDED_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Whether schemas may add or widen columns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Growth {
    /// Later rows may go to another file.
    Always,
    /// All rows go to one file, whose first row group decides its columns.
    UntilEncoded,
    Ended,
}

/// The way in which a value becomes columns.
pub(super) enum ValueReading<'a> {
    WithoutSchema,
    /// The reason why its schema cannot be used.
    Refused(&'a str),
    Typed {
        schema: &'a ColumnSchema,
        tree: &'a ColumnTree,
        payload: &'a [u8],
    },
}

pub(super) struct PendingRows {
    columns: Columns,
    growth: Growth,
    newest: Buffers,
    /// The rows that would need too much memory with the columns of the newest rows.
    earlier: Vec<Buffers>,
}

impl PendingRows {
    pub(super) fn new(columns: Columns, growth: Growth) -> Self {
        Self { newest: Buffers::new(columns.schema()), earlier: Vec::new(), columns, growth }
    }

    pub(super) const fn columns(&self) -> &Columns {
        &self.columns
    }

    pub(super) fn is_for_one_file(&self) -> bool {
        self.growth != Growth::Always
    }

    pub(super) fn bytes(&self) -> usize {
        self.earlier.iter().chain([&self.newest]).map(Buffers::bytes).sum()
    }

    pub(super) const fn is_full(&self) -> bool {
        !self.earlier.is_empty() || self.newest.bytes() >= ROW_GROUP_BYTES
    }

    /// Removes all rows, and returns them in their order.
    pub(super) fn take(&mut self) -> Vec<Buffers> {
        if self.growth == Growth::UntilEncoded {
            self.growth = Growth::Ended;
        }
        self.set_aside();
        mem::take(&mut self.earlier)
    }

    fn set_aside(&mut self) {
        if self.newest.bytes() > 0 {
            self.earlier.push(mem::replace(&mut self.newest, Buffers::new(self.columns.schema())));
        }
    }

    /// Adds the columns that the tree needs, and returns it with their indexes.
    pub(super) fn bind(&mut self, mut tree: ColumnTree) -> Result<ColumnTree, String> {
        let Some(evolved) = self.columns.bind(&mut tree)? else { return Ok(tree) };
        let added = evolved.count().saturating_sub(self.columns.count());
        let is_too_large = added * self.newest.longest() * CELL_BYTES > ADDED_BYTES_MAX;
        match (self.growth, is_too_large) {
            (Growth::Ended, _) | (Growth::UntilEncoded, true) => {
                return Err("a file cannot gain columns; `thalweg export run` adds them".to_owned());
            }
            (Growth::Always, true) => self.set_aside(),
            (_, false) => {}
        }
        self.newest.evolve(evolved.schema());
        self.columns = evolved;
        Ok(tree)
    }

    /// Begins a row with the columns of its value. Returns the reason if they lack a part of it.
    pub(super) fn begin_row(&mut self, reading: &ValueReading<'_>) -> Option<String> {
        self.newest.begin_row();
        match *reading {
            ValueReading::WithoutSchema => None,
            ValueReading::Refused(reason) => Some(reason.to_owned()),
            ValueReading::Typed { schema, tree, payload } => {
                schema.read(tree, payload, &mut self.newest).unwrap_or_else(|error| {
                    self.newest.clear_row();
                    Some(error)
                })
            }
        }
    }

    /// Adds `_record` to the row that has begun. Returns the row's error.
    pub(super) fn end_row(
        &mut self,
        record: &RecordRef<'_>,
        facts: &RowFacts<'_>,
    ) -> Option<String> {
        let mut errors: Vec<_> = facts.error.map(str::to_owned).into_iter().collect();
        let columns = self.columns.record();
        let mut add = |index, value: ColumnValue<'_>| self.newest.add(index, value);
        add(columns.whole, ColumnValue::Nested);
        add(columns.partition, ColumnValue::Integer(facts.partition.get().into()));
        add(columns.offset, ColumnValue::Integer(record.offset.get()));
        add(columns.history, ColumnValue::Integer(facts.history.into()));
        // Kafka's clients write -1 for a record without a time.
        let millis = record.timestamp.get();
        match millis.checked_mul(1000) {
            _ if millis == -1 => {}
            Some(micros) => add(columns.timestamp, ColumnValue::Integer(micros)),
            None => errors.push(format!("the timestamp {millis} is out of range")),
        }
        if let Some(key) = record.key {
            add(columns.key, ColumnValue::Bytes(key));
        }
        add(columns.headers, ColumnValue::Nested);
        for header in record.headers {
            if str::from_utf8(header.key).is_err() {
                let name = header.key.escape_ascii();
                errors.push(format!("the name {name} of a header is not UTF-8"));
            }
            add(columns.header, ColumnValue::Nested);
            add(columns.header_key, ColumnValue::Text(&header.key_text()));
            add(columns.header_value, header.value.map_or(ColumnValue::Null, ColumnValue::Bytes));
        }
        if let Some(id) = facts.schema_id {
            add(columns.schema_id, ColumnValue::Integer(id.into()));
        }
        match (record.value, facts.error) {
            (Some(value), Some(_)) => add(columns.bytes, ColumnValue::Bytes(value)),
            (Some(value), None) if !facts.has_schema => match str::from_utf8(value) {
                Ok(text) => add(columns.text, ColumnValue::Text(text)),
                Err(_) => add(columns.bytes, ColumnValue::Bytes(value)),
            },
            _ => {}
        }
        let error = (!errors.is_empty()).then(|| errors.join("; "))?;
        add(columns.error, ColumnValue::Text(&error));
        Some(error)
    }
}

/// The parts of `_record` that a record itself lacks.
pub(super) struct RowFacts<'a> {
    pub(super) partition: PartitionIndex,
    pub(super) history: i32,
    pub(super) has_schema: bool,
    /// `None` also for a schema that a header names by its GUID.
    pub(super) schema_id: Option<u32>,
    pub(super) error: Option<&'a str>,
}
