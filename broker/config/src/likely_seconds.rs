//! Detects numbers in milliseconds that were probably meant as seconds.

use std::fmt;

use thalweg_units::Millis;

/// A setting in milliseconds whose value is probably in seconds, such as `retention.ms=604800`.
///
/// A broker applies the value as it is, as Kafka does, and warns with the
/// [`Display`](fmt::Display) text. Our tools [refuse](Self::refusal) it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LikelySeconds {
    key: String,
    number: u64,
}

impl LikelySeconds {
    /// Checks a setting of a topic or a broker. A value with a unit is always meant as it is.
    ///
    /// Whole hours in seconds are rarely a multiple of half a minute in milliseconds: only 25 hours
    /// and their multiples are both. Of those, whole days in seconds pass only if they are whole
    /// hours in milliseconds. Records are rarely kept for less than a minute, but 1, 10 and 100 are
    /// the usual ways to write "as briefly as possible".
    pub fn find(key: &str, value: &str) -> Option<Self> {
        const HOUR_IN_SECONDS: u64 = 3_600;
        const MINUTE_IN_MS: u64 = 60_000;
        const KEEPS_RECORDS: [&str; 3] = ["retention.ms", "retention_ms", "segment.ms"];
        let number: u64 = value.trim().parse().ok()?;
        let is_in_ms = key.split(['.', '_']).any(|word| word == "ms");
        let is_hours =
            number.is_multiple_of(HOUR_IN_SECONDS) && !number.is_multiple_of(MINUTE_IN_MS / 2);
        let is_days = number.is_multiple_of(24 * HOUR_IN_SECONDS)
            && !number.is_multiple_of(60 * MINUTE_IN_MS);
        let keeps_records = KEEPS_RECORDS.iter().any(|name| key.ends_with(name));
        let is_round = number.is_multiple_of(1_000) || [1, 10, 100].contains(&number);
        let is_short = keeps_records && number < MINUTE_IN_MS && !is_round;
        (is_in_ms && number > 0 && (is_hours || is_days || is_short))
            .then(|| Self { key: key.to_owned(), number })
    }

    /// Says how to write both meanings.
    pub fn refusal(&self) -> String {
        let Self { key, number } = self;
        let meant = Millis::new(number.saturating_mul(1_000));
        let applied = rounded(*number);
        format!(
            "{key}={number} is in milliseconds, about {applied}, but looks like seconds; add a \
             unit: {meant} if you mean seconds, or {number}ms"
        )
    }
}

impl fmt::Display for LikelySeconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, number } = self;
        let meant = Millis::new(number.saturating_mul(1_000));
        let ms = meant.ms();
        let applied = rounded(*number);
        write!(
            f,
            "{key}={number} is in milliseconds, about {applied}; if you mean {meant}, set {key}={ms}"
        )
    }
}

/// A time in its largest unit of which it has at least two.
fn rounded(ms: u64) -> String {
    let units = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000)];
    let unit = units.into_iter().find(|(_, unit_ms)| ms >= 2 * unit_ms);
    let (name, unit_ms) = unit.unwrap_or(("ms", 1));
    format!("{} {name}", (ms + unit_ms / 2) / unit_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn likely_seconds_are_noticed() {
        for (key, value, is_likely) in [
            ("retention.ms", "604800", true),
            ("retention.ms", "2592000", true),
            ("retention.ms", "315360000", true),
            ("retention.ms", "157680000", true),
            ("retention.ms", "8640000", true),
            ("retention.ms", "86400000", false),
            ("retention.ms", "5400000", false),
            ("segment.ms", "3600", true),
            ("topic_defaults.segment.ms", "86400", true),
            ("groups.offsets_retention_ms", " 604800 ", true),
            ("limits.handshake_ms_max", "7200", true),
            ("retention.ms", "1800", true),
            ("retention.ms", "7", true),
            ("limits.handshake_ms_max", "1800", false),
            ("retention.ms", "604800000", false),
            ("retention.ms", "3600000", false),
            ("retention.ms", "60000", false),
            ("retention.ms", "1000", false),
            ("local.retention.ms", "1", false),
            ("delete.retention.ms", "100", false),
            ("share.record.lock.duration.ms", "90000", false),
            ("retention.ms", "0", false),
            ("retention.ms", "-1", false),
            ("retention.ms", "604800ms", false),
            ("retention.bytes", "604800", false),
        ] {
            assert_eq!(LikelySeconds::find(key, value).is_some(), is_likely, "{key}={value}");
        }
    }

    #[test]
    fn warning_names_value_meaning_and_remedy() {
        let text = |value| LikelySeconds::find("retention.ms", value).unwrap().to_string();
        assert_eq!(
            text("604800"),
            "retention.ms=604800 is in milliseconds, about 10 min; if you mean 7d, set retention.ms=604800000"
        );
        assert!(text("3600").contains(", about 4 s; if you mean 1h, "), "{}", text("3600"));
        assert!(text("31536000").contains(", about 9 h; if you mean 365d, "));
    }
}
