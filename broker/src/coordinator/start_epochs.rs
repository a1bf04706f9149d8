//! Lets the leaders of partitions confirm the epochs that are stored with a queue's start offsets.
//!
//! A queue delivers the records below its start whose epoch is later than the stored epoch, which
//! comes from this broker's metadata. If the leader of that epoch has committed all records below
//! the start, no such record exists. Only an unclean election can change that.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use tokio::time::timeout;

use super::log_ends::{AskLogEnds, LogEnd};
use crate::cluster::MetadataHandle;
use crate::partition::Table;

/// Checks start offsets with the leaders, on this broker and on others. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct StartEpochs {
    pub(super) table: Arc<Table>,
    pub(super) metadata: MetadataHandle,
    pub(super) leaders: Arc<dyn AskLogEnds>,
}

impl StartEpochs {
    /// The first partition whose leader does not confirm its start offset within `wait_max`.
    pub(crate) async fn first_unconfirmed(
        &self,
        starts: &[(TopicPartition, Offset)],
        wait_max: Duration,
    ) -> Option<TopicPartition> {
        let image = self.metadata.image();
        let mut by_leader: BTreeMap<BrokerId, Vec<_>> = BTreeMap::new();
        for &(at, _) in starts {
            if let Some(entry) = image.partition(at)
                && entry.leader != BrokerId::NONE
            {
                by_leader.entry(entry.leader).or_default().push((at, entry.leader_epoch));
            }
        }
        let asked = by_leader.into_iter().map(|(leader, led)| async move {
            timeout(wait_max, self.high_watermarks(leader, led)).await.unwrap_or_default()
        });
        let ends: HashMap<_, _> = join_all(asked).await.into_iter().flatten().collect();
        let found = starts.iter().find(|(at, start)| ends.get(at).is_none_or(|end| end < start));
        found.map(|(at, _)| *at)
    }

    /// Leaves out the partitions that `leader` does not lead in the given epoch.
    async fn high_watermarks(
        &self,
        leader: BrokerId,
        led: Vec<(TopicPartition, LeaderEpoch)>,
    ) -> Vec<(TopicPartition, Offset)> {
        if leader != self.table.me() {
            let asked = self.leaders.log_ends(leader, led, LogEnd::HighWatermark);
            return asked.await.unwrap_or_default();
        }
        let local = led.into_iter().filter_map(|(at, epoch)| {
            let partition = self.table.get(at).ok()?;
            let high_watermark = partition.high_watermark();
            partition.check_leads(epoch).is_ok().then_some((at, high_watermark))
        });
        local.collect()
    }
}
