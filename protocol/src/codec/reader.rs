//! Decodes values from the start of a shared buffer.

use bytes::{Buf, Bytes};

use super::varint;

/// The reason why bytes cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end within the value.
    #[error("{what}: {needed} bytes needed, {left} left")]
    Short {
        /// The field.
        what: &'static str,
        /// The size of the value in bytes.
        needed: usize,
        /// The number of available bytes.
        left: usize,
    },
    /// A count exceeds what the remaining bytes can hold.
    #[error("{what}: count {count} cannot fit in the {left} bytes that follow")]
    Count {
        /// The field.
        what: &'static str,
        /// The announced number of elements.
        count: usize,
        /// The number of remaining bytes.
        left: usize,
    },
    /// A frame announces too many elements in all of its counts together.
    #[error(
        "{what}: count {count} is too large, at most {left} more elements are allowed in this frame"
    )]
    Elements {
        /// The field.
        what: &'static str,
        /// The announced number of elements.
        count: usize,
        /// The number of elements that are still allowed.
        left: usize,
    },
    /// A text is not valid UTF-8.
    #[error("{what}: invalid UTF-8")]
    Text {
        /// The field.
        what: &'static str,
    },
    /// A value is invalid for its field.
    #[error("{what}: {found} is not allowed")]
    Value {
        /// The field.
        what: &'static str,
        /// The value.
        found: i64,
    },
    /// Bytes follow the last field.
    #[error("{what}: {left} bytes left over")]
    Trailing {
        /// The field or message.
        what: &'static str,
        /// The number of extra bytes.
        left: usize,
    },
}

/// The limit of elements in all counts of one reader together. Elements are larger in memory than
/// on the wire (an empty text has 24 bytes instead of 2), so the size of a large frame does not
/// limit memory enough.
pub const ELEMENTS_MAX: usize = 4 * 1024 * 1024;

/// A cursor over a shared buffer. Byte ranges are slices of the buffer, without a copy.
#[derive(Clone, Debug)]
pub struct Reader {
    bytes: Bytes,
    elements_left: usize,
    version: u16,
    flexible: bool,
}

impl Reader {
    /// Reads `bytes` from the start.
    pub const fn new(bytes: Bytes) -> Self {
        Self { bytes, elements_left: ELEMENTS_MAX, version: u16::MAX, flexible: false }
    }

    /// Sets the version of the message. The default is the newest one.
    #[must_use]
    pub fn in_version(self, version: u16) -> Self {
        Self { version, ..self }
    }

    /// The version of the message. It does not contain fields of later versions.
    pub const fn version(&self) -> u16 {
        self.version
    }

    /// Sets whether the message has one of Kafka's flexible versions: compact lengths, and tagged
    /// fields.
    #[must_use]
    pub fn in_flexible(self, flexible: bool) -> Self {
        Self { flexible, ..self }
    }

    /// Whether the message has a flexible version.
    pub const fn is_flexible(&self) -> bool {
        self.flexible
    }

    /// Lowers the limit of elements in all counts together.
    #[must_use]
    pub fn with_elements_max(mut self, elements_max: usize) -> Self {
        self.elements_left = self.elements_left.min(elements_max);
        self
    }

    /// The number of remaining bytes.
    pub fn remaining(&self) -> usize {
        self.bytes.len()
    }

    /// Returns an error if bytes are left.
    pub fn finish(self, what: &'static str) -> Result<(), DecodeError> {
        match self.remaining() {
            0 => Ok(()),
            left => Err(DecodeError::Trailing { what, left }),
        }
    }

    /// The next `count` bytes, shared with the buffer.
    pub fn take(&mut self, count: usize, what: &'static str) -> Result<Bytes, DecodeError> {
        self.need(count, what)?;
        Ok(self.bytes.split_to(count))
    }

    /// The next `N` bytes, copied.
    #[inline]
    pub fn array<const N: usize>(&mut self, what: &'static str) -> Result<[u8; N], DecodeError> {
        let Some(&array) = self.bytes.first_chunk::<N>() else {
            return Err(DecodeError::Short { what, needed: N, left: self.remaining() });
        };
        self.bytes.advance(N);
        Ok(array)
    }

    /// A big-endian `u8`.
    pub fn u8(&mut self, what: &'static str) -> Result<u8, DecodeError> {
        self.array(what).map(u8::from_be_bytes)
    }

