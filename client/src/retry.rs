//! Retry delays, which grow and are partly random, and a circuit breaker for each broker.
//!
//! Pure: receives time and random numbers.

use std::time::Duration;

use crate::clock::Instant;
use crate::error::CallError;

/// Delays between attempts. They double from `first` to `max`, and the upper half of each is
/// random, so that clients that failed together do not retry together.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Backoff {
    first: Duration,
    max: Duration,
    failures: u32,
    /// The sum of the short delays so far.
    short_delays: Duration,
}

/// How long delays stay short during a change of leaders, which usually takes a tenth of a second.
pub(crate) const SHORT_DELAYS: Duration = Duration::from_secs(1);

/// The longest of these short delays.
const SHORT_DELAY_MAX: Duration = Duration::from_millis(40);

impl Backoff {
    pub(crate) const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max, failures: 0, short_delays: Duration::ZERO }
    }

    /// The delay after another failure; `chance` is a random number from 0 to 1.
    pub(crate) fn next(&mut self, chance: f64) -> Duration {
        let pause = self.doubled();
        self.failures = self.failures.saturating_add(1);
        half_random(pause, chance)
    }

    /// The delay during a change of leaders: a few tens of milliseconds for the first second, then
    /// as [`Self::next`].
    pub(crate) fn soon(&mut self, chance: f64) -> Duration {
        if self.short_delays >= SHORT_DELAYS {
            return self.next(chance);
        }
        let longest = self.first.max(SHORT_DELAY_MAX).min(self.max);
        let mut pause = self.doubled();
        if pause < longest {
            self.failures = self.failures.saturating_add(1);
        } else {
            pause = longest;
        }
        let pause = half_random(pause, chance);
        self.short_delays += pause;
        pause
    }

    fn doubled(&self) -> Duration {
        let factor = 1_u32.checked_shl(self.failures.min(20)).unwrap_or(u32::MAX);
        self.first.saturating_mul(factor).min(self.max)
    }

    /// Restarts with the first delay after a success.
    pub(crate) const fn reset(&mut self) {
        self.failures = 0;
        self.short_delays = Duration::ZERO;
    }
}

fn half_random(pause: Duration, chance: f64) -> Duration {
    (pause / 2).saturating_add((pause / 2).mul_f64(chance.clamp(0.0, 1.0)))
}

/// A circuit breaker, which pauses a repeatedly failing broker.
///
/// - `Closed -> Open`: `failures_max` consecutive failures.
/// - `Open -> HalfOpen`: the pause has ended; one attempt is allowed.
/// - `HalfOpen -> Closed`: the attempt succeeded. `HalfOpen -> Open`: it failed.
#[derive(Clone, Debug)]
pub(crate) struct Breaker {
    failures_max: u32,
    rest: Duration,
    failures: u32,
    open_until: Option<Instant>,
    last: CallError,
    /// The first of the consecutive failures of TLS or the login.
    refused_since: Option<Instant>,
}

impl Breaker {
    pub(crate) const fn new(failures_max: u32, rest: Duration) -> Self {
        Self {
            failures_max,
            rest,
            failures: 0,
            open_until: None,
            last: CallError::NoLeader,
            refused_since: None,
        }
    }

    /// The remaining pause; `None` allows an attempt and restarts the pause, so that others wait
    /// for its outcome.
    pub(crate) fn resting(&mut self, now: Instant) -> Option<Duration> {
        let until = self.open_until?;
        if now < until {
            return Some(until - now);
        }
        self.open_until = Some(now + self.rest);
        None
    }

    /// Notes a failure; `chance` is a random number from 0 to 1, for a pause from half of `rest` to
    /// all of it.
    pub(crate) fn failed(&mut self, why: CallError, now: Instant, chance: f64) {
        self.failures = self.failures.saturating_add(1);
        self.last = why;
        if self.failures >= self.failures_max {
            self.open_until = Some(now + self.rest / 2 + (self.rest / 2).mul_f64(chance));
        }
    }

    pub(crate) const fn failures(&self) -> u32 {
        self.failures
    }

    pub(crate) const fn last(&self) -> &CallError {
        &self.last
    }

    /// Notes whether TLS or the login was the reason of a failure. Returns for how long it has been
    /// the reason of all failures.
    pub(crate) fn refused_for(&mut self, is_refused: bool, now: Instant) -> Option<Duration> {
        self.refused_since = is_refused.then(|| self.refused_since.unwrap_or(now));
        self.refused_since.map(|since| now - since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::now;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn delays_double_and_half_is_random() {
        let mut backoff = Backoff::new(20 * MS, 100 * MS);
        assert_eq!(backoff.next(1.0), 20 * MS);
        assert_eq!(backoff.next(1.0), 40 * MS);
        assert_eq!(backoff.next(0.0), 40 * MS);
        assert_eq!(backoff.next(1.0), 100 * MS);
        for _ in 0..100 {
            assert_eq!(backoff.next(0.5), 75 * MS);
        }
        backoff.reset();
        assert_eq!(backoff.next(0.0), 10 * MS);
    }

    #[test]
    fn short_delays_for_a_second_then_doubling() {
        let mut backoff = Backoff::new(20 * MS, 500 * MS);
        let mut waited = Duration::ZERO;
        let mut count = 0;
        while waited < SHORT_DELAYS {
            let pause = backoff.soon(1.0);
            assert_eq!(pause, if count == 0 { 20 * MS } else { 40 * MS });
            waited += pause;
            count += 1;
        }
        assert_eq!(count, 26);
        let later: Vec<_> = (0..5).map(|_| backoff.soon(1.0).as_millis()).collect();
        assert_eq!(later, [40, 80, 160, 320, 500]);
        backoff.reset();
        assert_eq!(backoff.soon(0.0), 10 * MS);
        assert_eq!(Backoff::new(MS, 5 * MS).soon(1.0), MS);
        assert_eq!(Backoff::new(100 * MS, 500 * MS).soon(1.0), 100 * MS, "as configured");
    }

    #[test]
    fn open_breaker_allows_single_attempt_after_pause() {
        let mut breaker = Breaker::new(2, 100 * MS);
        let start = now();
        breaker.failed(CallError::NoLeader, start, 1.0);
        assert_eq!(breaker.resting(start), None);
        breaker.failed(CallError::Closed, start, 1.0);
        assert_eq!(breaker.resting(start), Some(100 * MS));
        assert_eq!(breaker.resting(start + 60 * MS), Some(40 * MS));
        let over = start + 100 * MS;
        assert_eq!(breaker.resting(over), None, "one attempt is allowed");
        assert_eq!(breaker.resting(over), Some(100 * MS), "others wait");
        assert_eq!(breaker.last(), &CallError::Closed);
    }

    #[test]
    fn other_failure_restarts_the_time_of_refusals() {
        let mut breaker = Breaker::new(2, MS);
        let start = now();
        assert_eq!(breaker.refused_for(true, start), Some(Duration::ZERO));
        assert_eq!(breaker.refused_for(true, start + 5 * MS), Some(5 * MS));
        assert_eq!(breaker.refused_for(false, start + 6 * MS), None, "the broker restarts");
        assert_eq!(breaker.refused_for(true, start + 9 * MS), Some(Duration::ZERO));
    }
}
