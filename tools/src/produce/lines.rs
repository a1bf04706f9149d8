//! Reads lines from files or standard input on a separate thread, and passes them on in chunks.
//!
//! A chunk (`LineChunk`) contains all complete lines of one read: lines typed on a terminal are
//! passed on at once, and large files in large chunks. Lines end with LF or CR LF; in a file
//! without any LF, with CR.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use thalweg_operations::failure::Failure;
use thalweg_operations::publish::{
    Format, LineFormat, SAMPLE_LINES, TopicRules, check_lines, warning_about_lines,
};
use thalweg_operations::text::{STANDARD_INPUT, decoded, hint_of, name};
use tokio::sync::mpsc;

use super::piece::{LineChunk, LinePosition, READ_BYTES};
use super::rows;
use super::source::{LineSource, Stopped};

/// A longer line is certainly a mistake, and would not fit in a batch.
const LINE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The factor by which a record can grow as JSON: an escape for each byte, and the bytes in Base64.
const JSON_FACTOR: usize = 8;

/// Maximum number of chunks that wait for the producer.
const PIECES_MAX: usize = 8;

/// State shared by the reading thread and its user.
#[derive(Debug, Default)]
struct Reading {
    /// Set to stop the reading thread.
    is_stopped: Arc<AtomicBool>,
    /// The number of bytes read of an incomplete line.
    unfinished_bytes: AtomicUsize,
}

/// The input of the command: a stream of chunks.
#[derive(Debug)]
pub(super) struct InputChunks {
    names: Vec<String>,
    pieces: mpsc::Receiver<Result<LineChunk, Failure>>,
    reading: Arc<Reading>,
}

/// A handle that stops an [`InputChunks`].
#[derive(Clone, Debug)]
pub(super) struct StopReading(Arc<Reading>);

impl StopReading {
    /// Stops reading. The input ends after the lines that were read already.
    pub(super) fn stop(&self) {
        self.0.is_stopped.store(true, Ordering::Release);
    }

    /// The number of bytes read of a last line that was not complete.
    pub(super) fn unfinished_bytes(&self) -> usize {
        self.0.unfinished_bytes.load(Ordering::Acquire)
    }
}

impl InputChunks {
    /// Reads these files one after the other; `-`, or an empty list, means standard input.
    ///
    /// Opens all files first, so that a misspelt name is reported before anything is sent. With
    /// `Format::Bytes`, any bytes pass through unchanged between the line ends.
    pub(super) fn read(
        files: &[PathBuf],
        shape: &LineFormat,
        rules: TopicRules,
    ) -> Result<Self, Failure> {
        let standard_input = [PathBuf::from("-")];
        let files = if files.is_empty() { &standard_input } else { files };
        let sources = files.iter().map(|file| open(file)).collect::<Result<Vec<_>, _>>()?;
        let names: Vec<String> = files.iter().map(|file| name(file)).collect();
        let (sender, pieces) = mpsc::channel(PIECES_MAX);
        let reading = Arc::new(Reading::default());
        let reader = Reader { pieces: sender, reading: Arc::clone(&reading), shape: shape.clone() };
        let named = names.clone();
        let read = move || {
            if let Err((name, error)) = reader.read_all(&sources, &named, rules)
                && !Stopped::is_cause_of(&error)
            {
                let failure = Failure::failed(format!("cannot read {name}: {error}"))
                    .with_hints(hint_of(&error));
                // Sending fails if the producer has given up already.
                drop(reader.pieces.blocking_send(Err(failure)));
            }
        };
        let thread = std::thread::Builder::new().name("lines".to_owned()).spawn(read);
        thread.map_err(|error| Failure::failed(format!("cannot start a thread: {error}")))?;
        Ok(Self { names, pieces, reading })
    }

    /// A handle that stops reading early.
    pub(super) fn stopper(&self) -> StopReading {
        StopReading(Arc::clone(&self.reading))
    }

    /// The next chunk; `None` at the end. Cancel-safe: a dropped call loses no lines.
    pub(super) async fn next(&mut self) -> Option<Result<LineChunk, Failure>> {
        self.pieces.recv().await
    }

    /// Formats a position for messages.
    pub(super) fn describe(&self, position: LinePosition) -> String {
        match self.names.get(position.file) {
            Some(name) if name != STANDARD_INPUT => format!("{name}: line {}", position.line),
            _ => format!("line {}", position.line),
        }
    }
}

fn open(path: &Path) -> Result<File, Failure> {
    let file = if path == Path::new("-") {
        // Bypass the buffer of `io::stdin`: when reading is stopped, lines in it would be lost to
        // the next reader of the pipe.
        io::stdin().as_fd().try_clone_to_owned().map(File::from)
    } else {
        File::open(path)
    };
    file.map_err(|error| Failure::failed(format!("cannot open {}: {error}", name(path))))
}

