//! The idempotent producers that a replica remembers.

use thalweg_protocol::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, TransactionNumber,
};
use thalweg_storage::Log;

use super::partition::Partition;
use super::read::ReadFrom;
use crate::error::PartitionError;

/// The state of a producer in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    /// -1 if the producer has only a marker in this epoch.
    pub last_sequence: Sequence,
    /// The time of its last batch or marker, by the broker's clock.
    pub last_append: TimestampMs,
    /// The number of its last transaction that has ended here.
    pub last_marker: Option<TransactionNumber>,
    /// The first offset of its open transaction.
    pub open_since: Option<Offset>,
}

impl Partition {
    /// The producers whose state is remembered, by id. A follower knows those of the batches that
    /// it has copied. Waits for appends, unless the disk hangs: the thread also reads from other
    /// disks.
    pub fn active_producers(&self) -> Result<Vec<ActiveProducer>, PartitionError> {
        self.check_serves(ReadFrom::AnyReplica, LeaderEpoch::UNCHECKED)?;
        let mut log = self.lock_log_unless_hanging()?;
        let mut producers = ActiveProducer::all_of(self.open(&mut log)?);
        drop(log);
        producers.sort_unstable_by_key(|producer| producer.id);
        Ok(producers)
    }
}

impl ActiveProducer {
    /// The producers that the log remembers, in any order.
    pub(crate) fn all_of(log: &Log) -> Vec<Self> {
        let known = log.producers();
        let active = |id| {
            let (epoch, batches) = known.batches(id)?;
            Some(Self {
                id,
                epoch,
                last_sequence: batches.last().map_or(Sequence::NONE, |batch| batch.last),
                last_append: known.last_append(id)?,
                last_marker: known.last_marker(id).map(|marker| marker.number),
                open_since: known.open_transaction(id).map(|open| open.first_offset),
            })
        };
        known.ids().filter_map(active).collect()
    }
}
