//! Parses the positions to which a group can be reset.

use thalweg_client::admin::ResetTo;
use thalweg_client::{Offset, StartAt, TimestampMs};
use thalweg_units::timestamp;

use crate::read::StartFrom;
use crate::remedy::RESET_TO_ENDS;
use crate::wording::Wording;

/// Parses a position as readers take it, or a number of records with a sign.
pub fn reset_position(text: &str) -> Result<ResetTo, Wording> {
    match text.parse() {
        // `-1h` has a sign, too.
        Ok(StartFrom(position @ StartAt::Ago(_))) if text.starts_with('-') => {
            Ok(ResetTo::At(position))
        }
        _ if text.starts_with(['+', '-']) => Ok(ResetTo::By(shift(text)?)),
        parsed => parsed.map(|StartFrom(position)| ResetTo::At(position)),
    }
}

/// Parses an offset to reset to.
pub fn offset(text: &str) -> Result<Offset, Wording> {
    match text.parse() {
        Ok(number @ 0..) => Ok(Offset::new(number)),
        _ => Err(RESET_TO_ENDS.after("expected a non-negative offset; ")),
    }
}

/// Parses a number of records to move by.
pub fn shift(text: &str) -> Result<i64, String> {
    let good = text.parse().ok().filter(|number| *number != 0);
    good.ok_or_else(|| "expected a number such as 100 (forward) or -100 (back)".to_owned())
}

/// Parses a time to reset to.
pub fn moment(text: &str) -> Result<TimestampMs, String> {
    let number = text.strip_prefix('@').map(timestamp::parse_number);
    let moment = number.unwrap_or_else(|| timestamp::parse_parameter(text));
    moment.ok_or_else(|| {
        "expected a moment such as 2018-02-01T12:30:00Z or 2018-02-01 (UTC), or @1517443200000 \
         (milliseconds or seconds)"
            .to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_make_no_sense_say_what_is_possible() {
        assert_eq!(offset("12"), Ok(Offset::new(12)));
        assert_eq!((shift("-3"), shift("+3")), (Ok(-3), Ok(3)));
        assert_eq!(moment("2018-02-01"), Ok(TimestampMs::new(1_517_443_200_000)));
        assert_eq!(moment("@1517443200000"), Ok(TimestampMs::new(1_517_443_200_000)));
        for error in [
            offset("-1").unwrap_err().to_string(),
            offset("end").unwrap_err().to_string(),
            shift("0").unwrap_err(),
            shift("far").unwrap_err(),
            moment("soon").unwrap_err(),
            moment("@").unwrap_err(),
            moment("@5").unwrap_err(),
        ] {
            assert!(error.starts_with("expected a "), "{error}");
        }
    }
}
