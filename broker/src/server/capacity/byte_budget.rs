//! A number of bytes that all connections share.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::{Mutex, Notify};

/// Bytes that can be taken in shares. A share returns to the budget when it is dropped.
#[derive(Debug)]
pub(crate) struct ByteBudget {
    bytes_max: usize,
    taken: AtomicUsize,
    /// Held by the one that waits for bytes, so that small shares do not keep a large one waiting
    /// forever.
    turn: Mutex<()>,
    released: Notify,
}

/// A part of a budget.
#[derive(Debug)]
pub(crate) struct ByteShare {
    budget: Arc<ByteBudget>,
    bytes: usize,
}

impl ByteBudget {
    pub(crate) fn new(bytes_max: usize) -> Arc<Self> {
        Arc::new(Self {
            bytes_max,
            taken: AtomicUsize::new(0),
            turn: Mutex::const_new(()),
            released: Notify::const_new(),
        })
    }

    pub(crate) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub(crate) fn taken(&self) -> usize {
        self.taken.load(Ordering::Relaxed)
    }

    pub(crate) fn free(&self) -> usize {
        self.bytes_max.saturating_sub(self.taken())
    }

    pub(crate) fn has_room(&self) -> bool {
        self.taken() < self.bytes_max
    }

    /// Takes `bytes` if they are free.
    pub(crate) fn try_take(self: &Arc<Self>, bytes: usize) -> Option<ByteShare> {
        let add = |taken: usize| taken.checked_add(bytes).filter(|sum| *sum <= self.bytes_max);
        self.taken.try_update(Ordering::Relaxed, Ordering::Relaxed, add).ok()?;
        Some(ByteShare { budget: Arc::clone(self), bytes })
    }

    /// Waits until `bytes` are free and takes them, in the order of the calls. More than the whole
    /// budget means all of it. Dropping the future takes nothing.
    pub(crate) async fn take(self: &Arc<Self>, bytes: usize) -> ByteShare {
        let bytes = bytes.min(self.bytes_max);
        let _turn = self.turn.lock().await;
        loop {
            if let Some(share) = self.try_take(bytes) {
                return share;
            }
            // A release since the last attempt has left its permit here.
            self.released.notified().await;
        }
    }

    /// Takes `bytes` even if fewer are free. For requests that cannot be refused any more: a
    /// connection checks [`ByteBudget::has_room`] before it begins one, so it exceeds the budget by
    /// one share at most.
    pub(crate) fn overdraw(self: &Arc<Self>, bytes: usize) -> ByteShare {
        self.taken.fetch_add(bytes, Ordering::Relaxed);
        ByteShare { budget: Arc::clone(self), bytes }
    }
}

impl Drop for ByteShare {
    fn drop(&mut self) {
        self.budget.taken.fetch_sub(self.bytes, Ordering::Relaxed);
        self.budget.released.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn dropped_shares_return_to_budget() {
        let budget = ByteBudget::new(10);
        let first = budget.try_take(7).unwrap();
        assert!(budget.try_take(4).is_none());
        assert!(budget.try_take(usize::MAX).is_none());
        let second = budget.overdraw(5);
        assert!(!budget.has_room());
        assert_eq!(budget.taken(), 12);
        drop(first);
        assert!(budget.has_room() && budget.try_take(5).is_some());
        drop(second);
        assert!(budget.try_take(10).is_some());
    }

    #[tokio::test]
    async fn large_share_is_not_overtaken() {
        let budget = ByteBudget::new(10);
        let first = budget.take(4).await;
        let second = budget.take(4).await;
        let mut large = Box::pin(budget.take(100));
        assert!((&mut large).now_or_never().is_none());
        let mut small = Box::pin(budget.take(1));
        assert!((&mut small).now_or_never().is_none());
        drop(first);
        assert!((&mut large).now_or_never().is_none());
        assert!((&mut small).now_or_never().is_none());
        drop(second);
        let large = large.await;
        assert_eq!(budget.taken(), 10);
        assert!((&mut small).now_or_never().is_none());
        drop(large);
        small.await;
    }

    #[tokio::test]
    async fn abandoned_wait_lets_next_one_pass() {
        let budget = ByteBudget::new(10);
        let all = budget.take(10).await;
        let mut abandoned = Box::pin(budget.take(10));
        assert!((&mut abandoned).now_or_never().is_none());
        let mut next = Box::pin(budget.take(1));
        assert!((&mut next).now_or_never().is_none());
        drop(all);
        drop(abandoned);
        next.await;
        assert_eq!(budget.taken(), 0);
    }
}
