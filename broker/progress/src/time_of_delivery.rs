//! Reads the header `thalweg.deliver.at`, with which a producer delays a job.
//!
//! Producers write that moment as their language prints it: in another unit, with a fraction or an
//! exponent, as a date, as a JSON string, or as the eight bytes of Java's `long`.

mod dates;

use thalweg_protocol::TimestampMs;
use thalweg_units::timestamp;

/// No moment is written with more bytes.
const BYTES_MAX: usize = 128;

/// The beginning of 2020. A smaller number is probably a length of time, not a moment.
const PLAUSIBLE_MS_MIN: i64 = 1_577_836_800_000;

/// A number from here on is too large for seconds.
const MILLISECONDS_MIN: i64 = 100_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeOfDelivery {
    /// The header is missing, null, empty, 0 or -1.
    None,
    At(TimestampMs),
    Unreadable,
}

impl TimeOfDelivery {
    /// `None` if the job runs at once.
    pub const fn moment(self) -> Option<TimestampMs> {
        if let Self::At(moment) = self { Some(moment) } else { None }
    }
}

/// `header` is the value of the record's last such header.
pub fn time_of_delivery(header: Option<&[u8]>) -> TimeOfDelivery {
    let bytes = header.unwrap_or_default();
    let moment = match <[u8; 8]>::try_from(bytes) {
        // No text begins with a zero byte.
        Ok(long @ [0, ..]) => return of_text(&i64::from_be_bytes(long).to_string()),
        _ if bytes.len() > BYTES_MAX => None,
        _ => str::from_utf8(bytes).ok(),
    };
    moment.map_or(TimeOfDelivery::Unreadable, of_text)
}

fn of_text(text: &str) -> TimeOfDelivery {
    let text = text.trim().trim_matches('"');
    if matches!(text, "" | "0" | "-1") {
        return TimeOfDelivery::None;
    }
    let moment = of_number(text.trim_start_matches(['@', '+'])).or_else(|| dates::parse(text));
    moment.map_or(TimeOfDelivery::Unreadable, TimeOfDelivery::At)
}

fn of_number(text: &str) -> Option<TimestampMs> {
    let with_exponent = || Some(format!("{:.3}", text.parse::<f64>().ok()?));
    let moment =
        timestamp::parse_number(text).or_else(|| timestamp::parse_number(&with_exponent()?));
    // Another unit must not turn a far number of milliseconds into a moment of the past.
    let literal = || text.parse().ok().filter(|ms| *ms >= MILLISECONDS_MIN).map(TimestampMs::new);
    moment.filter(|moment| moment.get() >= PLAUSIBLE_MS_MIN).or_else(literal)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: i64 = 1_896_179_400_000;

    fn read(text: &str) -> TimeOfDelivery {
        time_of_delivery(Some(text.as_bytes()))
    }

    const fn at(ms: i64) -> TimeOfDelivery {
        TimeOfDelivery::At(TimestampMs::new(ms))
    }

    #[test]
    fn usual_forms_of_a_moment_are_read() {
        for text in [
            "1896179400000",
            "1896179400000.4321",
            "1896179400",
            "1896179400.0",
            "1896179400000000",
            "1896179400000000000",
            "1.8961794E12",
            "1.8961794e+09",
            "+1896179400000",
            "@1896179400",
            " 1896179400000\r\n",
            "\"1896179400000\"",
            "2030-02-01T12:30:00Z",
            "\"2030-02-01T12:30:00.000Z\"",
            "2030-02-01 13:30:00.000123+01:00",
            "2030-02-01T13:30+01:00[Europe/Berlin]",
            "2030-02-01 13:30:00 +0100 CET",
            "2030-02-01T12:30Z[Etc/UTC]",
            "2030-02-01 12:30:00.000012 +0000 UTC m=+3600.000012",
            "Fri Feb 01 2030 13:30:00 GMT+0100 (Central European Standard Time)",
            "Fri, 01 Feb 2030 12:30:00 GMT",
        ] {
            assert_eq!(read(text), at(MS), "{text}");
        }
        assert_eq!(time_of_delivery(Some(&MS.to_be_bytes())), at(MS));
    }

    #[test]
    fn milliseconds_of_the_past_and_the_far_future_stay() {
        for ms in [1_000_000_000_000, 99_000_000_000_000, 999_999_999_999_999] {
            assert_eq!(read(&ms.to_string()), at(ms));
        }
    }

    #[test]
    fn lengths_of_time_and_other_values_are_unreadable() {
        for text in ["soon", "1h", "PT1H", "60", "3600000", "604800000", "-5", "NaN", "1e400"] {
            assert_eq!(read(text), TimeOfDelivery::Unreadable, "{text}");
        }
        assert_eq!(read(&"1".repeat(1 << 20)), TimeOfDelivery::Unreadable);
        assert_eq!(time_of_delivery(Some(&[0xff, 0xfe])), TimeOfDelivery::Unreadable);
    }

    #[test]
    fn missing_moment_is_no_mistake() {
        for header in [None, Some(&b""[..]), Some(b"0"), Some(b"-1"), Some(&[0; 8])] {
            assert_eq!(time_of_delivery(header), TimeOfDelivery::None, "{header:?}");
        }
    }
}
