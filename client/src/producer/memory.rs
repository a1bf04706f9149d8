//! The limit of the memory for buffered records.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Notify;
use tokio::time::timeout_at;

use crate::clock::Instant;

/// Counts reserved bytes and waiting tasks.
#[derive(Debug)]
pub(crate) struct Memory {
    bytes_max: usize,
    used: AtomicUsize,
    waiting: AtomicUsize,
    freed: Notify,
}

impl Memory {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            used: AtomicUsize::new(0),
            waiting: AtomicUsize::new(0),
            freed: Notify::new(),
        }
    }

    pub(crate) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub(crate) fn used(&self) -> usize {
        self.used.load(Ordering::Acquire)
    }

    /// Whether undelivered records take at least a quarter of the limit.
    pub(crate) fn is_filling(&self) -> bool {
        self.used() >= self.bytes_max / 4
    }

    /// Reserves `bytes` if the limit allows it. If nothing is reserved, any amount is allowed, so
    /// that one batch always fits.
    pub(crate) fn try_take(&self, bytes: usize) -> bool {
        // Compare and swap, instead of adding first and undoing it on failure: a concurrent caller
        // would see the limit reached and not be woken.
        let take = |used: usize| {
            let after = used.checked_add(bytes)?;
            (used == 0 || after <= self.bytes_max).then_some(after)
        };
        self.used.try_update(Ordering::AcqRel, Ordering::Acquire, take).is_ok()
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.used.fetch_sub(bytes, Ordering::AcqRel);
        if self.waiting.load(Ordering::Acquire) > 0 {
            self.freed.notify_waiters();
        }
    }

    /// Whether a task waits for memory. Batches should not linger then.
    pub(crate) fn has_waiters(&self) -> bool {
        self.waiting.load(Ordering::Acquire) > 0
    }

    /// Repeats `attempt` after each release until it succeeds or the deadline passes. Calls
    /// `announce` after this task was counted as waiting.
    pub(crate) async fn wait_for<T>(
        &self,
        deadline: Instant,
        announce: impl Fn(),
        mut attempt: impl FnMut() -> Option<T>,
    ) -> Option<T> {
        let _waiting = Waiting::new(&self.waiting);
        loop {
            let mut freed = std::pin::pin!(self.freed.notified());
            // Register before the attempt, so that no release in between is missed.
            freed.as_mut().enable();
            if let Some(taken) = attempt() {
                return Some(taken);
            }
            announce();
            timeout_at(deadline, freed).await.ok()?;
        }
    }
}

/// Counts a waiting task until it is dropped.
struct Waiting<'a>(&'a AtomicUsize);

impl<'a> Waiting<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::AcqRel);
        Self(count)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use super::*;
    use crate::clock::now;

    #[test]
    fn limit_holds_but_one_batch_always_fits() {
        let memory = Memory::new(100);
        assert!(memory.try_take(500));
        assert!(!memory.try_take(1));
        memory.release(500);
        assert!(memory.try_take(60) && memory.try_take(40) && !memory.try_take(1));
        assert_eq!(memory.used(), 100);
    }

    #[tokio::test]
    async fn waiter_wakes_on_release_or_times_out() {
        let memory = Arc::new(Memory::new(100));
        assert!(memory.try_take(100));
        let soon = now() + Duration::from_millis(20);
        let none = memory.wait_for(soon, || (), || memory.try_take(1).then_some(()));
        assert_eq!(none.await, None);
        assert!(!memory.has_waiters());
        let other = memory.clone();
        let waiting = tokio::spawn(async move {
            let late = now() + Duration::from_secs(30);
            let attempt = || other.try_take(50).then_some(());
            other.wait_for(late, || (), attempt).await
        });
        while !memory.has_waiters() {
            tokio::task::yield_now().await;
        }
        memory.release(60);
        assert_eq!(waiting.await.unwrap(), Some(()));
        assert_eq!(memory.used(), 90);
    }
}
