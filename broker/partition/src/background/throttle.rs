//! The link between the threads of one background work and the [regulator](super::regulator): it
//! holds them to their rate, and tells the regulator how they get on.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use thalweg_runtime::Monotonic;
use thalweg_safeguards::MutexExt;

/// Time in which nothing was spent stays available for this long. So the time of the work itself
/// counts towards its pause, but idle time allows no burst.
const CREDIT_MAX: Duration = Duration::from_millis(250);

/// One rate for all threads of a work.
#[derive(Debug)]
pub struct Throttle {
    /// 0 if the work is switched off.
    bytes_per_second: AtomicU64,
    /// The time at which the rate has paid for all spent bytes.
    paid_at: Mutex<Monotonic>,
    is_idle: AtomicBool,
    /// Whether an idle time has ended since the regulator last asked.
    was_idle: AtomicBool,
    /// The bytes of the backlog that are done, although the logs do not show that.
    done_bytes: AtomicU64,
    /// The old bytes that the work has processed again since the regulator last asked.
    rewritten_bytes: AtomicU64,
    /// The size of the segments that wait for an erasure, which shares the rate of compaction.
    unerased_bytes: AtomicU64,
}

impl Throttle {
    pub(crate) const fn new(bytes_per_second: u64) -> Self {
        Self {
            bytes_per_second: AtomicU64::new(bytes_per_second),
            paid_at: Mutex::new(Monotonic::ZERO),
            is_idle: AtomicBool::new(false),
            was_idle: AtomicBool::new(false),
            done_bytes: AtomicU64::new(0),
            rewritten_bytes: AtomicU64::new(0),
            unerased_bytes: AtomicU64::new(0),
        }
    }

    pub(crate) fn bytes_per_second(&self) -> u64 {
        self.bytes_per_second.load(Ordering::Relaxed)
    }

    pub(super) fn set_bytes_per_second(&self, rate: u64) {
        self.bytes_per_second.store(rate, Ordering::Relaxed);
    }

    pub(super) fn is_off(&self) -> bool {
        self.bytes_per_second() == 0
    }

    /// Counts bytes that were read or written, and returns the pause that the caller owes.
    pub fn spend(&self, bytes: u64, now: Monotonic) -> Duration {
        let nanos = bytes.saturating_mul(1_000_000_000) / self.bytes_per_second().max(1);
        let earliest = Monotonic::new(now.get().saturating_sub(CREDIT_MAX));
        let mut paid_at = self.paid_at.locked();
        *paid_at = earliest.max(*paid_at).plus(Duration::from_nanos(nanos));
        paid_at.since(now)
    }

    /// Runs `wait`, during which the work has nothing to do for `duration`.
    pub(crate) fn idle<T>(&self, duration: Duration, wait: impl FnOnce(Duration) -> T) -> T {
        let is_idle = !duration.is_zero();
        self.is_idle.store(is_idle, Ordering::SeqCst);
        let result = wait(duration);
        self.was_idle.fetch_or(is_idle, Ordering::SeqCst);
        self.is_idle.store(false, Ordering::SeqCst);
        result
    }

    /// Whether the work was idle since the last call.
    pub(super) fn take_was_idle(&self) -> bool {
        let is_idle = self.is_idle.load(Ordering::SeqCst);
        self.was_idle.swap(false, Ordering::SeqCst) || is_idle
    }

    pub(super) fn done_bytes(&self) -> u64 {
        self.done_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn add_done(&self, bytes: u64) {
        self.done_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Takes back bytes that [`Self::add_done`] has added.
    pub(super) fn remove_done(&self, bytes: u64) {
        self.done_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    pub(super) fn unerased_bytes(&self) -> u64 {
        self.unerased_bytes.load(Ordering::Relaxed)
    }

    pub fn set_unerased_bytes(&self, bytes: u64) {
        self.unerased_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn add_rewritten(&self, bytes: u64) {
        self.rewritten_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn take_rewritten(&self) -> u64 {
        self.rewritten_bytes.swap(0, Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_share_the_rate_and_idle_time_allows_no_burst() {
        let throttle = Throttle::new(1_000_000);
        let spend = |bytes, ms| throttle.spend(bytes, Monotonic::from_ms(ms)).as_millis();
        assert_eq!(spend(1_000_000, 60_000), 750);
        assert_eq!(spend(1_000_000, 60_000), 1_750, "a second thread waits behind the first");
        assert_eq!(spend(500_000, 61_850), 400, "the work itself has taken 100 ms");
        throttle.set_bytes_per_second(10_000_000);
        assert_eq!(spend(1_000_000, 62_250), 100);
    }

    #[test]
    fn idle_time_is_seen_while_it_lasts_and_once_afterwards() {
        let throttle = Throttle::new(1);
        assert!(
            !throttle.idle(Duration::ZERO, |_| throttle.take_was_idle())
                && !throttle.take_was_idle()
        );
        assert!(throttle.idle(Duration::from_secs(1), |_| throttle.take_was_idle()));
        assert!(throttle.take_was_idle() && !throttle.take_was_idle());
    }
}
