//! The set operations behind the check whether a reader's JSON Schema accepts all that a writer's
//! schema allows.
//!
//! A `Set` stands for the JSON values that some subschemas (nodes) all accept. `Relations` proves
//! that two nodes are equal, or that a node accepts no value of a set. `false` only means "not
//! proven", as when the budget of steps is used up.

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::ops::Range;

use bigdecimal::RoundingMode;

use super::graph::{Bound, Constraints, Count, Graph, NodeId, SchemaNode, Types};
use super::validator::{Validator, Validity};
use crate::budget::StepBudget;
use crate::value::Json;

/// The levels of properties and branches in which two schemas are searched for a difference.
const DISJOINT_DEPTH_MAX: usize = 8;

/// The values of some types that each of several nodes accepts. Keywords that a method ignores,
/// such as `not`, only make the set larger than it is, and so never make a change look compatible.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Set {
    /// Includes the nodes of `allOf` and of references.
    pub(super) parts: BTreeSet<NodeId>,
    pub(super) types: Types,
    /// For each `oneOf` that was split, the one branch that these values match.
    chosen: Vec<ChosenBranch>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct ChosenBranch {
    /// The node with the `oneOf`.
    choice: NodeId,
    position: usize,
}

impl Set {
    pub(super) fn of(
        graph: &Graph,
        ids: impl IntoIterator<Item = NodeId>,
        budget: &mut StepBudget,
    ) -> Self {
        Self { parts: BTreeSet::new(), types: Types::ALL, chosen: Vec::new() }
            .and(graph, ids, budget)
    }

    pub(super) fn and(
        mut self,
        graph: &Graph,
        ids: impl IntoIterator<Item = NodeId>,
        budget: &mut StepBudget,
    ) -> Self {
        let mut waiting: Vec<_> = ids.into_iter().collect();
        while let Some(id) = waiting.pop().filter(|_| budget.spend(1)) {
            if id != NodeId::ANYTHING && self.parts.insert(id) {
                self.types = self.types.and(graph[id].limits.types);
                waiting.extend(&graph[id].all_of);
            }
        }
        self
    }

    pub(super) fn only(&self, types: Types) -> Self {
        Self { types: self.types.and(types), ..self.clone() }
    }

    /// The subsets for the branches of the first choice; `None` if the set has no choice.
    pub(super) fn split(&self, graph: &Graph, budget: &mut StepBudget) -> Option<Vec<Self>> {
        let (id, choice) =
            self.parts.iter().find_map(|id| Some((*id, graph[*id].choice.as_ref()?)))?;
        let mut subsets = Vec::new();
        for (position, branch) in choice.branches.iter().enumerate() {
            if !budget.spend(self.parts.len() + self.chosen.len()) {
                break;
            }
            let mut subset = self.clone();
            subset.parts.remove(&id);
            subset
                .chosen
                .extend(choice.is_exclusive.then_some(ChosenBranch { choice: id, position }));
            subsets.push(subset.and(graph, [*branch], budget));
        }
        Some(subsets)
    }

    /// The position of the branch that the latest split of a `oneOf` has chosen.
    pub(super) fn latest_branch(&self) -> Option<usize> {
        self.chosen.last().map(|branch| branch.position)
    }

