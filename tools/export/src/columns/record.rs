//! The struct `_record`, which has all of a record except the fields of its value.

use iceberg::spec::{ListType, NestedField, PrimitiveType, Schema, StructType, Type};

use super::index::index_of;

pub const RECORD: &str = "_record";

/// The ids are those that a catalog gives to the columns of a new table.
pub(super) fn record_column() -> NestedField {
    let scalar = |id, name, kind| NestedField::optional(id, name, Type::Primitive(kind)).into();
    let header = StructType::new(vec![
        scalar(13, "key", PrimitiveType::String),
        scalar(14, "value", PrimitiveType::Binary),
    ]);
    let headers = ListType::new(NestedField::list_element(12, header.into(), false).into());
    let fields = vec![
        scalar(2, "partition", PrimitiveType::Int),
        scalar(3, "offset", PrimitiveType::Long),
        scalar(4, "timestamp", PrimitiveType::Timestamptz),
        scalar(5, "key", PrimitiveType::Binary),
        NestedField::optional(6, "headers", headers.into()).into(),
        scalar(7, "schema_id", PrimitiveType::Int),
        scalar(8, "history", PrimitiveType::Int),
        scalar(9, "text", PrimitiveType::String),
        scalar(10, "bytes", PrimitiveType::Binary),
        scalar(11, "error", PrimitiveType::String),
    ];
    NestedField::optional(1, RECORD, StructType::new(fields).into())
}

/// The [indexes](index_of) of `_record` and of its parts.
#[derive(Clone, Copy)]
pub(crate) struct RecordColumns {
    pub(crate) whole: usize,
    pub(crate) partition: usize,
    pub(crate) offset: usize,
    pub(crate) timestamp: usize,
    pub(crate) key: usize,
    pub(crate) headers: usize,
    pub(crate) header: usize,
    pub(crate) header_key: usize,
    pub(crate) header_value: usize,
    pub(crate) schema_id: usize,
    pub(crate) history: usize,
    pub(crate) text: usize,
    pub(crate) bytes: usize,
    pub(crate) error: usize,
}

impl RecordColumns {
    /// Fails with the name of a column that is missing.
    pub(super) fn find(schema: &Schema) -> Result<Self, String> {
        let find = |path: &str| {
            let name = format!("{RECORD}{path}");
            schema.field_by_name(&name).map(|column| index_of(column)).ok_or(name)
        };
        Ok(Self {
            whole: find("")?,
            partition: find(".partition")?,
            offset: find(".offset")?,
            timestamp: find(".timestamp")?,
            key: find(".key")?,
            headers: find(".headers")?,
            header: find(".headers.element")?,
            header_key: find(".headers.element.key")?,
            header_value: find(".headers.element.value")?,
            schema_id: find(".schema_id")?,
            history: find(".history")?,
            text: find(".text")?,
            bytes: find(".bytes")?,
            error: find(".error")?,
        })
    }
}
