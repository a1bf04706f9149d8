//! Encodes values one after another. Large byte ranges are shared, not copied.

use bytes::{Bytes, BytesMut};

use super::varint;

/// The size from which byte ranges are shared instead of copied. Below it, another chunk in the
/// vectored write costs more than the copy.
const SHARE_BYTES_MIN: usize = 1024;

/// The output of a [`Writer`]: chunks for one vectored write to the socket.
pub type Chunks = Vec<Bytes>;

/// The size of the length field of a framed writer, in bytes.
const LENGTH_BYTES: usize = 4;

/// The initial buffer size of a framed writer: enough for most messages without their records.
const FRAME_BYTES: usize = 256;

/// Writes values in network order into a list of chunks.
#[derive(Debug)]
pub struct Writer {
    /// The first chunk of a framed writer. It is kept separately while more chunks follow, because
    /// the length is written last and frozen chunks cannot be changed. An empty chunk holds its
    /// position in `chunks`.
    head: BytesMut,
    framed: bool,
    chunks: Chunks,
    tail: BytesMut,
    /// The size of `chunks` in bytes, without `tail`.
    chunk_bytes: usize,
    version: u16,
    flexible: bool,
}

impl Default for Writer {
    fn default() -> Self {
        Self {
            head: BytesMut::new(),
            framed: false,
            chunks: Chunks::new(),
            tail: BytesMut::new(),
            chunk_bytes: 0,
            version: u16::MAX,
            flexible: false,
        }
    }
}

impl Writer {
    /// An empty writer.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty writer with an initial buffer of `capacity` bytes.
    pub fn with_capacity(capacity: usize) -> Self {
        Self { tail: BytesMut::with_capacity(capacity), ..Self::default() }
    }

    /// A writer whose output starts with the length of the rest, as a `u32`.
    pub fn framed() -> Self {
        let mut writer = Self::with_capacity(FRAME_BYTES);
        writer.framed = true;
        writer.u32(0);
        writer
    }

    /// Sets the version of the following messages. The default is the newest one.
    pub const fn set_version(&mut self, version: u16) {
        self.version = version;
    }

    /// The version of the message. Fields of later versions must be left out.
    pub const fn version(&self) -> u16 {
        self.version
    }

    /// Sets whether the following messages have one of Kafka's flexible versions: compact lengths,
    /// and tagged fields.
    pub const fn set_flexible(&mut self, flexible: bool) {
        self.flexible = flexible;
    }

    /// Whether the message has a flexible version.
    pub const fn is_flexible(&self) -> bool {
        self.flexible
    }

    /// The number of bytes written.
    pub fn len(&self) -> usize {
        self.chunk_bytes + self.tail.len()
    }

    /// Whether nothing was written.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Copies `bytes`.
    #[inline]
    pub fn put(&mut self, bytes: &[u8]) {
        // Unlike `put_slice`, this is inlined, so a field of a fixed size needs no call.
        self.tail.extend_from_slice(bytes);
    }

    /// Writes a `u8`.
    pub fn u8(&mut self, value: u8) {
        self.put(&[value]);
    }

    /// Writes a big-endian `u16`.
    pub fn u16(&mut self, value: u16) {
        self.put(&value.to_be_bytes());
    }

    /// Writes a big-endian `u32`.
    pub fn u32(&mut self, value: u32) {
        self.put(&value.to_be_bytes());
    }

    /// Writes a big-endian `u64`.
    pub fn u64(&mut self, value: u64) {
        self.put(&value.to_be_bytes());
    }

    /// Writes an unsigned variable-length integer.
    pub fn varint(&mut self, value: u32) {
        let mut bytes = [0; varint::I64_BYTES_MAX];
        let length = varint::put_u64(&mut bytes, value.into());
        self.put(bytes.split_at(length).0);
    }

    /// Writes bytes with a `u32` length. Large ranges are shared, not copied.
    pub fn bytes(&mut self, bytes: &Bytes) {
        self.count(bytes.len());
        self.share(bytes);
    }