    pub(super) fn nodes<'g>(&self, graph: &'g Graph) -> impl Iterator<Item = &'g SchemaNode> {
        self.parts.iter().map(move |id| &graph[*id])
    }

    pub(super) fn steps(&self, graph: &Graph) -> usize {
        self.nodes(graph).map(|node| 1 + node.steps).sum()
    }

    /// All values of the set, if they can be listed.
    pub(super) fn values<'g>(
        &self,
        graph: &'g Graph,
        budget: &mut StepBudget,
    ) -> Option<Vec<&'g Json<'g>>> {
        static CONSTANTS: [Json<'static>; 3] = [Json::Null, Json::Bool(false), Json::Bool(true)];
        let is_constant = self.types.without(Types::NULL.or(Types::BOOLEAN)) == Types::NONE;
        let mut values: Vec<_> = match self.nodes(graph).find_map(|it| it.limits.values.as_ref()) {
            Some(listed) => listed.0.values().collect(),
            None => is_constant.then(|| CONSTANTS.iter().collect())?,
        };
        values.retain(|value| !self.rejects(graph, value, budget));
        Some(values)
    }

    fn rejects(&self, graph: &Graph, value: &Json, budget: &mut StepBudget) -> bool {
        if budget.is_exhausted() {
            return false;
        }
        let mut verdicts = self.parts.iter().map(|id| Validator::judge(graph, *id, value, budget));
        !self.types.meets(Types::of(value))
            || verdicts.any(|verdict| matches!(verdict, Validity::Invalid(_)))
    }

    pub(super) fn count(&self, graph: &Graph, of: fn(&Constraints) -> Count) -> Count {
        self.nodes(graph).map(|node| of(&node.limits)).fold(Count::default(), Count::and)
    }

    /// The bounds of both sides. Those of integers are rounded inwards.
    pub(super) fn bounds(&self, graph: &Graph) -> Vec<Bound> {
        let bounds = self.nodes(graph).flat_map(|it| it.limits.bounds());
        let rounded = |bound: &Bound| {
            let (mode, step) = if bound.side.is_gt() {
                (RoundingMode::Ceiling, 1)
            } else {
                (RoundingMode::Floor, -1)
            };
            let nearest = bound.value.with_scale_round(0, mode);
            let value = if bound.allows(&nearest) { nearest } else { nearest + step };
            Bound { value, side: bound.side, is_exclusive: false }
        };
        if self.types.meets(Types::FRACTION) {
            return bounds.cloned().collect();
        }
        bounds.map(rounded).collect()
    }

    pub(super) fn required<'g>(&self, graph: &'g Graph) -> BTreeSet<&'g String> {
        self.nodes(graph).flat_map(|node| &node.limits.required).collect()
    }

    /// The values of a property. A node with an unusable pattern is ignored.
    pub(super) fn property(&self, graph: &Graph, name: &str, budget: &mut StepBudget) -> Self {
        budget.spend(self.parts.len());
        let schemas = self.nodes(graph).flat_map(|node| graph.property(node, name, budget));
        let schemas: Vec<_> = schemas.flatten().collect();
        Self::of(graph, schemas, budget)
    }
}

/// A node of the reader's graph, and a node of the writer's graph.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Pair {
    reader: NodeId,
    writer: NodeId,
}

pub(super) struct Relations<'a> {
    reader: &'a Graph,
    writer: &'a Graph,
    equal: HashSet<Pair>,
    unequal: HashSet<Pair>,
}

impl<'a> Relations<'a> {
    pub(super) fn new(reader: &'a Graph, writer: &'a Graph) -> Self {
        Self { reader, writer, equal: HashSet::new(), unequal: HashSet::new() }
    }

    /// Whether the nodes have the same keywords, and so do all nodes that they lead to.
    pub(super) fn is_equal(
        &mut self,
        reader: NodeId,
        writer: NodeId,
        budget: &mut StepBudget,
    ) -> bool {
        let mut waiting = VecDeque::from([Pair { reader, writer }]);
        let mut seen = HashSet::new();
        while let Some(pair) = waiting.pop_front() {
            if self.equal.contains(&pair) || !seen.insert(pair) {
                continue;
            }
            if !budget.spend(1)
                || self.unequal.contains(&pair)
                || !self.expand(pair, &mut waiting, budget)
            {
                self.unequal.extend([pair, Pair { reader, writer }]);
                return false;
            }
        }
        self.equal.extend(seen);
        true
    }

    /// Compares the keywords of two nodes, and leaves their subschemas for later.
    fn expand(&self, pair: Pair, waiting: &mut VecDeque<Pair>, budget: &mut StepBudget) -> bool {
        let reader = &self.reader[pair.reader];
        let writer = &self.writer[pair.writer];
        let target = |node: &SchemaNode| match node.all_of[..] {
            [target] if !node.has_own_keywords() => Some(target),
            _ => None,
        };
        if target(reader).or(target(writer)).is_some() {
            waiting.push_back(Pair {
                reader: target(reader).unwrap_or(pair.reader),
                writer: target(writer).unwrap_or(pair.writer),
            });
            return true;
        }
        let labels = |node| SchemaNode::edges(node).map(|edge| (edge.keyword, edge.name));
        let is_alike = budget.spend(reader.steps.min(writer.steps))
            && reader.limits == writer.limits
            && reader.choice.is_some() == writer.choice.is_some()
            && labels(reader).eq(labels(writer));
        if is_alike {
            for (read, written) in reader.edges().zip(writer.edges()) {
                waiting.push_back(Pair { reader: read.target, writer: written.target });
            }
        }
        is_alike
    }

