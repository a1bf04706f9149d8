//! Bytes of a log that may lie in a map.
//!
//! Touching a map raises `SIGBUS` if the disk cannot read the page or the file has been shortened.
//! The kernel returns an error instead. So a [`LogSlice`] does not show its bytes: they can be
//! copied through the file, or passed on to a socket.

use std::fmt;
use std::ops::Range;

use bytes::Bytes;

use super::segment_pin::SegmentPin;
use crate::error::ReadError;

/// Whole batches for a response. Cheap to clone.
#[derive(Clone, Default)]
pub struct LogSlice {
    bytes: Bytes,
    /// `None` if the bytes were not read from a segment.
    pin: Option<SegmentPin>,
}

impl LogSlice {
    /// A range of the pin's map, below the written length of its file.
    pub(super) fn mapped(pin: SegmentPin, position: usize, bytes: usize) -> Self {
        #[expect(clippy::disallowed_methods, reason = "this type hides the bytes")]
        let bytes = pin.map().slice(position, bytes);
        Self { bytes, pin: Some(pin) }
    }

    pub const fn len(&self) -> usize {
        self.bytes.len()
    }

    pub const fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// The bytes in memory that is safe to touch. Copies them if they lie in a map.
    pub fn to_bytes(&self) -> Result<Bytes, ReadError> {
        self.copy(0..self.len())
    }

    /// Like [`to_bytes`](Self::to_bytes), for the part of `range` that the slice has.
    pub fn copy(&self, range: Range<usize>) -> Result<Bytes, ReadError> {
        if self.pin.as_ref().is_some_and(|pin| pin.contains(&self.bytes)) {
            return self.copy_to_vec(range).map(Bytes::from);
        }
        Ok(self.part(range))
    }

    /// Like [`copy`](Self::copy), but always copies, so that the result keeps no other bytes in
    /// memory.
    pub fn copy_to_vec(&self, range: Range<usize>) -> Result<Vec<u8>, ReadError> {
        let source = self.part(range);
        let Some(pin) = &self.pin else { return Ok(source.to_vec()) };
        pin.copy_to_vec(&source).map_err(|error| ReadError::io("read", &pin.path(), error))
    }

    fn part(&self, range: Range<usize>) -> Bytes {
        let end = range.end.min(self.len());
        self.bytes.slice(range.start.min(end)..end)
    }

    /// The bytes for the message of a response. Only the kernel and the pin may read them, so
    /// clippy bans this method outside of the one function that fills responses.
    pub fn into_unreadable(self) -> (Bytes, Option<SegmentPin>) {
        (self.bytes, self.pin)
    }
}

/// Bytes in ordinary memory.
impl From<Bytes> for LogSlice {
    fn from(bytes: Bytes) -> Self {
        Self { bytes, pin: None }
    }
}

impl fmt::Debug for LogSlice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogSlice").field("bytes", &self.len()).field("pin", &self.pin).finish()
    }
}
