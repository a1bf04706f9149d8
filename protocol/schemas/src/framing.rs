//! Confluent's framing of a key or value.
//!
//! ```text
//! 00 | 00 00 00 07 | payload
//!      ^ schema id, big-endian
//! ```

use std::fmt;

/// No registry has assigned ids from here on, but most random bytes spell such an id.
const UNLIKELY_ID_MIN: u32 = 1 << 24;

/// The number under which a registry stores a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SchemaId(u32);

impl SchemaId {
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

/// The schema id, if the bytes are in Confluent's framing. Other binary data can look the same.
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
pub fn split(bytes: &[u8]) -> Option<(SchemaId, &[u8])> {
    let (id, payload) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
    let id = u32::try_from(i32::from_be_bytes(*id)).ok().filter(|id| *id > 0)?;
    Some((SchemaId(id), payload))
}
