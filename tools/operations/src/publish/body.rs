//! Input that is in memory as a whole, and its division into records.

use bytes::Bytes;
use serde_json::value::RawValue;

use super::draft::Draft;
use super::json;
use super::shape::Shape;
use crate::{Failure, text};

/// The kind of data in a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Any bytes, which stay unchanged.
    Bytes,
    /// Text, which is converted to UTF-8 with LF as line end and without a byte-order mark.
    Text,
    /// Like text, and each record must be valid JSON.
    Json,
}

/// The input for one record, or for one record in each line.
#[derive(Debug)]
pub struct Body {
    bytes: Bytes,
    content: Content,
    has_lines: bool,
}

impl Body {
    /// Converts text to UTF-8. Fails if `bytes` are no text although `content` says so.
    pub fn new(bytes: &Bytes, content: Content, has_lines: bool) -> Result<Self, Failure> {
        if content == Content::Bytes {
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

    /// The input of each record with its line number.
    pub(super) fn parts(&self) -> impl Iterator<Item = (u32, &[u8])> + Send {
        Parts { body: self, lines: text::lines(&self.bytes), number: 0 }
    }

    /// Parses a part, and checks that it is what the content promises. `None` if the part holds no record.
    pub(super) fn checked<'a>(
        &self,
        shape: &'a Shape,
        part: &'a [u8],
    ) -> Result<Option<Draft<'a>>, String> {
        let is_blank = part.trim_ascii().is_empty();
        match self.content {
            Content::Json if is_blank && self.has_lines => return Ok(None),
            // The shape parses such lines anyway, but only a line can be the beginning of a longer value.
            Content::Json if !(shape.is_json() && self.has_lines) => {
                serde_json::from_slice::<&RawValue>(part).map_err(|error| {
                    let unfinished = json::unfinished(part, &error).filter(|_| self.has_lines);
                    let problem = unfinished.unwrap_or_else(|| json::problem(part, &error));
                    format!("not valid JSON: {problem}")
                })?;
            }
            Content::Text if text::is_odd(part) => {
                return Err(format!("it is {}", text::problem(part)));
            }
            _ => {}
        }
        self.draft(shape, part)
    }

    /// Parses a part that has passed [`Self::checked`].
    pub(super) fn draft<'a>(
        &self,
        shape: &'a Shape,
        part: &'a [u8],
    ) -> Result<Option<Draft<'a>>, String> {
        match shape.draft(part)? {
            _ if self.content == Content::Json && part.trim_ascii().is_empty() => Ok(None),
            None if !self.has_lines => Err("it is empty".to_owned()),
            draft => Ok(draft),
        }
    }

    /// Names a part in a message.
    pub(super) fn name(&self, line: u32) -> String {
        if self.has_lines { format!("line {line}") } else { "the body".to_owned() }
    }
}

struct Parts<'a, L> {
    body: &'a Body,
    lines: L,
    /// The number of the part that was returned last.
    number: u32,
}

impl<'a, L: Iterator<Item = &'a [u8]>> Iterator for Parts<'a, L> {
    type Item = (u32, &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        self.number += 1;
        let part = match (self.body.has_lines, self.body.content) {
            (false, _) => (self.number == 1).then_some(&*self.body.bytes)?,
            (true, Content::Bytes) => self.lines.next()?,
            (true, _) => text::cleaned(self.lines.next()?),
        };
        Some((self.number, part))
    }
}
