//! Whether a value is valid. `format` is an annotation, as the specification has it.
//!
//! The answer is "cannot validate" if a value meets a pattern that refers back, has flags or is
//! very large, if a dynamic reference has several targets, or after a million steps plus four for
//! each byte.

use std::collections::HashSet;

use bigdecimal::{BigDecimal, Zero as _};

use super::graph::{Choice, Constraints, Count, Graph, NodeId, SchemaNode, Types};
use crate::budget::{StepBudget, steps_for_number};
use crate::error::{DocumentError, short};
use crate::value::{Json, Members};

/// The most subschemas that are being applied at once. Any thread's stack has room for this number.
const DEPTH_MAX: usize = 300;

pub(super) enum Validity {
    Valid,
    Invalid(DocumentError),
    /// With the reason.
    Unknown(String),
}

/// The positions of the items or members that a keyword has evaluated, for `unevaluated*`.
type Evaluated = Vec<usize>;

pub(super) struct Validator<'a> {
    graph: &'a Graph,
    budget: &'a mut StepBudget,
    depth: usize,
    /// Once this is set, all results are void: `not` would turn a failure into a success.
    unknown: Option<String>,
}

impl<'a> Validator<'a> {
    pub(super) fn judge(
        graph: &'a Graph,
        id: NodeId,
        value: &Json,
        budget: &'a mut StepBudget,
    ) -> Validity {
        let mut validator = Self { graph, budget, depth: 0, unknown: None };
        let result = validator.apply(id, value);
        match (validator.unknown, result) {
            _ if validator.budget.is_exhausted() => {
                Validity::Unknown("it takes too many steps".to_owned())
            }
            (Some(reason), _) => Validity::Unknown(reason),
            (None, Ok(_)) => Validity::Valid,
            (None, Err(error)) => Validity::Invalid(error),
        }
    }

    fn apply(&mut self, id: NodeId, value: &Json) -> Result<Evaluated, DocumentError> {
        if self.depth == DEPTH_MAX {
            self.unknown = Some(format!("more than {DEPTH_MAX} subschemas are nested"));
        }
        if !self.budget.spend(value.own_steps()) || self.unknown.is_some() {
            return Err(DocumentError::new(String::new()));
        }
        let graph = self.graph;
        let mut evaluated = Evaluated::new();
        self.limits(&graph[id].limits, value)?;
        self.depth += 1;
        let result = self.in_place(&graph[id], value, &mut evaluated).and_then(|()| match value {
            Json::Array(items) => self.items(&graph[id], items, &mut evaluated),
            Json::Object(members) => self.members(&graph[id], members, &mut evaluated),
            _ => Ok(()),
        });
        self.depth -= 1;
        evaluated.sort_unstable();
        evaluated.dedup();
        self.budget.spend(evaluated.len() / 8);
        result.and(Ok(evaluated))
    }

    fn in_place(
        &mut self,
        node: &SchemaNode,
        value: &Json,
        evaluated: &mut Evaluated,
    ) -> Result<(), DocumentError> {
        for id in &node.all_of {
            evaluated.extend(self.apply(*id, value)?);
        }
        if let Some(choice) = &node.choice {
            self.choice(choice, value, evaluated)?;
        }
        if node.not.is_some_and(|id| self.apply(id, value).is_ok()) {
            return Err(DocumentError::new("the value matches the schema of not"));
        }
        if let Some([condition, then, otherwise]) = node.condition {
            let holds = self.apply(condition, value).map(|it| evaluated.extend(it)).is_ok();
            evaluated.extend(self.apply(if holds { then } else { otherwise }, value)?);
        }
        if let Json::Object(members) = value {
            self.budget.spend(node.dependent_schemas.len());
            for (_, id) in
                node.dependent_schemas.iter().filter(|it| members.contains_key(it.0.as_str()))
            {
                evaluated.extend(self.apply(*id, value)?);
            }
        }
        Ok(())
    }

    fn choice(
        &mut self,
        choice: &Choice,
        value: &Json,
        evaluated: &mut Evaluated,
    ) -> Result<(), DocumentError> {
        let mut matches = 0;
        let mut deepest = None;
        for branch in &choice.branches {
            match self.apply(*branch, value) {
                Ok(positions) => {
                    matches += 1;
                    evaluated.extend(positions);
                }
                Err(error) => deepest = Some(DocumentError::deeper(deepest, error)),
            }
        }
        match matches {
            0 => Err(deepest.filter(|error| !error.is_about_whole()).unwrap_or_else(|| {
                value.is_not(format!("a value that matches a branch of {}", choice.keyword()))
            })),
            2.. if choice.is_exclusive => {
                Err(DocumentError::new(format!("the value matches {matches} branches of oneOf")))
            }
            _ => Ok(()),
        }
    }

    fn items(
        &mut self,
        node: &SchemaNode,
        items: &[Json],
        evaluated: &mut Evaluated,
    ) -> Result<(), DocumentError> {
        let earlier = self.earlier(evaluated, items.len());
        let mut contained = 0;
        for (index, item) in items.iter().enumerate() {
            let is_contained = node.contains.is_some_and(|id| self.apply(id, item).is_ok());
            contained += usize::from(is_contained);
            let unevaluated = node.unevaluated_items.filter(|_| !is_contained && !earlier[index]);
            let schema = node.item(index).or(unevaluated);
            if let Some(id) = schema {
                self.apply(id, item).map_err(|error| error.in_item(index))?;
            }
            evaluated.extend((is_contained || schema.is_some()).then_some(index));
        }
        match node.contains {
            Some(_) => count(node.limits.contained_count, contained, "items that match contains"),
            None => Ok(()),
        }
    }

