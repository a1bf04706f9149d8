//! Confluent's framing of a key or value.
//!
//! ```text
//! 00 | 00 00 00 07 | payload
//!      ^ schema id, big-endian
//! ```
//!
//! Newer serializers can leave the payload bare, and name its schema in a header of the record:
//!
//! ```text
//! 01 | guid, 16 bytes | the message indexes of Protobuf
//! ```

use std::fmt;

use uuid::Uuid;

pub const KEY_SCHEMA_HEADER: &str = "__key_schema_id";
pub const VALUE_SCHEMA_HEADER: &str = "__value_schema_id";

/// Bounds the time for one key or value, during which its thread does nothing else.
pub(crate) const PAYLOAD_BYTES_MAX: usize = 1024 * 1024;

/// The first buffer for an encoded payload, which suits most values.
pub(crate) const PAYLOAD_CAPACITY: usize = 512;

/// No registry has assigned ids from here on, but most random bytes spell such an id.
const UNLIKELY_ID_MIN: u32 = 1 << 24;

/// The number under which a registry stores a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SchemaId(u32);

impl SchemaId {
    /// `None` unless the id is a positive 32-bit integer.
    #[inline]
    pub fn new(id: u32) -> Option<Self> {
        i32::try_from(id).is_ok_and(i32::is_positive).then_some(Self(id))
    }

    pub const fn get(self) -> u32 {
        self.0
    }

    /// Whether the id is higher than registries count.
    pub const fn is_unlikely(self) -> bool {
        self.0 >= UNLIKELY_ID_MIN
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The name of a schema in the header of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaKey {
    Id(SchemaId),
    Guid(Uuid),
}

impl fmt::Display for SchemaKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => id.fmt(f),
            Self::Guid(guid) => guid.fmt(f),
        }
    }
}

/// The schema id, if the bytes are in Confluent's framing. Other binary data can look the same.
#[inline]
pub fn schema_id(bytes: &[u8]) -> Option<SchemaId> {
    split(bytes).map(|(id, _)| id)
}

/// Whether the bytes may well resemble the framing by chance: as each 64-bit integer from 2^24 to
/// 2^55 does, and a binary UUID that begins with a zero.
pub fn may_be_coincidence(bytes: &[u8]) -> bool {
    schema_id(bytes).is_some_and(|id| bytes.len() == size_of::<i64>() || id.is_unlikely())
}

/// The schema id and the payload. Registries count from 1, so a small 64-bit integer, which is a
/// common key, is not mistaken for schema 0.
#[inline]
pub fn split(bytes: &[u8]) -> Option<(SchemaId, &[u8])> {
    let (id, payload) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
    Some((SchemaId::new(u32::from_be_bytes(*id))?, payload))
}

/// The bytes behind the schema id; all bytes if they have no id, as with a schema in a header.
pub(crate) fn payload_of(bytes: &[u8]) -> &[u8] {
    split(bytes).map_or(bytes, |(_, payload)| payload)
}

/// The schema that the value of a header names, and the bytes that belong before the payload.
pub fn split_header(header: &[u8]) -> Option<(SchemaKey, &[u8])> {
    let Some(bytes) = header.strip_prefix(&[1]) else {
        return split(header).map(|(id, indexes)| (SchemaKey::Id(id), indexes));
    };
    let (guid, indexes) = bytes.split_first_chunk()?;
    Some((SchemaKey::Guid(Uuid::from_bytes(*guid)), indexes))
}

#[inline]
pub(crate) fn check_payload_size(payload: &[u8]) -> Result<(), String> {
    match payload.len() {
        ..=PAYLOAD_BYTES_MAX => Ok(()),
        bytes => Err(format!("{bytes} bytes exceed the limit of {PAYLOAD_BYTES_MAX}")),
    }
}

pub(crate) fn join(id: SchemaId, payload: &[u8]) -> Vec<u8> {
    [&[0][..], &id.0.to_be_bytes(), payload].concat()
}
