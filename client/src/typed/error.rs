//! Errors of typed topics.

use std::error::Error;

use thalweg_protocol::{Offset, PartitionIndex};

use crate::consumer::ConsumedRecord;
use crate::error::SendError;

/// The error of a codec, of the type's own conversion, or of a call to the registry.
pub(super) type Cause = Box<dyn Error + Send + Sync>;

/// The reason why a [typed topic](crate::TypedTopic) cannot be opened, or why a value was not sent
/// or read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TopicError {
    /// The program's schema does not compile, or does not suit the format.
    #[error("cannot use the schema for topic {topic}: {cause}")]
    InvalidSchema {
        /// The topic's name.
        topic: String,
        /// The mistake.
        cause: Cause,
    },
    /// The registry cannot be asked at the moment. A later attempt may succeed.
    #[error("the schemas of topic {topic} are unavailable: {cause}")]
    RegistryUnavailable {
        /// The topic's name.
        topic: String,
        /// The last failure.
        cause: Cause,
    },
    /// The registry has refused a call: the schema is incompatible, the subject is unknown, or a
    /// right is missing.
    #[error("the schema registry has refused a call for topic {topic}: {cause}")]
    RegistryRefused {
        /// The topic's name.
        topic: String,
        /// The HTTP status, if it is known: 409 for an incompatible schema, and 404 for a schema or
        /// subject that is not registered.
        status: Option<u16>,
        /// The refusal.
        cause: Cause,
    },
    /// The value does not fit the format or the schema. Nothing was sent.
    #[error("cannot encode a value for topic {topic}: {cause}")]
    Encode {
        /// The topic's name.
        topic: String,
        /// The part that does not fit.
        cause: Cause,
    },
    /// The record's value is no value of the type.
    #[error("cannot decode offset {offset} of topic {topic}, partition {partition}: {cause}")]
    Decode {
        /// The topic's name.
        topic: String,
        /// The record's partition.
        partition: PartitionIndex,
        /// The record's offset.
        offset: Offset,
        /// The part that does not fit.
        cause: Cause,
    },
    /// The record has no value, but its handler needs a value.
    #[error(
        "offset {offset} of topic {topic}, partition {partition} is a tombstone: let the handler take an Option"
    )]
    Tombstone {
        /// The topic's name.
        topic: String,
        /// The record's partition.
        partition: PartitionIndex,
        /// The record's offset.
        offset: Offset,
    },
    /// The producer has not accepted the record.
    #[error(transparent)]
    Send(#[from] SendError),
}

impl TopicError {
    /// Whether the same call may succeed later.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::RegistryUnavailable { .. } => true,
            Self::Send(error) => error.is_temporary(),
            _ => false,
        }
    }

    pub(super) fn encode(topic: &str, cause: impl Into<Cause>) -> Self {
        Self::Encode { topic: topic.to_owned(), cause: cause.into() }
    }

    pub(super) fn decode(record: &ConsumedRecord, cause: impl Into<Cause>) -> Self {
        Self::Decode {
            topic: record.topic.to_string(),
            partition: record.partition,
            offset: record.offset,
            cause: cause.into(),
        }
    }
}
