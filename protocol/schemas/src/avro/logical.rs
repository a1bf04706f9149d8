//! The logical types that give `bytes` and `fixed` a meaning. All others are shown as their base type.

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::BigInt;
use serde_json::Value;
use uuid::Uuid;

use super::binary::Input;
use crate::output::Output;

/// The time for printing a decimal grows with the square of its length.
const DECIMAL_BYTES_MAX: usize = 512;

/// A decimal with a larger scale is written with an exponent.
const SCALE_PLAIN_MAX: i64 = 100;

#[derive(Clone, Copy)]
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

    /// Whether a serializer could have written these bytes for this type.
    pub(super) fn admits(self, bytes: &[u8]) -> bool {
        match self {
            Self::None => true,
            Self::Decimal { precision, .. } => {
                unscaled(bytes).is_some_and(|it| BigDecimal::from(it).digits() <= precision)
            }
            _ => self.json(bytes).is_some(),
        }
    }

    /// Writes the meaning of the bytes, or else the bytes.
    pub(super) fn write(self, bytes: &[u8], output: &mut Output) -> Result<(), String> {
        if let Some(json) = self.json(bytes) {
            return output.literal(json);
        }
        if !matches!(self, Self::None) {
            output.mark_raw();
        }
        output.bytes(bytes)
    }

    pub(super) fn json(self, bytes: &[u8]) -> Option<String> {
        match self {
            Self::None => None,
            Self::Decimal { scale, .. } => Some(decimal(unscaled(bytes)?, scale)),
            Self::BigDecimal => {
                let mut input = Input(bytes);
                let (digits, scale) = (unscaled(input.bytes().ok()?)?, input.long().ok()?);
                input.0.is_empty().then(|| decimal(digits, scale))
            }
            Self::Uuid => Some(format!("\"{}\"", Uuid::from_slice(bytes).ok()?)),
            Self::Duration => {
                let (&[months, days, millis], []) = bytes.as_chunks::<4>() else { return None };
                let [months, days, millis] = [months, days, millis].map(u32::from_le_bytes);
                Some(format!(r#"{{"months":{months},"days":{days},"milliseconds":{millis}}}"#))
            }
        }
    }
}

fn unscaled(bytes: &[u8]) -> Option<BigInt> {
    (1..=DECIMAL_BYTES_MAX).contains(&bytes.len()).then(|| BigInt::from_signed_bytes_be(bytes))
}

fn decimal(unscaled: BigInt, scale: i64) -> String {
    if (0..=SCALE_PLAIN_MAX).contains(&scale) {
        BigDecimal::new(unscaled, scale).to_plain_string()
    } else {
        format!("{unscaled}e{}", -i128::from(scale))
    }
}
