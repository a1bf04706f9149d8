//! Parses option values such as durations, sizes and `key=value`, and formats numbers for people.

use std::str::FromStr;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use thalweg_client::{BrokerId, TimestampMs};
use thalweg_config::LikelySeconds;
pub use thalweg_protocol::text::{is_invisible, printable, shell_word};
pub use thalweg_units::readable_size as size;
use thalweg_units::{ByteSize, Millis};

use crate::clock::wall_clock;

/// Parses a duration such as `500ms`, `2min` or `7d`. A number without a unit means milliseconds.
pub fn duration(text: &str) -> Result<Duration, String> {
    let millis: Millis =
        text.parse().map_err(|error| format!("{error}; write it as 500ms, 10s or 2min"))?;
    Ok(millis.duration())
}

/// Parses an age. Like [`duration`], but a number that probably means whole hours in seconds needs
/// a unit.
pub fn past(text: &str) -> Result<Duration, String> {
    match LikelySeconds::find("ms", text) {
        Some(_) => {
            let number = text.trim();
            Err(format!(
                "a number without a unit is in milliseconds: write {number}s or {number}ms"
            ))
        }
        None => duration(text),
    }
}

/// Like [`duration`], but only 0 needs no unit: a delay of `10` rarely means 10 ms.
pub fn duration_with_unit(text: &str) -> Result<Duration, String> {
    match text.trim().parse::<u64>() {
        Ok(number @ 1..) => Err(format!("the unit is missing: write {number}s or {number}ms")),
        _ => duration(text),
    }
}

/// Encodes bytes in base64 if they are not UTF-8 text, which would not keep them.
pub fn exact(bytes: Option<&[u8]>) -> Option<String> {
    bytes.filter(|bytes| str::from_utf8(bytes).is_err()).map(|bytes| STANDARD.encode(bytes))
}

/// The CRC-32 of a decoded key or value, which shows a later edit.
pub(crate) fn text_crc(text: &str) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(text.as_bytes());
    crc.sum()
}

/// Parses a whole number.
pub fn whole<T: FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| "expected a whole number, such as 10".to_owned())
}

/// Parses a size such as `64KiB` or `1MB`. A number without a unit means bytes.
pub fn bytes(text: &str) -> Result<usize, String> {
    let size: ByteSize =
        text.parse().map_err(|error| format!("{error}; write it as 65536 or 64KiB"))?;
    usize::try_from(size.bytes()).map_err(|_| format!("{text:?} is too large"))
}

/// Splits `key=value`; the value may contain `=`.
pub fn pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok((key.trim().to_owned(), value.to_owned()))
        }
        _ => Err("write it as key=value".to_owned()),
    }
}

/// Formats `1234567` as `1,234,567`.
pub fn grouped(number: impl TryInto<i64>) -> String {
    let number = number.try_into().unwrap_or(i64::MAX);
    let digits = number.unsigned_abs().to_string();
    let mut text = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    if number < 0 { format!("-{text}") } else { text }
}

/// Formats a count with its noun: `1 topic`, `1,234 topics`.
pub fn count(number: impl TryInto<i64>, thing: &str) -> String {
    let number = number.try_into().unwrap_or(i64::MAX);
    format!("{} {thing}{}", grouped(number), if number == 1 { "" } else { "s" })
}

/// Formats a queue's limit of attempts, of which 0 means no limit.
pub fn attempts_max(limit: u16) -> String {
    if limit == 0 { "unlimited".to_owned() } else { limit.to_string() }
}

/// Events per second, as a whole number.
pub fn rate(count: u64, time: Duration) -> u64 {
    let micros = time.as_micros().max(1);
    u64::try_from(u128::from(count) * 1_000_000 / micros).unwrap_or(u64::MAX)
}

/// Whole milliseconds, for JSON.
pub fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// The same for figures that may also be negative.
pub fn signed_ms(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

/// Formats a time with its unit: `850 µs`, `12.3 ms`, `4.56 s`.
pub fn time(time: Duration) -> String {
    match time.as_micros() {
        micros @ 0..1_000 => format!("{micros} µs"),
        micros @ 1_000..1_000_000 => format!("{}.{} ms", micros / 1_000, micros % 1_000 / 100),
        micros => format!("{}.{:02} s", micros / 1_000_000, micros % 1_000_000 / 10_000),
    }
}

/// Formats a time roughly: `300 ms`, `10 s`, `3 min`.
pub fn span(time: Duration) -> String {
    match (time.as_millis(), time.as_millis().saturating_add(500) / 1_000) {
        (ms @ 0..1_000, _) => format!("{ms} ms"),
        (_, seconds @ 0..120) => format!("{seconds} s"),
        (_, seconds) => format!("{} min", seconds / 60),
    }
}

/// Formats an age: `0 s`, `850 ms`, `12.3 s`, `15 min`, `5 h`, `2,850 d`.
pub fn age(age: Duration) -> String {
    const MINUTE: u64 = 60;
    match (age.as_millis(), age.as_secs()) {
        (0, _) => "0 s".to_owned(),
        (ms @ 1..1_000, _) => format!("{ms} ms"),
        (ms, seconds) if seconds < 2 * MINUTE => format!("{seconds}.{} s", ms % 1_000 / 100),
        (_, seconds) if seconds < 120 * MINUTE => format!("{} min", seconds / MINUTE),
        (_, seconds) if seconds < 48 * 60 * MINUTE => format!("{} h", seconds / (60 * MINUTE)),
        (_, seconds) => format!("{} d", grouped(seconds / (24 * 60 * MINUTE))),
    }
}

/// Formats a moment as `in 5 min` or `3 h ago`.
pub fn distance(time: TimestampMs) -> String {
    let now = wall_clock();
    let age = age(Duration::from_millis(time.get().abs_diff(now.get())));
    if time > now { format!("in {age}") } else { format!("{age} ago") }
}

/// Names partitions as `events:0, events:1`. Of a long list, the first ones are named and the
/// others counted.
pub fn partitions<'a>(all: impl IntoIterator<Item = (&'a str, i32)>) -> String {
    names(all.into_iter().map(|(topic, index)| format!("{topic}:{index}")))
}

