//! One broker stops, and returns without one of its files. The other replicas must keep every
//! record.

use std::path::{Path, PathBuf};

use thalweg_protocol::TopicPartition;
use thalweg_storage::fs::FileSystem;

use crate::crashes::End;
use crate::faults::Fault;
use crate::messages::Node;
use crate::segments::{files, folder, segments};
use crate::world::World;

/// The files of a data folder that describe its logs.
const CHECKPOINTS: [&str; 3] =
    ["log-start.checkpoint", "recovery-point.checkpoint", "high-watermark.checkpoint"];

impl World {
    /// Stops the broker and removes a segment or another file, while all other replicas are intact.
    pub fn lose_file(&mut self, index: usize) -> bool {
        let topic_partition = *self.rng.choice(&self.partitions).unwrap();
        let disk = self.machines[index].disk.clone();
        let has_records = self.machines[index]
            .partition(topic_partition)
            .is_some_and(|partition| partition.reader().local_start() < partition.high_watermark());
        if !has_records || !self.has_healed() || !self.is_fully_replicated() {
            return false;
        }
        self.count_fault(Fault::LostFile, index);
        let end = self.choose_end();
        let downtime = self.choose_downtime();
        self.end(index, end, downtime);
        let logs: Vec<_> =
            segments(&disk, topic_partition).into_iter().map(|(path, _)| path).collect();
        let lost = match self.rng.u8(..4) {
            0 => logs.first().cloned(),
            1 | 2 => self.rng.choice(&logs).cloned(),
            _ => self.rng.choice(other_files(&disk, topic_partition)),
        };
        if let Some(path) = lost {
            // The last second of a log leaves no trace outside of its segment.
            self.hides_loss = end == End::Kill && logs.last() == Some(&path);
            self.remove_file(index, &path);
        }
        true
    }

    /// Removes a file of a broker that is down.
    pub fn remove_file(&mut self, index: usize, path: &Path) {
        let machine = &mut self.machines[index];
        machine.disk.remove(path).unwrap();
        machine.disk.sync_folder(path.parent().unwrap()).unwrap();
        machine.is_damaged = true;
        self.history.log(Node::Broker(index), || format!("lost {}", path.display()));
    }
}

/// The files beside the segments of a log, and the checkpoints of its data folder.
fn other_files(disk: &impl FileSystem, topic_partition: TopicPartition) -> Vec<PathBuf> {
    let mut paths =
        folder(disk, topic_partition).map_or_default(|folder| disk.list(&folder).unwrap());
    let segments = files(disk, topic_partition, "log");
    paths.retain(|path| !segments.contains(path));
    paths.extend(CHECKPOINTS.map(|name| Path::new("/data").join(name)));
    paths.retain(|path| disk.exists(path));
    paths.sort();
    paths
}
