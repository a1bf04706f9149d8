//! The formats in which `consume` prints a record: its value, a line of JSON, a row of CSV, or
//! fields in a pattern.

use std::io::{self, Write};
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use thalweg_client::{Client, ConsumedRecord};
use thalweg_command::console::Console;
use thalweg_command::escape;
use thalweg_command::stderr::note;
use thalweg_operations::export::{CsvRows, ExportedRecords, JsonObjects, UnreadableValues};
use thalweg_operations::read::{ColumnChoice, Encoding, JsonRecord};
use thalweg_operations::values::printable;
use thalweg_operations::{Failure, binary, text};
use thalweg_registry_client::{DecodedParts, DecodedRecord, Decoder};
use thalweg_units::timestamp;

/// The output format of each record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// The value and a line break.
    Value,
    /// One JSON object per line, which keeps every byte.
    Json,
    /// One JSON object per line, whose value is JSON, too.
    JsonObject,
    /// A heading, and a row for each record.
    Csv,
    /// A user-defined text with fields. A line break is added unless it ends with one, with a NUL
    /// or with `\c`.
    Pattern(Vec<PatternToken>),
}

/// A piece of a pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PatternToken {
    /// Literal text.
    Text(String),
    /// `%t`
    Topic,
    /// `%p`
    Partition,
    /// `%o`
    Offset,
    /// `%T`
    Timestamp,
    /// `%d`
    Date,
    /// `%k`
    Key(Style),
    /// `%v`
    Value(Style),
    /// `%h`
    Headers(Style),
    /// `%y`
    Type,
}

/// The form of a key, a value or a header in a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    /// The exact bytes, for programs.
    Raw,
    /// With `#`, for people: text on one line, a number or hex.
    Readable,
}

const EXPECTED: &str = "expected: value; json; json-object; csv; or a pattern of %t topic, %p partition, %o offset, \
     %d date and time, %T the same in ms, %k key, %v value, %h headers, %#k, %#v and %#h the same with \
     binary data as a number or in hex, %y the value's type, %% a percent sign, \\n a line break, \\t a tab, \
     \\0 a NUL, and at the end \\c for no line break";

/// The options of `--format csv`.
#[derive(Debug, Args)]
pub(crate) struct CsvArgs {
    /// With --format csv: these fields of JSON values instead of the whole value, such as
    /// id,customer.name, or all for each top-level field. In CSV, a cell that a spreadsheet would
    /// run as a formula gets an apostrophe in front
    #[arg(long, value_name = "PATHS", requires = "format")]
    columns: Option<ColumnChoice>,

    /// With --format csv: the separator of the cells, such as ; or \t (default: a comma)
    #[arg(long, value_name = "SIGN", requires = "format", value_parser = text::cell_separator)]
    csv_separator: Option<u8>,
}

impl Format {
    pub(crate) const fn is_json(&self) -> bool {
        matches!(self, Self::Json | Self::JsonObject)
    }

    /// The parts of a record that are decoded with their schemas before printing. Parts that the
    /// format prints as exact bytes (`value`, `%k`, `%v`) are decoded only with `decodes_raw`.
    pub(crate) fn parts(&self, decodes_raw: bool) -> DecodedParts {
        match self {
            Self::Value => DecodedParts { key: false, value: decodes_raw },
            Self::Json | Self::JsonObject | Self::Csv => DecodedParts::default(),
            Self::Pattern(pieces) => {
                let is_decoded = |part: fn(Style) -> PatternToken| {
                    if pieces.contains(&part(Style::Raw)) {
                        decodes_raw
                    } else {
                        pieces.contains(&part(Style::Readable))
                    }
                };
                let value = is_decoded(PatternToken::Value) || pieces.contains(&PatternToken::Type);
                DecodedParts { key: is_decoded(PatternToken::Key), value }
            }
        }
    }
}

