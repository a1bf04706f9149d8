//! Dates, times, durations, decimals and money: the values that people write in another way than a
//! schema stores them.
//!
//! In the [comparable form](crate::Form::Comparable) of the JSON, each such *quantity* is a string
//! with its kind and its amount, which a search compares with the text of a condition.

use std::cmp::Ordering;

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::BigInt;
use serde::{Deserialize, Serialize};

use crate::cells::{DecimalMark, TimeReader, TimeUnit, duration_nanos, read_decimal, split_money};
use crate::error::DocumentError;
use crate::json::quoted;
use crate::value::Json;

/// The time for printing a decimal grows with the square of its length.
pub(crate) const DECIMAL_BYTES_MAX: usize = 512;

/// A decimal with a larger scale is written with an exponent.
const SCALE_PLAIN_MAX: i64 = 100;

/// The beginning of a quantity in JSON. No other string of an Avro or Protobuf value is printed
/// with an escaped slash.
const MARK: &str = r#""\/"#;

/// A decoded date, time, duration, decimal or amount of money.
#[derive(Serialize, Deserialize)]
pub struct Quantity {
    kind: QuantityKind,
    /// A number in JSON. Dates, times and durations count nanoseconds.
    amount: String,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum QuantityKind {
    Time(TimeUnit),
    /// Protobuf's `Timestamp`, which is a string in each form of the JSON.
    Timestamp,
    Duration,
    Decimal,
    Money {
        currency: String,
    },
}

/// The result of comparing a quantity with a text.
#[derive(Debug, PartialEq, Eq)]
pub enum QuantityComparison {
    Ordered(Ordering),
    /// The amounts have different currencies.
    Unordered,
    /// The text is meant for the field's JSON, as a number of days or `null` is.
    NotApplicable,
    /// The reason why the text is no value of the field's type.
    Unreadable(String),
}

impl Quantity {
    pub(crate) const fn new(kind: QuantityKind, amount: String) -> Self {
        Self { kind, amount }
    }

    pub(crate) fn time(unit: TimeUnit, count: i128) -> Self {
        Self::new(QuantityKind::Time(unit), (count * unit.nanos()).to_string())
    }

    pub(crate) fn json(&self) -> String {
        let string = quoted(&serde_json::to_string(self).unwrap_or_default());
        string.replacen('"', MARK, 1)
    }

    /// The quantity that a field of comparable JSON holds, if any.
    pub fn of_field(json: &[u8]) -> Option<Self> {
        json.strip_prefix(MARK.as_bytes())?;
        let content: String = serde_json::from_slice(json).ok()?;
        serde_json::from_str(content.strip_prefix('/')?).ok()
    }

    /// Whether the text is a number with the unit of a duration, or with a currency.
    pub fn has_unit(text: &str) -> bool {
        duration_nanos(text).is_ok()
            || split_money(text).is_some_and(|(amount, _)| read_decimal(amount).is_ok())
    }

    /// With `is_equation`, a time that the field could not hold is unreadable, because no record
    /// could match it.
    pub fn compare(&self, text: &str, is_equation: bool, reader: TimeReader) -> QuantityComparison {
        let text = text.trim();
        let is_number = DecimalMark::Point.fits(text);
        let from_nanos = |nanos: Result<i128, String>| nanos.map(BigDecimal::from);
        let decimal = |text: &str| Ok::<_, String>(read_decimal(text)?.decimal()?);
        let wanted = match &self.kind {
            QuantityKind::Decimal => decimal(text),
            QuantityKind::Money { currency } => match split_money(text) {
                Some((_, other)) if other != currency => return QuantityComparison::Unordered,
                Some((amount, _)) => decimal(amount),
                None => decimal(text),
            },
            _ if is_number => return QuantityComparison::NotApplicable,
            QuantityKind::Time(unit) if is_equation => {
                from_nanos(unit.count(text, reader).map(|count| count * unit.nanos()))
            }
            QuantityKind::Time(unit) => from_nanos(unit.read(text, reader)),
            QuantityKind::Timestamp => match TimeUnit::TIMESTAMP.read(text, reader) {
                // As a string, a timestamp can be ordered by its beginning, such as `2030-01`.
                Err(_) if !is_equation && text.find('-') == Some(4) => {
                    return QuantityComparison::NotApplicable;
                }
                nanos => from_nanos(nanos),
            },
            QuantityKind::Duration => from_nanos(duration_nanos(text)),
        };
        let own = Json::parse_value(&self.amount).ok().and_then(|amount| amount.decimal().ok());
        match (own, wanted) {
            (Some(own), Ok(wanted)) => QuantityComparison::Ordered(own.cmp(&wanted)),
            (_, Err(reason)) if text.starts_with(|first: char| first.is_ascii_digit()) => {
                QuantityComparison::Unreadable(reason)
            }
            _ => QuantityComparison::NotApplicable,
        }
    }
}

/// The digits of a decimal, from their bytes in two's complement.
pub(crate) fn unscaled(bytes: &[u8]) -> Option<BigInt> {
    (1..=DECIMAL_BYTES_MAX).contains(&bytes.len()).then(|| BigInt::from_signed_bytes_be(bytes))
}

pub(crate) fn decimal_json(unscaled: BigInt, scale: i64) -> String {
    if (0..=SCALE_PLAIN_MAX).contains(&scale) {
        BigDecimal::new(unscaled, scale).to_plain_string()
    } else {
        format!("{unscaled}e{}", -i128::from(scale))
    }
}

/// A decimal that is written as a number or in a string.
pub(crate) fn written_decimal<'a>(value: &Json<'a>) -> Result<Json<'a>, DocumentError> {
    match value {
        Json::Number(_) => Ok(value.clone()),
        Json::String(text) => read_decimal(text).map_err(DocumentError::new),
        _ => Err(value.is_not("a number")),
    }
}
