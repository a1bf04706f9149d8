//! All columns of one table.

use std::sync::Arc;

use iceberg::spec::{Schema, SchemaRef, TableMetadata};
use thalweg_operations::Failure;
use thalweg_schema_formats::{COLUMNS_MAX, ColumnTree, ColumnType, cause};

use super::evolution::Evolution;
use super::record::{RecordColumns, record_column};

/// The column of a value that is no record.
const VALUE: &str = "value";

#[derive(Clone)]
pub struct Columns {
    schema: SchemaRef,
    /// The highest id that the table has ever had. Its owner may have dropped that column.
    last_id: i32,
    record: RecordColumns,
}

impl Columns {
    /// The columns of a new table, which has only `_record`.
    pub fn new() -> Self {
        let schema = Schema::builder().with_fields([record_column().into()]).build();
        let schema = schema.expect("the names and ids differ");
        let record = RecordColumns::find(&schema).expect("the schema has all parts");
        Self { last_id: schema.highest_field_id(), schema: schema.into(), record }
    }

    pub fn of_table(metadata: &TableMetadata) -> Result<Self, Failure> {
        Self::of_schema(Arc::clone(metadata.current_schema()), metadata.last_column_id())
    }

    pub(crate) fn of_schema(schema: SchemaRef, last_id: i32) -> Result<Self, Failure> {
        let record = RecordColumns::find(&schema).map_err(|name| {
            Failure::failed(format!("the table has no column {name}, which an export needs"))
        })?;
        Ok(Self { schema, last_id, record })
    }

    /// The id of this schema has no meaning.
    pub fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    pub(crate) const fn record(&self) -> &RecordColumns {
        &self.record
    }

    /// The number of columns at all levels.
    pub(crate) fn count(&self) -> usize {
        self.schema.field_id_to_fields().len()
    }

    /// Gives each part of the tree the [index](super::index_of) of its column. If that takes new or
    /// wider columns, the result has them, and only the result suits the tree.
    pub(crate) fn bind(&self, tree: &mut ColumnTree) -> Result<Option<Self>, String> {
        let mut evolution = Evolution { last_id: self.last_id };
        let mut columns = self.schema.as_struct().fields().to_vec();
        if let ColumnType::Struct(fields) = &mut tree.kind {
            // The row stands for this struct, which has no column of its own.
            tree.index = usize::MAX;
            let fields = fields.iter_mut().map(|(name, field)| (name.as_str(), field));
            evolution.bind_fields(&mut columns, fields, Some(self.record.whole));
        } else {
            evolution.bind_fields(&mut columns, [(VALUE, tree)], Some(self.record.whole));
        }
        if columns == self.schema.as_struct().fields() {
            return Ok(None);
        }
        let schema = Schema::builder().with_fields(columns).build().map_err(cause)?.into();
        let evolved = Self { schema, last_id: evolution.last_id, record: self.record };
        if evolved.count() > COLUMNS_MAX {
            return Err(format!("the table would have more than {COLUMNS_MAX} columns"));
        }
        Ok(Some(evolved))
    }
}

impl Default for Columns {
    fn default() -> Self {
        Self::new()
    }
}
