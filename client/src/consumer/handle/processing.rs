//! The access of [`Process`](crate::Process) to its consumer.

use std::sync::Arc;
use std::time::Duration;

use super::super::consumed::ConsumedRecord;
use super::super::progress::ConsumerProgress;
use super::super::work::{WhenDropped, Work};
use super::Consumer;
use crate::client::Client;

impl Consumer {
    pub(crate) const fn client(&self) -> &Client {
        &self.client
    }

    pub(crate) fn drain_timeout(&self) -> Duration {
        self.options.group.drain_timeout
    }

    pub(crate) fn prefetch_bytes_max(&self) -> usize {
        self.options.prefetch_bytes_max
    }

    /// The buffer slot and the assignment of the record that was just returned.
    pub(crate) fn current_assignment(&self) -> (usize, &Arc<ConsumerProgress>) {
        let current = self.current_slot.and_then(|slot| Some((slot, self.cursors.get(slot)?)));
        let (slot, cursor) = current.expect("a record was just returned");
        (slot, &cursor.progress)
    }

    /// Registers the record that was just returned. Dropping this work is no mistake.
    pub(crate) fn begin_current(&self, record: &ConsumedRecord) -> Work {
        let progress = Arc::clone(self.current_assignment().1);
        Work::begin(&self.shared, Some(progress), record, WhenDropped::Unmarked)
    }

    /// The number of partitions that the consumer has ever read.
    pub(crate) const fn slot_count(&self) -> usize {
        self.cursors.len()
    }
}
