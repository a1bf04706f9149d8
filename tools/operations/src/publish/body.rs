//! Input that is in memory as a whole, and its division into records.
//!
//! A *part* is the input of one record: a line, a row of CSV, or the whole body. The user's options
//! (`LineFormat`) parse a part into a record (`Draft`).

use std::borrow::Cow;
use std::io;

use bytes::Bytes;
use serde_json::value::RawValue;

use super::draft::Draft;
use super::format_warnings::{
    check_lines, warning_about_body, warning_about_key, warning_about_lines,
};
use super::json;
use super::shape::{Format, LineFormat};
use super::table::CsvTable;
use crate::{Failure, FailureKind, text};

/// The kind of data in a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyFormat {
    /// Any bytes, which stay unchanged.
    Bytes,
    /// Text, which is converted to UTF-8 with LF as line end and without a byte-order mark.
    Text,
    /// Like text, and each record must be valid JSON.
    Json,
}

/// The input for one record, or for one record in each line or row.
#[derive(Debug)]
pub struct Body {
    bytes: Bytes,
    content: BodyFormat,
    has_lines: bool,
}

impl Body {
    /// Converts text to UTF-8. Fails if `bytes` are no text although `content` says so.
    pub fn new(bytes: &Bytes, content: BodyFormat, has_lines: bool) -> Result<Self, Failure> {
        if content == BodyFormat::Bytes {
            return Ok(Self { bytes: bytes.clone(), content, has_lines });
        }
        let mut bytes = text::decoded_bytes(bytes)
            .map_err(|error| Failure::usage(format!("cannot read the body: {error}")))?;
        if has_lines && !bytes.contains(&b'\n') && bytes.contains(&b'\r') {
            // Text without any LF uses CR, as old Macs did.
            bytes = bytes.iter().map(|byte| if *byte == b'\r' { b'\n' } else { *byte }).collect();
        } else if !has_lines && bytes.contains(&b'\r') {
            let next = bytes.iter().skip(1).map(Some).chain([None]);
            let kept = bytes.iter().zip(next).filter(|pair| *pair != (&b'\r', Some(&b'\n')));
            bytes = kept.map(|(byte, _)| *byte).collect();
        }
        Ok(Self { bytes, content, has_lines })
    }

    /// Fails if the body certainly holds other records than `shape` makes of it, and returns a
    /// warning if it seems to.
    pub fn check_format(
        &self,
        shape: &LineFormat,
        media_type: &str,
    ) -> Result<Option<String>, Failure> {
        // Lines that must be JSON fail later, with their number.
        if shape.format == Format::Value && self.has_lines && self.content == BodyFormat::Text {
            check_lines(&self.bytes).map_err(|problem| malformed(&io::Error::other(problem)))?;
        }
        Ok(self.format_warning(shape, media_type))
    }

    /// Only for values and keys: any other format says what the body is.
    fn format_warning(&self, shape: &LineFormat, media_type: &str) -> Option<String> {
        match shape.format {
            Format::Value if self.has_lines => warning_about_lines(media_type, &self.bytes),
            Format::Value => {
                // A body that is stored byte for byte may still be text in another encoding.
                let text = text::decoded_bytes(&self.bytes).ok()?;
                warning_about_body(media_type, &text, self.content == BodyFormat::Json)
            }
            Format::Key if !self.has_lines => {
                warning_about_key(&text::decoded_bytes(&self.bytes).ok()?)
            }
            Format::Bytes | Format::Key | Format::Json | Format::Csv => None,
        }
    }

    pub(super) fn parts(&self, shape: &LineFormat) -> Result<BodyParts<'_>, Failure> {
        let bytes = &*self.bytes;
        if shape.format == Format::Csv {
            let table = shape.table(bytes).map_err(|error| malformed(&error))?;
            return Ok(BodyParts::Rows(Box::new(table)));
        }
        if !self.has_lines {
            return Ok(BodyParts::Lines(Box::new(std::iter::once((1, bytes.into())))));
        }
        let is_exact = self.content == BodyFormat::Bytes;
        let lines =
            text::lines(bytes).map(move |line| if is_exact { line } else { text::cleaned(line) });
        Ok(BodyParts::Lines(Box::new((1..).zip(lines.map(Cow::Borrowed)))))
    }

    /// Parses a part, and checks that it is what the content promises. `None` if the part holds no
    /// record.
    pub(super) fn checked<'a>(
        &self,
        shape: &'a LineFormat,
        part: &'a [u8],
    ) -> Result<Option<Draft<'a>>, String> {
        let is_blank = part.trim_ascii().is_empty();
        match self.content {
            BodyFormat::Json if is_blank && self.has_lines => return Ok(None),
            // Lines that the shape parses as JSON need no second check. A whole body is always
            // checked here, because the shape's errors would give advice about lines.
            BodyFormat::Json if !(shape.is_json() && self.has_lines) => {
                serde_json::from_slice::<&RawValue>(part).map_err(|error| {
                    let unfinished = json::unfinished(part, &error).filter(|_| self.has_lines);
                    let problem = unfinished.unwrap_or_else(|| json::problem(part, &error));
                    format!("not valid JSON: {problem}")
                })?;
            }
            BodyFormat::Text if text::is_odd(part) => {
                return Err(format!("it is {}", text::problem(part)));
            }
            _ => {}
        }
        self.draft(shape, part)
    }

    /// Parses a part that has passed [`Self::checked`].
    pub(super) fn draft<'a>(
        &self,
        shape: &'a LineFormat,
        part: &'a [u8],
    ) -> Result<Option<Draft<'a>>, String> {
        match shape.draft(part)? {
            _ if self.content == BodyFormat::Json && part.trim_ascii().is_empty() => Ok(None),
            None if !self.has_lines => Err("it is empty".to_owned()),
            draft => Ok(draft),
        }
    }

    /// Names a part in a message.
    pub(super) fn name(&self, line: u32) -> String {
        if self.has_lines { format!("line {line}") } else { "the body".to_owned() }
    }
}

/// The input of one record, with the number of its first line.
pub(super) type BodyPart<'a> = (u32, Cow<'a, [u8]>);

/// The parts of a body. They are made as they are needed, because rows may be far larger as JSON.
pub(super) enum BodyParts<'a> {
    Lines(Box<dyn Iterator<Item = BodyPart<'a>> + Send + 'a>),
    Rows(Box<CsvTable<&'a [u8]>>),
}

impl<'a> BodyParts<'a> {
    /// `None` at the end.
    pub(super) fn read(&mut self) -> Result<Option<BodyPart<'a>>, Failure> {
        Ok(match self {
            Self::Lines(lines) => lines.next(),
            Self::Rows(table) => {
                let row = table.read().map_err(|error| malformed(&error))?;
                row.map(|row| (u32::try_from(row.line).unwrap_or(u32::MAX), row.json.into()))
            }
        })
    }

    /// The warnings about the parts that were read.
    pub(super) fn take_warnings(&mut self) -> Vec<String> {
        match self {
            Self::Lines(_) => Vec::new(),
            Self::Rows(table) => table.take_warnings(),
        }
    }
}

fn malformed(error: &io::Error) -> Failure {
    Failure::new(FailureKind::Invalid, format!("nothing was stored; {error}"))
        .with_hints(text::hint_of(error))
}
