//! The reasons why a key or value cannot be shown as JSON.

use thalweg_schema_formats::SchemaId;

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
