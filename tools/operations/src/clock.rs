//! The only place in this package and in the command line that reads a clock.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use thalweg_protocol::TimestampMs;

/// A start time.
#[derive(Clone, Copy, Debug)]
pub struct Started(Instant);

impl Started {
    /// Starts now.
    #[expect(clippy::disallowed_methods, reason = "the package's one clock file")]
    pub fn now() -> Self {
        Self(Instant::now())
    }

    /// The time since the start.
    pub fn elapsed(self) -> Duration {
        self.0.elapsed()
    }

    /// The end of a time limit that runs from the start.
    pub(crate) fn deadline(self, limit: Duration) -> Instant {
        self.0 + limit
    }
}

/// The current wall-clock time, to compute ages.
pub fn wall_clock() -> TimestampMs {
    timestamp(system_time())
}

/// The current wall-clock time, for the dates of certificates.
#[expect(clippy::disallowed_methods, reason = "the package's one clock file")]
pub fn system_time() -> SystemTime {
    SystemTime::now()
}

pub fn timestamp(time: SystemTime) -> TimestampMs {
    let since_1970 = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    TimestampMs::new(i64::try_from(since_1970.as_millis()).unwrap_or(i64::MAX))
}
