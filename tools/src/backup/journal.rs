//! The files that unfinished runs have completed, so that the next run need not copy them again.
//!
//! Each line of the journal is an entry in JSON, written after its file was synced. The journal itself is not synced, and is no
//! part of the backup: a lost or damaged line costs only time, because a run checks each file and entry before it uses them.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::Write;

use serde::{Deserialize, Serialize};
use thalweg_client::{ClusterId, PartitionIndex, TopicId};
use thalweg_operations::failure::Failure;
use thalweg_protocol::TopicPartition;

use super::folder::{Folder, cannot, last_run};
use super::manifest::{Manifest, Segment, as_text};
use crate::private_file;

/// A complete file, which has neither compacted batches nor lost ranges.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    /// A restored cluster has the topic ids of its original.
    #[serde(with = "as_text")]
    cluster: ClusterId,
    #[serde(with = "as_text")]
    topic: TopicId,
    partition: i32,
    /// The leader epoch of the last batch.
    pub(super) last_epoch: i32,
    pub(super) segment: Segment,
}

pub(super) struct Journal<'a> {
    folder: &'a Folder,
    cluster: ClusterId,
    former: Option<&'a Manifest>,
    file: File,
    /// The entries of earlier runs, in the order in which they were written.
    earlier: BTreeMap<TopicPartition, Vec<Entry>>,
}

impl<'a> Journal<'a> {
    /// Begins a run that follows `former`, and copies the partitions with these log starts. Removes all files that it cannot use.
    pub(super) fn open(
        folder: &'a Folder,
        cluster: ClusterId,
        former: Option<&'a Manifest>,
        log_starts: &BTreeMap<TopicPartition, i64>,
    ) -> Result<Self, Failure> {
        let mut entries = read(folder, former);
        entries.retain(|it| {
            let log_start = log_starts.get(&it.at());
            it.cluster == cluster && log_start.is_some_and(|start| it.segment.end_offset > *start)
        });
        remove_others(folder, former, &entries)?;
        // A new file has no torn line, and no hard link from a copy of the folder.
        let path = folder.journal(former);
        private_file::replace(&path, entries.iter().map(Entry::line).collect::<String>())?;
        let file = OpenOptions::new().append(true).open(&path).map_err(cannot("write", &path))?;
        let mut earlier: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for entry in entries {
            earlier.entry(entry.at()).or_default().push(entry);
        }
        Ok(Self { folder, cluster, former, file, earlier })
    }

    /// A number that no run with files has.
    pub(super) fn next_run(&self) -> u32 {
        let runs = self.earlier.values().flatten().map(|it| it.segment.run);
        runs.fold(last_run(self.former), u32::max).saturating_add(1)
    }

    /// The newest file of an earlier run that has this offset.
    pub(super) fn find(&self, at: TopicPartition, offset: i64) -> Option<Entry> {
        let has_offset =
            |it: &&Entry| (it.segment.base_offset..it.segment.end_offset).contains(&offset);
        self.earlier.get(&at)?.iter().rfind(has_offset).copied()
    }

    pub(super) fn add(
        &self,
        at: TopicPartition,
        segment: Segment,
        last_epoch: i32,
    ) -> Result<(), Failure> {
        let (topic, partition) = (at.topic, at.partition.get());
        let line = Entry { cluster: self.cluster, topic, partition, last_epoch, segment }.line();
        let path = self.folder.journal(self.former);
        (&self.file).write_all(line.as_bytes()).map_err(cannot("write", &path))
    }

    /// Ends a failed run. Removes the files that the next run cannot use, because the disk may be full. Returns the size of the
    /// others.
    pub(super) fn abandon(&self) -> u64 {
        let entries = read(self.folder, self.former);
        // If this fails, too, the next run removes the files.
        drop(remove_others(self.folder, self.former, &entries));
        entries.iter().fold(0, |sum, it| sum.saturating_add(it.segment.bytes))
    }
}

impl Entry {
    const fn at(&self) -> TopicPartition {
        TopicPartition::new(self.topic, PartitionIndex::new(self.partition))
    }

    fn line(&self) -> String {
        serde_json::to_string(self).expect("all keys are texts") + "\n"
    }
}

/// Skips what cannot be read.
fn read(folder: &Folder, former: Option<&Manifest>) -> Vec<Entry> {
    let bytes = fs::read(folder.journal(former)).unwrap_or_default();
    let lines = bytes.split(|byte| *byte == b'\n');
    lines.filter_map(|line| serde_json::from_slice(line).ok()).collect()
}

/// Keeps only the former backup, the journal, and the files of `entries`.
fn remove_others(
    folder: &Folder,
    former: Option<&Manifest>,
    entries: &[Entry],
) -> Result<(), Failure> {
    let path = |it: &Entry| folder.segment(it.segment.run, it.at(), it.segment.base_offset);
    folder.remove_unused(former, entries.iter().map(path).chain([folder.journal(former)]))
}
