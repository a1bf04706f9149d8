//! Splits text into lines.

use std::io::BufRead;

pub(super) const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

/// The lines without their LF. The last line needs none.
pub fn lines(mut text: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let start = text;
        // Faster than `split`, which looks at one byte at a time.
        let length = text.skip_until(b'\n').ok().filter(|length| *length > 0)?;
        let line = start.get(..length)?;
        Some(line.strip_suffix(b"\n").unwrap_or(line))
    })
}

/// The line without the CR of a CR LF, and without a byte-order mark.
pub fn cleaned(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    // Concatenated files may have a byte-order mark at the start of each.
    line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line)
}
