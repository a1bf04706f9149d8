//! The reasons why a call to a registry fails, and why a key or value cannot be shown as JSON.

use std::error::Error;

use thalweg_schema_formats::SchemaKey;

/// The code with which a cluster without a registry of its own refuses every call.
const NOT_PERMITTED: u32 = 42205;

#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// Only the cluster's registry has a `code`.
    #[error("{message}")]
    Refused { status: u16, code: Option<u32>, message: String },
    /// The error of the [`ClusterClient`](crate::ClusterClient).
    #[error(transparent)]
    Cluster(Box<dyn Error + Send + Sync>),
    #[error("{0}")]
    Unreachable(String),
    /// The response is not the expected JSON.
    #[error("{0}")]
    Unexpected(String),
    /// The schema exceeds a limit.
    #[error("{0}")]
    Unusable(String),
}

impl RegistryError {
    pub const fn status(&self) -> Option<u16> {
        if let Self::Refused { status, .. } = self { Some(*status) } else { None }
    }

    /// Turns the status 404 into `None`.
    pub fn optional<T>(result: Result<T, Self>) -> Result<Option<T>, Self> {
        match result {
            Err(error) if error.status() == Some(404) => Ok(None),
            result => result.map(Some),
        }
    }

    /// For a read: whether the cluster's `_schemas` belongs to another registry.
    pub(crate) const fn shows_no_registry(&self) -> bool {
        matches!(self, Self::Refused { code: Some(NOT_PERMITTED), .. })
    }
}

/// The reason why a key or value in Confluent's framing was not decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The registry is unreachable or refuses the login, so other schemas would fail too.
    #[error("cannot ask the schema registry: {cause}")]
    Unavailable { cause: String },
    #[error("cannot get schema {schema}: {cause}")]
    Missing {
        schema: SchemaKey,
        cause: String,
        /// Whether the reader lacks a right, or has not reached a registry. The schema may then
        /// exist.
        concerns_setup: bool,
    },
    /// Only for a search. The producer may use another registry.
    #[error("the cluster's registry has no schema {schema}")]
    NotRegistered { schema: SchemaKey },
    #[error("cannot use schema {schema}: {cause}")]
    BadSchema { schema: SchemaKey, cause: String },
    #[error("cannot decode with schema {schema}: {cause}")]
    BadPayload { schema: SchemaKey, cause: String },
    /// Only for a search, which must not take such a key for a mismatch.
    #[error(
        "schema {schema} was not requested, because many similar keys were integers without a schema; \
         search for such a key by its bytes, in Base64"
    )]
    NotTried { schema: SchemaKey },
}

impl DecodeError {
    pub(crate) fn of(schema: SchemaKey, error: &RegistryError, is_of_cluster: bool) -> Self {
        let cause = error.to_string();
        match (error, error.status()) {
            _ if error.shows_no_registry() => Self::NotRegistered { schema },
            (_, Some(404)) if is_of_cluster => Self::NotRegistered { schema },
            (_, Some(404)) => {
                let cause = cause + "; check that the producer uses this registry";
                Self::Missing { schema, cause, concerns_setup: false }
            }
            (RegistryError::Unexpected(_), _) | (_, Some(403)) => {
                Self::Missing { schema, cause, concerns_setup: true }
            }
            (_, Some(400 | 422)) => Self::Missing { schema, cause, concerns_setup: false },
            (RegistryError::Unusable(_), _) => Self::BadSchema { schema, cause },
            _ => Self::Unavailable { cause },
        }
    }
}
