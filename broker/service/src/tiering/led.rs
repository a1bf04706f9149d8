//! The tiered partitions that this broker leads, with their [heads](thalweg_storage::Head).

use std::sync::Arc;

use thalweg_cluster::Image;
use thalweg_partition::{Partition, PartitionTable, TierSettings};
use thalweg_protocol::erasure::ErasedOffsets;
use thalweg_protocol::{DirectoryId, LeaderEpoch, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::PendingMarker;

/// A tiered partition, with the leader epoch and the head of one image.
#[derive(Clone, Debug)]
pub struct Led {
    pub partition: Arc<Partition>,
    pub epoch: LeaderEpoch,
    pub head: Option<Head>,
    pub pending_markers: Vec<PendingMarker>,
    /// The offsets of the partition's order. A new order begins a leader epoch.
    pub erased: Option<Arc<ErasedOffsets>>,
    pub settings: TierSettings,
}

impl Led {
    pub(super) fn directory(&self) -> DirectoryId {
        self.partition.dir().directory_id()
    }
}

/// Leaves out a partition whose replica has not got the epoch or the settings of `image` yet.
pub fn led_partitions(table: &PartitionTable, image: &Image) -> Vec<Led> {
    let led = |topic_partition: TopicPartition| {
        let epoch =
            image.partition(topic_partition).filter(|it| it.leader == table.me())?.leader_epoch;
        let partition = table.get(topic_partition).ok().filter(|it| leads_exactly(it, epoch))?;
        let settings = partition.settings().tiering?;
        let pending_markers = image.tiering().pending_markers(topic_partition).to_vec();
        Some(Led {
            partition,
            epoch,
            head: image.tiering().head(topic_partition),
            pending_markers,
            erased: image.erasures().order(topic_partition).map(|order| Arc::clone(&order.offsets)),
            settings,
        })
    };
    image.tiered_topics().flat_map(|topic| topic.partition_ids()).filter_map(led).collect()
}

pub(super) fn leads_exactly(partition: &Partition, epoch: LeaderEpoch) -> bool {
    partition.leads_in(epoch) && !partition.leads_in(epoch.next())
}
