//! Reads the dates in the header `thalweg.deliver.at`.
//!
//! The header is stored with each job, and a job whose date is unreadable runs at once. So this is
//! the reader of a stored format: each text must keep its meaning, also a text that
//! [`timestamp::parse`] refuses.

use thalweg_protocol::TimestampMs;
use thalweg_units::timestamp;

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// Without a time of day a date means midnight; without an offset, UTC.
pub(super) fn parse(text: &str) -> Option<TimestampMs> {
    // Go appends the reading of its monotonic clock.
    let text = text.split_once(" m=").map_or(text, |(time, _)| time);
    let text = without_zone_name(text.trim());
    let rewritten = in_24_hours(text);
    let text = rewritten.as_deref().unwrap_or(text);
    let other = || with_slashes(text).or_else(|| compact(text)).or_else(|| with_month_name(text));
    parse_rfc3339(text).or_else(|| parse_rfc3339(&other()?))
}

/// Rewrites a time with AM or PM, as the command `date` prints it in some countries: `05:30:00 PM`
/// becomes `17:30:00`.
fn in_24_hours(text: &str) -> Option<String> {
    let upper = text.to_ascii_uppercase();
    let (at, noon) = match upper.find("PM") {
        Some(at) => (at, 12),
        None => (upper.find("AM")?, 0),
    };
    let before = text.get(..at)?.trim_end();
    let after = text.get(at + 2..)?;
    let (date, clock) = before.split_at(before.rfind([' ', 'T']).map_or(0, |at| at + 1));
    let (hours, rest) = clock.split_once(':')?;
    let hours = hours.parse::<u8>().ok().filter(|hours| (1..=12).contains(hours))?;
    Some(format!("{date}{:02}:{rest}{after}", hours % 12 + noon))
}

/// Removes the name of a zone behind its offset: `+0100 CET` of Go, `+01:00[Europe/Berlin]` of
/// Java, `+0100 (CET)` of mail.
fn without_zone_name(text: &str) -> &str {
    let before_name = || {
        let (time, name) = text.split_at(text.find(['[', '(']).or_else(|| text.rfind(' '))?);
        if time.ends_with('Z') && name.starts_with('[') {
            return Some(time);
        }
        let (_, offset) = time.trim_end().rsplit_once(['+', '-'])?;
        let is_offset = time.contains(':') && offset.replace(':', "").len() == 4;
        (is_offset && !name.contains(|char: char| char.is_ascii_digit())).then(|| time.trim_end())
    };
    before_name().unwrap_or(text)
}

/// Rewrites `2018/02/01 12:30:00`. Not `01/02/2018`, whose order depends on the country.
fn with_slashes(text: &str) -> Option<String> {
    let (date, rest) = text.split_at_checked(10)?;
    let is_year_first = date.find('/') == Some(4);
    is_year_first.then(|| format!("{}{rest}", date.replace('/', "-")))
}

/// Rewrites `20180201T123000Z`.
fn compact(text: &str) -> Option<String> {
    let (date, rest) = text.split_once('T')?;
    let (year, day) = date.split_at_checked(4).filter(|_| date.len() == 8)?;
    let (month, day) = day.split_at_checked(2)?;
    let digits = rest.len() - rest.trim_start_matches(|char: char| char.is_ascii_digit()).len();
    let (clock, rest) = rest.split_at_checked(digits)?;
    let (hours, minutes) = clock.split_at_checked(2)?;
    let (minutes, seconds) = minutes.split_at_checked(2)?;
    let seconds = if seconds.is_empty() { String::new() } else { format!(":{seconds}") };
    Some(format!("{year}-{month}-{day}T{hours}:{minutes}{seconds}{rest}"))
}

/// Rewrites dates with the month's name, such as `Thu, 01 Feb 2018 12:30:00 GMT` of mail and HTTP,
/// `Thu Feb  1 12:30:00 UTC 2018` of the command `date`, and `01/Feb/2018:12:30:00 +0000` of web
/// servers.
fn with_month_name(text: &str) -> Option<String> {
    let [mut year, mut month, mut day, mut clock, mut offset] = [const { None }; 5];
    for part in text.split([' ', ',', '/']).filter(|part| !part.is_empty()) {
        let part = match part.split_once(':') {
            Some((number, clock)) if number.len() == 4 => {
                year = Some(number.to_owned());
                clock
            }
            _ => part,
        };
        // JavaScript writes the offset as `GMT+0100`.
        let part = part.strip_prefix("GMT").filter(|it| it.starts_with(['+', '-'])).unwrap_or(part);
        let is_number = part.bytes().all(|byte| byte.is_ascii_digit());
        let (place, part) = if part.starts_with(['+', '-']) || matches!(part, "UTC" | "GMT") {
            (&mut offset, part.to_owned())
        } else if part.contains(':') {
            (&mut clock, part.to_owned())
        } else if is_number {
            (if part.len() == 4 { &mut year } else { &mut day }, format!("{part:0>2}"))
        } else if let Some(index) = position(&MONTHS, part) {
            (&mut month, format!("{:02}", index + 1))
        } else {
            position(&WEEKDAYS, part)?;
            continue;
        };
        if place.replace(part).is_some() {
            return None;
        }
    }
    let date = format!("{}-{}-{}", year?, month?, day?);
    match (clock, offset) {
        (None, None) => Some(date),
        (clock, offset) => Some(format!("{date}T{}{}", clock?, offset.unwrap_or_default())),
    }
}

