//! A schema with its references, as nodes that each hold the keywords of one subschema.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Index;

use bigdecimal::BigDecimal;

use super::pattern::Patterns;
use crate::budget::StepBudget;
use crate::error::list;
use crate::value::Json;

/// The position of a node in its [`Graph`]. Nodes refer to each other in cycles, but each cycle
/// passes through a property or an item.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct NodeId(pub(super) usize);

impl NodeId {
    /// The schemas `true` and `false`. Each graph begins with these nodes.
    pub(super) const ANYTHING: Self = Self(0);
    pub(super) const NOTHING: Self = Self(1);
}

pub(super) struct Graph {
    pub(super) root: NodeId,
    pub(super) nodes: Vec<SchemaNode>,
    pub(super) patterns: Patterns,
}

impl Graph {
    /// The subschemas of a node for the property with this name. Fails for an unusable pattern.
    pub(super) fn property(
        &self,
        node: &SchemaNode,
        name: &str,
        budget: &mut StepBudget,
    ) -> Result<Vec<NodeId>, String> {
        let mut schemas = Vec::from_iter(node.properties.get(name).copied());
        for (pattern, id) in &node.pattern_properties {
            if budget.is_exhausted() {
                break;
            }
            schemas.extend(self.patterns.is_match(pattern, name, budget)?.then_some(*id));
        }
        schemas.extend(node.additional_properties.filter(|_| schemas.is_empty()));
        Ok(schemas)
    }
}

impl Index<NodeId> for Graph {
    type Output = SchemaNode;

    fn index(&self, id: NodeId) -> &SchemaNode {
        &self.nodes[id.0]
    }
}

/// The default accepts anything.
#[derive(Default)]
pub(super) struct SchemaNode {
    pub(super) limits: Constraints,
    /// Includes the targets of references, and a node for each of `anyOf` and `oneOf`.
    pub(super) all_of: Vec<NodeId>,
    /// A node with a choice has no other keyword.
    pub(super) choice: Option<Choice>,
    pub(super) not: Option<NodeId>,
    /// `if`, `then` and `else`.
    pub(super) condition: Option<[NodeId; 3]>,
    pub(super) prefix_items: Vec<NodeId>,
    pub(super) items: Option<NodeId>,
    pub(super) contains: Option<NodeId>,
    pub(super) unevaluated_items: Option<NodeId>,
    pub(super) properties: BTreeMap<String, NodeId>,
    pub(super) pattern_properties: BTreeMap<String, NodeId>,
    pub(super) additional_properties: Option<NodeId>,
    pub(super) property_names: Option<NodeId>,
    pub(super) dependent_schemas: BTreeMap<String, NodeId>,
    pub(super) unevaluated_properties: Option<NodeId>,
    pub(super) has_default: bool,
    /// The steps that one pass over the keywords takes.
    pub(super) steps: usize,
}

pub(super) struct Choice {
    pub(super) branches: Vec<NodeId>,
    /// Whether this is `oneOf`.
    pub(super) is_exclusive: bool,
}

impl Choice {
    pub(super) const fn keyword(&self) -> &'static str {
        if self.is_exclusive { "oneOf" } else { "anyOf" }
    }
}

/// The way from a node to one of its subschemas.
pub(super) struct Edge<'a> {
    pub(super) keyword: &'static str,
    /// The name within the keyword, such as that of a property; otherwise empty.
    pub(super) name: &'a str,
    pub(super) target: NodeId,
}

