//! Converts times between RFC 3339 and the format of records, which is milliseconds since 1970
//! (UTC).

use jiff::SignedDuration;
use jiff::civil::{DateTime, date};
use jiff::fmt::strtime;
use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use thalweg_protocol::TimestampMs;

/// Times are counted from this civil time, because `jiff::Timestamp` ends before 31 December 9999,
/// which databases use for "never".
const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);

/// The calendar repeats after 400 years.
const MS_PER_400_YEARS: i64 = 146_097 * 86_400_000;

/// The forms besides ISO 8601, each with an example.
const FORMATS: [&str; 13] = [
    "%Y-%m-%d %H:%M",           // 2018-02-01 9:30
    "%Y-%m-%d %H:%M:%S%.f",     // 2018-02-01 9:30:00
    "%Y-%m-%d %H:%M:%S%.f UTC", // 2018-02-01 09:30:00 UTC
    "%Y-%m-%d %H:%M:%S%.f %z",  // 2018-02-01 10:30:00 +0100
    "%Y-%m-%d %H:%M:%S%.f %:z", // 2018-02-01 10:30:00 +01:00
    "%Y/%m/%d",                 // 2018/02/01
    "%Y/%m/%d %H:%M",           // 2018/02/01 9:30
    "%Y/%m/%d %H:%M:%S%.f",     // 2018/02/01 9:30:00
    "%d %b %Y",                 // 1 Feb 2018
    "%d/%b/%Y:%H:%M:%S %z",     // 01/Feb/2018:10:30:00 +0100
    "%a, %d %b %Y %T %z",       // Thu, 01 Feb 2018 10:30:00 +0100
    "%a, %d %b %Y %T GMT",      // Thu, 01 Feb 2018 09:30:00 GMT
    "%a %b %d %T UTC %Y",       // Thu Feb  1 09:30:00 UTC 2018
];

/// Parses a time in ISO 8601, such as `2018-02-01T12:30:00Z`, or in a usual form of spreadsheets,
/// logs and mail. Without a time of day it means midnight; without an offset, UTC. `None` if the
/// text is not such a time.
pub fn parse(text: &str) -> Option<TimestampMs> {
    let text = text.trim();
    let in_format = || FORMATS.iter().find_map(|format| parse_format(text, format));
    let (time, offset) = parse_iso_8601(text).or_else(in_format)?;
    let since_epoch = time.duration_since(EPOCH) - offset.duration_since(Offset::UTC);
    let ms = since_epoch.as_nanos().div_euclid(1_000_000);
    ms.try_into().ok().map(TimestampMs::new)
}

fn parse_iso_8601(text: &str) -> Option<(DateTime, Offset)> {
    // ISO 8601 would take any eight digits for a date.
    if text.parse::<i64>().is_ok() {
        return None;
    }
    let pieces = Pieces::parse(text).ok()?;
    let offset = match (pieces.to_numeric_offset(), pieces.time_zone_annotation()) {
        (Some(offset), _) => offset,
        (None, None) => Offset::UTC,
        // The offset of a named zone is unknown here.
        (None, Some(_)) => return None,
    };
    Some((pieces.date().to_datetime(pieces.time().unwrap_or_default()), offset))
}

fn parse_format(text: &str, format: &str) -> Option<(DateTime, Offset)> {
    let parts = strtime::parse(format, text).ok()?;
    // `%Y` also takes the first number of `01/02/18`, whose order depends on the country.
    let time = parts.to_datetime().ok().filter(|time| time.year() >= 1000)?;
    Some((time, parts.offset().unwrap_or(Offset::UTC)))
}

/// Like [`parse`], for a time that may come from a URL, where an unescaped plus sign arrives as a
/// space: `2018-02-01T13:30:00 01:00`.
pub fn parse_parameter(text: &str) -> Option<TimestampMs> {
    parse(text).or_else(|| {
        let (time, offset) = text.trim().rsplit_once(' ')?;
        // `2018-02-01 12:30 13:00` is more likely a range that somebody has typed.
        let is_from_program = time.contains('T') || time.matches(':').count() == 2;
        parse(&format!("{time}+{offset}")).filter(|_| is_from_program)
    })
}

