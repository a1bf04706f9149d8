//! The logical types that give a meaning to `bytes` and `fixed`, and those of dates and times. All
//! others are shown as their base type.

use bigdecimal::num_bigint::{BigInt, Sign};
use bigdecimal::{BigDecimal, Zero as _};
use serde_json::Value;
use uuid::Uuid;

use super::binary::{AvroInput, write_bytes, write_long};
use crate::cells::TimeUnit;
use crate::error::DocumentError;
use crate::output::{Form, JsonWriter};
use crate::quantity::{
    DECIMAL_BYTES_MAX, Quantity, QuantityKind, decimal_json, unscaled, written_decimal,
};
use crate::value::{DIGITS_MAX, Json};

const TIME_TYPES: [(&str, TimeUnit); 9] = [
    ("date", TimeUnit::Days),
    ("time-millis", TimeUnit::OfDay { nanos: 1_000_000 }),
    ("time-micros", TimeUnit::OfDay { nanos: 1_000 }),
    ("timestamp-millis", TimeUnit::SinceEpoch { nanos: 1_000_000 }),
    ("timestamp-micros", TimeUnit::SinceEpoch { nanos: 1_000 }),
    ("timestamp-nanos", TimeUnit::SinceEpoch { nanos: 1 }),
    ("local-timestamp-millis", TimeUnit::Local { nanos: 1_000_000 }),
    ("local-timestamp-micros", TimeUnit::Local { nanos: 1_000 }),
    ("local-timestamp-nanos", TimeUnit::Local { nanos: 1 }),
];

/// Only Debezium has this type.
const TIME_NANOS: (&str, TimeUnit) = ("time-nanos", TimeUnit::OfDay { nanos: 1 });