impl SchemaNode {
    /// The subschemas that apply to the same value as the node.
    pub(super) fn in_place(&self) -> impl Iterator<Item = Edge<'_>> {
        let choice =
            self.choice.iter().flat_map(|choice| unnamed(choice.keyword(), &choice.branches));
        unnamed("allOf", &self.all_of)
            .chain(choice)
            .chain(unnamed("not", self.not.as_slice()))
            .chain(unnamed("if", self.condition.as_slice().as_flattened()))
            .chain(named("dependentSchemas", &self.dependent_schemas))
    }

    pub(super) fn edges(&self) -> impl Iterator<Item = Edge<'_>> {
        let single = [
            ("items", self.items),
            ("contains", self.contains),
            ("unevaluatedItems", self.unevaluated_items),
            ("additionalProperties", self.additional_properties),
            ("propertyNames", self.property_names),
            ("unevaluatedProperties", self.unevaluated_properties),
        ];
        self.in_place()
            .chain(unnamed("prefixItems", &self.prefix_items))
            .chain(named("properties", &self.properties))
            .chain(named("patternProperties", &self.pattern_properties))
            .chain(
                single
                    .into_iter()
                    .filter_map(|(keyword, id)| Some(Edge { keyword, name: "", target: id? })),
            )
    }

    /// Whether the node has keywords beside `allOf` and references.
    pub(super) fn has_own_keywords(&self) -> bool {
        self.limits != Constraints::default() || self.edges().nth(self.all_of.len()).is_some()
    }

    /// Without a subschema for the same value, unevaluated properties and items are just the
    /// additional ones, which can be compared.
    pub(super) fn simplify_unevaluated(&mut self) {
        if self.in_place().next().is_some() {
            return;
        }
        self.additional_properties =
            self.additional_properties.or(self.unevaluated_properties.take());
        if self.contains.is_none() {
            self.items = self.items.or(self.unevaluated_items.take());
        }
    }

    /// The schema for the item at this position.
    pub(super) fn item(&self, index: usize) -> Option<NodeId> {
        self.prefix_items.get(index).copied().or(self.items)
    }
}

fn unnamed<'a>(keyword: &'static str, ids: &'a [NodeId]) -> impl Iterator<Item = Edge<'a>> {
    ids.iter().map(move |id| Edge { keyword, name: "", target: *id })
}

fn named<'a>(
    keyword: &'static str,
    ids: &'a BTreeMap<String, NodeId>,
) -> impl Iterator<Item = Edge<'a>> {
    ids.iter().map(move |(name, id)| Edge { keyword, name, target: *id })
}

/// The keywords without a subschema.
#[derive(Default, PartialEq)]
pub(super) struct Constraints {
    pub(super) types: Types,
    pub(super) values: Option<AllowedValues>,
    pub(super) minimum: Option<Bound>,
    pub(super) maximum: Option<Bound>,
    pub(super) multiple_of: Option<BigDecimal>,
    pub(super) length: Count,
    pub(super) pattern: Option<String>,
    pub(super) item_count: Count,
    /// The canonical text of a limiting `additionalItems` that has no effect, because `items` is no
    /// list. Confluent's registry still refuses to change it.
    pub(super) idle_items: Option<String>,
    pub(super) has_unique_items: bool,
    pub(super) contained_count: Count,
    pub(super) property_count: Count,
    pub(super) required: BTreeSet<String>,
    pub(super) dependent_required: BTreeMap<String, BTreeSet<String>>,
}

impl Constraints {
    pub(super) fn bounds(&self) -> impl Iterator<Item = &Bound> {
        self.minimum.iter().chain(&self.maximum)
    }

    pub(super) fn numbers(&self) -> impl Iterator<Item = &BigDecimal> {
        self.bounds().map(|bound| &bound.value).chain(&self.multiple_of)
    }
}

/// The values that `enum` and `const` allow, by their canonical texts.
pub(super) struct AllowedValues(pub(super) BTreeMap<String, Json<'static>>);

impl PartialEq for AllowedValues {
    fn eq(&self, other: &Self) -> bool {
        self.0.keys().eq(other.0.keys())
    }
}

impl fmt::Display for AllowedValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&list(self.0.values().map(Json::describe)))
    }
}

/// A set of types. A number is either an integer or a fraction.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Types(u8);

