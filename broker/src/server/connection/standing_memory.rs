//! Charges the standing fetch of a connection to the memory of all connections.

use std::sync::Arc;

use crate::api::StandingFetch;
use crate::server::capacity::byte_budget::{ByteBudget, ByteShare};

#[derive(Default)]
pub(super) struct StandingMemory {
    pub(super) fetch: StandingFetch,
    share: Option<(usize, ByteShare)>,
}

impl StandingMemory {
    /// Call this after each response. Without memory the next fetch visits all its partitions, which is only slower.
    pub(super) fn charge(&mut self, budget: &Arc<ByteBudget>) {
        let Some(bytes) = self.fetch.memory_bytes() else { return };
        if self.share.as_ref().is_some_and(|(charged, _)| *charged == bytes) {
            return;
        }
        self.share = None;
        self.share = budget.try_take(bytes).map(|share| (bytes, share));
        if self.share.is_none() {
            self.fetch.clear();
        }
    }
}
