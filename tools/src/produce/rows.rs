//! Reads CSV, and passes its rows on as lines of JSON.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};

use thalweg_operations::publish::{CsvTable, JsonRow, LineFormat, TopicRules};

use super::piece::{LineChunk, LinePosition, READ_BYTES};

pub(super) type Text = BufReader<Box<dyn Read + Send>>;

/// Whether the input can be read twice, and never keeps its reader waiting.
pub(super) fn is_regular(file: &File) -> bool {
    file.metadata().is_ok_and(|it| it.is_file())
}

pub(super) fn open(text: Box<dyn Read + Send>, shape: &LineFormat) -> io::Result<CsvTable<Text>> {
    shape.table(BufReader::with_capacity(READ_BYTES, text))
}

/// Finds a row of a regular file that is malformed, or that the topic would refuse, before any row
/// is sent. `open_text` reads that file, which is rewound afterwards.
pub(super) fn check(
    mut file: &File,
    open_text: impl FnOnce() -> io::Result<Box<dyn Read + Send>>,
    shape: &LineFormat,
    rules: TopicRules,
) -> io::Result<()> {
    // Opening the text reads ahead.
    let start = file.stream_position()?;
    let mut table = open(open_text()?, shape)?;
    while let Some(JsonRow { line, json }) = table.read()? {
        let locate = |problem: String| io::Error::other(format!("line {line}: {problem}"));
        if let Some(draft) = shape.draft(&json).map_err(locate)? {
            rules.check(shape, &draft).map_err(|failure| locate(failure.into_text()))?;
        }
    }
    file.seek(SeekFrom::Start(start)).map(drop)
}

/// Adds rows to an empty chunk until it has `bytes_min` bytes. Returns whether more rows may
/// follow. After an error, the chunk has the rows before it.
pub(super) fn fill(
    piece: &mut LineChunk,
    table: &mut CsvTable<Text>,
    bytes_min: usize,
) -> io::Result<bool> {
    let mut last_line = None;
    while piece.bytes.len() < bytes_min {
        let Some(JsonRow { line, json }) = table.read()? else { return Ok(false) };
        match last_line.replace(line) {
            None => piece.first = LinePosition { line, ..piece.first },
            // Empty lines keep the numbers of the file, in which a row may have several lines.
            Some(last) => piece.bytes.extend((last..line).map(|_| b'\n')),
        }
        piece.bytes.extend(json);
        piece.read_bytes += table.row_bytes() as u64;
    }
    Ok(true)
}
