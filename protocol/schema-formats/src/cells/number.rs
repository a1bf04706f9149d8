//! Numbers as spreadsheets save them: with either decimal mark, and with grouped digits.

use std::borrow::Cow;
use std::str::FromStr;

use super::expected;
use crate::error::short;
use crate::json::quoted;
use crate::value::Json;

/// Beside the point or the comma, these signs group digits.
const GROUP_SIGNS: [char; 6] = [' ', '\u{a0}', '\u{2009}', '\u{202f}', '\'', '’'];

/// The sign between the integer part and the fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecimalMark {
    Point,
    Comma,
}

impl DecimalMark {
    /// Whether the cell is a number with this mark.
    pub fn fits(self, cell: &str) -> bool {
        read(cell.trim(), self).is_some()
    }
}

impl FromStr for DecimalMark {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "." | "point" => Ok(Self::Point),
            "," | "comma" => Ok(Self::Comma),
            _ => Err("expected point or comma".to_owned()),
        }
    }
}

/// The explanation for a cell such as `1,234`, whose value depends on the decimal mark.
pub fn ambiguity(cell: &str) -> Option<String> {
    if !cell.bytes().any(|byte| matches!(byte, b'.' | b',')) {
        return None;
    }
    let cell = cell.trim();
    let with_comma = read(cell, DecimalMark::Comma)?;
    let with_point = read(cell, DecimalMark::Point).filter(|number| *number != with_comma)?;
    Some(format!(
        "{cell:?} is {with_point} with a decimal point, but {with_comma} with a decimal comma; \
         set `--csv-decimal-mark` to point or comma"
    ))
}

pub(super) fn number(cell: &str, mark: Option<DecimalMark>) -> Result<Cow<'_, str>, String> {
    if matches!(cell, "NaN" | "Infinity" | "-Infinity") {
        return Ok(quoted(cell).into());
    }
    if mark.is_none()
        && cell.contains(',')
        && let Some(reason) = ambiguity(cell)
    {
        return Err(reason);
    }
    let what = match mark {
        None => "a number without a unit",
        Some(DecimalMark::Point) => "a number such as 1234.5",
        Some(DecimalMark::Comma) => "a number such as 1234,5",
    };
    read_any(cell, mark).ok_or_else(|| expected(what, cell))
}

pub(super) fn integer(cell: &str, mark: Option<DecimalMark>) -> Result<Cow<'_, str>, String> {
    if mark.is_none()
        && let Some(reason) = ambiguity(cell)
    {
        return Err(reason);
    }
    let refusal = || expected("an integer", cell);
    let number = read_any(cell, mark).ok_or_else(refusal)?;
    if number.contains('e') {
        return Err(refusal() + ", which may have lost digits; save the column with all its digits");
    }
    let Some((whole, fraction)) = number.split_once('.') else { return Ok(number) };
    fraction.bytes().all(|digit| digit == b'0').then(|| whole.to_owned().into()).ok_or_else(refusal)
}

/// The number in a string of JSON or in a condition, for which no option names the decimal mark.
pub(crate) fn read_decimal(text: &str) -> Result<Json<'static>, String> {
    let text = text.trim();
    if text.contains(',') && ambiguity(text).is_some() {
        return Err(format!(
            "{:?} has two readings; write a decimal point, and do not group the digits",
            short(text)
        ));
    }
    let number = read_any(text, None).ok_or_else(|| expected("a number", text))?;
    Json::parse_value(&number).map(Json::into_owned)
}

/// The amount and the currency of `12.50 EUR` or `EUR 12.50`.
pub(crate) fn split_money(text: &str) -> Option<(&str, &str)> {
    let text = text.trim();
    let is_code = |code: &str| code.len() == 3 && code.bytes().all(|it| it.is_ascii_uppercase());
    let code_first = text.split_once(char::is_whitespace).map(|(code, amount)| (amount, code));
    let orders = [text.rsplit_once(char::is_whitespace), code_first];
    orders.into_iter().flatten().find(|(_, code)| is_code(code))
}

/// Currencies with three decimals exist, so `1.234 KWD` needs the mark.
pub(super) fn money(cell: &str, mark: Option<DecimalMark>) -> Result<String, String> {
    let (amount, currency) =
        split_money(cell).ok_or_else(|| expected("money such as 12.50 EUR", cell))?;
    match ambiguity(amount) {
        Some(reason) if mark.is_none() => Err(reason),
        _ => Ok(format!("{} {currency}", number(amount.trim(), mark)?)),
    }
}

fn read_any(cell: &str, mark: Option<DecimalMark>) -> Option<Cow<'_, str>> {
    match mark {
        Some(mark) => read(cell, mark),
        None => read(cell, DecimalMark::Point).or_else(|| read(cell, DecimalMark::Comma)),
    }
}

/// The number in JSON.
fn read(cell: &str, mark: DecimalMark) -> Option<Cow<'_, str>> {
    if is_json(cell, mark) {
        return Some(cell.into());
    }
    let (mark, group_sign) = if mark == DecimalMark::Point { ('.', ',') } else { (',', '.') };
    let (sign, unsigned) = split_sign(cell);
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, format!("e{}", exponent.parse::<i16>().ok()?)),
        None => (unsigned, String::new()),
    };
    let (whole, fraction) = mantissa.split_once(mark).unwrap_or((mantissa, ""));
    let whole = if exponent.is_empty() { ungrouped(whole, group_sign)? } else { whole.to_owned() };
    let has_only_digits = whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
    if !has_only_digits || (whole.is_empty() && fraction.is_empty()) {
        return None;
    }
    let point = if fraction.is_empty() { "" } else { "." };
    Some(format!("{sign}{:0>1}{point}{fraction}{exponent}", whole.trim_start_matches('0')).into())
}

/// Whether the cell is a number that needs no change, as most are.
fn is_json(cell: &str, mark: DecimalMark) -> bool {
    let unsigned = cell.strip_prefix('-').unwrap_or(cell).as_bytes();
    let digits = unsigned.iter().take_while(|byte| byte.is_ascii_digit()).count();
    match unsigned.split_at(digits) {
        ([] | [b'0', _, ..], _) => false,
        (_, [b'.', fraction @ ..]) if mark == DecimalMark::Point => {
            !fraction.is_empty() && fraction.iter().all(u8::is_ascii_digit)
        }
        (_, rest) => rest.is_empty(),
    }
}

fn split_sign(cell: &str) -> (&str, &str) {
    match cell.strip_prefix(['-', '−']) {
        Some(rest) => ("-", rest),
        None => ("", cell.strip_prefix('+').unwrap_or(cell)),
    }
}

/// `None` unless one sign makes groups of three digits.
fn ungrouped(whole: &str, group_sign: char) -> Option<String> {
    let is_sign = |char: &char| *char == group_sign || GROUP_SIGNS.contains(char);
    let Some(sign) = whole.chars().find(is_sign) else { return Some(whole.to_owned()) };
    let (first, rest) = whole.split_once(sign)?;
    let is_grouped = (1..=3).contains(&first.len())
        && !first.starts_with('0')
        && rest.split(sign).all(|group| group.len() == 3);
    is_grouped.then(|| whole.replace(sign, ""))
}
