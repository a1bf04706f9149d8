//! The only file of this package that reads clocks: a monotonic one for deadlines, and the wall
//! clock for record timestamps.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use thalweg_protocol::TimestampMs;
pub(crate) use tokio::time::Instant;

use crate::system::coarse_wall_clock;

/// The monotonic time, for deadlines, back-off and linger.
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// The wall clock, for records without a timestamp. Never used for ordering.
///
/// Prefers the coarse clock, because every record reads it.
#[expect(
    clippy::disallowed_methods,
    reason = "the only place where the client reads the wall clock"
)]
pub(crate) fn wall_clock() -> TimestampMs {
    let since_1970 = coarse_wall_clock()
        .unwrap_or_else(|| SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default());
    TimestampMs::new(i64::try_from(since_1970.as_millis()).unwrap_or(i64::MAX))
}

/// The duration in whole milliseconds, at most `u32::MAX`, as on the wire.
pub(crate) fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the exact clock is the reference")]
    fn wall_clock_is_exact_to_milliseconds() {
        let exact = || {
            let since = SystemTime::now().duration_since(UNIX_EPOCH);
            i64::try_from(since.unwrap().as_millis()).unwrap()
        };
        // Right after a pause of the machine, the coarse clock is late until its next tick. A slow
        // attempt proves nothing: repeat.
        let deadline = now() + Duration::from_secs(10);
        loop {
            let before = exact();
            let told = wall_clock().get();
            let after = exact();
            if after - before < 2 && (before - 20..=after).contains(&told) {
                return;
            }
            assert!(now() < deadline, "{before} {told} {after}");
        }
    }
}
