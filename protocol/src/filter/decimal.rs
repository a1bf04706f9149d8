//! Compares JSON numbers exactly. Floats would take 9007199254740993 for 9007199254740992.

use std::cmp::Ordering;

/// Longer numbers are equal only if they are written alike, which bounds the cost of a comparison.
const BYTES_MAX: usize = 64;

/// The order of two numbers; `None` if a text is no number.
pub(super) fn compare(left: &[u8], right: &[u8]) -> Option<Ordering> {
    let left = Decimal::parse(left)?;
    let right = Decimal::parse(right)?;
    let magnitudes = left.magnitude().cmp(&right.magnitude());
    let same_sign = if left.is_negative { magnitudes.reverse() } else { magnitudes };
    Some(right.is_negative.cmp(&left.is_negative).then(same_sign))
}

/// A number in the normal form `0.DIGITS * 10^exponent`.
#[derive(Debug)]
struct Decimal {
    is_negative: bool,
    /// The values of the digits from the first that is not zero, padded with zeros.
    digits: [u8; BYTES_MAX],
    exponent: i64,
}

impl Decimal {
    const ZERO: Self = Self { is_negative: false, digits: [0; BYTES_MAX], exponent: 0 };

    /// `None` for zero, which is below all other magnitudes.
    fn magnitude(&self) -> Option<(i64, &[u8; BYTES_MAX])> {
        (self.digits != Self::ZERO.digits).then_some((self.exponent, &self.digits))
    }

    fn parse(text: &[u8]) -> Option<Self> {
        if text.len() > BYTES_MAX {
            return None;
        }
        let text = str::from_utf8(text).ok()?;
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
        let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit());
        if !is_digits(integer) || !is_digits(fraction) {
            return None;
        }
        let exponent: i64 = exponent.parse().ok()?;

        let written = integer.bytes().chain(fraction.bytes()).map(|digit| digit - b'0');
        let Some(leading_zeros) = written.clone().position(|digit| digit != 0) else {
            return Some(Self::ZERO);
        };
        let mut digits = [0; BYTES_MAX];
        for (slot, digit) in digits.iter_mut().zip(written.skip(leading_zeros)) {
            *slot = digit;
        }
        let shift = i64::try_from(integer.len()).ok()? - i64::try_from(leading_zeros).ok()?;
        let exponent = exponent.checked_add(shift)?;
        Some(Self { is_negative: text.starts_with('-'), digits, exponent })
    }
}
