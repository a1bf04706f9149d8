//! The messages that stand for a date, a time, a duration, a decimal or money.
//!
//! A message is readable only if its readable JSON is encoded as the same fields again. Any other
//! message, such as a date without a year, is shown by its fields.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigdecimal::{BigDecimal, ToPrimitive as _};
use prost_types::Timestamp;
use prost_types::field_descriptor_proto::Type;

use super::catalog::{CatalogMessage, FieldKind};
use super::wire::{FieldValues, WireValue};
use crate::cells::{
    CellKind, NANOS_PER_SECOND, TimeReader, TimeUnit, duration_nanos, read_decimal, split_money,
};
use crate::error::DocumentError;
use crate::json::quoted;
use crate::quantity::{Quantity, QuantityKind, decimal_json, unscaled, written_decimal};
use crate::value::{Json, Members};

const TIME_OF_DAY: TimeUnit = TimeUnit::OfDay { nanos: 1 };

/// Money counts billionths.
const MONEY_SCALE: i64 = 9;

#[derive(Clone, Copy)]
pub(super) enum QuantityType {
    Timestamp,
    Duration,
    Date,
    TimeOfDay,
    Money,
    /// Google's, with the digits in a string.
    TextDecimal,
    /// Confluent's, with the digits in bytes.
    BinaryDecimal,
}

/// The meaning of a message.
pub(super) struct Reading {
    pub(super) quantity: Quantity,
    /// `None` if the usual JSON is also the readable JSON.
    pub(super) readable: Option<String>,
}

impl QuantityType {
    pub(super) fn of(full_name: &str) -> Option<Self> {
        Some(match full_name {
            "google.protobuf.Timestamp" => Self::Timestamp,
            "google.protobuf.Duration" => Self::Duration,
            "google.type.Date" => Self::Date,
            "google.type.TimeOfDay" => Self::TimeOfDay,
            "google.type.Money" => Self::Money,
            "google.type.Decimal" => Self::TextDecimal,
            "confluent.type.Decimal" => Self::BinaryDecimal,
            _ => return None,
        })
    }

    pub(super) fn cell_kinds(self) -> Vec<CellKind> {
        match self {
            Self::Timestamp => vec![CellKind::TimeText(TimeUnit::TIMESTAMP)],
            Self::Duration => vec![CellKind::Word],
            Self::Date => vec![CellKind::TimeText(TimeUnit::Days), CellKind::Json],
            Self::TimeOfDay => vec![CellKind::TimeText(TIME_OF_DAY), CellKind::Json],
            Self::Money => vec![CellKind::Money, CellKind::Json],
            Self::TextDecimal | Self::BinaryDecimal => vec![CellKind::Number, CellKind::Json],
        }
    }

    /// `None` if the fields are no valid value.
    pub(super) fn read(
        self,
        message: &CatalogMessage,
        fields: &FieldValues<'_>,
    ) -> Option<Reading> {
        let parts = Parts { message, fields };
        let counted = |kind| {
            let [seconds, nanos] = parts.integers(["seconds", "nanos"])?;
            let amount = (seconds * NANOS_PER_SECOND + nanos).to_string();
            Some(Reading { quantity: Quantity::new(kind, amount), readable: None })
        };
        let (reading, field_count) = match self {
            Self::Timestamp => (counted(QuantityKind::Timestamp), 2),
            Self::Duration => (counted(QuantityKind::Duration), 2),
            Self::Date => (parts.date(), 3),
            Self::TimeOfDay => (parts.time_of_day(), 4),
            Self::Money => (parts.money(), 3),
            Self::TextDecimal => (parts.text_decimal(), 1),
            Self::BinaryDecimal => (parts.binary_decimal(), 3),
        };
        reading.filter(|_| fields.len() == field_count)
    }

