//! A token bucket that can be in debt. Pure.

use std::time::Duration;

use thalweg_base::Monotonic;

/// A full bucket holds the tokens of this time.
const BURST: Duration = Duration::from_secs(1);

/// Debt beyond the tokens of this time is forgiven, so that a client that has slowed down is not
/// throttled for days.
const DEBT_MAX: Duration = Duration::from_mins(5);

/// Counts bytes, or seconds of handling.
#[derive(Debug)]
pub(super) struct Bucket {
    /// Tokens per second; positive.
    rate: f64,
    /// Negative in debt. A debt is counted in tokens, so that a higher quota shortens it.
    tokens: f64,
    refilled: Monotonic,
}

impl Bucket {
    pub(super) fn full(rate: f64, now: Monotonic) -> Self {
        Self { rate, tokens: rate * BURST.as_secs_f64(), refilled: now }
    }

    /// Takes `amount` tokens, and returns the time until the debt is paid. `rate` is the quota in
    /// force.
    pub(super) fn take(&mut self, amount: f64, rate: f64, now: Monotonic) -> Duration {
        self.tokens = (self.refill(rate, now) - amount).max(-rate * DEBT_MAX.as_secs_f64());
        Duration::try_from_secs_f64(-self.tokens / rate).unwrap_or_default()
    }

    /// Adds the tokens up to `now`, and returns the balance.
    pub(super) fn refill(&mut self, rate: f64, now: Monotonic) -> f64 {
        let earned = rate * now.since(self.refilled).as_secs_f64();
        self.tokens = (self.tokens + earned).min(rate * BURST.as_secs_f64());
        self.rate = rate;
        // Another connection may have read the clock later, and got the lock first.
        self.refilled = self.refilled.max(now);
        self.tokens
    }

    /// Whether a new bucket would behave the same.
    pub(super) fn is_full(&mut self, now: Monotonic) -> bool {
        self.refill(self.rate, now) >= self.rate * BURST.as_secs_f64()
    }
}
