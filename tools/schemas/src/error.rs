//! The reasons why a key or value cannot be shown as JSON.

use crate::framing::SchemaId;

/// The most characters of a library's message, which may quote a whole schema or value.
const CAUSE_CHARS_MAX: usize = 300;

/// The reason why a key or value in Confluent's framing was not decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The registry is unreachable or refuses the login, so other schemas would fail too.
    #[error("cannot ask the schema registry: {cause}")]
    Unavailable { cause: String },
    #[error("cannot get schema {schema}: {cause}")]
    Missing { schema: SchemaId, cause: String },
    #[error("cannot use schema {schema}: {cause}")]
    BadSchema { schema: SchemaId, cause: String },
    #[error("cannot decode with schema {schema}: {cause}")]
    BadPayload { schema: SchemaId, cause: String },
    /// Only for a search, which must not take such a key for a mismatch.
    #[error(
        "schema {schema} was not requested, because many similar keys were integers without a schema; \
         search for such a key by its bytes, in Base64"
    )]
    NotTried { schema: SchemaId },
}

/// A library's message, shortened.
pub(crate) fn cause(error: impl std::fmt::Display) -> String {
    let mut text = error.to_string();
    if let Some((end, _)) = text.char_indices().nth(CAUSE_CHARS_MAX) {
        text.replace_range(end.., "…");
    }
    text
}
