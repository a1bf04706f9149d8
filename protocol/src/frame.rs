//! Splits a byte stream into frames (a `u32` length, then that number of bytes), and encodes
//! frames.
//!
//! Owns the receive buffer and its limit, the length prefix, and the detection of a connection's
//! protocol. Never reads a socket: callers read into [`FrameReader::buffer`]. Invariants: a length
//! above the limit is refused before memory is allocated for it; at most [`GROWTH_BYTES_MAX`] are
//! allocated in advance of received bytes, unless the caller asks for more.
//!
//! ```
//! use thalweg_protocol::frame::FrameReader;
//!
//! let mut frames = FrameReader::new(1024);
//! frames.buffer().extend_from_slice(&[0, 0, 0, 2, b'h', b'i', 0, 0]);
//! assert_eq!(frames.next_frame().unwrap().as_deref(), Some(&b"hi"[..]));
//! assert_eq!(frames.next_frame().unwrap(), None);
//! assert_eq!(frames.buffered_bytes(), 2);
//! ```

mod spare;

use bytes::{Buf, Bytes, BytesMut};

use self::spare::Spares;
use crate::codec::{Chunks, DecodeError, Reader, Writer};
use crate::native::{PREFACE, RequestHeader, ResponseHeader, Wire};

/// The size of the length prefix in bytes.
pub const LENGTH_BYTES: usize = 4;

/// The maximum frame length before the handshake, in bytes: unauthenticated clients must not use
/// more memory.
pub const HANDSHAKE_BYTES_MAX: usize = 4 * 1024;

/// The buffer size before the end of the handshake: a single allocation that never grows.
const FIRST_READ_BYTES: usize = HANDSHAKE_BYTES_MAX + PREFACE.len() + LENGTH_BYTES;

/// The buffer size for one read while no large frame is announced, in bytes.
const READ_BYTES: usize = 64 * 1024;

/// The maximum that is allocated in advance for a large frame, in bytes.
pub const GROWTH_BYTES_MAX: usize = 1024 * 1024;

/// The byte stream cannot be split into frames any more: close the connection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The next frame exceeds the limit.
    #[error("frame of {length} bytes announced, at most {bytes_max} are taken")]
    TooLarge {
        /// The announced length in bytes.
        length: usize,
        /// The limit.
        bytes_max: usize,
    },
}

/// The maximum that is allocated at once for a frame of a trusted peer, in bytes.
const WHOLE_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Buffers for whole frames are rounded up to this size, because the next frame rarely has exactly
/// the same one.
const WHOLE_STEP_BYTES: usize = 512 * 1024;

/// Grow the buffer by `wanted_bytes` if less than `enough_bytes` are free.
struct BufferGrowth {
    enough_bytes: usize,
    wanted_bytes: usize,
}

/// Splits the bytes of one connection into frames, which share the buffer: nothing is copied.
#[derive(Debug)]
pub struct FrameReader {
    buffer: BytesMut,
    bytes_max: usize,
    /// Buffers of earlier frames; only for trusted peers.
    spares: Option<Spares>,
    /// Whether the buffer was allocated for a whole large frame.
    is_large: bool,
    /// Whether the last frame was larger than one read. The next frame is then likely to need a
    /// buffer of its own, too.
    follows_large: bool,
}

impl FrameReader {
    /// Accepts frames of up to `bytes_max` bytes after the length. Allocates nothing yet.
    pub fn new(bytes_max: usize) -> Self {
        Self {
            buffer: BytesMut::new(),
            bytes_max,
            spares: None,
            is_large: false,
            follows_large: false,
        }
    }

    /// Trusts the peer to send what it announces: memory for a large frame is allocated at once, or
    /// reused from an earlier frame that is no longer referenced.
    #[must_use]
    pub fn trusting(self) -> Self {
        Self { spares: Some(Spares::default()), ..self }
    }

    /// Changes the limit: [`HANDSHAKE_BYTES_MAX`] before the handshake, the configured one after
    /// it.
    pub const fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// The maximum frame length in bytes.
    pub const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// The buffer to which the caller appends received bytes. It has free capacity for a read of
    /// useful size.
    ///
    /// Take all complete frames with [`Self::next_frame`] first, because they occupy the buffer.
    pub fn buffer(&mut self) -> &mut BytesMut {
        self.reserve_whole_frame();
        let growth = self.growth();
        if self.buffer.capacity() - self.buffer.len() < growth.enough_bytes {
            self.buffer.reserve(growth.wanted_bytes);
            self.is_large = self.buffer.capacity() > GROWTH_BYTES_MAX;
            if let Some(spares) = &mut self.spares {
                spares.shrink();
            }
        }
        &mut self.buffer
    }

