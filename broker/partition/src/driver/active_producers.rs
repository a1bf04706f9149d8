//! The idempotent producers that a replica remembers.

use thalweg_protocol::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, TransactionNumber,
};

use super::partition::Partition;
use super::read::ReadFrom;
use crate::error::PartitionError;

/// The last batch of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    pub last_sequence: Sequence,
    /// The time of the append, by the broker's clock.
    pub last_append: TimestampMs,
    /// The number of its last transaction that has ended here.
    pub last_marker: Option<TransactionNumber>,
    /// The first offset of its open transaction.
    pub open_since: Option<Offset>,
}

impl Partition {
    /// The producers whose state is remembered, by id. A follower knows those of the batches that it has copied.
    /// Waits for appends, unless the disk hangs: the thread also reads from other disks.
    pub fn active_producers(&self) -> Result<Vec<ActiveProducer>, PartitionError> {
        self.check_serves(ReadFrom::AnyReplica, LeaderEpoch::UNCHECKED)?;
        let mut log = self.lock_log_unless_hanging()?;
        let known = self.open(&mut log)?.producers();
        let active = |id| {
            let (epoch, batches) = known.batches(id)?;
            let last = batches.last()?;
            Some(ActiveProducer {
                id,
                epoch,
                last_sequence: last.last,
                last_append: last.appended,
                last_marker: None,
                open_since: None,
            })
        };
        let mut producers: Vec<_> = known.ids().filter_map(active).collect();
        drop(log);
        producers.sort_unstable_by_key(|producer| producer.id);
        Ok(producers)
    }
}
