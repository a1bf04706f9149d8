//! Dates and times in cells, as the numbers that a schema stores for them.

use super::expected;

const NANOS_PER_MS: i128 = 1_000_000;
const NANOS_PER_SECOND: i128 = 1_000 * NANOS_PER_MS;
const NANOS_PER_DAY: i128 = 86_400 * NANOS_PER_SECOND;

/// A day in 2052. Spreadsheets count from 1900, so their days since 1982 have higher numbers.
const PLAUSIBLE_DAYS_MAX: i128 = 30_000;

/// March 1973. A smaller timestamp more likely has another unit.
const PLAUSIBLE_NANOS_MIN: i128 = 100_000_000 * NANOS_PER_SECOND;

/// The year 5138. A larger timestamp more likely has another unit.
const PLAUSIBLE_NANOS_MAX: i128 = 1_000 * PLAUSIBLE_NANOS_MIN;

/// `nanos` is the length of one unit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimeUnit {
    /// Since 1970.
    Days,
    OfDay {
        nanos: u32,
    },
    SinceEpoch {
        nanos: u32,
    },
    /// Since 1970, on the clock of an unknown time zone.
    Local {
        nanos: u32,
    },
    /// Protobuf's `Timestamp`.
    Message,
}

impl TimeUnit {
    pub(super) fn json(self, cell: &str, parse: fn(&str) -> Option<i64>) -> Result<String, String> {
        if let Some(number) = cell.parse().ok().filter(|number| self.is_plausible(*number)) {
            return Ok(number.to_string());
        }
        let (ms, example) = match self {
            Self::Days => (parse(cell), "a date such as 2030-01-31"),
            Self::OfDay { .. } => {
                let has_zone = cell.contains(['+', '-']);
                (
                    parse(&format!("1970-01-01 {cell}")).filter(|_| !has_zone),
                    "a time such as 12:30:00",
                )
            }
            _ => (parse(cell), "a time such as 2030-01-31 12:30:00"),
        };
        let ms = ms.ok_or_else(|| expected(example, cell))?;
        if matches!(self, Self::Days | Self::Local { .. }) && has_offset(cell) {
            return Err(expected(example, cell) + ", whose offset the field cannot keep");
        }
        let nanos = i128::from(ms) * NANOS_PER_MS + nanos_below_ms(cell).unwrap_or_default();
        let unit = match self {
            Self::Days => NANOS_PER_DAY,
            Self::OfDay { nanos } | Self::SinceEpoch { nanos } | Self::Local { nanos } => {
                nanos.into()
            }
            Self::Message => {
                let seconds = nanos.div_euclid(NANOS_PER_SECOND);
                let nanos = nanos.rem_euclid(NANOS_PER_SECOND);
                return Ok(format!(r#"{{"seconds":{seconds},"nanos":{nanos}}}"#));
            }
        };
        if nanos % unit != 0 {
            return Err(expected(example, cell) + ", which is more precise than the field");
        }
        Ok((nanos / unit).to_string())
    }

    /// Whether a bare number is likely to have this unit.
    fn is_plausible(self, number: i64) -> bool {
        let number = i128::from(number);
        match self {
            Self::Days => number < PLAUSIBLE_DAYS_MAX,
            Self::OfDay { nanos } => (0..NANOS_PER_DAY).contains(&(number * i128::from(nanos))),
            Self::SinceEpoch { nanos } | Self::Local { nanos } => {
                let distance = number.abs() * i128::from(nanos);
                number == 0 || (PLAUSIBLE_NANOS_MIN..PLAUSIBLE_NANOS_MAX).contains(&distance)
            }
            Self::Message => false,
        }
    }
}

/// Whether a valid time has an offset other than zero.
fn has_offset(cell: &str) -> bool {
    let rest = cell.get("2030-01-".len()..).unwrap_or_default();
    rest.split(['+', '-'])
        .nth(1)
        .is_some_and(|offset| offset.contains(|it| matches!(it, '1'..='9')))
}

/// The fourth to ninth digit of the fraction of the seconds.
fn nanos_below_ms(cell: &str) -> Option<i128> {
    let fraction =
        cell.split(':').skip(2).find_map(|part| part.get(2..)?.strip_prefix(['.', ',']))?;
    let digits: String =
        fraction.chars().take_while(char::is_ascii_digit).skip(3).take(6).collect();
    format!("{digits:0<6}").parse().ok()
}
