//! The times in which a single broker did not run, so that no client could use it.

use std::time::Duration;

use thalweg_protocol::TimestampMs;

/// A time of at least [`LongStop::DURATION_MIN`] between two runs of a single broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LongStop {
    pub stopped: TimestampMs,
    pub started: TimestampMs,
}

impl LongStop {
    pub const DURATION_MIN: Duration = Duration::from_hours(1);

    /// Returns `None` if the stop was short.
    pub fn between(stopped: TimestampMs, started: TimestampMs) -> Option<Self> {
        let duration = Duration::from_millis(u64::try_from(started.since(stopped)).ok()?);
        (duration >= Self::DURATION_MIN).then_some(Self { stopped, started })
    }
}

/// The latest long stops, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LongStops(pub Vec<LongStop>);

impl LongStops {
    /// Enough for a stop in each night of more than two years.
    pub const COUNT_MAX: usize = 1_000;

    /// The list after a restart. The broker has last stored its time at `stopped`.
    #[must_use]
    pub fn after_restart(&self, stopped: TimestampMs, started: TimestampMs) -> Self {
        // A stop ends after the stored time if the clock was ahead, or if the broker has crashed
        // before it stored the time of its start.
        let shorten = |stop: &LongStop| LongStop::between(stop.stopped, stop.started.min(stopped));
        let mut stops: Vec<LongStop> = self.0.iter().filter_map(shorten).collect();
        stops.extend(LongStop::between(stopped, started));
        stops.drain(..stops.len().saturating_sub(Self::COUNT_MAX));
        Self(stops)
    }

    /// Goes back from `now` by `running`, and skips the stops.
    pub fn running_time_before(&self, now: TimestampMs, running: Duration) -> TimestampMs {
        let mut time = now.plus(-i64::try_from(running.as_millis()).unwrap_or(i64::MAX));
        for stop in self.0.iter().rev() {
            if stop.started < time {
                break;
            }
            let stopped_ms = stop.started.min(now).since(stop.stopped).max(0);
            time = time.plus(-stopped_ms);
        }
        time
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hour(hour: i64) -> TimestampMs {
        TimestampMs::new(1_800_000_000_000 + hour * 3_600_000)
    }

    /// Each pair has the hours of a stop and of the next start.
    fn restarts(pairs: &[(i64, i64)]) -> LongStops {
        pairs.iter().fold(LongStops::default(), |stops, &(stopped, started)| {
            stops.after_restart(hour(stopped), hour(started))
        })
    }

    #[test]
    fn only_running_hours_count() {
        let pairs = [(8, 24), (32, 250), (251, 251), (258, 272)];
        let stops = restarts(&pairs);
        let is_running = |hour: &i64| !pairs.iter().any(|&(from, to)| (from..to).contains(hour));
        let running_hours = (-10..280).rev().filter(is_running);
        for (hours, expected) in (0..).zip(running_hours) {
            // Half an hour more, so that no result lies at the edge of a stop.
            let running = Duration::from_hours(hours) + Duration::from_mins(30);
            let found = stops.running_time_before(hour(280), running);
            assert_eq!(found, hour(expected).plus(1_800_000), "{hours} hours");
        }
    }

    #[test]
    fn stop_counts_once_after_a_crash_during_the_start() {
        assert_eq!(restarts(&[(8, 200), (8, 201)]), restarts(&[(8, 201)]));
    }

    /// The clock was ten years ahead at the start, and is corrected while the broker runs.
    #[test]
    fn wrong_clock_delays_expiry_until_the_next_restart() {
        let wrong = restarts(&[(8, 90_000)]);
        assert_eq!(wrong.running_time_before(hour(30), Duration::from_hours(2)), hour(6));
        assert_eq!(wrong.after_restart(hour(30), hour(30)), restarts(&[(8, 30)]));
    }

    #[test]
    fn oldest_stops_are_forgotten() {
        let nights: Vec<_> = (0..1_005).map(|day| (day * 24 + 8, day * 24 + 24)).collect();
        assert_eq!(restarts(&nights).0.len(), LongStops::COUNT_MAX);
        assert_eq!(restarts(&nights), restarts(&nights[5..]));
    }
}
