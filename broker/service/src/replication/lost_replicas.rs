//! Finds the replicas of this broker that it cannot use until they are created or copied again,
//! or their disk is back.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_cluster::{Image, Partition, Topic};
use thalweg_partition::{Directory, PartitionTable};
use thalweg_protocol::{DirectoryId, TopicPartition};

/// The replicas whose disk, folder or log is missing or unusable. Complete once the logs of this
/// start are open.
///
/// A replica without a directory is not among them: its folder is still to be created.
pub fn lost_replicas<'a>(
    image: &'a Image,
    table: &PartitionTable,
) -> impl Iterator<Item = (&'a Arc<Topic>, &'a Arc<Partition>)> {
    image
        .partitions()
        .filter(move |(topic, partition)| is_lost_replica(image, table, topic, partition))
}

/// Whether the partition is among the [`lost_replicas`].
pub fn is_lost_replica(
    image: &Image,
    table: &PartitionTable,
    topic: &Topic,
    partition: &Partition,
) -> bool {
    let Some(directory) = directory(partition, table) else { return false };
    let Some(known) = image.broker(table.me()) else { return false };
    let topic_partition = TopicPartition::new(topic.id, partition.index);
    known.offline.contains(&directory) || table.is_offline(topic_partition)
}

/// The users' partitions that this broker leads, and that take no writes until it has their logs.
pub(crate) fn leaders_without_log(image: &Image, table: &PartitionTable) -> Vec<TopicPartition> {
    let waiting = image.partitions().filter(|(topic, partition)| {
        !topic.internal && partition.leader == table.me() && directory(partition, table).is_none()
    });
    waiting.map(|(topic, partition)| TopicPartition::new(topic.id, partition.index)).collect()
}

/// The replicas that other brokers have, too, if this broker has started without every one of them:
/// all its disks were exchanged. Empty if only some disks are missing. Call this before the broker
/// creates folders.
pub fn replicas_on_former_disks(image: &Image, table: &PartitionTable) -> BTreeSet<TopicPartition> {
    let mut former = BTreeSet::new();
    for (topic, partition) in image.partitions().filter(|(_, it)| it.replicas.len() > 1) {
        if is_on_missing_disk(partition, table) {
            former.insert(TopicPartition::new(topic.id, partition.index));
        } else if directory(partition, table).is_some() {
            return BTreeSet::new();
        }
    }
    former
}

/// The directories that may be the mount point of a missing disk: those without a replica or an
/// order. None if no disk is missing, or if all disks were exchanged.
pub(super) fn possible_mount_points<'a>(
    image: &Image,
    table: &'a PartitionTable,
) -> Vec<&'a Arc<Directory>> {
    let used: BTreeSet<_> = image.partitions().filter_map(|(_, it)| directory(it, table)).collect();
    let (known, mut empty): (Vec<_>, Vec<_>) =
        table.directories().iter().partition(|it| used.contains(&it.dir().directory_id()));
    if known.len() == used.len() {
        return Vec::new();
    }
    if known.is_empty() {
        // The first directory has the metadata, so it is no mount point unless it is new.
        if empty.first().is_none_or(|first| first.dir().is_new()) {
            return Vec::new();
        }
        empty.remove(0);
    }
    empty.retain(|directory| directory.dir().incoming().is_empty());
    empty
}

/// Whether this broker's replica is in a log directory that this start does not have.
pub(super) fn is_on_missing_disk(partition: &Partition, table: &PartitionTable) -> bool {
    let is_missing = |id| table.directories().iter().all(|it| it.dir().directory_id() != id);
    directory(partition, table).is_some_and(is_missing)
}

/// The log directory of this broker's replica, if it has one.
fn directory(partition: &Partition, table: &PartitionTable) -> Option<DirectoryId> {
    let directory = partition.replica(table.me())?.directory;
    (directory != DirectoryId::NONE).then_some(directory)
}
