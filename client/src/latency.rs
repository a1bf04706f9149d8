//! The usual latency of a broker, and from when on a response is so late that other brokers are
//! asked about it. Pure: receives measured latencies.

use std::time::Duration;

/// The smallest delay that counts as late: a sync of a busy disk or a pause of the process takes
/// this long.
const OVERDUE_MIN: Duration = Duration::from_millis(500);

/// The largest delay before a response counts as late, however slow the broker was before. It is
/// below the 2 s after which the cluster fences a broker, so that the client finds the new leader
/// at once.
const OVERDUE_MAX: Duration = Duration::from_millis(1500);

/// The shortest interval between two requests about the same unresponsive broker.
const ASK_AGAIN_MIN: Duration = Duration::from_millis(200);

/// Latencies of one broker, as slow running averages.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Latency {
    mean: Duration,
    deviation: Duration,
}

impl Latency {
    pub(crate) const fn new() -> Self {
        Self { mean: Duration::ZERO, deviation: Duration::ZERO }
    }

    pub(crate) fn record(&mut self, latency: Duration) {
        self.deviation = (self.deviation * 3 + latency.abs_diff(self.mean)) / 4;
        self.mean = (self.mean * 7 + latency) / 8;
    }

    pub(crate) const fn mean(&self) -> Duration {
        self.mean
    }

    /// How long a response takes before it counts as late.
    pub(crate) fn overdue_after(&self) -> Duration {
        (self.mean * 2 + self.deviation * 4).clamp(OVERDUE_MIN, OVERDUE_MAX)
    }
}

/// The time until the next request about a broker that has not responded for `silent`. It grows, so
/// that a broker that is slow for half a minute causes a few dozen requests and not hundreds.
pub(crate) fn ask_again_after(silent: Duration) -> Duration {
    (silent / 8).max(ASK_AGAIN_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn overdue_time(latencies: impl IntoIterator<Item = u32>) -> Duration {
        let mut latency = Latency::default();
        latencies.into_iter().for_each(|ms| latency.record(ms * MS));
        latency.overdue_after()
    }

    #[test]
    fn overdue_time_follows_latencies_within_limits() {
        assert_eq!(overdue_time([]), OVERDUE_MIN);
        assert_eq!(overdue_time([3; 100]), OVERDUE_MIN);
        let slow = overdue_time([400; 100]);
        assert!(slow > 790 * MS && slow < 810 * MS, "{slow:?}");
        assert!(overdue_time([300, 500].repeat(50)) > slow, "varying latencies");
        assert_eq!(overdue_time([30_000; 100]), OVERDUE_MAX);
        assert_eq!(overdue_time([30_000].into_iter().chain([3; 100])), OVERDUE_MIN);
    }

    #[test]
    fn long_outage_causes_few_questions() {
        let mut silent = OVERDUE_MIN;
        let mut questions = 0;
        while silent < 30_000 * MS {
            silent += ask_again_after(silent);
            questions += 1;
        }
        assert!((20..40).contains(&questions), "{questions}");
    }
}
