//! Finds the column of each field, and widens or adds columns where that is needed.
//!
//! A field takes the first column of its name that can hold its type. Columns only widen, and new
//! ones follow the old ones, so later schemas never change that choice.
//!
//! A column's comment names its field if the names differ, or if the column has JSON text. So the
//! column `total_2` of the field `total` is not mistaken for that of a field `total_2`.

use std::collections::HashSet;
use std::sync::Arc;

use iceberg::spec::{
    ListType, MapType, NestedField, NestedFieldRef, PrimitiveType, StructType, Type,
};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_schema_formats::{ColumnTree, ColumnType, ScalarType};

use super::index::index_of;

/// The beginnings of the comments, which end with the name of a field. Tables store them.
const PLAIN_COMMENT: &str = "The field ";
const JSON_COMMENT: &str = "JSON text of the field ";

pub(super) struct Evolution {
    pub(super) last_id: i32,
}

/// The field whose values a column has.
#[derive(Clone, Copy, PartialEq, Eq)]
struct SourceField<'a> {
    name: &'a str,
    /// Whether the strings of the column, or of its lists and maps, are JSON text.
    is_json: bool,
}

impl<'a> SourceField<'a> {
    fn of(column: &'a NestedField) -> Self {
        let comment = column.doc.as_deref().unwrap_or_default();
        let json_name = comment.strip_prefix(JSON_COMMENT);
        let name = json_name.or_else(|| comment.strip_prefix(PLAIN_COMMENT));
        Self { name: name.unwrap_or(&column.name), is_json: json_name.is_some() }
    }

    fn comment(self, column_name: &str) -> Option<String> {
        let start = if self.is_json { JSON_COMMENT } else { PLAIN_COMMENT };
        (self.is_json || self.name != column_name).then(|| [start, self.name].concat())
    }
}

impl Evolution {
    /// No field gets the `reserved` column, which stays behind the new columns.
    pub(super) fn bind_fields<'a>(
        &mut self,
        columns: &mut Vec<NestedFieldRef>,
        fields: impl IntoIterator<Item = (&'a str, &'a mut ColumnTree)>,
        reserved: Option<usize>,
    ) {
        let mut names = columns.iter().map(|column| column.name.to_lowercase()).collect();
        let mut taken: HashSet<_> = reserved.into_iter().collect();
        for (name, tree) in fields {
            let source = SourceField { name, is_json: is_json(tree) };
            let is_free = |column: &NestedFieldRef| !taken.contains(&index_of(column));
            let found = columns.iter().position(|column| {
                SourceField::of(column) == source
                    && is_free(column)
                    && can_hold(&column.field_type, tree)
            });
            let position = found.unwrap_or_else(|| {
                let mut added = self.column(&free_name(name, &mut names), tree);
                added.doc = source.comment(&added.name);
                if planted(Defect::ReuseColumnId) {
                    let dropped = columns.iter().position(is_free);
                    added.id = dropped.map_or(added.id, |position| columns.remove(position).id);
                }
                let is_reserved_last =
                    columns.last().is_some_and(|it| Some(index_of(it)) == reserved);
                let position = columns.len() - usize::from(is_reserved_last);
                columns.insert(position, added.into());
                position
            });
            self.bind(&mut columns[position], tree);
            taken.insert(tree.index);
        }
    }

    /// The column [can hold](can_hold) the tree.
    fn bind(&mut self, column: &mut NestedFieldRef, tree: &mut ColumnTree) {
        tree.index = index_of(column);
        match (&mut *Arc::make_mut(column).field_type, &mut tree.kind) {
            (Type::Primitive(kind), ColumnType::Scalar(scalar)) => {
                *kind = wider(kind, &primitive(*scalar)).expect("the column can hold the type");
            }
            (Type::Struct(kind), ColumnType::Struct(fields)) => {
                let mut columns = kind.fields().to_vec();
                let fields = fields.iter_mut().map(|(name, field)| (name.as_str(), field));
                self.bind_fields(&mut columns, fields, None);
                *kind = StructType::new(columns);
            }
            (Type::List(list), ColumnType::List(element)) => {
                self.bind(&mut list.element_field, element);
            }
            (Type::Map(map), ColumnType::Map(entry)) => {
                self.bind(&mut map.key_field, &mut entry[0]);
                self.bind(&mut map.value_field, &mut entry[1]);
            }
            _ => unreachable!("the column can hold the type"),
        }
    }

    /// A new column. Its structs are empty until [`Self::bind`] adds their fields.
    fn column(&mut self, name: &str, tree: &ColumnTree) -> NestedField {
        self.last_id += 1;
        let id = self.last_id;
        let kind = match &tree.kind {
            ColumnType::Scalar(scalar) => Type::Primitive(primitive(*scalar)),
            ColumnType::Struct(_) => StructType::new(Vec::new()).into(),
            ColumnType::List(element) => {
                ListType::new(self.column("element", element).into()).into()
            }
            ColumnType::Map(entry) => {
                let key = NestedField { required: true, ..self.column("key", &entry[0]) };
                MapType::new(key.into(), self.column("value", &entry[1]).into()).into()
            }
        };
        NestedField::optional(id, name, kind)
    }
}