/// The index of a name, which may be abbreviated to three letters.
fn position(names: &[&str], word: &str) -> Option<usize> {
    let start = word.get(..3).filter(|_| word.bytes().all(|byte| byte.is_ascii_alphabetic()))?;
    names.iter().position(|name| name.eq_ignore_ascii_case(start))
}

fn parse_rfc3339(text: &str) -> Option<TimestampMs> {
    let (date, rest) = text.split_at_checked(10)?;
    if !date.split('-').map(str::len).eq([4, 2, 2]) || date.contains([' ', '+']) {
        return None;
    }
    let midnight = timestamp::parse(date)?;
    if rest.is_empty() {
        return Some(midnight);
    }
    let (clock, offset_ms) = split_offset(rest.strip_prefix(['T', 't', ' '])?)?;
    Some(TimestampMs::new(midnight.get() + clock_to_ms(clock)? - offset_ms))
}

/// Splits the text into the clock time and the offset in milliseconds.
fn split_offset(text: &str) -> Option<(&str, i64)> {
    let utc = ["Z", "z", "UTC", "GMT"].into_iter().find_map(|name| text.strip_suffix(name));
    if let Some(clock) = utc {
        return Some((clock.trim_end(), 0));
    }
    let Some(at) = text.rfind(['+', '-']) else { return Some((text, 0)) };
    let (clock, offset) = text.split_at_checked(at)?;
    let digits = offset.get(1..)?;
    // +01:00, +0100 and +01.
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 2 => (digits, "00"),
        None => digits.split_at_checked(2)?,
    };
    let ms = (number(hours, 2, 23)? * 60 + number(minutes, 2, 59)?) * 60_000;
    Some((clock.trim_end(), if offset.starts_with('-') { -ms } else { ms }))
}

fn clock_to_ms(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, ':');
    let hours = parts.next().filter(|hours| !hours.is_empty())?;
    // Spreadsheets write 9:30.
    let hours = number(&format!("{hours:0>2}"), 2, 23)?;
    let minutes = number(parts.next()?, 2, 59)?;
    let (seconds, fraction) = match parts.next() {
        None => ("00", ""),
        Some(seconds) => seconds.split_once(['.', ',']).unwrap_or((seconds, "0")),
    };
    // A leap second counts as the first second of the next minute.
    let seconds = number(seconds, 2, 60)?;
    // Digits below a millisecond are dropped.
    let millis: String = fraction.chars().chain("000".chars()).take(3).collect();
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    Some(((hours * 60 + minutes) * 60 + seconds) * 1_000 + number(&millis, 3, 999)?)
}

fn number(text: &str, digits: usize, max: i64) -> Option<i64> {
    let good = text.len() == digits && text.bytes().all(|byte| byte.is_ascii_digit());
    let number = good.then(|| text.parse().ok())??;
    (number <= max).then_some(number)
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
        assert_eq!(ms("2016-12-31T23:59:60Z"), ms("2017-01-01"));
    }

    #[test]
    fn dates_of_logs_and_mails_are_read() {
        for text in [
            "2018/02/01 12:30:00",
            "2018-02-01 12:30",
            "20180201T123000Z",
            "20180201T1230",
            "20180201T133000+0100",
            "Thu, 01 Feb 2018 12:30:00 GMT",
            "Thu, 1 Feb 2018 13:30:00 +0100",
            "Thu, 01 Feb 2018 12:30:00 +0000 (UTC)",
            "2018-02-01 13:30:00 +0100 CET",
            "2018-02-01T08:30:00-04:00[America/Port-au-Prince]",
            "Thu Feb  1 12:30:00 UTC 2018",
            "Thu Feb  1 12:30:00 PM UTC 2018",
            "2018-02-01 12:30pm",
            "Thu Feb  1 12:30:00 2018",
            "01/Feb/2018:07:30:00 -0500",
            "February 1, 2018 12:30",
        ] {
            assert_eq!(ms(text), Some(1_517_488_200_000), "{text}");
        }
        assert_eq!(ms("1 Feb 2018"), ms("2018-02-01"));
        assert_eq!(ms("2018-02-01 12:30 AM"), ms("2018-02-01T00:30Z"));
        assert_eq!(ms("February 1, 2018 5:30 PM"), ms("2018-02-01T17:30Z"));
        assert_eq!(ms("2018-02-01 9:30"), ms("2018-02-01T09:30Z"));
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
            "2018-02-01T00",
            "2018-02-01T00:00:00.xZ",
            "2018-02-01Z",
            "2018-02-01T00:00:00+1",
            "02/01/2018",
            "01.02.2018",
            "2018-02-01T:30",
            "Thu Feb 1 12:30:00 CET 2018",
            "2018-02-01T12:30:00[Europe/Berlin]",
            "2018-02-01 12:30:00 CET",
            "2018-02-01 13:30 PM",
            "2018-02-01 0:30 AM",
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
}
