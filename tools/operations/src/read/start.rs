//! Parses where reading starts and stops: a word, an offset, a time, or how long ago.

use std::str::FromStr;
use std::time::Duration;

use thalweg_client::{Offset, StartAt};
use thalweg_units::timestamp;

use crate::remedy::NEGATIVE_START;
use crate::values;
use crate::wording::Wording;

/// The position at which to start reading each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartFrom(pub StartAt);

/// The forms of a position other than `beginning`.
const LATER_POSITIONS: &str = "end; an offset such as 4711; a moment such as \
     2018-02-01T12:30:00Z, 2018-02-01 or @1517443200000 (milliseconds or seconds); or how long ago, such as 1h or 15min";

impl FromStr for StartFrom {
    type Err = Wording;

    fn from_str(text: &str) -> Result<Self, Wording> {
        Self::parse_without_last(text)
            .map_err(|expected| advice_for_negative(text).unwrap_or_else(|| expected.into()))
    }
}

impl StartFrom {
    /// Parses the start for a command or a request that has no option `last`.
    pub fn parse_without_last(text: &str) -> Result<Self, String> {
        position(text).map(Self).ok_or_else(expected_any_position)
    }
}

fn position(text: &str) -> Option<StartAt> {
    match text.trim() {
        "beginning" | "earliest" => Some(StartAt::Earliest),
        "end" | "latest" => Some(StartAt::Latest),
        text if text.starts_with('@') => {
            timestamp::parse_number(text.trim_start_matches('@')).map(StartAt::Time)
        }
        text if number(text).is_some() => number(text).map(|at| StartAt::Offset(Offset::new(at))),
        text => timestamp::parse_parameter(text)
            .map(StartAt::Time)
            .or_else(|| ago(text).map(StartAt::Ago)),
    }
}

fn expected_any_position() -> String {
    format!("expected: beginning; {LATER_POSITIONS}")
}

fn advice_for_negative(text: &str) -> Option<Wording> {
    let count = text.trim().strip_prefix('-').filter(|count| number(count).is_some())?;
    Some(NEGATIVE_START.map(|advice| advice.replace("COUNT", count)))
}

/// The position before which to stop reading each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndBefore(pub StartAt);

impl FromStr for EndBefore {
    type Err = Wording;

    fn from_str(text: &str) -> Result<Self, Wording> {
        Self::parse_without_last(text)
            .map_err(|expected| advice_for_negative(text).unwrap_or_else(|| expected.into()))
    }
}

impl EndBefore {
    /// Parses the end for a command or a request that has no option `last`.
    pub fn parse_without_last(text: &str) -> Result<Self, String> {
        let end = position(text).filter(|end| *end != StartAt::Earliest);
        end.map(Self).ok_or_else(|| format!("expected: {LATER_POSITIONS}"))
    }
}

/// The first position that a deletion of records keeps in each partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeepFrom(pub StartAt);

impl FromStr for KeepFrom {
    type Err = String;

    /// Leaves out the advice for readers.
    fn from_str(text: &str) -> Result<Self, String> {
        position(text).map(Self).ok_or_else(expected_any_position)
    }
}

fn number(text: &str) -> Option<i64> {
    text.parse().ok().filter(|number| *number >= 0)
}

/// Other tools write the past with a minus sign, as in `-1h`. Without a unit, that is no time.
fn ago(text: &str) -> Option<Duration> {
    if let Some(unsigned) = text.strip_prefix('-') {
        return values::duration_with_unit(unsigned).ok().filter(|time| !time.is_zero());
    }
    values::duration(text.strip_suffix("ago").unwrap_or(text).trim()).ok()
}

#[cfg(test)]
mod tests {
    use thalweg_client::TimestampMs;

    use super::*;

    #[test]
    fn every_way_to_say_where_is_read() {
        let hour = StartAt::Ago(Duration::from_hours(1));
        let february = StartAt::Time(TimestampMs::new(1_517_443_200_000));
        for (text, expected) in [
            ("beginning", StartAt::Earliest),
            ("end", StartAt::Latest),
            ("4711", StartAt::Offset(Offset::new(4711))),
            ("@1517443200000", february),
            ("@1517443200", february),
            ("2018-02-01", february),
            ("2018-02-01T01:00:00+01:00", february),
            ("2018-02-01T01:00:00 01:00", february),
            ("1h", hour),
            ("1h ago", hour),
            ("-1h", hour),
        ] {
            assert_eq!(text.parse(), Ok(StartFrom(expected)), "{text}");
        }
    }

    #[test]
    fn an_end_is_any_place_but_the_beginning() {
        let offset = StartAt::Offset(Offset::new(4711));
        assert_eq!("4711".parse(), Ok(EndBefore(offset)));
        assert_eq!("end".parse(), Ok(EndBefore(StartAt::Latest)));
        for text in ["beginning", "soon"] {
            let error = text.parse::<EndBefore>().unwrap_err().to_string();
            assert!(error.starts_with("expected: end; an offset"), "{error}");
        }
    }

    #[test]
    fn last_is_advised_only_where_it_exists() {
        let start = StartFrom::parse_without_last("-5").unwrap_err();
        let end = EndBefore::parse_without_last("-5").unwrap_err();
        for error in [start, end] {
            assert!(error.starts_with("expected: ") && !error.contains("last"), "{error}");
        }
    }

    #[test]
    fn what_cannot_be_meant_says_what_is_possible() {
        let negative = "-5".parse::<StartFrom>().unwrap_err().to_string();
        assert!(negative.contains("--last 5 reads"), "{negative}");
        for text in ["", "begin", "-x", "--1h", "@", "@x", "2018-02-30", "1 fortnight"] {
            let error = text.parse::<StartFrom>().unwrap_err().to_string();
            assert!(error.contains("expected: beginning"), "{text}: {error}");
        }
    }
}
