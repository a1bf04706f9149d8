//! Measures this broker's disks and replicas for the controller.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{BrokerUsage, DiskUsage, Image, SAFE_DEFAULTS_SINCE};
use thalweg_partition::{Directory, PartitionTable};
use thalweg_storage::LogDir;

/// The usage of this start of the broker, without the brokers that it cannot reach. Never touches a
/// disk.
pub fn measure_usage(table: &PartitionTable, image: &Image, incarnation: u64) -> BrokerUsage {
    let mut usage = BrokerUsage::new(table.me(), incarnation);
    usage.sync_median = sync_median(table);
    for disk in table.disks() {
        // The controller must not plan copies for a directory that would not get them.
        let is_open = |it: &&&Arc<Directory>| !it.dir().is_draining() && !it.is_unconfirmed();
        let listed = disk.iter().filter(is_open).find_map(|it| disk_usage(table, it.dir()));
        let Some(listed) = listed else { continue };
        usage.disks.push(listed);
        if image.metadata_version() >= SAFE_DEFAULTS_SINCE {
            let ids = disk.iter().map(|directory| directory.dir().directory_id());
            let further = ids.filter(|id| *id != listed.directory);
            usage.shared.extend(further.map(|id| (id, listed.directory)));
        }
    }
    let replicas = table.online();
    let sizes = replicas.iter().map(|it| (it.topic_partition(), it.reader().bytes_on_disk()));
    usage.list_replicas(image, sizes.collect());
    usage
}

/// The median of the recent syncs on the slowest disk; `None` if there were too few.
pub fn sync_median(table: &PartitionTable) -> Option<Duration> {
    table.directories().iter().filter_map(|directory| directory.flusher().sync_median()).max()
}

/// The bytes that can be written to the directory before it becomes read-only. `None` if it is
/// offline.
pub fn usable_bytes(dir: &LogDir) -> Option<u64> {
    let space = dir.last_space().filter(|_| !dir.is_offline())?;
    // A full directory stays read-only a little above its minimum.
    Some(if dir.is_full() { 0 } else { space.free.saturating_sub(dir.free_bytes_min()) })
}

/// The space of the directory's file system. `None` if the directory is offline.
pub fn disk_usage(table: &PartitionTable, dir: &LogDir) -> Option<DiskUsage> {
    let free_bytes = usable_bytes(dir)?;
    let replicas = table.on_disk(dir.disk_id());
    let log_bytes = replicas.iter().map(|replica| replica.reader().bytes_on_disk()).sum();
    Some(DiskUsage { directory: dir.directory_id(), log_bytes, free_bytes })
}
