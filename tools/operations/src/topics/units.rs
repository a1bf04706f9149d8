//! The durations and sizes in settings, as people read them and type them into forms.
//!
//! Commands, requests and files take a bare number as milliseconds or bytes, as Kafka does, unless
//! it [looks like seconds](super::refuse_seconds). A form takes no bare number: `7` in the field
//! for `retention.ms` rarely means 7 ms.

use thalweg_config::Defaults;
use thalweg_units::{ByteSize, Millis};

const UNLIMITED: &str = "unlimited";

/// The words that a form takes besides the symbols, in the singular.
const TIME_WORDS: [(&str, Millis); 5] = [
    ("second", Millis::seconds(1)),
    ("minute", Millis::minutes(1)),
    ("hour", Millis::hours(1)),
    ("day", Millis::hours(24)),
    ("week", Millis::hours(7 * 24)),
];

/// The kind of number that a setting holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    Duration,
    Size,
}

impl Quantity {
    /// The name of a setting contains its unit.
    pub fn of_setting(key: &str) -> Option<Self> {
        key.split(['.', '_']).find_map(|word| match word {
            "ms" => Some(Self::Duration),
            "bytes" => Some(Self::Size),
            _ => None,
        })
    }

    /// Parses milliseconds or bytes. Only 0 needs no unit.
    pub fn parse(self, text: &str) -> Result<u64, String> {
        let text = text.trim();
        let unit = text.trim_start_matches(|it: char| it.is_ascii_digit());
        let number = text.strip_suffix(unit).unwrap_or_default();
        let unit = unit.trim();
        let expected = |problem: &str| {
            let examples = match self {
                Self::Duration => "7d, 12h, 30min, 10s or 500ms",
                Self::Size => "10GiB, 64MiB, 512KiB or 100B",
            };
            format!("{problem}; write a whole number with its unit, such as {examples}")
        };
        if unit.is_empty() && number.contains(|digit| digit != '0') {
            return Err(expected("the unit is missing"));
        }
        let parsed = match self {
            Self::Duration if unit.eq_ignore_ascii_case("m") => {
                return Err(expected("m may stand for minutes or months"));
            }
            Self::Duration => milliseconds(number, unit),
            Self::Size => text.parse().ok().map(ByteSize::bytes),
        };
        parsed.ok_or_else(|| expected("this value cannot be read"))
    }

    /// The exact number, in the largest unit that divides it.
    pub fn print(self, number: u64) -> String {
        match self {
            Self::Duration => Millis::new(number).to_string(),
            Self::Size => ByteSize::new(number).to_string(),
        }
    }
}

fn milliseconds(number: &str, unit: &str) -> Option<u64> {
    let singular = unit.strip_suffix('s').unwrap_or(unit);
    match TIME_WORDS.iter().find(|(word, _)| word.eq_ignore_ascii_case(singular)) {
        Some((_, unit)) => number.parse::<u64>().ok()?.checked_mul(unit.ms()),
        None => format!("{number}{unit}").parse().ok().map(Millis::ms),
    }
}

/// The value of a setting with its unit, such as `7d` or `unlimited`. [`typed_value`] reads it.
pub fn readable_value(key: &str, value: &str) -> String {
    match (Quantity::of_setting(key), value.trim().parse::<i64>()) {
        (Some(_), Ok(i64::MAX)) => UNLIMITED.to_owned(),
        (Some(_), Ok(..0)) if is_retention(key) => UNLIMITED.to_owned(),
        (Some(quantity), Ok(number @ 0..)) => quantity.print(number.unsigned_abs()),
        _ => value.to_owned(),
    }
}

/// Turns the text in a form's field into the value that brokers and commands take.
pub fn typed_value(key: &str, text: &str) -> Result<String, String> {
    let text = text.trim();
    let Some(quantity) = Quantity::of_setting(key) else { return Ok(text.to_owned()) };
    if text.eq_ignore_ascii_case(UNLIMITED) {
        return Ok(if is_retention(key) { -1 } else { i64::MAX }.to_string());
    }
    // No unit changes the meaning of a negative number. The broker decides whether it is valid.
    if text.parse::<i64>().is_ok_and(i64::is_negative) {
        return Ok(text.to_owned());
    }
    let number = quantity.parse(text)?;
    let exists_only_in_kafka = Defaults::check(key, None).is_err();
    Ok(if exists_only_in_kafka { number.to_string() } else { quantity.print(number) })
}

fn is_retention(key: &str) -> bool {
    matches!(Defaults::topic_key(key).unwrap_or(key), "retention.ms" | "retention.bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_take_durations_and_sizes_with_units() {
        for (key, typed, value) in [
            ("retention.ms", "7 days", "7d"),
            ("retention.ms", " 2 Weeks", "14d"),
            ("retention.ms", "90 s", "90s"),
            ("retention.ms", "7ms", "7ms"),
            ("retention.ms", "0", "0ms"),
            ("retention.ms", "-1", "-1"),
            ("retention.bytes", "Unlimited", "-1"),
            ("segment.bytes", "1024 kib", "1MiB"),
            ("segment.jitter.ms", "1s", "1000"),
            ("min.insync.replicas", "2", "2"),
        ] {
            assert_eq!(typed_value(key, typed).as_deref(), Ok(value), "{key}={typed}");
        }
    }

    #[test]
    fn forms_refuse_a_missing_or_ambiguous_unit() {
        for key in ["retention.ms", "retention.bytes", "message.timestamp.after.max.ms"] {
            for typed in ["7", "007", "+7", "604800000", "6m", "6M", "1.5h", "7 moons", "d", ""] {
                let refusal = typed_value(key, typed).unwrap_err();
                assert!(refusal.contains("with its unit, such as"), "{key}={typed}: {refusal}");
            }
        }
    }

    #[test]
    fn readable_values_can_be_typed() {
        for (key, value, readable, typed) in [
            ("retention.ms", "604800000", "7d", "7d"),
            ("retention.ms", "-1", "unlimited", "-1"),
            ("flush.ms", "9223372036854775807", "unlimited", "9223372036854775807"),
            ("max.message.bytes", "1048588", "1048588B", "1048588B"),
            ("cleanup.policy", "compact", "compact", "compact"),
        ] {
            assert_eq!(readable_value(key, value), readable);
            assert_eq!(typed_value(key, readable).as_deref(), Ok(typed));
        }
    }
}