/// Adds the result to `names`, which are in lower case, because most engines ignore the case.
fn free_name(field: &str, names: &mut HashSet<String>) -> String {
    // Iceberg takes a dot for the step into a struct.
    let base = if field.is_empty() { "_".to_owned() } else { field.replace('.', "_") };
    let mut name = base.clone();
    let mut number = 1;
    while !names.insert(name.to_lowercase()) {
        number += 1;
        name = format!("{base}_{number}");
    }
    name
}

fn is_json(tree: &ColumnTree) -> bool {
    match &tree.kind {
        ColumnType::Scalar(scalar) => *scalar == ScalarType::Json,
        ColumnType::Struct(_) => false,
        ColumnType::List(element) => is_json(element),
        ColumnType::Map(entry) => is_json(&entry[1]),
    }
}

/// Whether a column of this type holds the tree's values, once it is widened or has more fields.
fn can_hold(kind: &Type, tree: &ColumnTree) -> bool {
    match (kind, &tree.kind) {
        (Type::Primitive(kind), ColumnType::Scalar(scalar)) => {
            wider(kind, &primitive(*scalar)).is_some()
        }
        (Type::Struct(_), ColumnType::Struct(_)) => true,
        (Type::List(list), ColumnType::List(element)) => {
            can_hold(&list.element_field.field_type, element)
        }
        (Type::Map(map), ColumnType::Map(entry)) => {
            can_hold(&map.key_field.field_type, &entry[0])
                && can_hold(&map.value_field.field_type, &entry[1])
        }
        _ => false,
    }
}

/// The type that holds the values of both, if Iceberg lets one of them become the other.
fn wider(first: &PrimitiveType, second: &PrimitiveType) -> Option<PrimitiveType> {
    use PrimitiveType::{Decimal, Double, Float, Int, Long};
    match (first, second) {
        (Int, Long) | (Long, Int) => Some(Long),
        (Float, Double) | (Double, Float) => Some(Double),
        (&Decimal { precision, scale }, &Decimal { precision: other, scale: other_scale }) => {
            (scale == other_scale).then_some(Decimal { precision: precision.max(other), scale })
        }
        _ => (first == second).then(|| first.clone()),
    }
}

const fn primitive(scalar: ScalarType) -> PrimitiveType {
    match scalar {
        ScalarType::Boolean => PrimitiveType::Boolean,
        ScalarType::Int => PrimitiveType::Int,
        ScalarType::Long => PrimitiveType::Long,
        ScalarType::Float => PrimitiveType::Float,
        ScalarType::Double => PrimitiveType::Double,
        ScalarType::Decimal { precision, scale } => PrimitiveType::Decimal { precision, scale },
        ScalarType::String | ScalarType::Symbol | ScalarType::Json => PrimitiveType::String,
        ScalarType::Bytes => PrimitiveType::Binary,
        ScalarType::Date => PrimitiveType::Date,
        ScalarType::TimeOfDay { .. } => PrimitiveType::Time,
        ScalarType::Timestamp { .. } => PrimitiveType::Timestamptz,
        ScalarType::LocalTimestamp { .. } => PrimitiveType::Timestamp,
    }
}
