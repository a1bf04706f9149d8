//! The placeholder for JSON fields that are no longer measured.

use serde::Serialize;

/// A released JSON field that is always null.
#[derive(Clone, Copy, Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(crate) struct Retired;
