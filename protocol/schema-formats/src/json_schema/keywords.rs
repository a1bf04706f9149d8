//! Reads the keywords of a subschema that have no subschema themselves.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use bigdecimal::Signed as _;

use super::draft::Draft;
use super::graph::{AllowedValues, Bound, Constraints, Count, Types};
use crate::error::DocumentError;
use crate::value::{Json, Members};

/// The members of a subschema, as its draft sees them.
#[derive(Clone, Copy)]
pub(super) struct Keywords<'a> {
    pub(super) members: &'a Members<'a>,
    pub(super) draft: Draft,
}

impl<'a> Keywords<'a> {
    pub(super) fn get(self, keyword: &str) -> Option<&'a Json<'a>> {
        self.members.get(keyword).filter(|_| self.draft.has(keyword))
    }

    /// Reads a keyword if it is there, and names the keyword in an error.
    pub(super) fn read<T>(
        self,
        keyword: &str,
        read: impl FnOnce(&'a Json<'a>) -> Result<T, DocumentError>,
    ) -> Result<Option<T>, DocumentError> {
        self.get(keyword).map(read).transpose().map_err(|error| error.in_member(keyword))
    }

    pub(super) fn limits(self) -> Result<Constraints, DocumentError> {
        let positive = |value: &Json| {
            let number = value.decimal().ok().filter(bigdecimal::BigDecimal::is_positive);
            number.ok_or_else(|| value.is_not("a number above 0"))
        };
        let contained_min = usize::from(self.get("contains").is_some());
        Ok(Constraints {
            types: self.read("type", types)?.unwrap_or_default(),
            values: self.values()?,
            minimum: self.bound("minimum", "exclusiveMinimum", Ordering::Greater)?,
            maximum: self.bound("maximum", "exclusiveMaximum", Ordering::Less)?,
            multiple_of: self.read("multipleOf", positive)?,
            length: self.count("minLength", "maxLength", 0)?,
            pattern: self.read("pattern", Json::string)?.map(str::to_owned),
            item_count: self.count("minItems", "maxItems", 0)?,
            idle_items: self.idle_items(),
            has_unique_items: self.read("uniqueItems", Json::boolean)?.unwrap_or_default(),
            contained_count: self.count("minContains", "maxContains", contained_min)?,
            property_count: self.count("minProperties", "maxProperties", 0)?,
            required: self.read("required", names)?.unwrap_or_default(),
            dependent_required: self.dependent_required()?,
        })
    }

    /// The text of an `additionalItems` that has no effect, because `items` is no list. It is kept
    /// because Confluent's registry still refuses to change it.
    fn idle_items(self) -> Option<String> {
        match (self.get("items"), self.get("additionalItems")?) {
            (Some(Json::Array(_)), _) | (_, Json::Bool(true)) => None,
            (_, schema) => Some(schema.canonical()),
        }
    }

    fn values(self) -> Result<Option<AllowedValues>, DocumentError> {
        let entry = |value: &Json| (value.canonical(), value.clone().into_owned());
        let listed = self.read("enum", Json::array)?;
        let listed: Option<BTreeMap<_, _>> = listed.map(|it| it.iter().map(entry).collect());
        let Some((text, constant)) = self.get("const").map(entry) else {
            return Ok(listed.map(AllowedValues));
        };
        let is_listed = listed.is_none_or(|listed| listed.contains_key(&text));
        Ok(Some(AllowedValues(is_listed.then_some((text, constant)).into_iter().collect())))
    }

    /// In the draft 4, the exclusive keyword is a flag. That form is taken in any draft.
    fn bound(
        self,
        inclusive: &str,
        exclusive: &str,
        side: Ordering,
    ) -> Result<Option<Bound>, DocumentError> {
        let bound = |keyword, is_exclusive| {
            self.read(keyword, |limit| Ok(Bound { value: limit.decimal()?, side, is_exclusive }))
        };
        if let Some(Json::Bool(is_exclusive)) = self.get(exclusive) {
            return bound(inclusive, *is_exclusive);
        }
        Ok(match (bound(inclusive, false)?, bound(exclusive, true)?) {
            (Some(wider), Some(narrower)) if wider.includes(&narrower) => Some(narrower),
            (first, second) => first.or(second),
        })
    }

    fn count(self, min: &str, max: &str, min_default: usize) -> Result<Count, DocumentError> {
        let count = |value: &Json| value.integer().ok_or_else(|| value.is_not("a count"));
        let min = self.read(min, count)?;
        let max = self.read(max, count)?;
        Ok(Count { min: min.unwrap_or(min_default), max: max.unwrap_or(usize::MAX) })
    }

    /// `dependencies` mixes lists of names with subschemas.
    fn dependent_required(self) -> Result<BTreeMap<String, BTreeSet<String>>, DocumentError> {
        let is_mixed = self.draft.has("dependencies");
        let keyword = if is_mixed { "dependencies" } else { "dependentRequired" };
        let lists = self.read(keyword, |members| {
            let lists =
                members.object()?.iter().filter(|(_, list)| !is_mixed || list.array().is_ok());
            lists
                .map(|(name, list)| {
                    Ok(((**name).to_owned(), names(list).map_err(|it| it.in_member(name))?))
                })
                .collect()
        });
        Ok(lists?.unwrap_or_default())
    }
}

fn types(value: &Json) -> Result<Types, DocumentError> {
    let names = value.array().unwrap_or(std::slice::from_ref(value));
    names.iter().try_fold(Types::NONE, |types, name| {
        let expected = || name.is_not("null, boolean, integer, number, string, array or object");
        Ok(types.or(name.as_str().and_then(Types::named).ok_or_else(expected)?))
    })
}

fn names(value: &Json) -> Result<BTreeSet<String>, DocumentError> {
    value.array()?.iter().map(|name| name.string().map(str::to_owned)).collect()
}