    /// The fields of a value as people write it; `None` for any other value.
    pub(super) fn members<'a>(
        self,
        value: &Json<'a>,
        reader: TimeReader,
    ) -> Result<Option<Members<'a>>, DocumentError> {
        let members = match (self, value) {
            (Self::Timestamp, Json::String(text)) => {
                let nanos = TimeUnit::TIMESTAMP.count(text, reader).map_err(DocumentError::new)?;
                let seconds = nanos.div_euclid(NANOS_PER_SECOND);
                numbers([("seconds", seconds), ("nanos", nanos.rem_euclid(NANOS_PER_SECOND))])
            }
            (Self::Duration, Json::String(text)) => {
                let nanos = duration_nanos(text).map_err(DocumentError::new)?;
                let seconds = nanos / NANOS_PER_SECOND;
                numbers([("seconds", seconds), ("nanos", nanos % NANOS_PER_SECOND)])
            }
            (Self::Date, Json::String(text)) => {
                let days = TimeUnit::Days.count(text, reader).map_err(DocumentError::new)?;
                date_members(days).ok_or_else(|| value.is_not("a date from the year 1 on"))?
            }
            (Self::TimeOfDay, Json::String(text)) => {
                clock_members(TIME_OF_DAY.count(text, reader).map_err(DocumentError::new)?)
            }
            (Self::Money, Json::String(_) | Json::Number(_)) => money_members(value)?,
            (Self::TextDecimal, Json::String(_) | Json::Number(_)) => {
                let digits = written_decimal(value)?.sorted();
                Members::from([("value".into(), Json::String(digits.into()))])
            }
            (Self::BinaryDecimal, Json::String(_) | Json::Number(_)) => {
                decimal_members(&written_decimal(value)?.decimal()?)
            }
            (Self::BinaryDecimal, Json::Object(given)) if !given.contains_key("scale") => {
                let Some(number @ Json::Number(_)) = given.get("value") else { return Ok(None) };
                let mut members = decimal_members(&number.decimal()?);
                members.extend(given.clone().into_iter().filter(|(name, _)| name != "value"));
                members
            }
            _ => return Ok(None),
        };
        Ok(Some(members))
    }
}

/// The fields of a message by their names, because a schema may bring its own file for the type.
struct Parts<'a> {
    message: &'a CatalogMessage,
    fields: &'a FieldValues<'a>,
}