/// Parses a number of milliseconds since 1970. Logs often contain other units, so a number that
/// would be in the first weeks of 1970 or far in the future is read as seconds (with an optional
/// fraction), microseconds or nanoseconds, and `20180201` as a day. Other small numbers are
/// rejected, such as the day numbers of spreadsheets: hardly any record is from 1 January 1970.
pub fn parse_number(text: &str) -> Option<TimestampMs> {
    if let Some(before_1970) = text.strip_prefix('-') {
        let ms = parse_number(before_1970)?.get();
        return (ms >= 100_000_000).then_some(TimestampMs::new(-ms));
    }
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let is_number = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number(whole) || !is_number(fraction) {
        return None;
    }
    let whole: i64 = whole.parse().ok()?;
    let ms = match whole {
        // As seconds this is 1973 to 5138; as milliseconds it would be 2 January 1970 to 1973.
        100_000_000..100_000_000_000 => {
            let millis: String = fraction.chars().chain("000".chars()).take(3).collect();
            whole * 1_000 + millis.parse::<i64>().ok()?
        }
        0 if fraction.bytes().all(|digit| digit == b'0') => 0,
        100_000_000_000..100_000_000_000_000 => whole,
        19_000_101..=21_001_231 if fraction.is_empty() => {
            let year = whole / 10_000;
            let month = whole / 100 % 100;
            let day = whole % 100;
            return parse(&format!("{year}-{month:02}-{day:02}"));
        }
        ..100_000_000 => return None,
        100_000_000_000_000..100_000_000_000_000_000 => whole / 1_000,
        _ => whole / 1_000_000,
    };
    Some(TimestampMs::new(ms))
}

