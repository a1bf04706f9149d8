//! Helps handlers to read their parameters.

use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_operations::Wording;

use crate::error::HttpError;

/// A query or a body that must be empty. Ignoring its content would let a request with `validate`
/// make its change.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NoParameters {}

/// Parses a parameter as the command line parses the option with that name.
pub(super) fn parsed<T, E: Into<Wording>>(
    name: &str,
    text: &str,
    parse: impl FnOnce(&str) -> Result<T, E>,
) -> Result<T, HttpError> {
    parse(text).map_err(|problem| {
        HttpError::invalid(problem.into().after(&format!("invalid parameter `{name}`: ")))
    })
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Consent {
    /// Make the change although it deletes records or copies of them, moves the keys of a
    /// compacted topic or an ordered backlog, or turns a consumer group into a queue.
    pub(super) yes: bool,
}