    /// Writes bytes without a length. Large ranges are shared, not copied.
    pub fn share(&mut self, bytes: &Bytes) {
        if bytes.len() < SHARE_BYTES_MIN {
            self.put(bytes);
        } else {
            self.cut();
            self.chunk_bytes += bytes.len();
            self.chunks.push(bytes.clone());
        }
    }

    /// Writes text with a `u16` length. Text above 65,535 bytes is truncated at a character
    /// boundary.
    pub fn text(&mut self, text: &str) {
        let mut end = text.len().min(usize::from(u16::MAX));
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        let text = text.get(..end).unwrap_or_default();
        self.u16(u16::try_from(text.len()).unwrap_or(u16::MAX));
        self.put(text.as_bytes());
    }

    /// Writes a `u32` count.
    ///
    /// # Panics
    /// If `count` exceeds `u32::MAX`: no frame can hold that many elements.
    pub fn count(&mut self, count: usize) {
        self.u32(u32::try_from(count).expect("a frame holds fewer than 2^32 elements"));
    }

    /// Returns the chunks in order; none is empty.
    ///
    /// # Panics
    /// If the length of a framed writer exceeds `u32::MAX`.
    pub fn finish(mut self) -> Chunks {
        if self.framed {
            let length = u32::try_from(self.len() - LENGTH_BYTES).expect("a frame is below 4 GiB");
            let first = if self.chunks.is_empty() { &mut self.tail } else { &mut self.head };
            first[..LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
        }
        if !self.tail.is_empty() {
            self.chunks.push(self.tail.freeze());
        }
        if let (Some(place), false) = (self.chunks.first_mut(), self.head.is_empty()) {
            *place = self.head.freeze();
        }
        self.chunks
    }

    /// Returns everything as one range; copies if there are several chunks.
    pub fn into_bytes(self) -> Bytes {
        let mut chunks = self.finish();
        match chunks.len() {
            0 => Bytes::new(),
            1 => chunks.remove(0),
            _ => chunks.concat().into(),
        }
    }

    /// Ends the current chunk.
    fn cut(&mut self) {
        if self.tail.is_empty() {
            return;
        }
        self.chunk_bytes += self.tail.len();
        let chunk = self.tail.split();
        if self.framed && self.chunks.is_empty() {
            self.head = chunk;
            self.chunks.push(Bytes::new());
        } else {
            self.chunks.push(chunk.freeze());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_ranges_are_shared() {
        let large = Bytes::from(vec![7; SHARE_BYTES_MIN]);
        let mut writer = Writer::new();
        writer.u16(1);
        writer.bytes(&large);
        writer.bytes(&Bytes::from_static(b"ab"));
        assert_eq!(writer.len(), 2 + 4 + SHARE_BYTES_MIN + 4 + 2);
        let chunks = writer.finish();
        assert_eq!(chunks.len(), 3);
        assert_eq!(chunks[1].as_ptr(), large.as_ptr());
    }

    #[test]
    fn long_text_is_truncated_at_character() {
        let mut writer = Writer::new();
        writer.text(&"ä".repeat(40_000));
        assert_eq!(writer.len(), 2 + 65_534);
    }

    #[test]
    fn framed_writer_starts_with_length() {
        let large = Bytes::from(vec![7; SHARE_BYTES_MIN]);
        let mut writer = Writer::framed();
        writer.u16(1);
        assert_eq!(writer.len(), 4 + 2);
        writer.share(&large);
        writer.share(&large);
        writer.u8(9);
        let chunks = writer.finish();
        assert_eq!(chunks.iter().map(Bytes::len).collect::<Vec<_>>(), [6, 1024, 1024, 1]);
        assert_eq!(chunks[0][..], [0, 0, 0x08, 0x03, 0, 1]);
        assert_eq!(Writer::framed().into_bytes()[..], [0; 4]);
    }
}