impl Parts<'_> {
    fn scalar(&self, name: &str) -> Option<(Type, WireValue<'_>)> {
        let number = self.message.numbers.get(name)?;
        let field = self.message.fields.get(number).filter(|field| !field.is_repeated)?;
        let FieldKind::Scalar(scalar) = field.kind else { return None };
        Some((scalar, self.fields.get(*number)?.last().copied().unwrap_or(WireValue::zero(scalar))))
    }

    fn integers<const N: usize>(&self, names: [&str; N]) -> Option<[i128; N]> {
        let mut integers = [0; N];
        for (integer, name) in integers.iter_mut().zip(names) {
            let (scalar, wire) = self.scalar(name)?;
            *integer = wire.integer(scalar)?;
        }
        Some(integers)
    }

    fn bytes(&self, name: &str, expected: Type) -> Option<&[u8]> {
        match self.scalar(name)? {
            (scalar, WireValue::Bytes(bytes)) if scalar == expected => Some(bytes),
            _ => None,
        }
    }

    fn text(&self, name: &str) -> Option<&str> {
        str::from_utf8(self.bytes(name, Type::String)?).ok()
    }

    fn date(&self) -> Option<Reading> {
        let [year, month, day] = self.integers(["year", "month", "day"])?;
        let year = i64::try_from(year).ok().filter(|year| (1..=9999).contains(year))?;
        let midnight = Timestamp::date(year, month.try_into().ok()?, day.try_into().ok()?).ok()?;
        let days = i128::from(midnight.seconds) * NANOS_PER_SECOND / TimeUnit::Days.nanos();
        time_reading(TimeUnit::Days, days, TimeUnit::Days)
    }

    fn time_of_day(&self) -> Option<Reading> {
        let [hours, minutes, seconds, nanos] =
            self.integers(["hours", "minutes", "seconds", "nanos"])?;
        let is_valid = (0..60).contains(&minutes)
            && (0..60).contains(&seconds)
            && (0..NANOS_PER_SECOND).contains(&nanos);
        let total = ((hours * 60 + minutes) * 60 + seconds) * NANOS_PER_SECOND + nanos;
        let mut units = [1_000_000_000, 1_000_000, 1_000, 1].into_iter();
        let coarsest = units.find(|unit: &u32| nanos % i128::from(*unit) == 0)?;
        time_reading(TIME_OF_DAY, total, TimeUnit::OfDay { nanos: coarsest }).filter(|_| is_valid)
    }

    fn money(&self) -> Option<Reading> {
        let currency = self.text("currency_code")?;
        let [units, nanos] = self.integers(["units", "nanos"])?;
        let exact = BigDecimal::new((units * NANOS_PER_SECOND + nanos).into(), MONEY_SCALE);
        let decimals =
            if nanos == 0 { 0 } else { exact.normalized().fractional_digit_count().max(2) };
        let amount = exact.with_scale(decimals).to_plain_string();
        let text = format!("{amount} {currency}");
        let is_valid = nanos.abs() < NANOS_PER_SECOND
            && units.signum() * nanos >= 0
            && split_money(&text) == Some((amount.as_str(), currency));
        let quantity = Quantity::new(QuantityKind::Money { currency: currency.to_owned() }, amount);
        is_valid.then(|| Reading { quantity, readable: Some(quoted(&text)) })
    }

    fn text_decimal(&self) -> Option<Reading> {
        let text = self.text("value")?;
        let number = read_decimal(text).ok()?.sorted();
        let readable = (number == text).then(|| number.clone());
        Some(Reading { quantity: Quantity::new(QuantityKind::Decimal, number), readable })
    }

    /// Some serializers leave the precision at 0, or store that of a database's column. Such a
    /// precision is shown beside the number.
    fn binary_decimal(&self) -> Option<Reading> {
        let bytes = self.bytes("value", Type::Bytes)?;
        let [precision, scale] = self.integers(["precision", "scale"])?;
        let digits = unscaled(if bytes.is_empty() { &[0] } else { bytes })?;
        let number = decimal_json(digits.clone(), scale.try_into().ok()?);
        let reread = Json::parse_value(&number).ok()?.decimal().ok()?;
        let readable = if digits.to_signed_bytes_be() != bytes {
            None
        } else if i128::from(reread.digits()) == precision {
            Some(number.clone())
        } else {
            Some(format!(r#"{{"value":{number},"precision":{precision}}}"#))
        };
        Some(Reading { quantity: Quantity::new(QuantityKind::Decimal, number), readable })
    }
}

/// `shown` is the unit that decides the number of printed digits.
fn time_reading(unit: TimeUnit, count: i128, shown: TimeUnit) -> Option<Reading> {
    let text = shown.print(count * unit.nanos() / shown.nanos())?;
    Some(Reading { quantity: Quantity::time(unit, count), readable: Some(quoted(&text)) })
}

fn numbers<const N: usize>(fields: [(&'static str, i128); N]) -> Members<'static> {
    fields.map(|(name, number)| (name.into(), Json::Number(number.to_string().into()))).into()
}

fn date_members(days: i128) -> Option<Members<'static>> {
    let text = TimeUnit::Days.print(days)?;
    let mut parts = text.split('-').map(|part| part.parse().ok());
    Some(numbers([("year", parts.next()??), ("month", parts.next()??), ("day", parts.next()??)]))
}

fn clock_members(nanos: i128) -> Members<'static> {
    let seconds = nanos / NANOS_PER_SECOND;
    numbers([
        ("hours", seconds / 3600),
        ("minutes", seconds / 60 % 60),
        ("seconds", seconds % 60),
        ("nanos", nanos % NANOS_PER_SECOND),
    ])
}

fn money_members(value: &Json) -> Result<Members<'static>, DocumentError> {
    let parts = value.as_str().and_then(split_money);
    let (amount, currency) = parts.ok_or_else(|| value.is_not(r#"money such as "12.50 EUR""#))?;
    let amount = read_decimal(amount).map_err(DocumentError::new)?.decimal()?;
    let billionths = Some(amount * BigDecimal::from(NANOS_PER_SECOND))
        .filter(BigDecimal::is_integer)
        .and_then(|billionths| billionths.to_i128())
        .ok_or_else(|| value.is_not("at most 19 digits, and 9 decimals"))?;
    let units = billionths / NANOS_PER_SECOND;
    let mut members = numbers([("units", units), ("nanos", billionths % NANOS_PER_SECOND)]);
    members.insert("currency_code".into(), Json::String(currency.to_owned().into()));
    Ok(members)
}

/// The precision is the number of digits, as in Confluent's serializer for Java.
fn decimal_members(number: &BigDecimal) -> Members<'static> {
    let (digits, scale) = number.as_bigint_and_exponent();
    let mut members = numbers([("precision", number.digits().into()), ("scale", scale.into())]);
    members
        .insert("value".into(), Json::String(STANDARD.encode(digits.to_signed_bytes_be()).into()));
    members
}
