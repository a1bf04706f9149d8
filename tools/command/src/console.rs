//! Output: results go to standard output as tables or JSON, messages to standard error.
//!
//! Escapes control and bidirectional characters, so that no command can forget it. Only a pipe or a
//! file gets the exact bytes of records and documents.

use std::io::{self, BufWriter, IsTerminal, Write};
use std::task::{Context, Poll};

use serde::Serialize;
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::readable_value;
use thalweg_operations::values::printable;

use crate::reader::OutputReader;
use crate::stderr::note;
use crate::table::Table;
use crate::{escape, wrap};

/// How results are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum OutputFormat {
    /// For people
    Table,
    /// For programs
    Json,
}

/// The size of the buffer for standard output.
const BUFFER_BYTES: usize = 64 * 1024;

/// Standard output and standard error.
pub struct Console {
    out: BufWriter<Box<dyn Write>>,
    format: OutputFormat,
    /// The terminal's width; `None` if the output is not a terminal.
    width: Option<usize>,
    /// Whether to use colours.
    colour: bool,
    is_terminal: bool,
    errors_are_terminal: bool,
    /// Created when the command first waits for something to print.
    reader: Option<OutputReader>,
}

/// The style of a text on a terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Paint {
    Bold,
    Dim,
    Green,
    Red,
}

impl Console {
    /// For the streams of this process.
    pub fn new(format: OutputFormat) -> Self {
        let out = io::stdout();
        Self {
            width: wrap::terminal_width(&out),
            colour: wants_colour(&out),
            is_terminal: out.is_terminal(),
            errors_are_terminal: io::stderr().is_terminal(),
            out: BufWriter::with_capacity(BUFFER_BYTES, Box::new(out)),
            format,
            reader: None,
        }
    }

    /// Whether results are printed as JSON.
    pub fn is_json(&self) -> bool {
        self.format == OutputFormat::Json
    }

    /// Whether standard output is a terminal.
    pub const fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Whether standard error is a terminal, for progress bars and questions.
    pub const fn errors_are_terminal(&self) -> bool {
        self.errors_are_terminal
    }

    /// The value of a setting for a table. A terminal gets durations and sizes with their units,
    /// and a pipe the exact text.
    pub fn setting(&self, key: &str, value: &str) -> String {
        if self.is_terminal { readable_value(key, value) } else { value.to_owned() }
    }

    /// Adds colour codes to the text if colours are on.
    fn paint(&self, paint: Paint, text: &str) -> String {
        let code = match paint {
            _ if !self.colour => return text.to_owned(),
            Paint::Bold => "1",
            Paint::Dim => "2",
            Paint::Green => "32",
            Paint::Red => "31",
        };
        format!("\x1b[{code}m{text}\x1b[0m")
    }

    /// Standard output, for output that is escaped already.
    pub fn out(&mut self) -> &mut dyn Write {
        &mut self.out
    }

    /// Writes a document to standard output: escaped on a terminal, and otherwise unchanged.
    pub fn bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.is_terminal {
            return self.out.write_all(escape::record(bytes).as_bytes());
        }
        self.out.write_all(bytes)
    }

    /// Writes text to standard output, wrapped at the terminal's width. Its line ends stay.
    pub fn line(&mut self, text: &str) -> io::Result<()> {
        self.wrapped(&escape::lines(text))
    }

    /// Writes a line with names from clients, whose line ends are escaped, too.
    pub fn heading(&mut self, text: &str) -> io::Result<()> {
        self.wrapped(&printable(text))
    }

    /// Like [`Self::line`], with a style for the part between `before` and `after`.
    pub fn painted_line(
        &mut self,
        before: &str,
        paint: Paint,
        part: &str,
        after: &str,
    ) -> io::Result<()> {
        let part = self.paint(paint, &escape::lines(part));
        self.wrapped(&[escape::lines(before), part, escape::lines(after)].concat())
    }

    fn wrapped(&mut self, text: &str) -> io::Result<()> {
        match self.width {
            Some(width) => writeln!(self.out, "{}", wrap::prose(text, width)),
            None => writeln!(self.out, "{text}"),
        }
    }

    /// Writes a table to standard output.
    pub fn table(&mut self, table: &Table) -> io::Result<()> {
        self.table_indented(table, 0)
    }

    /// Writes a table with `blanks` spaces before each line.
    pub fn table_indented(&mut self, table: &Table, blanks: usize) -> io::Result<()> {
        table.write(&mut self.out, &" ".repeat(blanks), self.colour, self.width)
    }

    /// Writes a JSON document as one line.
    pub fn json(&mut self, value: &impl Serialize) -> Result<(), Failure> {
        self.document(serde_json::to_string(value))
    }

    /// The part of [`Self::json`] that is compiled only once for all types.
    fn document(&mut self, serialized: serde_json::Result<String>) -> Result<(), Failure> {
        let document = serialized.map_err(io::Error::from)?;
        Ok(writeln!(self.out, "{}", escape::json(&document))?)
    }

    /// Writes a line to standard error.
    pub fn note(&self, text: &str) {
        note(text);
    }

    /// Flushes the buffer.
    pub fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }

    /// For commands that wait for something to print: flushes the buffer, and becomes ready with an
    /// error when the reader of the output has closed it.
    pub fn poll_closed(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        if let Err(error) = self.flush() {
            return Poll::Ready(error);
        }
        let reader = self.reader.get_or_insert_with(OutputReader::watch);
        reader.poll_gone(context).map(|()| io::ErrorKind::BrokenPipe.into())
    }
}

/// Whether a stream is a terminal with colours, and the user has not turned them off with
/// `NO_COLOR`.
pub fn wants_colour(stream: &impl IsTerminal) -> bool {
    let is_off = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    let is_dumb = std::env::var_os("TERM").is_some_and(|name| name == "dumb");
    stream.is_terminal() && !is_off && !is_dumb
}
