//! When each record of a run with a rate is due.

use std::time::Duration;

use thalweg_operations::clock::Started;

/// Evenly spaced send times, at which the writers take turns.
#[derive(Clone, Copy, Debug)]
pub(super) struct Schedule {
    per_second: u64,
    /// The position of this writer's first record among those of all writers, and the distance to
    /// its next one.
    first: u64,
    step: u64,
}

impl Schedule {
    /// The schedule of writer `index` of `writers` that together send `per_second` records.
    pub(super) const fn new(per_second: u64, index: u64, writers: u64) -> Self {
        Self { per_second, first: index, step: writers }
    }

    /// The time from the start until this writer's next record is due, after `sent` earlier ones.
    pub(super) fn due(&self, sent: u64) -> Duration {
        let number = u128::from(self.first) + u128::from(sent) * u128::from(self.step);
        let nanos = number * 1_000_000_000 / u128::from(self.per_second.max(1));
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}

/// Blocks the thread until `due`, with a precision of microseconds; Tokio's timers have
/// milliseconds.
pub(super) fn wait_until(started: Started, due: Duration) {
    while let Some(left) = due.checked_sub(started.elapsed()).filter(|left| !left.is_zero()) {
        std::thread::park_timeout(left);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writers_take_turns() {
        let [even, odd] = [0, 1].map(|index| Schedule::new(1_000, index, 2));
        assert_eq!(even.due(0), Duration::ZERO);
        assert_eq!(odd.due(0), Duration::from_millis(1));
        assert_eq!(even.due(500), Duration::from_secs(1));
        assert_eq!(odd.due(500), Duration::from_millis(1_001));
        // Rounding errors do not accumulate over a day.
        let odd_rate = Schedule::new(7, 0, 1);
        assert_eq!(odd_rate.due(7 * 86_400), Duration::from_hours(24));
    }
}
