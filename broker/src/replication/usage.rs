//! Measures this broker's disks and replicas for the controller.

use thalweg_storage::LogDir;

use crate::cluster::{DiskUsage, Image, Usage};
use crate::partition::Table;

/// The usage of this start of the broker, without the brokers that it cannot reach. Never touches a disk.
pub fn measure_usage(table: &Table, image: &Image, incarnation: u64) -> Usage {
    let mut usage = Usage::new(table.me(), incarnation);
    let directories = table.directories().iter();
    usage.sync_median = directories.clone().filter_map(|it| it.flusher().sync_median()).max();
    usage.disks = directories.filter_map(|directory| empty_disk(directory.dir())).collect();
    let mut sizes = Vec::new();
    for partition in table.online() {
        let (directory, bytes) =
            (partition.dir().directory_id(), partition.reader().bytes_on_disk());
        if let Some(disk) = usage.disks.iter_mut().find(|disk| disk.directory == directory) {
            disk.log_bytes += bytes;
        }
        sizes.push((partition.at(), bytes));
    }
    usage.list_replicas(image, sizes);
    usage
}

/// The bytes that can be written to the directory before it becomes read-only. `None` if it is offline.
pub(super) fn usable_bytes(dir: &LogDir) -> Option<u64> {
    let space = dir.last_space().filter(|_| !dir.is_offline())?;
    Some(space.free.saturating_sub(dir.free_bytes_min()))
}

fn empty_disk(dir: &LogDir) -> Option<DiskUsage> {
    Some(DiskUsage { directory: dir.directory_id(), log_bytes: 0, free_bytes: usable_bytes(dir)? })
}