impl FromStr for Format {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "value" => Ok(Self::Value),
            "json" => Ok(Self::Json),
            "json-object" => Ok(Self::JsonObject),
            "csv" => Ok(Self::Csv),
            _ if !text.contains('%') => Err(EXPECTED.to_owned()),
            pattern => pieces(pattern).map(Self::Pattern),
        }
    }
}

fn pieces(pattern: &str) -> Result<Vec<PatternToken>, String> {
    let mut pieces = Vec::new();
    let mut text = String::new();
    let mut chars = pattern.chars();
    let mut omits_line_break = false;
    while let Some(char) = chars.next() {
        let piece = match char {
            '\\' if chars.as_str() == "c" => {
                omits_line_break = true;
                break;
            }
            '\\' => {
                text.push(escaped(chars.next())?);
                continue;
            }
            '%' if chars.as_str().starts_with('#') => Some(readable_field(chars.nth(1))?),
            '%' => field(chars.next())?,
            _ => None,
        };
        match piece {
            Some(piece) => {
                if !text.is_empty() {
                    pieces.push(PatternToken::Text(std::mem::take(&mut text)));
                }
                pieces.push(piece);
            }
            None => text.push(char),
        }
    }
    if !omits_line_break && !text.ends_with(['\n', '\0']) {
        text.push('\n');
    }
    pieces.push(PatternToken::Text(text));
    Ok(pieces)
}

fn escaped(char: Option<char>) -> Result<char, String> {
    match char {
        Some('n') => Ok('\n'),
        Some('t') => Ok('\t'),
        Some('r') => Ok('\r'),
        Some('0') => Ok('\0'),
        Some('\\') => Ok('\\'),
        Some(other) => Err(format!("there is no \\{other}; {EXPECTED}")),
        None => Err(format!("it ends in a lone backslash; {EXPECTED}")),
    }
}

/// `None` for a percent sign.
fn field(char: Option<char>) -> Result<Option<PatternToken>, String> {
    Ok(Some(match char {
        Some('t') => PatternToken::Topic,
        Some('p') => PatternToken::Partition,
        Some('o') => PatternToken::Offset,
        Some('T') => PatternToken::Timestamp,
        Some('d') => PatternToken::Date,
        Some('k') => PatternToken::Key(Style::Raw),
        Some('v') => PatternToken::Value(Style::Raw),
        Some('h') => PatternToken::Headers(Style::Raw),
        Some('y') => PatternToken::Type,
        Some('%') => return Ok(None),
        Some(other) => return Err(format!("there is no field %{other}; {EXPECTED}")),
        None => return Err(format!("it ends in a lone percent sign; {EXPECTED}")),
    }))
}

fn readable_field(char: Option<char>) -> Result<PatternToken, String> {
    match char {
        Some('k') => Ok(PatternToken::Key(Style::Readable)),
        Some('v') => Ok(PatternToken::Value(Style::Readable)),
        Some('h') => Ok(PatternToken::Headers(Style::Readable)),
        _ => Err(format!("%# needs k, v or h; {EXPECTED}")),
    }
}

/// A format, with what it has to remember about the printed records.
#[derive(Debug)]
enum RecordWriter {
    Pattern(Vec<PatternToken>),
    Json,
    Objects(JsonObjects),
    Rows(CsvRows),
}

/// Prints records, and a note for each kind of change to them.
#[derive(Debug)]
pub(crate) struct Printer {
    writer: RecordWriter,
    encoding: Encoding,
    /// A terminal would obey the escape sequences in a record.
    is_for_terminal: bool,
    /// The records that a program has got as bytes instead of JSON, with no field that says so.
    undecoded: UnreadableValues,
}