/// Debezium marks its times with `connect.name` instead of a logical type.
const DEBEZIUM_TIMES: [(&str, &str); 7] = [
    ("Date", "date"),
    ("Time", "time-millis"),
    ("MicroTime", "time-micros"),
    ("NanoTime", TIME_NANOS.0),
    ("Timestamp", "timestamp-millis"),
    ("MicroTimestamp", "timestamp-micros"),
    ("NanoTimestamp", "timestamp-nanos"),
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Logical {
    None,
    Decimal { precision: u64, scale: i64 },
    BigDecimal,
    Uuid,
    Duration,
}

impl Logical {
    /// As Avro's specification demands, an invalid logical type is ignored.
    pub(super) fn of(schema: &Value) -> Self {
        match schema["logicalType"].as_str() {
            Some("decimal") => Self::decimal(schema).unwrap_or(Self::None),
            Some("big-decimal") => Self::BigDecimal,
            Some("uuid") => Self::Uuid,
            Some("duration") => Self::Duration,
            _ => Self::None,
        }
    }

    fn decimal(schema: &Value) -> Option<Self> {
        let precision = schema["precision"].as_u64()?;
        let scale = schema.get("scale").map_or(Some(0), Value::as_i64)?;
        let is_valid = precision > 0 && u64::try_from(scale).ok()? <= precision;
        is_valid.then_some(Self::Decimal { precision, scale })
    }

    pub(super) const fn is_decimal(self) -> bool {
        matches!(self, Self::Decimal { .. } | Self::BigDecimal)
    }

    /// Whether a serializer could have written these bytes for this type.
    pub(super) fn admits(self, bytes: &[u8]) -> bool {
        match self {
            Self::None => true,
            Self::Decimal { precision, .. } => {
                unscaled(bytes).is_some_and(|number| BigDecimal::from(number).digits() <= precision)
            }
            _ => self.json(bytes).is_some(),
        }
    }

    /// Writes the meaning of the bytes, or else the bytes.
    pub(super) fn write(self, bytes: &[u8], output: &mut JsonWriter) -> Result<(), String> {
        if let Some(json) = self.json(bytes) {
            if self.is_decimal() && output.begin_quantity() == Form::Comparable {
                return output.literal(&Quantity::new(QuantityKind::Decimal, json).json());
            }
            if self.is_decimal() && output.is_for_serde() {
                return output.scalar(&json);
            }
            return output.literal(&json);
        }
        if !matches!(self, Self::None) {
            output.mark_raw();
        }
        output.bytes(bytes)
    }

    pub(super) fn json(self, bytes: &[u8]) -> Option<String> {
        match self {
            Self::None => None,
            Self::Decimal { scale, .. } => Some(decimal_json(unscaled(bytes)?, scale)),
            Self::BigDecimal => {
                let mut input = AvroInput(bytes);
                let digits = unscaled(input.bytes().ok()?)?;
                let scale = input.long().ok()?;
                input.0.is_empty().then(|| decimal_json(digits, scale))
            }
            Self::Uuid => Some(format!("\"{}\"", Uuid::from_slice(bytes).ok()?)),
            Self::Duration => {
                let (&[months, days, millis], []) = bytes.as_chunks::<4>() else { return None };
                let [months, days, millis] = [months, days, millis].map(u32::from_le_bytes);
                Some(format!(r#"{{"months":{months},"days":{days},"milliseconds":{millis}}}"#))
            }
        }
    }

    /// The inverse of [`Self::write`]. `size` is that of a `fixed`; the caller checks the result.
    pub(super) fn bytes(self, value: &Json, size: Option<usize>) -> Result<Vec<u8>, DocumentError> {
        match (self, size) {
            (Self::Decimal { precision, scale }, None | Some(1..=DECIMAL_BYTES_MAX)) => {
                let number = written_decimal(value)?.decimal()?;
                let digits = scaled(&number, precision, scale).ok_or_else(|| {
                    value.is_not(format!("at most {precision} digits, {scale} of them decimals"))
                })?;
                let bytes = digits.to_signed_bytes_be();
                let is_negative = digits.sign() == Sign::Minus;
                let padding = size.unwrap_or_default().saturating_sub(bytes.len());
                Ok([vec![if is_negative { 0xff } else { 0 }; padding], bytes].concat())
            }
            (Self::BigDecimal, None) => {
                let (digits, scale) = written_decimal(value)?.decimal()?.into_bigint_and_exponent();
                let mut bytes = Vec::new();
                write_bytes(&digits.to_signed_bytes_be(), &mut bytes);
                write_long(scale, &mut bytes);
                Ok(bytes)
            }
            (Self::Uuid, None | Some(16)) => {
                let uuid = value.as_str().and_then(|text| Uuid::try_parse(text).ok());
                Ok(uuid.ok_or_else(|| value.is_not("a UUID"))?.into_bytes().into())
            }
            (Self::Duration, None | Some(12)) => duration(value)
                .ok_or_else(|| value.is_not("an object with months, days and milliseconds")),
            (Self::None, _) => value.bytes(),
            _ => value.base64(),
        }
    }
}

/// The meaning of an integer that stands for a date or a time.
#[derive(Clone, Copy)]
pub(super) struct TimeType {
    /// The logical type, or its equivalent.
    pub(super) name: &'static str,
    pub(super) unit: TimeUnit,
    pub(super) is_of_debezium: bool,
    /// Whether the type shares a union with `string`, which would take the text of the time.
    pub(super) is_beside_string: bool,
}

impl TimeType {
    pub(super) fn of(schema: &Value) -> Option<Self> {
        let find = |name: &str| TIME_TYPES.into_iter().find(|entry| entry.0 == name);
        let logical = schema["logicalType"].as_str().unwrap_or_default();
        let standard = find(logical).or_else(|| find(logical.trim_start_matches("local-")));
        let (name, unit) = standard.or_else(|| {
            let name = schema["connect.name"].as_str()?.strip_prefix("io.debezium.time.")?;
            let equivalent = DEBEZIUM_TIMES.iter().find(|entry| entry.0 == name)?.1;
            Some(find(equivalent).unwrap_or(TIME_NANOS))
        })?;
        Some(Self { name, unit, is_of_debezium: standard.is_none(), is_beside_string: false })
    }
}

/// The digits of a number at this scale; `None` if the number would be rounded, or is too large.
fn scaled(number: &BigDecimal, precision: u64, scale: i64) -> Option<BigInt> {
    if number.is_zero() {
        return Some(BigInt::ZERO);
    }
    let number = number.normalized();
    let zeros = u64::try_from(scale.checked_sub(number.fractional_digit_count())?).ok()?;
    let fits = number.digits() + zeros <= precision.min(DIGITS_MAX as u64);
    fits.then(|| number.with_scale(scale).into_bigint_and_exponent().0)
}

fn duration(value: &Json) -> Option<Vec<u8>> {
    let members = value.object().ok().filter(|members| members.len() == 3)?;
    let part = |name: &str| Some(members.get(name)?.integer::<u32>()?.to_le_bytes());
    Some([part("months")?, part("days")?, part("milliseconds")?].concat())
}