    /// Allocates the rest of the announced frame at once, so that its bytes are not copied while
    /// they arrive. For callers that limit the memory of all their frames themselves.
    pub fn reserve_frame(&mut self) {
        let missing_bytes = self.announced().map_or(0, |length| self.missing_bytes(length));
        let whole_bytes = self.buffer.len() + missing_bytes;
        if whole_bytes > READ_BYTES.max(self.buffer.capacity()) {
            let start = std::mem::replace(&mut self.buffer, BytesMut::with_capacity(whole_bytes));
            self.buffer.extend_from_slice(&start);
        }
    }

    /// Like `reserve_frame`, but only for a trusted peer, and with a spare buffer if one fits.
    fn reserve_whole_frame(&mut self) {
        let missing_bytes = self.announced().map_or(0, |length| self.missing_bytes(length));
        let whole_bytes = self.buffer.len() + missing_bytes;
        let fits = self.buffer.capacity() >= whole_bytes;
        let Some(spares) = &mut self.spares else {
            return;
        };
        if fits || missing_bytes <= READ_BYTES || whole_bytes > WHOLE_BYTES_MAX {
            return;
        }
        let made = || BytesMut::with_capacity(whole_bytes.next_multiple_of(WHOLE_STEP_BYTES));
        let mut whole = spares.take(whole_bytes).unwrap_or_else(made);
        whole.extend_from_slice(&self.buffer);
        let used = std::mem::replace(&mut self.buffer, whole);
        if std::mem::replace(&mut self.is_large, true) {
            spares.keep(used);
        }
    }

    /// The capacity that the next read needs.
    fn growth(&self) -> BufferGrowth {
        let read_bytes = self.bytes_max.clamp(FIRST_READ_BYTES, READ_BYTES);
        match self.announced().map(|length| self.missing_bytes(length)) {
            Some(missing_bytes @ 1..) => BufferGrowth {
                enough_bytes: missing_bytes.min(read_bytes),
                wanted_bytes: missing_bytes.clamp(read_bytes, GROWTH_BYTES_MAX),
            },
            // Read little, because the start of a large frame has to be copied.
            _ if self.follows_large && self.spares.is_none() => {
                BufferGrowth { enough_bytes: LENGTH_BYTES, wanted_bytes: FIRST_READ_BYTES }
            }
            // The last quarter of a buffer is used before the next one is allocated, because the
            // start of an incomplete frame has to be copied.
            _ => BufferGrowth { enough_bytes: read_bytes / 4, wanted_bytes: read_bytes },
        }
    }

    /// The missing bytes of a frame with this length; 0 if it exceeds the limit.
    fn missing_bytes(&self, length: usize) -> usize {
        if length > self.bytes_max {
            return 0;
        }
        (LENGTH_BYTES + length).saturating_sub(self.buffer.len())
    }

    /// The next complete frame without its length; `None` if it is incomplete.
    pub fn next_frame(&mut self) -> Result<Option<Bytes>, FrameError> {
        let Some(length) = self.announced() else {
            return Ok(None);
        };
        if length > self.bytes_max {
            return Err(FrameError::TooLarge { length, bytes_max: self.bytes_max });
        }
        if self.buffer.len() - LENGTH_BYTES < length {
            return Ok(None);
        }
        self.follows_large = length > READ_BYTES;
        self.buffer.advance(LENGTH_BYTES);
        Ok(Some(self.buffer.split_to(length).freeze()))
    }

    /// Drops the next `count` bytes, such as a preface, which must have been received.
    pub fn skip(&mut self, count: usize) {
        drop(self.buffer.split_to(count));
    }

    /// The received bytes that were not taken yet.
    pub fn peek(&self) -> &[u8] {
        &self.buffer
    }

    /// The number of received bytes that were not taken yet.
    pub fn buffered_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// The announced length of the next frame in bytes; 0 if its length field is incomplete.
    /// Callers can delay reading until they have memory for it.
    pub fn announced_bytes(&self) -> usize {
        self.announced().unwrap_or(0)
    }

    /// Frees memory but keeps received bytes, for an idle connection.
    pub fn release(&mut self) {
        if let Some(spares) = &mut self.spares {
            spares.clear();
        }
        self.is_large = false;
        if self.buffer.is_empty() {
            self.buffer = BytesMut::new();
        } else if self.buffer.len() < self.buffer.capacity() / 4 {
            self.buffer = BytesMut::from(&self.buffer[..]);
        }
    }