impl Printer {
    /// Checks that the options fit.
    pub(crate) fn new(
        format: Format,
        csv: &CsvArgs,
        encoding: Encoding,
        console: &Console,
    ) -> Result<Self, Failure> {
        let writer = match format {
            Format::Csv | Format::JsonObject if encoding == Encoding::Base64 => {
                return Err(Failure::usage(
                    "this format prints text; use --format json for Base64",
                ));
            }
            Format::Csv => RecordWriter::Rows(CsvRows::new(csv.columns.clone(), csv.csv_separator)),
            _ if csv.columns.is_some() || csv.csv_separator.is_some() => {
                return Err(Failure::usage("--columns and --csv-separator need --format csv"));
            }
            Format::Json => RecordWriter::Json,
            Format::JsonObject => RecordWriter::Objects(JsonObjects::default()),
            Format::Value => RecordWriter::Pattern(vec![
                PatternToken::Value(Style::Raw),
                PatternToken::Text("\n".to_owned()),
            ]),
            Format::Pattern(pieces) => RecordWriter::Pattern(pieces),
        };
        let undecoded = UnreadableValues::default();
        Ok(Self { writer, encoding, is_for_terminal: console.is_terminal(), undecoded })
    }

    /// Finds or checks the columns of CSV. `records` is `None` for a pattern of topics, whose
    /// columns only [`Self::finish`] checks.
    pub(crate) async fn prepare(
        &mut self,
        client: &Client,
        records: Option<ExportedRecords<'_>>,
        decoder: &Decoder,
    ) -> Result<(), Failure> {
        let RecordWriter::Rows(rows) = &mut self.writer else { return Ok(()) };
        match records {
            Some(records) => rows.prepare(client, records, decoder, self.encoding).await,
            None if rows.wants_all_columns() => {
                Err(Failure::usage("--columns all needs one topic; name the columns for --pattern"))
            }
            None => Ok(()),
        }
    }

    /// Writes what precedes the records.
    pub(crate) fn begin(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let RecordWriter::Rows(rows) = &mut self.writer else { return Ok(()) };
        let mut heading = Vec::new();
        rows.write_heading(&mut heading)?;
        note_changes(rows.take_notes());
        self.write_escaped(out, &heading)
    }

    /// Writes one record.
    pub(crate) fn write(
        &mut self,
        out: &mut dyn Write,
        record: &ConsumedRecord,
        decoded: &DecodedRecord,
    ) -> Result<(), Failure> {
        if !self.is_for_terminal {
            if !matches!(self.writer, RecordWriter::Json) {
                self.undecoded.add_undecoded(record, decoded);
            }
            return self.write_exact(out, record, decoded);
        }
        let mut exact = Vec::new();
        self.write_exact(&mut exact, record, decoded)?;
        Ok(self.write_escaped(out, &exact)?)
    }

    /// Escapes only for a terminal. JSON keeps its value.
    fn write_escaped(&self, out: &mut dyn Write, exact: &[u8]) -> io::Result<()> {
        let escaped = match self.writer {
            _ if !self.is_for_terminal => return out.write_all(exact),
            RecordWriter::Pattern(_) | RecordWriter::Rows(_) => escape::record(exact),
            RecordWriter::Json | RecordWriter::Objects(_) => {
                escape::json(&String::from_utf8_lossy(exact))
            }
        };
        out.write_all(escaped.as_bytes())
    }

    fn write_exact(
        &mut self,
        out: &mut dyn Write,
        record: &ConsumedRecord,
        decoded: &DecodedRecord,
    ) -> Result<(), Failure> {
        match &mut self.writer {
            RecordWriter::Pattern(pieces) => {
                for piece in pieces {
                    write_piece(out, piece, record, decoded, self.encoding)?;
                }
            }
            RecordWriter::Json => {
                let line = JsonRecord::new(record, decoded, self.encoding);
                serde_json::to_writer(&mut *out, &line).map_err(io::Error::from)?;
                out.write_all(b"\n")?;
            }
            RecordWriter::Objects(objects) => {
                objects.write(out, record, decoded)?;
                note_changes(objects.take_note());
            }
            RecordWriter::Rows(rows) => {
                rows.write(out, record, decoded)?;
                note_changes(rows.take_notes());
            }
        }
        Ok(())
    }

