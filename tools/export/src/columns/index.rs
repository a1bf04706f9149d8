//! The number under which a column gets its values.

use iceberg::spec::NestedField;

/// The id of a column as a position in a list. No column has the index 0.
pub(crate) const fn index_of(column: &NestedField) -> usize {
    column.id.unsigned_abs() as usize
}