    fn members(
        &mut self,
        node: &SchemaNode,
        members: &Members,
        evaluated: &mut Evaluated,
    ) -> Result<(), DocumentError> {
        let earlier = self.earlier(evaluated, members.len());
        for (index, (name, value)) in members.iter().enumerate() {
            let mut schemas = self.schemas_of_member(node, name)?;
            if schemas.is_empty() && !earlier[index] {
                schemas.extend(node.unevaluated_properties);
            }
            evaluated.extend((!schemas.is_empty()).then_some(index));
            for id in schemas {
                self.apply(id, value).map_err(|error| error.in_member(name))?;
            }
        }
        Ok(())
    }

    fn schemas_of_member(
        &mut self,
        node: &SchemaNode,
        name: &str,
    ) -> Result<Vec<NodeId>, DocumentError> {
        if let Some(id) = node.property_names {
            self.apply(id, &Json::String(name.into())).map_err(|_| {
                DocumentError::new("the name does not match the schema of propertyNames")
                    .in_member(name)
            })?;
        }
        self.graph.property(node, name, self.budget).map_err(|reason| {
            self.unknown = Some(reason);
            DocumentError::new(String::new())
        })
    }

    /// For each position, whether a subschema in place has evaluated it.
    fn earlier(&mut self, evaluated: &Evaluated, length: usize) -> Vec<bool> {
        self.budget.spend(length / 8);
        let mut earlier = vec![false; length];
        for position in evaluated {
            earlier[*position] = true;
        }
        earlier
    }

    fn limits(&mut self, limits: &Constraints, value: &Json) -> Result<(), DocumentError> {
        if limits.types == Types::NONE {
            return Err(DocumentError::new("the schema allows no value here"));
        }
        if limits.types != Types::ALL && !limits.types.meets(Types::of(value)) {
            return Err(value.is_not(limits.types.to_string()));
        }
        if let Some(values) = &limits.values
            && !values.0.contains_key(&self.canonical(value))
        {
            return Err(value.is_not(format!("one of {values}")));
        }
        match value {
            Json::Number(_) => self.number(limits, value),
            Json::String(text) => self.string(limits, text, value),
            Json::Array(items) => self.array(limits, items),
            Json::Object(members) => self.object(limits, members),
            _ => Ok(()),
        }
    }

    fn canonical(&mut self, value: &Json) -> String {
        let is_allowed = !self.budget.is_exhausted() && self.budget.spend(value.steps());
        if is_allowed { value.canonical() } else { String::new() }
    }

    fn number(&mut self, limits: &Constraints, value: &Json) -> Result<(), DocumentError> {
        if limits.numbers().next().is_none() {
            return Ok(());
        }
        let number = value.decimal()?;
        self.budget.spend(limits.numbers().chain([&number]).map(steps_for_number).sum());
        if let Some(bound) = limits.bounds().find(|bound| !bound.allows(&number)) {
            return Err(value.is_not(bound.to_string()));
        }
        match &limits.multiple_of {
            Some(factor) if !is_multiple(&number, factor) => {
                Err(value.is_not(format!("a multiple of {factor}")))
            }
            _ => Ok(()),
        }
    }

    fn string(
        &mut self,
        limits: &Constraints,
        text: &str,
        value: &Json,
    ) -> Result<(), DocumentError> {
        count(limits.length, text.chars().count(), "characters")?;
        let Some(pattern) = &limits.pattern else { return Ok(()) };
        match self.graph.patterns.is_match(pattern, text, self.budget) {
            Ok(false) => return Err(value.is_not(format!("a match of {:?}", short(pattern)))),
            Ok(true) => {}
            Err(reason) => self.unknown = Some(reason),
        }
        Ok(())
    }

    fn array(&mut self, limits: &Constraints, items: &[Json]) -> Result<(), DocumentError> {
        count(limits.item_count, items.len(), "items")?;
        let mut seen = HashSet::new();
        let repeated = || items.iter().position(|item| !seen.insert(self.canonical(item)));
        match limits.has_unique_items.then(repeated).flatten() {
            Some(index) => Err(DocumentError::new("the item occurs twice").in_item(index)),
            None => Ok(()),
        }
    }

    fn object(&mut self, limits: &Constraints, members: &Members) -> Result<(), DocumentError> {
        count(limits.property_count, members.len(), "properties")?;
        self.budget.spend(limits.dependent_required.len());
        let dependent =
            limits.dependent_required.iter().filter(|it| members.contains_key(it.0.as_str()));
        for name in limits.required.iter().chain(dependent.flat_map(|(_, names)| names)) {
            if !self.budget.spend_bytes(name.len()) || !members.contains_key(name.as_str()) {
                return Err(
                    DocumentError::new("the property is required, but missing").in_member(name)
                );
            }
        }
        Ok(())
    }
}

pub(super) fn is_multiple(number: &BigDecimal, factor: &BigDecimal) -> bool {
    (number % factor).is_zero()
}

fn count(allowed: Count, found: usize, things: &str) -> Result<(), DocumentError> {
    if allowed.allows(found) {
        Ok(())
    } else {
        Err(DocumentError::new(format!("expected {allowed} {things}, found {found}")))
    }
}
