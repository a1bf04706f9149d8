//! Reads the end of each partition's data from a fetch response that is still arriving, so that the
//! next fetch can start before the response is complete. Otherwise the broker would be idle in
//! between.

use std::sync::Weak;

use thalweg_protocol::native::{FetchScan, FetchScanner, NextOffset};
use thalweg_protocol::{Offset, TopicId};

use super::super::shared::ConsumerShared;
use crate::connection::Watcher;

/// A partition of a fetch in flight.
#[derive(Clone, Copy)]
pub(super) struct RequestedPartition {
    pub(super) topic: TopicId,
    pub(super) slot: usize,
    pub(super) generation: u64,
    pub(super) from: Offset,
}

/// Sets the prefetch offsets of the partitions of one response.
pub(super) struct ResponseObserver {
    /// Weak, because a connection can outlive the consumer.
    shared: Weak<ConsumerShared>,
    /// In the order of the request.
    requested: Vec<RequestedPartition>,
    scanner: FetchScanner,
}

impl ResponseObserver {
    pub(super) fn new(shared: Weak<ConsumerShared>, requested: Vec<RequestedPartition>) -> Self {
        Self { shared, requested, scanner: FetchScanner::default() }
    }

    fn apply(&self, known: &[NextOffset]) {
        let Some(shared) = self.shared.upgrade() else {
            return;
        };
        let mut buffer = shared.buffer();
        let mut requested = self.requested.iter();
        let mut is_new = false;
        for one in known {
            let is_it = |requested: &&RequestedPartition| {
                let state = buffer.partitions.get(requested.slot);
                requested.topic == one.topic
                    && state.is_some_and(|at| at.partition == one.partition)
            };
            let Some(found) = requested.find(is_it) else {
                break;
            };
            if let Some(state) = buffer.partitions.get_mut(found.slot) {
                is_new |= state.prefetch_from(found.generation, one.next, one.epoch);
            }
        }
        drop(buffer);
        if is_new {
            shared.wake.notify_one();
        }
    }
}

impl Watcher for ResponseObserver {
    fn see(&mut self, arrived: &[u8], length: usize) -> bool {
        match self.scanner.scan(arrived, length) {
            FetchScan::TooEarly => true,
            FetchScan::Known(known) => {
                self.apply(&known);
                false
            }
            FetchScan::Unusable => false,
        }
    }
}
