//! The column tree of a Protobuf message. It describes the message's plain JSON.

use prost_types::field_descriptor_proto::Type;

use super::catalog::{Catalog, CatalogField, CatalogMessage, FieldKind};
use super::well_known::Form;
use crate::column_tree::{ColumnTree, ColumnType, ScalarType, TreeLimits};

/// The addresses of messages, and of the repeated fields between them.
type Limits = TreeLimits<*const ()>;

pub(super) fn of_message(
    catalog: &Catalog,
    message: &CatalogMessage,
    limits: &mut Limits,
) -> Result<ColumnTree, String> {
    let scalar = match (Form::of(&message.name), message.fields.get(&1).map(|field| field.kind)) {
        _ if message.name == "google.protobuf.Timestamp" => {
            ScalarType::Timestamp { unit_micros: 1 }
        }
        (Form::Text(_), _) => ScalarType::String,
        (Form::Unwrapped, Some(FieldKind::Scalar(scalar))) => scalar_type(scalar),
        (Form::Unwrapped | Form::Any, _) => ScalarType::Json,
        (Form::Object, _) => {
            return limits.nested(std::ptr::from_ref(message).cast(), |limits| {
                let column = |field: &CatalogField| {
                    Ok((field.name.clone(), of_field(catalog, field, limits)?))
                };
                message
                    .fields
                    .values()
                    .map(column)
                    .collect::<Result<_, _>>()
                    .map(ColumnType::Struct)
            });
        }
    };
    limits.scalar(scalar)
}

fn of_field(
    catalog: &Catalog,
    field: &CatalogField,
    limits: &mut Limits,
) -> Result<ColumnTree, String> {
    if !field.is_repeated {
        return of_single(catalog, field.kind, limits);
    }
    limits.nested(std::ptr::from_ref(field).cast(), |limits| {
        if let FieldKind::Message(id) = field.kind
            && catalog[id].is_map_entry
            && let Some(value) = catalog[id].fields.get(&2)
        {
            let values = of_single(catalog, value.kind, limits)?;
            return limits.map_of(values);
        }
        Ok(ColumnType::List(of_single(catalog, field.kind, limits)?.into()))
    })
}

fn of_single(
    catalog: &Catalog,
    kind: FieldKind,
    limits: &mut Limits,
) -> Result<ColumnTree, String> {
    match kind {
        FieldKind::Scalar(scalar) => limits.scalar(scalar_type(scalar)),
        FieldKind::Enum(_) => limits.scalar(ScalarType::Symbol),
        FieldKind::Message(id) => of_message(catalog, &catalog[id], limits),
        FieldKind::Unknown => limits.scalar(ScalarType::Json),
    }
}

const fn scalar_type(scalar: Type) -> ScalarType {
    match scalar {
        Type::Bool => ScalarType::Boolean,
        Type::Int32 | Type::Sint32 | Type::Sfixed32 => ScalarType::Int,
        Type::Int64 | Type::Sint64 | Type::Sfixed64 | Type::Uint32 | Type::Fixed32 => {
            ScalarType::Long
        }
        Type::Uint64 | Type::Fixed64 => ScalarType::Decimal { precision: 20, scale: 0 },
        Type::Float => ScalarType::Float,
        Type::Double => ScalarType::Double,
        Type::String => ScalarType::String,
        Type::Bytes => ScalarType::Bytes,
        Type::Enum | Type::Message | Type::Group => ScalarType::Json,
    }
}
