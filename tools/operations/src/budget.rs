//! Memory that concurrent requests share.
//!
//! Never waits for memory, because requests that grow step by step would wait for each other.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Clones share the same bytes. The default has no limit.
#[derive(Clone, Debug)]
pub struct MemoryBudget {
    free_bytes: Arc<AtomicUsize>,
}

impl MemoryBudget {
    pub fn new(bytes: usize) -> Self {
        Self { free_bytes: Arc::new(AtomicUsize::new(bytes)) }
    }

    /// A reservation of no bytes yet.
    pub fn reservation(&self) -> Reservation {
        Reservation { budget: self.clone(), bytes: 0 }
    }
}

impl Default for MemoryBudget {
    fn default() -> Self {
        Self::new(usize::MAX)
    }
}

/// A part of a budget, which is released on drop.
#[derive(Debug, Default)]
pub struct Reservation {
    budget: MemoryBudget,
    bytes: usize,
}

impl Reservation {
    /// Returns false, and changes nothing, if the budget has too few bytes left.
    #[must_use]
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        let change = |free: usize| (free + self.bytes).checked_sub(bytes);
        let fits =
            self.budget.free_bytes.try_update(Ordering::Relaxed, Ordering::Relaxed, change).is_ok();
        if fits {
            self.bytes = bytes;
        }
        fits
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.budget.free_bytes.fetch_add(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reservations_share_and_release_their_bytes() {
        let budget = MemoryBudget::new(10);
        let mut first = budget.reservation();
        let mut second = budget.reservation();
        assert!(first.try_resize(7) && !second.try_resize(4));
        assert!(first.try_resize(6) && second.try_resize(4));
        drop(first);
        assert!(!second.try_resize(11) && second.try_resize(10));
    }
}
