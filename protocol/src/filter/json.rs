//! Finds a field in a JSON document in one pass, without building the document.
//!
//! The scanner descends only along the path, and skips other values by counting their brackets, so
//! the nesting of a document costs no stack. It does not validate: a field that precedes a syntax
//! error is found.
//!
//! A path also finds a name that contains dots. If a name occurs twice, either member may match.
//! Numbers of more than 64 characters must be written alike.

use std::cmp::Ordering;

use super::decimal;

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Whether the name `*` in a path stands for any member or element.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wildcards {
    Off,
    On,
}

/// Passes the JSON of each field at `path` to `test`, until the test returns true. If a name is
/// repeated, each of its members is passed.
pub(super) fn any_field<'a>(
    document: &'a [u8],
    path: &str,
    wildcards: Wildcards,
    mut test: impl FnMut(&'a [u8]) -> bool,
) -> bool {
    let rest = document.strip_prefix(BYTE_ORDER_MARK).unwrap_or(document);
    Scanner { rest, wildcards, test: &mut test }.search(path.as_bytes()) == Some(true)
}

/// Whether a field is a string, number or literal that equals `expected`.
pub(super) fn equals(field: &[u8], expected: &str) -> bool {
    let expected = expected.as_bytes();
    match field {
        [b'"', string @ .., b'"'] => strip_string(expected, string).is_some_and(<[u8]>::is_empty),
        [b'{' | b'[', ..] => false,
        literal => {
            literal == expected || decimal::compare(literal, expected) == Some(Ordering::Equal)
        }
    }
}

/// The order of a field and `expected`; `None` if they cannot be compared.
pub(super) fn order(field: &[u8], expected: &str) -> Option<Ordering> {
    match field {
        [b'"', string @ .., b'"'] if super::is_number(expected) => {
            decimal::compare(string, expected.as_bytes())
        }
        [b'"', string @ .., b'"'] => Some(unescaped(string).cmp(expected.bytes())),
        literal => decimal::compare(literal, expected.as_bytes()),
    }
}

/// The bytes with each escape replaced by its character; `None` if they have no escape.
pub(super) fn unescape(bytes: &[u8]) -> Option<Vec<u8>> {
    let replaced: Vec<u8> = bytes.contains(&b'\\').then(|| unescaped(bytes).collect())?;
    (replaced.len() < bytes.len()).then_some(replaced)
}

/// Keeps a backslash that begins no escape.
fn unescaped(mut bytes: &[u8]) -> impl Iterator<Item = u8> {
    let characters = std::iter::from_fn(move || {
        let mut encoded = [*bytes.split_off_first()?, 0, 0, 0];
        let mut length = 1;
        let mut rest = bytes;
        if encoded[0] == b'\\'
            && let Some(character) = take_escape(&mut rest)
        {
            length = character.encode_utf8(&mut encoded).len();
            bytes = rest;
        }
        Some(encoded.into_iter().take(length))
    });
    characters.flatten()
}

/// A position in a document. Its methods return `None` at a syntax error.
struct Scanner<'a, 'test> {
    rest: &'a [u8],
    wildcards: Wildcards,
    test: &'test mut dyn FnMut(&'a [u8]) -> bool,
}

