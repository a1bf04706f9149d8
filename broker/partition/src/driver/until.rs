//! Waits for conditions of a partition, for requests that can be answered only then.

use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, Offset};

use super::partition::Partition;
use super::watch::Reader;
use crate::error::PartitionError;
use crate::state::leader::Leader;

impl Partition {
    /// Whether the high watermark is known. At first, that of a new leader may be lower than that
    /// of its predecessor; it is known once it has passed the start of the epoch.
    pub fn knows_high_watermark(&self) -> bool {
        // A failed directory commits nothing more, but its synced records can still be read.
        self.role.reaches_epoch_start(self.high_watermark()) || self.dir().is_offline()
    }

    /// Waits until [`Partition::knows_high_watermark`]. The caller has to set a deadline.
    pub async fn high_watermark_known(self: &Arc<Self>) {
        self.until(|| self.knows_high_watermark()).await;
    }

    /// Waits until every in-sync replica has deleted the records below `log_start`, or until this
    /// one no longer leads. A mirror also needs `min.insync.replicas`. The caller has to set a
    /// deadline.
    pub async fn deleted_in_sync(
        self: &Arc<Self>,
        log_start: Offset,
    ) -> Result<(), PartitionError> {
        let starts_there = |leader: &Leader| leader.all_start_at(log_start);
        let is_over = || {
            let replica = self.replica.lock();
            replica.map_or(true, |replica| replica.leader().is_none_or(starts_there))
        };
        self.until(is_over).await;
        self.check_leads(LeaderEpoch::UNCHECKED)?;
        // With too few replicas in sync, a replica outside the ISR may be elected. It would still
        // have the records of a mirror, and would append the copier's next gap without a seal.
        if self.is_mirror() { self.check_can_commit() } else { Ok(()) }
    }

    async fn until(self: &Arc<Self>, holds: impl Fn() -> bool) {
        if holds() {
            return;
        }
        let reader = Reader::new(vec![Arc::clone(self)]);
        // Check again after each registration: a change may have come just before it.
        while !holds() {
            reader.changed().await;
        }
    }
}
