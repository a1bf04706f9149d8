//! A JSON document whose numbers keep every digit, which the type of `serde_json` does not.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigdecimal::{BigDecimal, ToPrimitive as _};
use serde::de::IgnoredAny;

use crate::budget::{steps_for_bytes, steps_for_digits};
use crate::error::{DocumentError, cause, short};
use crate::json::quoted;
use crate::output::DEPTH_MAX;

/// Exact arithmetic takes time with the digits of a number, also with those of its exponent.
pub(crate) const DIGITS_MAX: usize = 1300;
const EXPONENT_MAX: u32 = 400;

pub(crate) type Members = BTreeMap<String, Json>;

#[derive(Clone, Debug)]
pub(crate) enum Json {
    Null,
    Bool(bool),
    /// The text of the number.
    Number(String),
    String(String),
    Array(Vec<Json>),
    Object(Members),
}

impl Json {
    /// Of two members with the same name, the last counts, as in the parsers of other registries.
    pub(crate) fn parse_schema(text: &str) -> Result<Self, String> {
        Parser { rest: text, allows_duplicates: true }.document()
    }

    pub(crate) fn parse_value(text: &str) -> Result<Self, String> {
        Parser { rest: text, allows_duplicates: false }.document()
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

    pub(crate) fn object(&self) -> Result<&Members, DocumentError> {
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
            Self::String(name) if matches!(name.as_str(), "NaN" | "Infinity" | "-Infinity") => {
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
        let member = |(name, value): (&String, &Self)| steps_for_bytes(name.len()) + value.steps();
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
            |(name, value): (&String, &Self)| format!("{}:{}", quoted(name), value.sorted());
        match self {
            Self::Null | Self::Bool(_) => self.describe(),
            Self::Number(text) => text.clone(),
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

/// Splits a text whose syntax `serde_json` has checked.
struct Parser<'a> {
    rest: &'a str,
    allows_duplicates: bool,
}

impl Parser<'_> {
    fn document(mut self) -> Result<Json, String> {
        serde_json::from_str::<IgnoredAny>(self.rest)
            .map_err(|error| format!("expected JSON: {}", cause(error)))?;
        Ok(self.value(0)?)
    }

    fn value(&mut self, depth: usize) -> Result<Json, DocumentError> {
        if self.take('[') {
            let mut items = Vec::new();
            while !self.is_at_end(']', depth)? {
                items.push(self.value(depth + 1).map_err(|it| it.in_item(items.len()))?);
            }
            Ok(Json::Array(items))
        } else if self.take('{') {
            let mut members = Members::new();
            while !self.is_at_end('}', depth)? {
                let name = self.string()?;
                if !self.allows_duplicates && members.contains_key(&name) {
                    return Err(DocumentError::new("the member occurs twice").in_member(&name));
                }
                let value = self.value(depth + 1).map_err(|it| it.in_member(&name))?;
                members.insert(name, value);
            }
            Ok(Json::Object(members))
        } else if self.rest.starts_with('"') {
            self.string().map(Json::String)
        } else {
            self.literal()
        }
    }

    fn is_at_end(&mut self, bracket: char, depth: usize) -> Result<bool, DocumentError> {
        if depth == DEPTH_MAX {
            return Err(DocumentError::new(format!("more than {DEPTH_MAX} levels are nested")));
        }
        Ok(self.take(bracket))
    }

    /// Skips separators, and then the bracket if it is next.
    fn take(&mut self, bracket: char) -> bool {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r', ',', ':']);
        self.rest.strip_prefix(bracket).inspect(|rest| self.rest = rest).is_some()
    }

    fn string(&mut self) -> Result<String, DocumentError> {
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let string = strings.next().and_then(Result::ok);
        self.rest = &self.rest[strings.byte_offset()..];
        string.ok_or_else(|| DocumentError::new("a string has half of a surrogate pair"))
    }

    fn literal(&mut self) -> Result<Json, DocumentError> {
        let end = self.rest.find([' ', '\t', '\n', '\r', ',', ']', '}']);
        let (word, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        match word {
            "null" => return Ok(Json::Null),
            "true" | "false" => return Ok(Json::Bool(word == "true")),
            _ => {}
        }
        let is_in_range =
            exponent(word).is_some_and(|exponent| exponent.unsigned_abs() <= EXPONENT_MAX);
        if word.len() > DIGITS_MAX || !is_in_range {
            return Err(DocumentError::new(format!(
                "a number has more than {DIGITS_MAX} digits, or an exponent beyond {EXPONENT_MAX}"
            )));
        }
        Ok(Json::Number(word.to_owned()))
    }
}

fn exponent(number: &str) -> Option<i32> {
    number.split_once(['e', 'E']).map_or(Some(0), |(_, exponent)| exponent.parse().ok())
}
