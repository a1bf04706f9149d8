//! Counts the records that readers have received, so that writers can wait for them.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

pub(super) struct Arrivals {
    total: watch::Sender<u64>,
    /// One sender for each writer that waits for its records to arrive.
    by_writer: Vec<watch::Sender<u64>>,
    wait_max: Duration,
}

impl Arrivals {
    /// The first `waiting_writers` wait for each of their records, for at most `wait_max`.
    pub(super) fn new(waiting_writers: usize, wait_max: Duration) -> Self {
        let by_writer = (0..waiting_writers).map(|_| watch::Sender::new(0)).collect();
        Self { total: watch::Sender::new(0), by_writer, wait_max }
    }

    pub(super) fn add(&self, records: u64) {
        self.total.send_modify(|count| *count += records);
    }

    /// Counts a record for its writer, if that writer waits.
    pub(super) fn add_for_writer(&self, writer: u32) {
        let writer = usize::try_from(writer).ok().and_then(|index| self.by_writer.get(index));
        if let Some(count) = writer {
            count.send_modify(|count| *count += 1);
        }
    }

    pub(super) fn total(&self) -> u64 {
        *self.total.borrow()
    }

    /// Waits until the total reaches `records`; returns how many are missing after `wait_max`.
    pub(super) async fn wait_for(&self, records: u64) -> u64 {
        let mut count = self.total.subscribe();
        let waiting = count.wait_for(|count| *count >= records);
        drop(timeout(self.wait_max, waiting).await);
        records.saturating_sub(self.total())
    }

    /// `None` if this writer does not wait.
    pub(super) fn waiter(&self, writer: usize) -> Option<ArrivalWaiter> {
        let count = self.by_writer.get(writer)?.subscribe();
        Some(ArrivalWaiter { count, records: 0, wait_max: self.wait_max })
    }
}

/// Waits for the records of one writer.
pub(super) struct ArrivalWaiter {
    count: watch::Receiver<u64>,
    records: u64,
    wait_max: Duration,
}

impl ArrivalWaiter {
    /// Waits until a reader has the next record, for at most `wait_max`. Only
    /// [`Arrivals::wait_for`] counts missing records, so that each counts once.
    pub(super) async fn next(&mut self) {
        self.records += 1;
        let records = self.records;
        let waiting = self.count.wait_for(|count| *count >= records);
        drop(timeout(self.wait_max, waiting).await);
    }
}
