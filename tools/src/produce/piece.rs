//! The chunks in which the reading thread passes lines on.

use thalweg_operations::text::{cleaned, is_odd, lines};

/// Maximum number of bytes of one read.
pub(super) const READ_BYTES: usize = 128 * 1024;

/// The first lines of an input, in which a NUL shows binary data. In UTF-16, the NUL of the first
/// line end may begin the second line. Later lines may have one, as logs do after a crash.
const LINES_WITHOUT_NUL: u64 = 2;

/// The position of a line in the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LinePosition {
    /// The index of the file on the command line.
    pub(super) file: usize,
    /// The line number, from 1.
    pub(super) line: u64,
}

/// A chunk of complete lines.
#[derive(Debug)]
pub(super) struct LineChunk {
    pub(super) bytes: Vec<u8>,
    pub(super) first: LinePosition,
    /// The number of input bytes that the chunk was read from.
    pub(super) read_bytes: u64,
    /// Whether lines are only split, not cleaned.
    pub(super) is_exact: bool,
    /// Signs that the input is meant as other records than those that are made of it.
    pub(super) warnings: Vec<String>,
}

impl LineChunk {
    pub(super) const fn new(bytes: Vec<u8>, first: LinePosition, is_exact: bool) -> Self {
        Self { read_bytes: bytes.len() as u64, bytes, first, is_exact, warnings: Vec::new() }
    }

    /// The lines without their line ends, each with its position.
    pub(super) fn lines(&self) -> impl Iterator<Item = (LinePosition, &[u8])> {
        let is_exact = self.is_exact;
        let lines = lines(&self.bytes).map(move |line| if is_exact { line } else { cleaned(line) });
        let LinePosition { file, line } = self.first;
        (line..).map(move |line| LinePosition { file, line }).zip(lines)
    }

    /// The first line with a NUL, unless the chunk has a line that is refused.
    pub(super) fn first_accepted_nul(&self) -> Option<LinePosition> {
        if !self.bytes.contains(&0) || self.first_line_without_text().is_some() {
            return None;
        }
        self.lines().find(|(_, line)| line.contains(&0)).map(|(position, _)| position)
    }

    /// The first line that is not UTF-8 text, unless any bytes are allowed.
    pub(super) fn first_line_without_text(&self) -> Option<(LinePosition, &[u8])> {
        // One check of the whole chunk is faster, and nearly always enough.
        if self.is_exact || !is_odd(&self.bytes) {
            return None;
        }
        self.lines().find(|(position, line)| {
            if position.line <= LINES_WITHOUT_NUL {
                is_odd(line)
            } else {
                str::from_utf8(line).is_err()
            }
        })
    }
}
