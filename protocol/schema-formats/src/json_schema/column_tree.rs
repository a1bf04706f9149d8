//! The column tree of a JSON Schema.
//!
//! Few schemas forbid further properties, so each object that declares properties is a struct. An
//! object without them is a map if its values have a type, and otherwise JSON text.

use std::collections::BTreeSet;
use std::ptr;

use super::columns::{Analysis, types};
use super::graph::{NodeId, SchemaNode, Types};
use crate::column_tree::{ColumnTree, ColumnType, ScalarType, TreeLimits};

/// The addresses of the subschemas that describe the parts of a value.
type Limits = TreeLimits<Vec<*const SchemaNode>>;

/// The column of a value that satisfies all of these subschemas.
pub(super) fn tree(
    analysis: &mut Analysis<'_>,
    schemas: &[NodeId],
    limits: &mut Limits,
) -> Result<ColumnTree, String> {
    let mut alternatives = analysis.alternatives(schemas, 0);
    let value_types = |nodes: &[&SchemaNode]| types(nodes).without(Types::NULL);
    alternatives.retain(|nodes| value_types(nodes) != Types::NONE);
    let allowed = alternatives.iter().map(|nodes| value_types(nodes)).fold(Types::NONE, Types::or);

    // Only the subschemas that all alternatives share can describe the parts.
    let mut shared = alternatives.pop().unwrap_or_default();
    shared.retain(|node| {
        let has_parts = !node.properties.is_empty()
            || !node.prefix_items.is_empty()
            || node.items.or(node.additional_properties).is_some();
        has_parts && alternatives.iter().all(|nodes| nodes.iter().any(|it| ptr::eq(*it, *node)))
    });
    let identity = shared.iter().map(|node| ptr::from_ref(*node)).collect();
    let names: BTreeSet<_> = shared.iter().flat_map(|node| node.properties.keys()).collect();
    let is_untyped = allowed.or(Types::NULL) == Types::ALL;
    match allowed {
        Types::BOOLEAN => limits.scalar(ScalarType::Boolean),
        Types::INTEGER => limits.scalar(ScalarType::Long),
        Types::FRACTION | Types::NUMBER => limits.scalar(ScalarType::Double),
        Types::STRING => limits.scalar(ScalarType::String),
        Types::ARRAY if shared.iter().all(|node| node.prefix_items.is_empty()) => {
            let items: Vec<_> = shared.iter().filter_map(|node| node.items).collect();
            limits.nested(identity, |limits| {
                Ok(ColumnType::List(tree(analysis, &items, limits)?.into()))
            })
        }
        _ if !names.is_empty() && (allowed == Types::OBJECT || is_untyped) => {
            limits.nested(identity, |limits| {
                let column = |name: &String| {
                    let schemas = analysis.property(&shared, name);
                    Ok((name.clone(), tree(analysis, &schemas, limits)?))
                };
                names.into_iter().map(column).collect::<Result<_, _>>().map(ColumnType::Struct)
            })
        }
        Types::OBJECT if shared.iter().all(|node| node.pattern_properties.is_empty()) => {
            let values: Vec<_> =
                shared.iter().filter_map(|node| node.additional_properties).collect();
            limits.nested(identity, |limits| match tree(analysis, &values, limits)? {
                ColumnTree { kind: json @ ColumnType::Scalar(ScalarType::Json), .. } => Ok(json),
                values => limits.map_of(values),
            })
        }
        _ => limits.scalar(ScalarType::Json),
    }
}