/// Formats a time as `2018-02-01T12:30:00.000Z`, and an unknown time as `-`.
pub fn print(timestamp: TimestampMs) -> String {
    if timestamp == TimestampMs::NONE {
        return "-".to_owned();
    }
    // A record may have a time beyond the year 9999, where the calendar of `jiff` ends.
    let cycles = timestamp.get().div_euclid(MS_PER_400_YEARS);
    let time = EPOCH + SignedDuration::from_millis(timestamp.get().rem_euclid(MS_PER_400_YEARS));
    let year = i64::from(time.year()) + 400 * cycles;
    format!("{year:04}-{:02}-{:02}T{:.3}Z", time.month(), time.day(), time.time())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(text: &str) -> Option<i64> {
        parse(text).map(TimestampMs::get)
    }

    #[test]
    fn moments_are_read_with_and_without_their_parts() {
        assert_eq!(ms("1970-01-01T00:00:00Z"), Some(0));
        assert_eq!(ms("2018-02-01"), Some(1_517_443_200_000));
        assert_eq!(ms("2018-02-01T00:00"), Some(1_517_443_200_000));
        assert_eq!(ms("2018-02-01 01:00:00+01:00"), Some(1_517_443_200_000));
        assert_eq!(ms("2018-01-31T23:30:00.25-00:30"), Some(1_517_443_200_250));
        assert_eq!(ms("2018-02-01T05:30:00+0530"), Some(1_517_443_200_000));
        assert_eq!(ms("2018-02-01 01:00:00,5+01"), Some(1_517_443_200_500));
        assert_eq!(ms("2018-02-01 05:30:00 +0530"), Some(1_517_443_200_000));
        assert_eq!(ms("2018-02-01 00:00:00 UTC"), Some(1_517_443_200_000));
        assert_eq!(ms("2000-02-29T12:00:00.123456Z"), Some(951_825_600_123));
        assert_eq!(ms("2016-12-31T23:59:60Z"), ms("2016-12-31T23:59:59Z"));
        assert_eq!(ms("1969-12-31T23:59:59.9985Z"), Some(-2));
        assert_eq!(ms("9999-12-31T23:59:59Z"), Some(253_402_300_799_000));
    }

    #[test]
    fn parameter_may_have_a_space_for_its_plus_sign() {
        for text in ["2018-02-01T13:30 01:00", "2018-02-01 18:00:00.0 0530", "2018-02-01 12:30"] {
            assert_eq!(parse_parameter(text), parse("2018-02-01T12:30Z"), "{text}");
        }
        for text in ["2018-02-01 12:30 13:00", "2018-02-01T12:30Z 01:00", "2018-02-01T12:30 1"] {
            assert_eq!(parse_parameter(text), None, "{text}");
        }
    }

    #[test]
    fn dates_of_logs_and_mails_are_read() {
        for text in [
            "2018/02/01 12:30:00",
            "2018/2/1 12:30",
            "2018-02-01 13:30:00.000 +01:00",
            "2018-02-01 12:30",
            "20180201T123000Z",
            "20180201T1230",
            "20180201T133000+0100",
            "Thu, 01 Feb 2018 12:30:00 GMT",
            "Thu, 1 Feb 2018 13:30:00 +0100",
            "2018-02-01T08:30:00-04:00[America/Port-au-Prince]",
            "Thu Feb  1 12:30:00 UTC 2018",
            "01/Feb/2018:07:30:00 -0500",
        ] {
            assert_eq!(ms(text), Some(1_517_488_200_000), "{text}");
        }
        assert_eq!(ms("1 Feb 2018"), ms("2018-02-01"));
        assert_eq!(ms("2018/02/01"), ms("2018-02-01"));
        assert_eq!(ms("2018-02-01 9:30:15"), ms("2018-02-01T09:30:15Z"));
        assert_eq!(ms("2018-02-01 9:30"), ms("2018-02-01T09:30Z"));
    }

    #[test]
    fn numbers_are_read_in_the_unit_that_they_must_have() {
        let number = |text| parse_number(text).map(TimestampMs::get);
        for text in [
            "1517443200000",
            "1517443200",
            "1517443200.000",
            "1517443200000000",
            "1517443200000000000",
        ] {
            assert_eq!(number(text), Some(1_517_443_200_000), "{text}");
        }
        assert_eq!(number("0"), Some(0));
        assert_eq!(number("1517443200.25"), Some(1_517_443_200_250));
        assert_eq!(number("20180201"), Some(1_517_443_200_000));
        // The San Francisco earthquake of 1906.
        assert_eq!(number("-2010394059000"), Some(-2_010_394_059_000));
        assert_eq!(number("-2010394059"), Some(-2_010_394_059_000));
        for text in ["", "-", "-1", "-5", "--1517443200", "1e9", "1.5.2", "now"] {
            assert_eq!(number(text), None, "{text}");
        }
        for text in ["20181301", "2018", "43132.5", "0.31"] {
            assert_eq!(number(text), None, "{text}");
        }
    }

    #[test]
    fn what_is_no_moment_is_refused() {
        for text in [
            "",
            "now",
            "2018-02-30",
            "2018-13-01",
            "2018-00-01",
            "2018-2-1",
            "2018-02-01T24:00:00Z",
            "20180201",
            "2018-02-01T00:00:00.xZ",
            "2018-02-01Z",
            "2018-02-01T00:00:00+1",
            "02/01/2018",
            "01.02.2018",
            "2018-02-01T:30",
            "Thu Feb 1 12:30:00 CET 2018",
            "2018-02-01T12:30:00[Europe/Berlin]",
            "2018-02-01 12:30:00 CET",
            "2018-02-01 5:30 PM",
            "Thu, 01 Feb 2018 12:30:00 CET",
            "01/02/18",
            "1 Feb 18",
            "2018-02-01 PM",
            "1 Feb 2 2018",
            "1 Feb 2018 UTC",
            "Feb 2018",
            "30 Feb 2018",
            "2018-02-0é",
        ] {
            assert_eq!(ms(text), None, "{text}");
        }
    }

    #[test]
    fn what_is_printed_reads_back() {
        for number in (-4_102_444_800_000..4_102_444_800_000).step_by(86_399_999 * 13) {
            let moment = TimestampMs::new(number);
            assert_eq!(parse(&print(moment)), Some(moment));
        }
        assert_eq!(print(TimestampMs::new(1_517_443_200_000)), "2018-02-01T00:00:00.000Z");
        assert_eq!(print(TimestampMs::new(1_000_000_000_000_000)), "33658-09-27T01:46:40.000Z");
        assert_eq!(print(TimestampMs::NONE), "-");
    }
}