    /// A big-endian `u16`.
    pub fn u16(&mut self, what: &'static str) -> Result<u16, DecodeError> {
        self.array(what).map(u16::from_be_bytes)
    }

    /// A big-endian `u32`.
    pub fn u32(&mut self, what: &'static str) -> Result<u32, DecodeError> {
        self.array(what).map(u32::from_be_bytes)
    }

    /// A big-endian `u64`.
    pub fn u64(&mut self, what: &'static str) -> Result<u64, DecodeError> {
        self.array(what).map(u64::from_be_bytes)
    }

    /// Bytes with a `u32` length, shared with the buffer.
    pub fn bytes(&mut self, what: &'static str) -> Result<Bytes, DecodeError> {
        let length = self.length(what)?;
        self.take(length, what)
    }

    /// UTF-8 text with a `u16` length.
    pub fn text(&mut self, what: &'static str) -> Result<String, DecodeError> {
        let length = usize::from(self.u16(what)?);
        self.text_of(length, what)
    }

    /// UTF-8 text of `length` bytes.
    pub fn text_of(&mut self, length: usize, what: &'static str) -> Result<String, DecodeError> {
        self.need(length, what)?;
        let (bytes, _) = self.bytes.split_at(length);
        let text = std::str::from_utf8(bytes).map_err(|_| DecodeError::Text { what })?.to_owned();
        self.bytes.advance(length);
        Ok(text)
    }

    /// An unsigned variable-length integer of up to 32 bits.
    pub fn varint(&mut self, what: &'static str) -> Result<u32, DecodeError> {
        let mut rest = &self.bytes[..];
        let Some(value) = varint::take_u32(&mut rest) else {
            return Err(self.invalid_varint(what));
        };
        let after = rest.len();
        self.bytes.advance(self.remaining() - after);
        Ok(value)
    }

    /// Explains why no variable-length integer of 32 bits follows.
    fn invalid_varint(&self, what: &'static str) -> DecodeError {
        let left = self.remaining();
        let begin = self.bytes.iter().take(varint::I32_BYTES_MAX);
        if left < varint::I32_BYTES_MAX && begin.clone().all(|byte| *byte >= 0x80) {
            return DecodeError::Short { what, needed: left + 1, left };
        }
        let bits = begin.rev().fold(0, |bits, byte| bits << 7 | i64::from(byte & 0x7f));
        DecodeError::Value { what, found: bits }
    }

    /// Decodes the next `length` bytes with `decode`, which must take all of them.
    pub fn part<T>(
        &mut self,
        length: usize,
        what: &'static str,
        decode: impl FnOnce(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<T, DecodeError> {
        let part = self.take(length, what)?;
        let rest = std::mem::replace(&mut self.bytes, part);
        let value = decode(self)?;
        match std::mem::replace(&mut self.bytes, rest).len() {
            0 => Ok(value),
            left => Err(DecodeError::Trailing { what, left }),
        }
    }

    /// A `u32` count of elements with at least `element_bytes_min` bytes each. Refused if the
    /// remaining bytes cannot hold them, so that callers can allocate by it.
    pub fn count(
        &mut self,
        element_bytes_min: usize,
        what: &'static str,
    ) -> Result<usize, DecodeError> {
        let count = self.length(what)?;
        self.check_count(count, element_bytes_min, what)
    }

    /// Returns `count` if the remaining bytes can hold that many elements with at least
    /// `element_bytes_min` bytes each.
    pub fn check_count(
        &mut self,
        count: usize,
        element_bytes_min: usize,
        what: &'static str,
    ) -> Result<usize, DecodeError> {
        let left = self.remaining();
        if count > left / element_bytes_min.max(1) {
            return Err(DecodeError::Count { what, count, left });
        }
        match self.elements_left.checked_sub(count) {
            Some(left) => self.elements_left = left,
            None => {
                return Err(DecodeError::Elements { what, count, left: self.elements_left });
            }
        }
        Ok(count)
    }

    fn length(&mut self, what: &'static str) -> Result<usize, DecodeError> {
        let length = self.u32(what)?;
        usize::try_from(length).map_err(|_| DecodeError::Value { what, found: i64::from(length) })
    }

    fn need(&self, needed: usize, what: &'static str) -> Result<(), DecodeError> {
        let left = self.remaining();
        if needed > left { Err(DecodeError::Short { what, needed, left }) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests;
