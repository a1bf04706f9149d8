//! The topics on the disks of a broker.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::native::{
    DescribeDisksRequest, DescribedBroker, DescribedDisk, DescribedTopicSpace,
};
use thalweg_protocol::{DirectoryId, PartitionIndex};

use super::Admin;
use super::cluster::ANSWER_MAX;
use crate::error::AdminError;

/// The content of one log directory.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DiskContent {
    /// The id by which [`DescribedBroker::directories`] lists it.
    pub directory: DirectoryId,
    /// With less free space it accepts no records.
    pub free_bytes_min: u64,
    /// The time until the growth of its topics fills it, if that is expected within four hours.
    pub full_in: Option<Duration>,
    /// The size of its journal.
    pub journal_bytes: u64,
    /// The space that holds no file, but that the file system does not make available.
    pub reserved_bytes: u64,
    /// Whether it is being [drained](Admin::drain_disk), or is empty after a drain.
    pub is_draining: bool,
    /// The first directory of the broker on the same file system, if that is another directory.
    /// Both then have the same free space. Brokers up to 0.6.0 never name one.
    pub shares_with: Option<DirectoryId>,
    /// Its topics, in no order. The topics that the user may not describe share one entry.
    pub topics: Vec<TopicSpace>,
}

/// The replicas of one topic in one log directory.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicSpace {
    /// The topic's name, or its former name if it is in the trash. `None` in the entry of the
    /// topics that the user may not describe.
    pub name: Option<String>,
    /// Whether the topic belongs to the brokers.
    pub is_internal: bool,
    /// Whether the topic is in the trash.
    pub is_trashed: bool,
    /// The number of replicas.
    pub replicas: u32,
    /// The size of their records.
    pub log_bytes: u64,
    /// That size with their preallocated blocks, and an estimate for their folders and small files.
    pub disk_bytes: u64,
    /// The net change of `log_bytes` in about the last two minutes. Copies between replicas do not
    /// count.
    pub growth_2min_bytes: i64,
    /// The same for about the last 30 minutes.
    pub growth_30min_bytes: i64,
    /// The size of each replica's records. Empty in the entry without a name.
    pub partitions: BTreeMap<PartitionIndex, u64>,
}

impl Admin {
    /// The size and the growth of the topics on each disk of a broker from [`Admin::overview`].
    /// That broker is asked once, for at most two seconds.
    pub async fn disk_contents(
        &self,
        broker: &DescribedBroker,
    ) -> Result<Vec<DiskContent>, AdminError> {
        let request = DescribeDisksRequest {};
        let response = self.ask_only(broker, "disks", &request, ANSWER_MAX, |_| broker.id).await?;
        Ok(response.disks.into_iter().map(content).collect())
    }
}

fn content(disk: DescribedDisk) -> DiskContent {
    DiskContent {
        directory: disk.directory,
        free_bytes_min: disk.free_bytes_min,
        full_in: disk.full_in_ms.map(Duration::from_millis),
        journal_bytes: disk.journal_bytes,
        reserved_bytes: disk.reserved_bytes,
        is_draining: disk.is_draining,
        shares_with: disk.shares_with,
        topics: disk.topics.into_iter().map(space).collect(),
    }
}

fn space(topic: DescribedTopicSpace) -> TopicSpace {
    let replicas = topic.partitions.iter();
    TopicSpace {
        name: topic.name,
        is_internal: topic.is_internal,
        is_trashed: topic.is_trashed,
        replicas: topic.replicas,
        log_bytes: topic.log_bytes,
        disk_bytes: topic.disk_bytes,
        growth_2min_bytes: topic.growth_2min_bytes,
        growth_30min_bytes: topic.growth_30min_bytes,
        partitions: replicas.map(|replica| (replica.partition, replica.log_bytes)).collect(),
    }
}