    /// Fails if the output lacks values of the printed records.
    pub(crate) fn finish(&self) -> Result<(), Failure> {
        match &self.writer {
            RecordWriter::Pattern(_) | RecordWriter::Json => {}
            RecordWriter::Objects(objects) => objects.finish()?,
            RecordWriter::Rows(rows) => rows.finish()?,
        }
        self.undecoded.check("its bytes were printed instead")
    }

    /// Fails once a value could not be written in the requested form.
    pub(super) fn check_values(&self) -> Result<(), Failure> {
        match &self.writer {
            RecordWriter::Pattern(_) | RecordWriter::Json => Ok(()),
            RecordWriter::Objects(objects) => objects.finish(),
            RecordWriter::Rows(rows) => rows.check_values(),
        }
    }
}

fn note_changes(changes: impl IntoIterator<Item = String>) {
    for change in changes {
        note(&format!("note: {change}"));
    }
}

fn write_piece(
    out: &mut dyn Write,
    piece: &PatternToken,
    record: &ConsumedRecord,
    decoded: &DecodedRecord,
    encoding: Encoding,
) -> io::Result<()> {
    match piece {
        PatternToken::Text(text) => out.write_all(text.as_bytes()),
        PatternToken::Topic => write!(out, "{}", record.topic),
        PatternToken::Partition => write!(out, "{}", record.partition),
        PatternToken::Offset => write!(out, "{}", record.offset),
        PatternToken::Timestamp => write!(out, "{}", record.timestamp),
        PatternToken::Date => write!(out, "{}", timestamp::print(record.timestamp)),
        PatternToken::Key(style) => {
            let key = decoded.key_json().map(str::as_bytes).or(record.key.as_deref());
            write_bytes(out, encoding, key, *style)
        }
        PatternToken::Value(style) => {
            let value = decoded.value_json().map(str::as_bytes).or(record.value.as_deref());
            write_bytes(out, encoding, value, *style)
        }
        PatternToken::Type => {
            write!(out, "{}", printable(decoded.value_type().unwrap_or_default()))
        }
        PatternToken::Headers(style) => {
            for (place, header) in record.headers.iter().enumerate() {
                let name = match style {
                    Style::Raw => header.key_text(),
                    Style::Readable => binary::readable(header.key).into(),
                };
                write!(out, "{}{name}=", if place > 0 { "," } else { "" })?;
                write_bytes(out, encoding, header.value, *style)?;
            }
            Ok(())
        }
    }
}

/// Writes nothing for `None`.
fn write_bytes(
    out: &mut dyn Write,
    encoding: Encoding,
    bytes: Option<&[u8]>,
    style: Style,
) -> io::Result<()> {
    let Some(bytes) = bytes else { return Ok(()) };
    match (encoding, style) {
        (Encoding::Text | Encoding::Readable, Style::Raw) => out.write_all(bytes),
        (Encoding::Text | Encoding::Readable, Style::Readable) => {
            out.write_all(binary::readable(bytes).as_bytes())
        }
        (Encoding::Base64, _) => out.write_all(STANDARD.encode(bytes).as_bytes()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_cut_into_fields_and_text() {
        let parsed: Format = "%k\\t%v 100%%".parse().unwrap();
        let text = |text: &str| PatternToken::Text(text.to_owned());
        assert_eq!(
            parsed,
            Format::Pattern(vec![
                PatternToken::Key(Style::Raw),
                text("\t"),
                PatternToken::Value(Style::Raw),
                text(" 100%\n")
            ])
        );
        let own_end: Format = "%o\\n".parse().unwrap();
        assert_eq!(own_end, Format::Pattern(vec![PatternToken::Offset, text("\n")]));
    }

    #[test]
    fn a_bad_format_says_what_is_possible() {
        for bad in ["xml", "%x", "%#", "%#o", "%k %", "%v\\", "%v\\q", ""] {
            let error = bad.parse::<Format>().unwrap_err();
            assert!(error.contains("expected: value; json;"), "{bad}: {error}");
        }
    }
}