/// The total size of the input in bytes, if it is known.
pub(super) fn total_bytes(files: &[PathBuf]) -> Option<u64> {
    let length = |file: &PathBuf| std::fs::metadata(file).ok().filter(std::fs::Metadata::is_file);
    let lengths = files.iter().map(|file| length(file).map(|it| it.len()));
    (!files.is_empty()).then(|| lengths.sum()).flatten()
}

/// Splits text into chunks, on the reading thread.
struct Reader {
    pieces: mpsc::Sender<Result<LineChunk, Failure>>,
    reading: Arc<Reading>,
    shape: LineFormat,
}

impl Reader {
    /// Reads all files. Regular CSV files are checked first, so that their errors appear before any
    /// row is sent. An error comes with the name of its file.
    fn read_all<'a>(
        &self,
        files: &[File],
        names: &'a [String],
        rules: TopicRules,
    ) -> Result<(), (&'a String, io::Error)> {
        let is_csv = self.shape.format == Format::Csv;
        for (file, name) in
            files.iter().zip(names).filter(|(file, _)| is_csv && rows::is_regular(file))
        {
            let checked = rows::check(file, || self.text(file, name), &self.shape, rules);
            checked.map_err(|error| (name, error))?;
        }
        for (index, (file, name)) in files.iter().zip(names).enumerate() {
            let read = if is_csv { Self::read_rows } else { Self::read_lines };
            read(self, file, index, name).map_err(|error| (name, error))?;
        }
        Ok(())
    }

    /// The content of a file in UTF-8, or unchanged with `Format::Bytes`.
    fn text(&self, file: &File, name: &str) -> io::Result<Box<dyn Read + Send>> {
        let is_stopped = Arc::clone(&self.reading.is_stopped);
        let source = Box::new(LineSource::new(file.try_clone()?, is_stopped));
        if self.shape.format == Format::Bytes {
            return Ok(source);
        }
        decoded(source, Path::new(name))
    }

    /// Returns false if the receiver is gone. The producer has failed then, and reports the reason.
    fn send(&self, mut piece: LineChunk, name: &str) -> bool {
        for warning in &mut piece.warnings {
            *warning = format!("warning: {name}: {warning}");
        }
        self.pieces.blocking_send(Ok(piece)).is_ok()
    }

    fn read_rows(&self, source: &File, file: usize, name: &str) -> io::Result<()> {
        let mut table = rows::open(self.text(source, name)?, &self.shape)?;
        // The next row of a pipe may take long.
        let bytes_min = if rows::is_regular(source) { READ_BYTES } else { 1 };
        loop {
            let mut piece = LineChunk::new(Vec::new(), LinePosition { file, line: 1 }, true);
            let has_more = rows::fill(&mut piece, &mut table, bytes_min);
            if has_more.is_err() {
                self.reading.unfinished_bytes.store(table.row_bytes(), Ordering::Release);
            }
            piece.warnings = table.take_warnings();
            if !self.send(piece, name) || !has_more? {
                return Ok(());
            }
        }
    }

    fn read_lines(&self, source: &File, file: usize, name: &str) -> io::Result<()> {
        self.read(self.text(source, name)?, file, name)
    }

    /// Reads one file to its end.
    fn read(&self, mut text: Box<dyn Read + Send>, file: usize, name: &str) -> io::Result<()> {
        let mut buffer = Vec::new();
        let mut line = 1;
        let is_exact = self.shape.format == Format::Bytes;
        let bytes_max =
            LINE_BYTES_MAX * if self.shape.format == Format::Json { JSON_FACTOR } else { 1 };
        // Collect the first lines, to notice input that does not look like one record per line.
        // Lines that must be JSON need no warning, because they fail to parse.
        let mut sample =
            (self.shape.format == Format::Value && !self.shape.is_json()).then(Vec::new);
        let mut has_warned = false;
        let mut may_warn_of_nul = !is_exact;
        loop {
            let filled = buffer.len();
            if filled > bytes_max {
                let text = format!("a line is longer than {bytes_max} bytes; is this a text file?");
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            }
            let is_last = self.read_more(&mut text, &mut buffer)? == 0;
            let fresh = buffer.get(filled..).unwrap_or_default();
            let end = match fresh.iter().rposition(|byte| *byte == b'\n') {
                Some(at) => filled + at + 1,
                // The last line may have no line end.
                None if is_last => buffer.len(),
                None => continue,
            };
            let rest = buffer.split_off(end);
            let mut bytes = std::mem::replace(&mut buffer, rest);
            if is_last && line == 1 && !is_exact {
                // A whole file without LF may use CR, as old Macs did.
                let ends = bytes.iter_mut().filter(|byte| **byte == b'\r');
                ends.for_each(|end| *end = b'\n');
            }
            let first = LinePosition { file, line };
            line += bytes.iter().map(|byte| u64::from(*byte == b'\n')).sum::<u64>();
            let mut piece = LineChunk::new(bytes, first, is_exact);
            if let Some(lines) = &mut sample {
                lines.extend_from_slice(&piece.bytes);
                check_lines(lines).map_err(io::Error::other)?;
                piece.warnings.extend(warning_about_lines(name, lines).filter(|_| !has_warned));
                has_warned |= !piece.warnings.is_empty();
            }
            if may_warn_of_nul && let Some(LinePosition { line, .. }) = piece.first_accepted_nul() {
                piece
                    .warnings
                    .push(format!("line {line} has a NUL; such lines are sent as they are"));
                may_warn_of_nul = false;
            }
            sample.take_if(|_| line > SAMPLE_LINES);
            let is_gone = !piece.bytes.is_empty() && !self.send(piece, name);
            if is_gone || is_last {
                return Ok(());
            }
        }
    }

    /// Appends the bytes of one read; returns 0 at the end of the input.
    fn read_more(&self, text: &mut dyn Read, buffer: &mut Vec<u8>) -> io::Result<usize> {
        let filled = buffer.len();
        buffer.resize(filled + READ_BYTES, 0);
        self.reading.unfinished_bytes.store(filled, Ordering::Release);
        let read = loop {
            match text.read(buffer.get_mut(filled..).unwrap_or_default()) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => break read,
            }
        };
        buffer.truncate(filled + *read.as_ref().unwrap_or(&0));
        read
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a few bytes at a time, and an interruption before each.
    struct Slow(&'static [u8], usize, bool);

    impl Read for Slow {
        fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
            self.2 = !self.2;
            if self.2 {
                return Err(io::ErrorKind::Interrupted.into());
            }
            let (now, later) = self.0.split_at(self.1.min(self.0.len()).min(target.len()));
            target[..now.len()].copy_from_slice(now);
            self.0 = later;
            Ok(now.len())
        }
    }

    fn lines_of(text: &'static [u8], step: usize) -> Vec<String> {
        read_lines(text, step, false)
    }

    fn read_lines(text: &'static [u8], step: usize, is_exact: bool) -> Vec<String> {
        let (sender, mut receiver) = mpsc::channel(1_000);
        let format = if is_exact { Format::Bytes } else { Format::Value };
        let shape = LineFormat { format, ..LineFormat::new("t") };
        let reader = Reader { pieces: sender, reading: Arc::default(), shape };
        reader.read(Box::new(Slow(text, step, false)), 0, "").unwrap();
        drop(reader);
        let mut lines = Vec::new();
        while let Ok(piece) = receiver.try_recv() {
            for (position, line) in piece.unwrap().lines() {
                lines.push(String::from_utf8(line.to_vec()).unwrap());
                assert_eq!(position, LinePosition { file: 0, line: lines.len() as u64 });
            }
        }
        lines
    }

    #[test]
    fn lines_are_whole_however_they_come() {
        for step in [1, 2, 3, 5, 100] {
            assert_eq!(lines_of(b"one\n\nthree\nlast", step), ["one", "", "three", "last"]);
            assert_eq!(lines_of(b"one\ntwo\n", step), ["one", "two"]);
            assert_eq!(lines_of(b"\n", step), [""]);
            assert!(lines_of(b"", step).is_empty());
        }
    }

    #[test]
    fn line_ends_of_other_systems_are_no_part_of_lines() {
        for step in [1, 2, 3, 100] {
            assert_eq!(lines_of(b"one\r\n\r\nthree\r\n", step), ["one", "", "three"]);
            assert_eq!(lines_of(b"one\rtwo\rlast", step), ["one", "two", "last"]);
            assert_eq!(lines_of(b"one\r\n", step), ["one"]);
            assert_eq!(lines_of(b"10%\r20%\n30%\n", step), ["10%\r20%", "30%"]);
            assert_eq!(lines_of(b"one\n\xEF\xBB\xBFtwo\n", step), ["one", "two"]);
            let exact = read_lines(b"one\r\n\xEF\xBB\xBFtwo\n\r", step, true);
            assert_eq!(exact, ["one\r", "\u{FEFF}two", "\r"]);
            assert_eq!(read_lines(b"one\rtwo", step, true), ["one\rtwo"]);
        }
    }
}
