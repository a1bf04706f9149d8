//! The dates of certificates.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use x509_parser::time::ASN1Time;

/// Shows a time as `2031-04-09 17:05 UTC`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Date(pub SystemTime);

impl Date {
    pub(crate) fn from_unix(seconds: u64) -> Self {
        Self(UNIX_EPOCH + Duration::from_secs(seconds))
    }

    /// A time before 1970 becomes 1970.
    pub(crate) fn from_certificate(time: ASN1Time) -> Self {
        Self::from_unix(u64::try_from(time.timestamp()).unwrap_or(0))
    }

    pub(crate) fn since_1970(self) -> Duration {
        self.0.duration_since(UNIX_EPOCH).unwrap_or_default()
    }

    /// `None` after the year 9999.
    pub(crate) fn for_certificate(self) -> Option<ASN1Time> {
        ASN1Time::from_timestamp(i64::try_from(self.since_1970().as_secs()).ok()?).ok()
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.for_certificate().map(|time| time.to_datetime()) {
            Some(time) => write!(f, "{} {:02}:{:02} UTC", time.date(), time.hour(), time.minute()),
            None => f.write_str("a day after the year 9999"),
        }
    }
}
