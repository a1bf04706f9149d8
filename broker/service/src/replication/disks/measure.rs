//! Describes this broker's disks and replicas for the balancer of its disks.

use std::collections::BTreeMap;

use thalweg_cluster::{Balance, Image, LimitRoom};
use thalweg_partition::{Directory, Partition, PartitionTable};
use thalweg_protocol::{BrokerId, DirectoryId, TopicId, TopicPartition};

use super::balancer::{Automatic, LocalDisk, LocalReplica};
use crate::replication::usage::disk_usage;

pub(super) fn automatic(image: &Image) -> Automatic {
    match image.settings().balance() {
        Balance::Off => Automatic::Nothing,
        Balance::On if image.shares_disks() => Automatic::ReliefAndEvening,
        Balance::On | Balance::Heal => Automatic::Relief,
    }
}

/// The target of each stored order. The orders of a failed directory rest until it works again,
/// because they can be neither carried out nor cancelled. May wait for a disk.
pub(super) fn orders(table: &PartitionTable) -> BTreeMap<TopicPartition, DirectoryId> {
    let mut orders = BTreeMap::new();
    let dirs = table.directories().iter().map(|directory| directory.dir());
    for dir in dirs.filter(|dir| !dir.is_offline()) {
        orders.extend(dir.incoming().into_iter().map(|partition| (partition, dir.directory_id())));
    }
    orders
}

/// The directories that work and are confirmed, with the replicas that `may_move` and that nothing
/// holds. May wait for a disk.
pub(super) fn local_disks(
    table: &PartitionTable,
    image: &Image,
    may_move: impl Fn(TopicPartition) -> bool,
) -> Vec<LocalDisk> {
    let orders = orders(table);
    let directories = table.directories().iter();
    let mut disks: Vec<_> = directories.filter_map(|it| without_replicas(table, it)).collect();
    let mut sizes: BTreeMap<(TopicId, DirectoryId), u64> = BTreeMap::new();
    for replica in table.online() {
        let directory = replica.dir().directory_id();
        let Some(disk) = disks.iter_mut().find(|it| it.usage.directory == directory) else {
            continue;
        };
        let partition = replica.topic_partition();
        let bytes = replica.reader().bytes_on_disk();
        *sizes.entry((partition.topic, disk.file_system)).or_default() += bytes;
        if may_move(partition) && why_held(image, table.me(), &replica).is_none() {
            let topic = image.topic(partition.topic);
            let is_internal = topic.is_some_and(|it| it.internal);
            // A new leader epoch would load the groups of an internal partition again.
            let is_pinned = image.partition(partition).is_some_and(|entry| entry.pinned)
                || topic.is_some_and(|it| it.internal || it.is_trashed());
            let ordered = orders.get(&partition).copied();
            disk.replicas.push(LocalReplica { partition, bytes, is_pinned, is_internal, ordered });
        }
    }
    for disk in &mut disks {
        disk.limit_room = limit_room(image, disk, &sizes);
    }
    disks
}

/// The room on the disk for each of this broker's topics that has a limit of bytes.
fn limit_room(
    image: &Image,
    disk: &LocalDisk,
    sizes: &BTreeMap<(TopicId, DirectoryId), u64>,
) -> BTreeMap<TopicId, u64> {
    let on_disk = sizes.iter().filter(|((_, file_system), _)| *file_system == disk.file_system);
    let logs = on_disk.map(|((topic, _), bytes)| (*topic, *bytes));
    let room = LimitRoom::new(image, disk.usage.capacity(), logs);
    sizes.keys().filter_map(|(topic, _)| Some((*topic, room.of(image.topic(*topic)?)?))).collect()
}

fn without_replicas(table: &PartitionTable, directory: &Directory) -> Option<LocalDisk> {
    let dir = directory.dir();
    Some(LocalDisk {
        usage: disk_usage(table, dir)
            .filter(|_| !directory.hangs() && !directory.is_unconfirmed())?,
        file_system: dir.disk_id(),
        is_read_only: dir.is_full(),
        is_draining: dir.is_draining(),
        limit_room: BTreeMap::new(),
        replicas: Vec::new(),
    })
}

/// Why the replica cannot change its disk now; `None` if it can.
pub(super) fn why_held(image: &Image, me: BrokerId, replica: &Partition) -> Option<&'static str> {
    let topic = image.topic(replica.topic_partition().topic);
    let Some((topic, entry)) = topic.zip(image.partition(replica.topic_partition())) else {
        return Some("its topic is being deleted");
    };
    if replica.offline_reason().is_some() || replica.dir().is_offline() {
        Some("its log is offline")
    } else if entry.leader == BrokerId::NONE {
        Some("its partition has no leader")
    } else if entry.is_leaving(me) {
        Some("it is moving to another broker")
    } else if replica.is_halted() {
        Some("it contradicts its leader")
    } else if entry.replicas.len() > 1 && replica.needs_repair() {
        Some("its damaged records are being repaired")
    } else if topic.merge().is_some() {
        Some("its topic is being merged")
    } else {
        None
    }
}
