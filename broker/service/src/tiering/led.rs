//! The tiered partitions that this broker leads, with their [heads](thalweg_storage::Head).

use std::sync::Arc;

use thalweg_cluster::{ERASURE_SINCE, Image};
use thalweg_partition::{Partition, PartitionTable, TierSettings};
use thalweg_protocol::{DirectoryId, LeaderEpoch, Offset, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::{PendingMarker, Thinning};

/// A tiered partition, with the leader epoch and the head of one image.
#[derive(Clone, Debug)]
pub struct Led {
    pub partition: Arc<Partition>,
    pub epoch: LeaderEpoch,
    pub head: Option<Head>,
    pub pending_markers: Vec<PendingMarker>,
    /// The records that its objects leave out. A new order begins a leader epoch.
    pub thinning: Thinning,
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
            thinning: thinning(image, topic_partition),
            settings,
        })
    };
    image.tiered_topics().flat_map(|topic| topic.partition_ids()).filter_map(led).collect()
}

/// Deleted records stay in their batch until the metadata version excludes leaders of 0.6.0. Those
/// mend an object from whole batches, which would not fit a thinned one.
fn thinning(image: &Image, topic_partition: TopicPartition) -> Thinning {
    let head = image.tiering().head(topic_partition);
    let head = head.filter(|_| image.metadata_version() >= ERASURE_SINCE);
    Thinning {
        log_start: head.map_or(Offset::ZERO, |head| head.log_start),
        erased: image.erasures().order(topic_partition).map(|order| Arc::clone(&order.offsets)),
    }
}

pub(super) fn leads_exactly(partition: &Partition, epoch: LeaderEpoch) -> bool {
    partition.leads_in(epoch) && !partition.leads_in(epoch.next())
}