impl<'a> Scanner<'a, '_> {
    /// Whether the next value has a field at `path` that passes the test. Without a match, the
    /// scanner ends up after the value.
    fn search(&mut self, path: &[u8]) -> Option<bool> {
        match (self.peek()?, path.is_empty()) {
            (b'{', false) => self.search_object(path),
            (b'[', false) => self.search_array(path),
            (_, false) => self.skip().map(|()| false),
            (_, true) => {
                let start = self.rest;
                self.skip()?;
                let field = start.get(..start.len() - self.rest.len())?;
                Some((self.test)(field))
            }
        }
    }

    fn search_object(&mut self, path: &[u8]) -> Option<bool> {
        let below_any = self.after_wildcard(path);
        self.search_items(b'}', |scanner, _| {
            let name = scanner.string()?;
            scanner.eat(b':').then_some(())?;
            scanner.search_or_skip(below_any.or_else(|| after_name(strip_string(path, name)?)))
        })
    }

    fn search_array(&mut self, path: &[u8]) -> Option<bool> {
        let below_any = self.after_wildcard(path);
        let (digits, rest) =
            path.split_at(path.iter().take_while(|it| it.is_ascii_digit()).count());
        let wanted = str::from_utf8(digits).ok().and_then(|digits| digits.parse::<usize>().ok());
        self.search_items(b']', |scanner, index| {
            scanner.search_or_skip(below_any.or(after_name(rest).filter(|_| wanted == Some(index))))
        })
    }

    /// The rest of a path that begins with a wildcard.
    fn after_wildcard<'path>(&self, path: &'path [u8]) -> Option<&'path [u8]> {
        after_name(path.strip_prefix(b"*")?).filter(|_| self.wildcards == Wildcards::On)
    }

    /// Passes each item of the next object or array to `search`, with its index, until a match.
    fn search_items(
        &mut self,
        closing: u8,
        mut search: impl FnMut(&mut Self, usize) -> Option<bool>,
    ) -> Option<bool> {
        self.advance(1)?;
        let mut index = 0;
        while !self.eat(closing) {
            if index > 0 && !self.eat(b',') {
                return None;
            }
            if search(self, index)? {
                return Some(true);
            }
            index += 1;
        }
        Some(false)
    }

    fn search_or_skip(&mut self, path: Option<&[u8]>) -> Option<bool> {
        match path {
            Some(path) => self.search(path),
            None => self.skip().map(|()| false),
        }
    }

    /// Skips the next value.
    fn skip(&mut self) -> Option<()> {
        let mut depth = 0_usize;
        loop {
            match self.peek()? {
                b'"' => self.string()?,
                b'{' | b'[' => {
                    depth += 1;
                    self.advance(1)?
                }
                b'}' | b']' => {
                    depth = depth.checked_sub(1)?;
                    self.advance(1)?
                }
                b',' | b':' if depth > 0 => self.advance(1)?,
                _ => self.literal()?,
            };
            if depth == 0 {
                return Some(());
            }
        }
    }

    /// Takes a string, and returns the bytes between its quotes with their escapes.
    fn string(&mut self) -> Option<&'a [u8]> {
        self.eat(b'"').then_some(())?;
        let mut length = 0;
        loop {
            length += self.rest.get(length..)?.iter().position(|it| matches!(it, b'"' | b'\\'))?;
            if self.rest.get(length) == Some(&b'"') {
                return self.advance(length + 1)?.get(..length);
            }
            length += 2;
        }
    }

    /// Takes a number, `true`, `false` or `null`.
    fn literal(&mut self) -> Option<&'a [u8]> {
        let belongs = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.');
        let length = self.rest.iter().take_while(|byte| belongs(**byte)).count();
        self.advance(length).filter(|literal| !literal.is_empty())
    }

    /// Skips whitespace, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        self.rest = self.rest.trim_ascii_start();
        self.rest.first().copied()
    }

    /// Takes `byte` if it comes next.
    fn eat(&mut self, byte: u8) -> bool {
        self.peek() == Some(byte) && self.advance(1).is_some()
    }

    fn advance(&mut self, count: usize) -> Option<&'a [u8]> {
        self.rest.split_off(..count)
    }
}

/// The path below a name, given the part of the path that follows the name; `None` if the name ends
/// in the middle of a name of the path.
fn after_name(rest: &[u8]) -> Option<&[u8]> {
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix(b".") }
}

/// The rest of `text`, if `text` begins with the content of the JSON `string`.
fn strip_string<'a>(mut text: &'a [u8], mut string: &[u8]) -> Option<&'a [u8]> {
    while let Some(&byte) = string.split_off_first() {
        text = if byte == b'\\' {
            text.strip_prefix(take_escape(&mut string)?.encode_utf8(&mut [0; 4]).as_bytes())?
        } else {
            text.strip_prefix(&[byte])?
        };
    }
    Some(text)
}

/// Takes the escape that follows a backslash.
fn take_escape(string: &mut &[u8]) -> Option<char> {
    Some(match *string.split_off_first()? {
        byte @ (b'"' | b'\\' | b'/') => char::from(byte),
        b'b' => '\x08',
        b'f' => '\x0c',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        b'u' => {
            let first = take_code_unit(string)?;
            if let Some(character) = char::from_u32(first.into()) {
                return Some(character);
            }
            *string = string.strip_prefix(b"\\u")?;
            char::decode_utf16([first, take_code_unit(string)?]).next()?.ok()?
        }
        _ => return None,
    })
}

/// Takes the four hexadecimal digits of a UTF-16 code unit.
fn take_code_unit(string: &mut &[u8]) -> Option<u16> {
    u16::from_str_radix(str::from_utf8(string.split_off(..4)?).ok()?, 16).ok()
}
