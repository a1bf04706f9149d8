//! The types that a JSON Schema gives to the cells of a table.
//!
//! The schema's choices are multiplied out into *alternatives*, and each alternative that allows an
//! object is one type of row. The types may be wider than the schema allows, as when the analysis
//! reaches a limit. That is safe, because each row is validated afterwards.

use std::collections::BTreeSet;

use super::graph::{Graph, NodeId, SchemaNode, Types};
use super::validator::{Validator, Validity};
use crate::budget::StepBudget;
use crate::cells::{CellColumn, CellKind, CellTypes, Columns, EmptyCell, ROW_TYPES_MAX};
use crate::value::Json;

/// The most nested references and choices that are followed.
const DEPTH_MAX: usize = 32;

/// Subschemas that all apply to one value.
type Conjunction<'a> = Vec<&'a SchemaNode>;

pub(super) fn cell_types(graph: &Graph) -> CellTypes {
    let mut analysis = Analysis::new(graph);
    let mut alternatives = analysis.alternatives(&[graph.root], 0);
    alternatives.retain(|nodes| types(nodes).meets(Types::OBJECT));
    let rows = alternatives.iter().map(|nodes| analysis.columns(nodes)).collect();
    CellTypes { rows, whole: Some(analysis.column(&[graph.root], true)) }
}

pub(super) struct Analysis<'a> {
    graph: &'a Graph,
    budget: StepBudget,
}

impl<'a> Analysis<'a> {
    pub(super) fn new(graph: &'a Graph) -> Self {
        Self { graph, budget: StepBudget::default() }
    }

    /// The ways in which a value can satisfy all of these subschemas.
    pub(super) fn alternatives(&mut self, ids: &[NodeId], depth: usize) -> Vec<Conjunction<'a>> {
        let graph = self.graph;
        let mut all = vec![Vec::new()];
        for node in ids.iter().map(|id| &graph[*id]) {
            if depth == DEPTH_MAX || !self.budget.spend(1 + node.steps) {
                break;
            }
            all = self.product(all, &[vec![node]]);
            let inherited = self.alternatives(&node.all_of, depth + 1);
            all = self.product(all, &inherited);
            let choice = node.choice.as_ref().map(|choice| &choice.branches[..]);
            let outcomes = node.condition.as_ref().map(|condition| &condition[1..]);
            for branches in choice.into_iter().chain(outcomes) {
                let of_branch = |branch: &NodeId| self.alternatives(&[*branch], depth + 1);
                let chosen: Vec<_> = branches.iter().flat_map(of_branch).collect();
                all = self.product(all, &chosen);
            }
        }
        all
    }

    /// Joins each alternative of `left` with each of `right`. Returns `left` if that is too costly.
    fn product(
        &mut self,
        left: Vec<Conjunction<'a>>,
        right: &[Conjunction<'a>],
    ) -> Vec<Conjunction<'a>> {
        let nodes = |side: &[Conjunction<'a>]| side.iter().map(Vec::len).sum::<usize>();
        if left.len() * right.len() > ROW_TYPES_MAX
            || !self.budget.spend(nodes(&left) * right.len() + nodes(right) * left.len())
        {
            return left;
        }
        let mut product = Vec::new();
        for first in &left {
            product.extend(right.iter().map(|second| [first.as_slice(), second].concat()));
        }
        product
    }

    fn columns(&mut self, nodes: &[&SchemaNode]) -> Columns {
        let mut named = Vec::new();
        let affordable = nodes.iter().take_while(|node| self.budget.spend(node.properties.len()));
        let names: BTreeSet<_> = affordable.flat_map(|node| node.properties.keys()).collect();
        for name in names {
            if !self.budget.spend(nodes.len()) {
                break;
            }
            let schemas = self.property(nodes, name);
            let is_required = nodes.iter().any(|node| node.limits.required.contains(name));
            named.push((name.clone(), self.column(&schemas, is_required)));
        }
        let without_patterns = nodes.iter().filter(|node| node.pattern_properties.is_empty());
        let others: Vec<_> =
            without_patterns.filter_map(|node| node.additional_properties).collect();
        Columns::new(named, Some(self.column(&others, false)))
    }

    /// The subschemas that these nodes have for a property.
    pub(super) fn property(&mut self, nodes: &[&SchemaNode], name: &str) -> Vec<NodeId> {
        let of_node = |node: &&SchemaNode| self.graph.property(node, name, &mut self.budget).ok();
        nodes.iter().filter_map(of_node).flatten().collect()
    }

    fn column(&mut self, schemas: &[NodeId], is_required: bool) -> CellColumn {
        let mut kinds = BTreeSet::new();
        let mut has_type = true;
        for nodes in self.alternatives(schemas, 0) {
            let types = types(&nodes);
            has_type &= types != Types::ALL;
            let is_enum = nodes.iter().any(|node| node.limits.values.is_some());
            kinds.extend(types.each().filter_map(|single| match single {
                Types::NULL => None,
                Types::BOOLEAN => Some(CellKind::Boolean),
                Types::INTEGER if !types.meets(Types::FRACTION) => Some(CellKind::Integer),
                Types::INTEGER | Types::FRACTION => Some(CellKind::Number),
                Types::STRING if is_enum => Some(CellKind::Word),
                Types::STRING => Some(CellKind::Text),
                _ => Some(CellKind::Json),
            }));
        }
        let empty = if has_type && self.admits(schemas, &Json::Null) {
            EmptyCell::Null
        } else if self.admits(schemas, &Json::String("".into())) {
            EmptyCell::Text
        } else if is_required {
            EmptyCell::Refused
        } else {
            EmptyCell::Absent
        };
        CellColumn { kinds, empty }
    }

    pub(super) fn admits(&mut self, schemas: &[NodeId], value: &Json) -> bool {
        schemas.iter().all(|id| {
            let verdict = Validator::judge(self.graph, *id, value, &mut self.budget);
            !matches!(verdict, Validity::Invalid(_))
        })
    }
}

pub(super) fn types(nodes: &[&SchemaNode]) -> Types {
    let mut types = Types::ALL;
    for node in nodes {
        types = types.and(node.limits.types);
        if let Some(values) = &node.limits.values {
            types = types.and(values.0.values().map(Types::of).fold(Types::NONE, Types::or));
        }
    }
    types
}
