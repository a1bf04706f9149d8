//! The formats of a typed topic's values.

use std::fmt;

use serde::Serialize;
use serde::de::DeserializeOwned;
#[cfg(feature = "schemas")]
use thalweg_schema_formats::SchemaFormat;

use super::error::Cause;
use super::finite::to_json;
#[cfg(feature = "schemas")]
use super::schema::{Schema, SchemaUse};

/// The way in which values of the type `T` are stored.
///
/// With a schema, the bytes are those of Confluent's serializers, and a value has at most 1 MiB
/// unless it is a type of `prost`. A reader also takes records that name their schema in the header
/// `__value_schema_id`.
///
/// | Avro | Protobuf | serde type |
/// |---|---|---|
/// | `record` | message | a struct, with the names of the schema's fields |
/// | `int`, `long` | all integers | any integer that holds the value |
/// | `enum` | enum | an enum, with the names of the symbols |
/// | `bytes`, `fixed` | `bytes` | `Vec<u8>`, `Bytes`, `[u8; N]` |
/// | a union of `null` and one type | `optional`, a message, a field of a `oneof` | `Option` |
/// | another union | | an enum, with the short names of the types |
/// | dates and times | | an integer in the unit of the schema |
/// | `decimal`, `uuid` | `Timestamp`, `Duration` | a type that serde treats as a string |
///
/// As in JSON, serde types have no NaN and no infinity. Sending such a number fails, and so does
/// reading one into a float.
#[must_use = "`Client::topic` uses the format"]
pub struct Format<T> {
    pub(super) serialize: fn(&T) -> Result<Vec<u8>, Cause>,
    pub(super) deserialize: fn(&[u8]) -> Result<T, Cause>,
    #[cfg(feature = "schemas")]
    pub(super) schema: Option<SchemaUse>,
}

impl<T: Serialize + DeserializeOwned> Format<T> {
    /// Plain JSON, without a schema.
    pub fn json() -> Self {
        Self {
            serialize: |value| Ok(to_json(value)?),
            deserialize: |json| Ok(serde_json::from_slice(json)?),
            #[cfg(feature = "schemas")]
            schema: None,
        }
    }
}

#[cfg(feature = "schemas")]
impl<T: Serialize + DeserializeOwned> Format<T> {
    /// JSON with a JSON Schema, against which each value is checked before it is sent. A property
    /// that older records lack needs an `Option` or `#[serde(default)]`.
    pub fn json_schema(schema: impl Into<Schema>) -> Self {
        Self::with_schema(schema.into(), SchemaFormat::Json, None)
    }

    /// Avro. A record is read with its writer's schema, and resolved with this schema, whose
    /// defaults, aliases and promotions apply.
    pub fn avro(schema: impl Into<Schema>) -> Self {
        Self::with_schema(schema.into(), SchemaFormat::Avro, None)
    }

    /// Protobuf, with the full or the short name of a message of the schema. Fields are matched by
    /// their numbers, and a missing field has its default. A record with another message fails.
    pub fn protobuf(schema: impl Into<Schema>, message: &str) -> Self {
        Self::with_schema(schema.into(), SchemaFormat::Protobuf, Some(message.to_owned()))
    }

    fn with_schema(schema: Schema, format: SchemaFormat, message: Option<String>) -> Self {
        Self {
            schema: Some(SchemaUse { schema, format, message, is_prost: false }),
            ..Self::json()
        }
    }
}

#[cfg(feature = "schemas")]
impl<T: prost::Message + Default> Format<T> {
    /// Like [`Self::protobuf`], for a type that `prost` has generated from that message. The type
    /// encodes and decodes itself.
    pub fn prost(schema: impl Into<Schema>, message: &str) -> Self {
        Self {
            serialize: |value| Ok(value.encode_to_vec()),
            deserialize: |message| Ok(T::decode(message)?),
            schema: Some(SchemaUse {
                schema: schema.into(),
                format: SchemaFormat::Protobuf,
                message: Some(message.to_owned()),
                is_prost: true,
            }),
        }
    }
}

impl<T> fmt::Debug for Format<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Format").finish_non_exhaustive()
    }
}