    /// The length of the next frame, if its four bytes were received.
    fn announced(&self) -> Option<usize> {
        let length = self.buffer.first_chunk::<LENGTH_BYTES>()?;
        // If it does not fit in `usize`, the frame is too large anyway.
        Some(usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX))
    }
}

/// Encodes a frame with the output of `encode`. Large byte ranges are shared, not copied.
pub fn frame(encode: impl FnOnce(&mut Writer)) -> Chunks {
    let mut writer = Writer::framed();
    encode(&mut writer);
    writer.finish()
}

/// Encodes a request in the version of its header.
pub fn request_frame<T: Wire>(header: &RequestHeader, body: &T) -> Chunks {
    frame(|writer| {
        header.encode(writer);
        writer.set_version(header.version);
        body.encode(writer);
    })
}

/// Encodes a response in the newest version. If the header has an error, there is no body.
pub fn response_frame<T: Wire>(header: &ResponseHeader, body: Option<&T>) -> Chunks {
    response_frame_in(u16::MAX, header, body)
}

/// Encodes the response to a request of this version.
pub fn response_frame_in<T: Wire>(
    version: u16,
    header: &ResponseHeader,
    body: Option<&T>,
) -> Chunks {
    debug_assert_eq!(header.error.is_none(), body.is_some(), "either a body or an error");
    frame(|writer| {
        header.encode(writer);
        writer.set_version(version);
        if let Some(body) = body {
            body.encode(writer);
        }
    })
}

/// Encodes a response that consists of an error.
pub fn error_frame(header: &ResponseHeader) -> Chunks {
    debug_assert!(header.error.is_some(), "a response without a body has an error");
    frame(|writer| header.encode(writer))
}

/// Decodes the header of a request; the returned reader is at the body, for [`decode_body`].
pub fn decode_request_header(frame: Bytes) -> Result<(RequestHeader, Reader), DecodeError> {
    let mut reader = Reader::new(frame);
    let header = RequestHeader::decode(&mut reader, "request header")?;
    let reader = reader.in_version(header.version);
    Ok((header, reader))
}

/// Decodes the header of a response. The returned reader is at the body, for [`decode_body`],
/// unless the header has an error. A response has the version of its request: see
/// [`Reader::in_version`].
pub fn decode_response_header(frame: Bytes) -> Result<(ResponseHeader, Reader), DecodeError> {
    let mut reader = Reader::new(frame);
    let header = ResponseHeader::decode(&mut reader, "response header")?;
    Ok((header, reader))
}

/// Decodes a body, which must take all remaining bytes.
pub fn decode_body<T: Wire>(mut reader: Reader) -> Result<T, DecodeError> {
    let path = std::any::type_name::<T>();
    let what = path.rsplit("::").next().unwrap_or(path);
    let body = T::decode(&mut reader, what)?;
    reader.finish(what)?;
    Ok(body)
}

/// The protocol of a connection, detected by its first bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WireProtocol {
    /// The native protocol. The bytes of [`PREFACE`] have to be skipped.
    Native {
        /// Its major version. This release supports the one in [`PREFACE`].
        version: u16,
    },
    /// Kafka's protocol: the bytes are the length of a first request.
    Kafka,
    /// An unsupported protocol, such as HTTP or TLS.
    Unknown {
        /// The first bytes, for the log.
        first: [u8; 4],
    },
    /// Too few bytes for a decision.
    NotYet,
}

impl WireProtocol {
    /// The maximum length of a first Kafka request, in bytes: 100 MiB, Kafka's own limit.
    const KAFKA_BYTES_MAX: u32 = 100 * 1024 * 1024;

    /// Detects the protocol from all bytes received so far.
    pub fn detect(arrived: &[u8]) -> Self {
        let Some((&first, rest)) = arrived.split_first_chunk::<4>() else {
            return Self::NotYet;
        };
        if PREFACE.starts_with(&first) {
            return match rest.first_chunk::<2>() {
                Some(version) => Self::Native { version: u16::from_be_bytes(*version) },
                None => Self::NotYet,
            };
        }
        match u32::from_be_bytes(first) {
            1..=Self::KAFKA_BYTES_MAX => Self::Kafka,
            _ => Self::Unknown { first },
        }
    }
}

#[cfg(test)]
mod tests;