impl Types {
    pub(super) const NONE: Self = Self(0);
    pub(super) const NULL: Self = Self(1);
    pub(super) const BOOLEAN: Self = Self(2);
    pub(super) const INTEGER: Self = Self(4);
    pub(super) const FRACTION: Self = Self(8);
    pub(super) const NUMBER: Self = Self(4 | 8);
    pub(super) const STRING: Self = Self(16);
    pub(super) const ARRAY: Self = Self(32);
    pub(super) const OBJECT: Self = Self(64);
    pub(super) const ALL: Self = Self(127);

    const NAMES: [(&str, Self); 7] = [
        ("null", Self::NULL),
        ("boolean", Self::BOOLEAN),
        ("number", Self::NUMBER),
        ("integer", Self::INTEGER),
        ("string", Self::STRING),
        ("array", Self::ARRAY),
        ("object", Self::OBJECT),
    ];

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::NAMES.into_iter().find_map(|(known, types)| (known == name).then_some(types))
    }

    pub(super) fn of(value: &Json) -> Self {
        match value {
            Json::Null => Self::NULL,
            Json::Bool(_) => Self::BOOLEAN,
            Json::Number(text) if !text.contains(['.', 'e', 'E']) => Self::INTEGER,
            Json::Number(_) if value.decimal().is_ok_and(|it| it.is_integer()) => Self::INTEGER,
            Json::Number(_) => Self::FRACTION,
            Json::String(_) => Self::STRING,
            Json::Array(_) => Self::ARRAY,
            Json::Object(_) => Self::OBJECT,
        }
    }

    pub(super) const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) const fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) const fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    pub(super) const fn meets(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    pub(super) fn each(self) -> impl Iterator<Item = Self> {
        (0..u8::BITS).map(|bit| Self(1 << bit)).filter(move |single| self.meets(*single))
    }
}

impl Default for Types {
    fn default() -> Self {
        Self::ALL
    }
}

impl fmt::Display for Types {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = *self;
        let mut names = Vec::new();
        for (name, types) in Self::NAMES {
            if rest.and(types) == types {
                names.push(name);
                rest = rest.without(types);
            }
        }
        names.extend((rest == Self::FRACTION).then_some("a number with a fraction"));
        f.write_str(&if names.is_empty() { "no value".to_owned() } else { names.join(" or ") })
    }
}

/// One end of a range of numbers.
#[derive(Clone, PartialEq)]
pub(super) struct Bound {
    pub(super) value: BigDecimal,
    /// The order of the allowed numbers relative to the value: `Greater` for a minimum.
    pub(super) side: Ordering,
    pub(super) is_exclusive: bool,
}

impl Bound {
    pub(super) fn allows(&self, number: &BigDecimal) -> bool {
        let order = number.cmp(&self.value);
        order == self.side || (order.is_eq() && !self.is_exclusive)
    }

    /// Whether this bound allows all that another bound of the same side allows.
    pub(super) fn includes(&self, other: &Self) -> bool {
        self.allows(&other.value) || (other.is_exclusive && other.value == self.value)
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = match (self.side.is_gt(), self.is_exclusive) {
            (true, true) => "above",
            (true, false) => "of at least",
            (false, true) => "below",
            (false, false) => "of at most",
        };
        write!(f, "a number {words} {}", self.value)
    }
}

/// The allowed numbers of characters, items or properties.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Count {
    pub(super) min: usize,
    pub(super) max: usize,
}

impl Count {
    pub(super) const fn allows(self, count: usize) -> bool {
        self.min <= count && count <= self.max
    }

    pub(super) fn and(self, other: Self) -> Self {
        Self { min: self.min.max(other.min), max: self.max.min(other.max) }
    }
}

impl Default for Count {
    fn default() -> Self {
        Self { min: 0, max: usize::MAX }
    }
}

impl fmt::Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.min, self.max) {
            (0, usize::MAX) => write!(f, "any number of"),
            (min, usize::MAX) => write!(f, "at least {min}"),
            (0, max) => write!(f, "at most {max}"),
            (min, max) if min == max => write!(f, "{min}"),
            (min, max) => write!(f, "{min} to {max}"),
        }
    }
}
