//! JSON text of bounded size and depth.

use std::io::{self, Write};

use serde_json::ser::Formatter;

/// Names and default values come from the schema, so a few bytes can stand for a lot of text. The
/// text may have the base size plus a multiple of the payload, up to the maximum.
const BYTES_BASE: usize = 64 * 1024;
const GROWTH_MAX: usize = 256;
const BYTES_MAX: usize = 8 * 1024 * 1024;

pub(crate) const DEPTH_MAX: usize = 64;

/// A buffer that refuses to grow beyond its limit.
pub(crate) struct Output {
    text: Vec<u8>,
    bytes_max: usize,
}

impl Output {
    pub(crate) fn for_payload(payload: &[u8]) -> Self {
        let bytes_max = payload.len().saturating_mul(GROWTH_MAX).saturating_add(BYTES_BASE);
        Self { text: Vec::new(), bytes_max: bytes_max.min(BYTES_MAX) }
    }

    pub(crate) fn into_text(self) -> String {
        String::from_utf8(self.text).expect("JSON is UTF-8")
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.text.len() + bytes.len() > self.bytes_max {
            return Err(io::Error::other(format!("the JSON exceeds {} bytes", self.bytes_max)));
        }
        self.text.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Compact JSON that fails beyond [`DEPTH_MAX`] nested objects.
#[derive(Default)]
pub(crate) struct DepthLimit {
    depth: usize,
}

impl Formatter for DepthLimit {
    fn begin_object<W: ?Sized + Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(io::Error::other(format!("more than {DEPTH_MAX} levels are nested")));
        }
        writer.write_all(b"{")
    }

    fn end_object<W: ?Sized + Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.depth -= 1;
        writer.write_all(b"}")
    }
}