    /// Whether a branch of the reader's choice accepts no value of the writer's set.
    pub(super) fn is_disjoint(
        &mut self,
        branch: NodeId,
        position: usize,
        written: &Set,
        budget: &mut StepBudget,
    ) -> bool {
        // Most branches are unchanged and at their old position, so that is tried first.
        self.equals_rival(branch, position..position + 1, written, budget)
            || self.are_disjoint(&Set::of(self.reader, [branch], budget), written, 0, budget)
            || self.equals_rival(branch, 0..usize::MAX, written, budget)
    }

    /// Whether the node equals another branch of a writer's `oneOf` than the set has chosen. A
    /// value matches only one branch, so the node then accepts no value of the set.
    fn equals_rival(
        &mut self,
        id: NodeId,
        positions: Range<usize>,
        written: &Set,
        budget: &mut StepBudget,
    ) -> bool {
        let writer = self.writer;
        written.chosen.iter().any(|ChosenBranch { choice, position: taken }| {
            let branches = writer[*choice].choice.as_ref().map_or(&[][..], |it| &it.branches);
            let mut rivals =
                (positions.start..positions.end.min(branches.len())).filter(|it| it != taken);
            budget.spend(1) && rivals.any(|rival| self.is_equal(id, branches[rival], budget))
        })
    }

    fn are_disjoint(
        &self,
        read: &Set,
        written: &Set,
        depth: usize,
        budget: &mut StepBudget,
    ) -> bool {
        let reader = self.reader;
        let writer = self.writer;
        let types = read.types.and(written.types);
        if types == Types::NONE {
            return true;
        }
        if depth > DISJOINT_DEPTH_MAX || !budget.spend(read.steps(reader) + written.steps(writer)) {
            return false;
        }
        let read = read.only(types);
        let written = written.only(types);
        if let Some(values) = written.values(writer, budget) {
            return values.iter().all(|value| read.rejects(reader, value, budget));
        }
        if let Some(values) = read.values(reader, budget) {
            return values.iter().all(|value| written.rejects(writer, value, budget));
        }
        if types.each().all(|kind| {
            self.are_disjoint_in_type(&read.only(kind), &written.only(kind), depth, budget)
        }) {
            return true;
        }
        if let Some(subsets) = read.split(reader, budget) {
            return subsets.iter().all(|read| self.are_disjoint(read, &written, depth + 1, budget));
        }
        let subsets = written.split(writer, budget);
        subsets.is_some_and(|subsets| {
            subsets.iter().all(|written| self.are_disjoint(&read, written, depth + 1, budget))
        })
    }

    /// Both sets have the same one type.
    fn are_disjoint_in_type(
        &self,
        read: &Set,
        written: &Set,
        depth: usize,
        budget: &mut StepBudget,
    ) -> bool {
        let reader = self.reader;
        let writer = self.writer;
        let disjoint_counts = |of| {
            let both = read.count(reader, of).and(written.count(writer, of));
            both.min > both.max
        };
        match read.types {
            Types::STRING => disjoint_counts(|limits| limits.length),
            Types::ARRAY => disjoint_counts(|limits| limits.item_count),
            Types::INTEGER | Types::FRACTION => {
                let ours = read.bounds(reader);
                let theirs = written.bounds(writer);
                let excludes = |a: &Bound, b: &Bound| {
                    a.side != b.side && !(a.allows(&b.value) && b.allows(&a.value))
                };
                budget.spend(ours.len() * theirs.len())
                    && ours.iter().any(|a| theirs.iter().any(|b| excludes(a, b)))
            }
            Types::OBJECT => read.required(reader).union(&written.required(writer)).any(|name| {
                let read = read.property(reader, name, budget);
                self.are_disjoint(&read, &written.property(writer, name, budget), depth + 1, budget)
            }),
            _ => false,
        }
    }
}
