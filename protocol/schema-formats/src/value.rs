//! A JSON document whose numbers keep every digit, which the types of the libraries do not. It
//! borrows its numbers, and its strings without escapes, from its text.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt::{self, Write as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigdecimal::{BigDecimal, ToPrimitive as _};
use jiter::{Jiter, JiterError, JiterResult, Peek};
use serde::de::IgnoredAny;

use crate::budget::{steps_for_bytes, steps_for_digits};
use crate::error::{DocumentError, cause, short};
use crate::json::quoted;
use crate::output::DEPTH_MAX;

/// Exact arithmetic takes time with the digits of a number, also with those of its exponent.
pub(crate) const DIGITS_MAX: usize = 1300;
const EXPONENT_MAX: u32 = 400;

pub(crate) type Members<'a> = BTreeMap<Cow<'a, str>, Json<'a>>;

#[derive(Clone, Debug)]
pub(crate) enum Json<'a> {
    Null,
    Bool(bool),
    /// The text of the number.
    Number(Cow<'a, str>),
    String(Cow<'a, str>),
    Array(Vec<Self>),
    Object(Members<'a>),
}

impl<'a> Json<'a> {
    /// Of two members with the same name, the last counts, as in the parsers of other registries.
    pub(crate) fn parse_schema(text: &'a str) -> Result<Self, String> {
        TreeBuilder { text, tokens: Jiter::new(text), allows_duplicates: true }.document()
    }

    pub(crate) fn parse_value(text: &'a str) -> Result<Self, String> {
        TreeBuilder { text, tokens: Jiter::new(text), allows_duplicates: false }.document()
    }

    pub(crate) fn into_owned(self) -> Json<'static> {
        let owned = |text: Cow<'_, str>| Cow::<'static, str>::Owned(text.into_owned());
        match self {
            Self::Null => Json::Null,
            Self::Bool(flag) => Json::Bool(flag),
            Self::Number(text) => Json::Number(owned(text)),
            Self::String(text) => Json::String(owned(text)),
            Self::Array(items) => Json::Array(items.into_iter().map(Self::into_owned).collect()),
            Self::Object(members) => Json::Object(
                members
                    .into_iter()
                    .map(|(name, value)| (owned(name), value.into_owned()))
                    .collect(),
            ),
        }
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    pub(crate) fn string(&self) -> Result<&str, DocumentError> {
        self.as_str().ok_or_else(|| self.is_not("a string"))
    }

    pub(crate) fn boolean(&self) -> Result<bool, DocumentError> {
        if let Self::Bool(flag) = self { Ok(*flag) } else { Err(self.is_not("true or false")) }
    }

    pub(crate) fn array(&self) -> Result<&[Self], DocumentError> {
        if let Self::Array(items) = self { Ok(items) } else { Err(self.is_not("an array")) }
    }

    pub(crate) fn object(&self) -> Result<&Members<'a>, DocumentError> {
        if let Self::Object(members) = self { Ok(members) } else { Err(self.is_not("an object")) }
    }

    pub(crate) fn decimal(&self) -> Result<BigDecimal, DocumentError> {
        let number = if let Self::Number(text) = self { text.parse().ok() } else { None };
        number.ok_or_else(|| self.is_not("a number"))
    }

    /// `1.0` and `1e2` are integers, too.
    pub(crate) fn integer<T: TryFrom<i128>>(&self) -> Option<T> {
        let Self::Number(text) = self else { return None };
        let exact = || self.decimal().ok().filter(BigDecimal::is_integer)?.to_i128();
        text.parse::<i128>().ok().or_else(exact)?.try_into().ok()
    }

    /// A finite number within the range of the type, or one of the names that the decoder prints.
    pub(crate) fn float<T: std::str::FromStr + Into<f64> + Copy>(&self) -> Option<T> {
        match self {
            Self::Number(text) => text.parse().ok().filter(|it: &T| (*it).into().is_finite()),
            Self::String(name) if matches!(&**name, "NaN" | "Infinity" | "-Infinity") => {
                name.parse().ok()
            }
            _ => None,
        }
    }

    pub(crate) fn base64(&self) -> Result<Vec<u8>, DocumentError> {
        let bytes = self.as_str().and_then(|text| STANDARD.decode(text).ok());
        bytes.ok_or_else(|| self.is_not("a string in Base64"))
    }

    /// Bytes in Base64, or as an array of numbers.
    pub(crate) fn bytes(&self) -> Result<Vec<u8>, DocumentError> {
        let Self::Array(items) = self else { return self.base64() };
        let bytes: Option<_> = items.iter().map(Self::integer::<u8>).collect();
        bytes.ok_or_else(|| self.is_not("a string in Base64, or numbers from 0 to 255"))
    }

    /// The steps for reading this value, without its items or members.
    pub(crate) fn own_steps(&self) -> usize {
        match self {
            Self::Number(text) => {
                let exponent = exponent(text).unwrap_or_default().unsigned_abs() as usize;
                steps_for_digits(text.len() + exponent)
            }
            Self::String(text) => steps_for_bytes(text.len()),
            _ => 1,
        }
    }

    /// The steps for reading all of this value.
    pub(crate) fn steps(&self) -> usize {
        let member =
            |(name, value): (&Cow<'_, str>, &Self)| steps_for_bytes(name.len()) + value.steps();
        match self {
            Self::Array(items) => 1 + items.iter().map(Self::steps).sum::<usize>(),
            Self::Object(members) => 1 + members.iter().map(member).sum::<usize>(),
            scalar => scalar.own_steps(),
        }
    }

    pub(crate) fn is_not(&self, expected: impl AsRef<str>) -> DocumentError {
        DocumentError::new(format!("expected {}, found {}", expected.as_ref(), self.describe()))
    }

    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Null => "null".to_owned(),
            Self::Bool(flag) => flag.to_string(),
            Self::Number(text) => short(text).into_owned(),
            Self::String(text) => format!("{:?}", short(text)),
            Self::Array(_) => "an array".to_owned(),
            Self::Object(_) => "an object".to_owned(),
        }
    }

    /// JSON without white space, with the members of each object sorted.
    pub(crate) fn sorted(&self) -> String {
        let member =
            |(name, value): (&Cow<'_, str>, &Self)| format!("{}:{}", quoted(name), value.sorted());
        match self {
            Self::Null | Self::Bool(_) => self.describe(),
            Self::Number(text) => (**text).to_owned(),
            Self::String(text) => quoted(text),
            Self::Array(items) => {
                format!("[{}]", items.iter().map(Self::sorted).collect::<Vec<_>>().join(","))
            }
            Self::Object(members) => {
                format!("{{{}}}", members.iter().map(member).collect::<Vec<_>>().join(","))
            }
        }
    }

    /// A text that two documents share exactly if they are equal as values.
    pub(crate) fn canonical(&self) -> String {
        let mut text = String::new();
        self.write_canonical(&mut text);
        text
    }

    fn write_canonical(&self, text: &mut String) {
        match self {
            Self::Null | Self::Bool(_) => text.push_str(&self.describe()),
            Self::Number(_) => {
                let number = self.decimal().unwrap_or_default().normalized();
                let (digits, scale) = number.into_bigint_and_exponent();
                _ = write!(text, "{digits}e{}", -scale);
            }
            Self::String(string) => _ = write!(text, "{}\"{string}", string.len()),
            Self::Array(items) => {
                text.push('[');
                for item in items {
                    item.write_canonical(text);
                }
                text.push(']');
            }
            Self::Object(members) => {
                text.push('{');
                for (name, value) in members {
                    _ = write!(text, "{}\"{name}", name.len());
                    value.write_canonical(text);
                }
                text.push('}');
            }
        }
        text.push(',');
    }
}

/// The names and values of an object that has only strings, in the order of the text.
pub(crate) fn string_members(text: &str) -> JiterResult<Vec<[Cow<'_, str>; 2]>> {
    let mut tokens = Jiter::new(text);
    let mut members = Vec::new();
    let mut next = tokens.next_object()?.map(|name| borrowed_from(text, name));
    while let Some(name) = next {
        members.push([name, borrowed_from(text, tokens.next_str()?)]);
        next = tokens.next_key()?.map(|name| borrowed_from(text, name));
    }
    tokens.finish().and(Ok(members))
}

/// A string with escapes is not a part of the text, but of the parser's buffer.
fn borrowed_from<'a>(text: &'a str, string: &str) -> Cow<'a, str> {
    text.substr_range(string).map_or_else(|| string.to_owned().into(), |range| text[range].into())
}

