//! The parameters of a call. Unknown parameters are ignored, as in Confluent's registry.
//!
//! - `format` chooses another form of a schema. `resolved` writes each referenced Avro type out at
//!   its first use; it needs the right to read the references, and fails if they give one name to
//!   different types. `serialized` is a Protobuf descriptor in Base64, with the indexes of the
//!   text. `ignore_extensions` leaves out Protobuf's extensions, and custom options other than
//!   Confluent's. Any other format returns the stored text.
//! - `referenceFormat=qualified` adds the context to the subjects of references.
//! - `subject` chooses the context of an id, and the schema of an ambiguous id.
//! - `fetchMaxId` adds `maxId`, the highest id of the context.
//! - `deleted` includes soft-deleted versions, `deletedOnly` shows only those, and
//!   `deletedAsNegative` lists them with a minus sign.
//! - `subjectPrefix` and `contextPrefix` select names by their beginning. `:*:orders` finds a
//!   prefix in all contexts.
//! - `latestOnly` selects the newest version of each subject, and `ruleType` the versions with a
//!   rule of this type.
//! - `aliases` adds the aliases that have the prefix, and the subjects for which they stand.
//! - `offset` and `limit` select a part of any list. A limit below 1 is none.
//! - `verbose` adds the reasons of a check as `messages`.
//! - `warnings`, which Confluent lacks, adds the risks of a compatible schema as `warnings`.
//! - `defaultToGlobal` also returns inherited settings and modes.
//! - `force` allows the mode `IMPORT` for a scope with versions.
//! - `recursive` deletes the modes of a context's subjects together with its own mode.

use crate::response::{Code, Error, quoted, unsupported};

/// Confluent's parameters for tags and associations.
const UNSUPPORTED: [&str; 4] = ["findTags", "resourceType", "associationType", "lifecycle"];

#[derive(Clone, Debug, Default)]
pub(crate) struct Query(Vec<(String, String)>);

/// The versions that a call sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Visible {
    Live,
    All,
    Deleted,
}

impl Visible {
    pub(crate) const fn includes(self, is_deleted: bool) -> bool {
        match self {
            Self::Live => !is_deleted,
            Self::All => true,
            Self::Deleted => is_deleted,
        }
    }
}

impl Query {
    pub(crate) fn parse(text: &str) -> Self {
        Self(form_urlencoded::parse(text.as_bytes()).into_owned().collect())
    }

    pub(crate) fn set_default(&mut self, name: &str, value: &str) {
        self.0.push((name.to_owned(), value.to_owned()));
    }

    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn text(&self, name: &'static str) -> Option<&str> {
        self.all(name).next()
    }

    /// Python's client writes `True`.
    pub(crate) fn is_set(&self, name: &'static str) -> bool {
        self.text(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    pub(crate) fn visible(&self) -> Visible {
        if self.is_set("deletedOnly") {
            Visible::Deleted
        } else if self.is_set("deleted") {
            Visible::All
        } else {
            Visible::Live
        }
    }

    /// The form in which the text of a schema is wanted, in lower case.
    pub(crate) fn format(&self) -> Option<String> {
        self.text("format").filter(|name| !name.is_empty()).map(str::to_ascii_lowercase)
    }

    pub(crate) fn check_supported(&self) -> Result<(), Error> {
        let is_given = |name: &&str| self.all(name).any(|value| !value.is_empty());
        let given = UNSUPPORTED.into_iter().find(is_given);
        given.map_or(Ok(()), |name| Err(unsupported("parameter", name)))
    }

    /// The items that `offset` and `limit` select.
    pub(crate) fn page<I: Iterator>(
        &self,
        items: I,
    ) -> Result<impl Iterator<Item = I::Item> + use<I>, Error> {
        let offset = self.count("offset")?;
        let limit = self.count("limit")?.filter(|limit| *limit > 0);
        Ok(items.skip(offset.unwrap_or(0)).take(limit.unwrap_or(usize::MAX)))
    }

    /// A negative number stands for none.
    fn count(&self, name: &'static str) -> Result<Option<usize>, Error> {
        let Some(text) = self.text(name).filter(|text| !text.is_empty()) else { return Ok(None) };
        let number: i64 = text.parse().map_err(|_| {
            let message =
                format!("the parameter {name} is {}; expected a whole number", quoted(text));
            Code::BadRequest.because(message)
        })?;
        Ok(usize::try_from(number).ok())
    }
}