/// Of a long list, the first names are given and the others counted.
pub fn names(mut all: impl Iterator<Item = String>) -> String {
    const NAMED_MAX: usize = 10;
    let mut names: Vec<_> = all.by_ref().take(NAMED_MAX).collect();
    if let more @ 1.. = all.count() {
        names.push(format!("{more} more"));
    }
    names.join(", ")
}

/// Lists brokers as options take them: `4,2,3`.
pub fn brokers(brokers: &[impl ToString]) -> String {
    brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// The ids of brokers, for JSON.
pub fn broker_numbers(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|broker| broker.get()).collect()
}

/// Whether the text has `name` as a whole word, such as a topic or an address.
pub fn mentions(text: &str, name: &str) -> bool {
    let is_part_of_name = |it: char| it.is_alphanumeric() || matches!(it, '.' | '_' | '-');
    text.match_indices(name).any(|(start, _)| {
        let after = &text[start + name.len()..];
        !text[..start].ends_with(is_part_of_name) && !after.starts_with(is_part_of_name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped_by_three() {
        for (number, text) in [
            (0, "0"),
            (999, "999"),
            (1_000, "1,000"),
            (-1_234_567, "-1,234,567"),
            (12_345, "12,345"),
        ] {
            assert_eq!(grouped(number), text);
        }
    }

    #[test]
    fn sizes_have_three_digits() {
        for (bytes, text) in [
            (0, "0 B"),
            (1_023, "1023 B"),
            (1_024, "1.00 KiB"),
            (1_217_844, "1.16 MiB"),
            (12_582_912, "12.0 MiB"),
            (1 << 40, "1.00 TiB"),
        ] {
            assert_eq!(size(bytes), text);
        }
    }

    #[test]
    fn times_have_their_unit() {
        assert_eq!(time(Duration::from_micros(850)), "850 µs");
        assert_eq!(time(Duration::from_micros(12_345)), "12.3 ms");
        assert_eq!(time(Duration::from_millis(4_567)), "4.56 s");
        assert_eq!(rate(300_000, Duration::from_millis(1_500)), 200_000);
    }

    #[test]
    fn spans_are_short() {
        for (ms, text) in [(300, "300 ms"), (9_790, "10 s"), (2_100, "2 s"), (180_000, "3 min")] {
            assert_eq!(span(Duration::from_millis(ms)), text);
        }
    }

    #[test]
    fn numbers_that_are_rather_seconds_need_their_unit() {
        let ms = Duration::from_millis;
        assert_eq!((duration("10s"), duration("0")), (Ok(ms(10_000)), Ok(ms(0))));
        assert_eq!(past("3600000"), Ok(Duration::from_hours(1)));
        assert_eq!(past("600000"), Ok(Duration::from_mins(10)));
        assert_eq!(duration("10"), Ok(ms(10)));
        assert!(past("86400").unwrap_err().ends_with("write 86400s or 86400ms"));
    }

    #[test]
    fn ages_are_as_exact_as_they_matter() {
        for (ms, text) in [
            (0, "0 s"),
            (7, "7 ms"),
            (12_345, "12.3 s"),
            (125_000, "2 min"),
            (7_200_000, "2 h"),
            (246_240_000_000, "2,850 d"),
        ] {
            assert_eq!(age(Duration::from_millis(ms)), text);
        }
    }

    #[test]
    fn pairs_are_cut_at_the_first_sign() {
        assert_eq!(pair("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert_eq!(pair("a="), Ok(("a".to_owned(), String::new())));
        assert!(pair("a").is_err() && pair("=b").is_err());
    }

    #[test]
    fn only_a_whole_name_is_mentioned() {
        assert!(mentions("there is no topic \"orders\"", "orders"));
        assert!(!mentions("there is no topic \"orders\"", "order"));
        assert!(!mentions("nobody listens on 10.0.0.1:9092", "0.0.1:9092"));
    }
}
