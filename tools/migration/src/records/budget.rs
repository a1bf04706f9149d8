//! The bound on fetched bytes that are not appended yet.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Leaves room within 64 MiB for batches that are larger than their fetch.
pub(super) const BUDGET_BYTES: usize = 48 * 1024 * 1024;

/// Fetches wait in turn while it is used up. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct Budget(Arc<Semaphore>);

#[derive(Debug)]
pub(super) struct Reservation(Option<OwnedSemaphorePermit>);

/// A part of a response. All parts share its buffer, which is freed with the last of them.
struct Held {
    bytes: Bytes,
    _reservation: Arc<Reservation>,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Budget {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(BUDGET_BYTES)))
    }

    pub(super) async fn reserve(&self, bytes: usize) -> Reservation {
        let bytes = u32::try_from(bytes.min(BUDGET_BYTES)).unwrap_or(u32::MAX);
        Reservation(Arc::clone(&self.0).acquire_many_owned(bytes).await.ok())
    }
}

impl Reservation {
    /// Keeps as much as these parts of a response need, for as long as any slice of them exists.
    pub(super) fn tie_to(mut self, mut parts: Vec<&mut Bytes>) {
        parts.retain(|part| !part.is_empty());
        let used: usize = parts.iter().map(|part| part.len()).sum();
        if let Some(permit) = &mut self.0 {
            drop(permit.split(permit.num_permits().saturating_sub(used)));
        }
        let shared = Arc::new(self);
        for part in parts {
            let bytes = std::mem::take(part);
            *part = Bytes::from_owner(Held { bytes, _reservation: Arc::clone(&shared) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn response_counts_until_its_last_slice_is_dropped() {
        let budget = Budget::new();
        let mut one = Bytes::from(vec![1; 30]);
        let mut other = Bytes::from(vec![2; 12]);
        budget.reserve(1_000).await.tie_to(vec![&mut one, &mut other]);
        let slice = other.slice(2..4);
        drop((one, other));
        assert_eq!(budget.0.available_permits(), BUDGET_BYTES - 42);
        drop(slice);
        assert_eq!(budget.0.available_permits(), BUDGET_BYTES);
    }
}