/// Builds a document from the tokens of `jiter`, which shows the text of each number.
///
/// Its errors assume a valid syntax. [`Self::document`] checks that only after an error.
struct TreeBuilder<'a> {
    text: &'a str,
    tokens: Jiter<'a>,
    allows_duplicates: bool,
}

impl<'a> TreeBuilder<'a> {
    fn document(mut self) -> Result<Json<'a>, String> {
        let value = self.next_value(0);
        let value = value.and_then(|value| self.tokens.finish().map_err(invalid).and(Ok(value)));
        // All other messages about the syntax of JSON come from `serde_json`, too.
        value.map_err(|error| match serde_json::from_str::<IgnoredAny>(self.text) {
            Ok(_) => error.into(),
            Err(error) => format!("expected JSON: {}", cause(error)),
        })
    }

    fn next_value(&mut self, depth: usize) -> Result<Json<'a>, DocumentError> {
        let first = self.tokens.peek().map_err(invalid)?;
        self.value(first, depth)
    }

    fn value(&mut self, first: Peek, depth: usize) -> Result<Json<'a>, DocumentError> {
        match first {
            Peek::Array | Peek::Object if depth == DEPTH_MAX => {
                Err(DocumentError::new(format!("more than {DEPTH_MAX} levels are nested")))
            }
            Peek::Array => self.items(depth + 1).map(Json::Array),
            Peek::Object => self.members(depth + 1).map(Json::Object),
            Peek::String => {
                let string = self.tokens.known_str().map_err(invalid_string)?;
                Ok(Json::String(borrowed_from(self.text, string)))
            }
            Peek::Null => self.tokens.known_null().map(|()| Json::Null).map_err(invalid),
            Peek::True | Peek::False => {
                self.tokens.known_bool(first).map(Json::Bool).map_err(invalid)
            }
            _ => self.number(first),
        }
    }

    fn items(&mut self, depth: usize) -> Result<Vec<Json<'a>>, DocumentError> {
        let mut items = Vec::new();
        let mut next = self.tokens.known_array().map_err(invalid)?;
        while let Some(first) = next {
            items.push(self.value(first, depth).map_err(|error| error.in_item(items.len()))?);
            next = self.tokens.array_step().map_err(invalid)?;
        }
        Ok(items)
    }

    fn members(&mut self, depth: usize) -> Result<Members<'a>, DocumentError> {
        let text = self.text;
        let mut members = Members::new();
        let mut next = self.tokens.known_object().map_err(invalid_string)?;
        while let Some(name) = next {
            let entry = members.entry(borrowed_from(text, name));
            if !self.allows_duplicates && matches!(entry, Entry::Occupied(_)) {
                return Err(DocumentError::new("the member occurs twice").in_member(entry.key()));
            }
            let value = self.next_value(depth).map_err(|error| error.in_member(entry.key()))?;
            entry.insert_entry(value);
            next = self.tokens.next_key().map_err(invalid_string)?;
        }
        Ok(members)
    }

    fn number(&mut self, first: Peek) -> Result<Json<'a>, DocumentError> {
        let start = self.tokens.current_index();
        let length = self.tokens.known_number_bytes(first).ok().map(<[u8]>::len);
        let length = length.filter(|length| *length <= DIGITS_MAX);
        let number = length.and_then(|length| self.text.get(start..start + length));
        let is_in_range = |exponent: i32| exponent.unsigned_abs() <= EXPONENT_MAX;
        match number.filter(|number| exponent(number).is_some_and(is_in_range)) {
            Some(number) => Ok(Json::Number(number.into())),
            None => Err(DocumentError::new(format!(
                "a number has more than {DIGITS_MAX} digits, or an exponent beyond {EXPONENT_MAX}"
            ))),
        }
    }
}

fn invalid(error: impl fmt::Display) -> DocumentError {
    DocumentError::new(cause(error))
}

fn invalid_string(_: JiterError) -> DocumentError {
    DocumentError::new("a string has half of a surrogate pair")
}

fn exponent(number: &str) -> Option<i32> {
    let letter = number.bytes().position(|byte| matches!(byte, b'e' | b'E'));
    letter.map_or(Some(0), |letter| number[letter + 1..].parse().ok())
}
