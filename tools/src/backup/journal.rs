//! The files that unfinished [runs](super::copy::Run) have completed, so that the next run need not
//! copy them again.
//!
//! Each line of the journal is an entry in JSON, written after its file was synced. The journal is
//! no part of the backup: a lost or damaged line costs only time, because a run checks each file
//! and entry before it uses them.

use std::collections::BTreeMap;
use std::sync::Mutex;

use serde::{Deserialize, Serialize};
use thalweg_client::admin::ClusterId;
use thalweg_client::{PartitionIndex, TopicId};
use thalweg_operations::failure::Failure;
use thalweg_protocol::TopicPartition;
use thalweg_safeguards::MutexExt;

use super::folder::{BackupFolder, segment_name, used_by};
use super::manifest::{BackedUpPartition, BackedUpSegment, Manifest, as_text, is_zero, last_run};

/// A complete file, which has neither compacted batches nor lost ranges.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct CopiedFile {
    /// The topic id alone is ambiguous, because a restored cluster has the ids of its original.
    #[serde(with = "as_text")]
    cluster: ClusterId,
    #[serde(with = "as_text")]
    topic: TopicId,
    partition: i32,
    /// The leader epoch of the last batch.
    pub(super) last_epoch: i32,
    /// As in the partition of a manifest.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) erasure: u64,
    pub(super) segment: BackedUpSegment,
}

pub(super) struct Journal<'a> {
    folder: &'a BackupFolder,
    cluster: ClusterId,
    /// The manifest of the last complete run, which this run replaces.
    former: Option<&'a Manifest>,
    /// The number of this run, which no other run with files has.
    pub(super) run: u32,
    /// The entries of earlier runs, in the order in which they were written.
    earlier: BTreeMap<TopicPartition, Vec<CopiedFile>>,
    added: Mutex<Vec<CopiedFile>>,
}

impl<'a> Journal<'a> {
    /// Begins a run that follows `former`, and copies the partitions with these log starts.
    pub(super) fn open(
        folder: &'a BackupFolder,
        cluster: ClusterId,
        former: Option<&'a Manifest>,
        log_starts: &BTreeMap<TopicPartition, i64>,
    ) -> Result<Self, Failure> {
        // Keeps other runs from committing. The medium, a directory or a bucket, may also assign
        // the number of this run.
        let assigned_run = folder.medium().claim(former)?;
        let lines = folder.medium().read_journal()?;
        let mut entries: Vec<CopiedFile> =
            lines.iter().filter_map(|line| serde_json::from_slice(line).ok()).collect();
        entries.retain(|entry| {
            let log_start = log_starts.get(&entry.topic_partition());
            entry.cluster == cluster
                && log_start.is_some_and(|start| entry.segment.end_offset > *start)
        });
        trim(folder, former, &entries)?;
        let highest = entries.iter().map(|it| it.segment.run).fold(last_run(former), u32::max);
        let run = assigned_run.unwrap_or(highest.saturating_add(1));
        let mut earlier: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for entry in entries {
            earlier.entry(entry.topic_partition()).or_default().push(entry);
        }
        Ok(Self { folder, cluster, former, run, earlier, added: Mutex::default() })
    }

    /// The newest file of an earlier run that has this offset.
    pub(super) fn find(&self, topic_partition: TopicPartition, offset: i64) -> Option<CopiedFile> {
        let has_offset = |entry: &&CopiedFile| {
            (entry.segment.base_offset..entry.segment.end_offset).contains(&offset)
        };
        self.earlier.get(&topic_partition)?.iter().rfind(has_offset).copied()
    }

    pub(super) fn add(
        &self,
        topic_partition: TopicPartition,
        segment: BackedUpSegment,
        copy: &BackedUpPartition,
    ) -> Result<(), Failure> {
        let topic = topic_partition.topic;
        let partition = topic_partition.partition.get();
        let BackedUpPartition { last_epoch, erasure, .. } = *copy;
        let cluster = self.cluster;
        let entry = CopiedFile { cluster, topic, partition, last_epoch, erasure, segment };
        self.folder.medium().add_to_journal(&entry.file(), entry.line())?;
        self.added.locked().push(entry);
        Ok(())
    }

    /// Ends a failed run. Gives up the files that the next run cannot use, because the disk may be
    /// full. Returns the size of the others.
    pub(super) fn abandon(&self) -> u64 {
        let mut entries: Vec<CopiedFile> = self.earlier.values().flatten().copied().collect();
        entries.append(&mut self.added.locked());
        // If this fails, too, the next run removes the files.
        drop(trim(self.folder, self.former, &entries));
        entries.iter().fold(0, |sum, entry| sum.saturating_add(entry.segment.bytes))
    }
}

impl CopiedFile {
    const fn topic_partition(&self) -> TopicPartition {
        TopicPartition::new(self.topic, PartitionIndex::new(self.partition))
    }

    fn file(&self) -> String {
        segment_name(self.topic_partition(), &self.segment)
    }

    fn line(&self) -> String {
        serde_json::to_string(self).expect("all keys are texts") + "\n"
    }
}

/// Only the former backup, `entries` and their files are needed from now on.
fn trim(
    folder: &BackupFolder,
    former: Option<&Manifest>,
    entries: &[CopiedFile],
) -> Result<(), Failure> {
    let mut used = former.map_or_default(used_by);
    used.extend(entries.iter().map(CopiedFile::file));
    folder.medium().trim(&used, entries.iter().map(CopiedFile::line).collect())
}
