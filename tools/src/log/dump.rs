//! `thalweg log dump`: prints every file, entry by entry.

use std::io;
use std::path::Path;

use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_protocol::batch::Scratch;
use thalweg_storage::{
    AbortedFile, DirectoryIdentity, EpochTable, FileKind, PartitionMetadata, StartMark,
    ZONE_MAP_SUFFIX,
};

use super::checkpoints::{self, CheckpointKind};
use super::files::{self, FileType};
use super::indexes;
use super::item::{BatchItem, DumpItem, ProducerItem, RecordItem};
use super::key_index::Runs;
use super::metadata::{self, MetadataFileContent};
use super::producers;
use super::segment::{PositionedBatch, SegmentItem, SegmentScanner};
use super::verify::is_kafkas;

/// Maximum number of bytes to which one batch may decompress.
const UNCOMPRESSED_BYTES_MAX: usize = 1024 * 1024 * 1024;

pub(super) struct Dump<'a> {
    console: &'a mut Console,
    /// Whether to print records and the entries of key indexes, too.
    deep: bool,
    scratch: Scratch,
}

impl<'a> Dump<'a> {
    pub(super) fn new(console: &'a mut Console, deep: bool) -> Self {
        Self { console, deep, scratch: Scratch::new() }
    }

    /// Prints a file, or all files below a folder.
    pub(super) fn path(&mut self, path: &Path) -> Result<(), Failure> {
        let files = files::below(path)?;
        if files.is_empty() {
            return Err(Failure::failed(format!("{} holds no file", path.display())));
        }
        files.iter().try_for_each(|file| self.file(file))
    }

    fn file(&mut self, path: &Path) -> Result<(), Failure> {
        let file_type = files::file_type(path);
        let bytes = files::length(path);
        self.item(&DumpItem::File {
            path: path.display().to_string(),
            what: name(file_type, path),
            bytes,
        })?;
        match file_type {
            FileType::Named(FileKind::Log | FileKind::TruncatedTail, _) => self.segment(path),
            FileType::Named(kind, base) => self.named(path, kind, base.unwrap_or(0)),
            FileType::KeyIndex => self.key_index(path, bytes),
            FileType::MetadataLog => {
                self.metadata(&metadata::log(&files::read_small(path)?), bytes)
            }
            FileType::MetadataSnapshot => {
                self.metadata(&metadata::snapshot(&files::read_small(path)?), bytes)
            }
            FileType::Epochs => self.epochs(path),
            FileType::Checkpoint => self.checkpoint(path, bytes),
            FileType::PartitionMetadata | FileType::Identity => self.identity(path, file_type),
            FileType::KafkaText => self.lines(path),
            FileType::VoterLog | FileType::CompactionCopy | FileType::Unknown => Ok(()),
        }
    }

    fn item(&mut self, item: &DumpItem) -> Result<(), Failure> {
        if self.console.is_json() {
            self.console.json(item)
        } else {
            Ok(self.console.line(&item.text())?)
        }
    }

    fn damaged(&mut self, reason: String, bytes: u64) -> Result<(), Failure> {
        self.item(&DumpItem::Damage { position: 0, end: bytes, reason })
    }

    fn segment(&mut self, path: &Path) -> Result<(), Failure> {
        let failed =
            |error: io::Error| Failure::failed(format!("cannot read {}: {error}", path.display()));
        let mut segment = SegmentScanner::open(path).map_err(failed)?;
        while let Some(step) = segment.step().map_err(failed)? {
            match step {
                SegmentItem::Batch(found) => self.batch(&found)?,
                SegmentItem::Bad(range) => self.item(&DumpItem::damage(&range))?,
            }
        }
        Ok(())
    }

    fn batch(&mut self, found: &PositionedBatch) -> Result<(), Failure> {
        self.item(&DumpItem::Batch(BatchItem::new(found.position, &found.batch)))?;
        if !self.deep {
            return Ok(());
        }
        let bytes = u64::try_from(found.batch.bytes().len()).unwrap_or(u64::MAX);
        let damage = |reason| DumpItem::Damage {
            position: found.position,
            end: found.position + bytes,
            reason,
        };
        let records = match found.batch.records_within(UNCOMPRESSED_BYTES_MAX, &mut self.scratch) {
            Ok(records) => records,
            Err(error) => return self.item(&damage(error.to_string())),
        };
        for record in &records {
            match record {
                Ok(record) => self.item(&DumpItem::Record(RecordItem::new(&record)))?,
                Err(error) => self.item(&damage(error.to_string()))?,
            }
        }
        Ok(())
    }

    /// Prints an index or a producer snapshot.
    fn named(&mut self, path: &Path, kind: FileKind, base: i64) -> Result<(), Failure> {
        let bytes = files::read_small(path)?;
        let offset = |relative: u32| base.saturating_add(i64::from(relative));
        let (items, spare): (Vec<DumpItem>, usize) = match kind {
            FileKind::OffsetIndex => {
                let (entries, spare) = indexes::offsets(&bytes);
                let item = |entry: &indexes::OffsetEntry| DumpItem::OffsetEntry {
                    last_offset: offset(entry.relative),
                    position: entry.position,
                };
                (entries.iter().map(item).collect(), spare)
            }
            FileKind::TimeIndex => {
                let (entries, spare) = indexes::times(&bytes);
                let item = |entry: &indexes::TimeEntry| DumpItem::TimeEntry {
                    timestamp: entry.timestamp,
                    last_offset: offset(entry.relative),
                };
                (entries.iter().map(item).collect(), spare)
            }
            FileKind::TransactionIndex => {
                let (entries, spare) = indexes::transactions(&bytes);
                let item = |entry: &indexes::TransactionEntry| DumpItem::TransactionEntry {
                    producer: entry.producer,
                    first_offset: entry.first,
                    last_offset: entry.last,
                    last_stable_offset: entry.last_stable,
                };
                (entries.iter().map(item).collect(), spare)
            }
            FileKind::AbortedIndex => return self.aborted_index(&bytes),
            FileKind::Snapshot => return self.snapshot(&bytes),
            FileKind::Log | FileKind::TruncatedTail | FileKind::Skipped | FileKind::Checksums => {
                (Vec::new(), 0)
            }
        };
        items.iter().try_for_each(|item| self.item(item))?;
        if spare > 0 {
            self.item(&DumpItem::Line { text: format!("{spare} bytes behind the last entry") })?;
        }
        Ok(())
    }

    fn aborted_index(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        let index = match AbortedFile::decode(bytes) {
            Ok(index) => index,
            Err(damage) => return self.damaged(damage.to_string(), bytes.len() as u64),
        };
        self.item(&DumpItem::AbortedIndex {
            end_offset: index.end.get(),
            segment_bytes: index.bytes,
            open_from: index.open_from.get(),
        })?;
        index.aborts.iter().try_for_each(|abort| {
            self.item(&DumpItem::Abort {
                producer: abort.producer.get(),
                first_offset: abort.first_offset.get(),
                marker_offset: abort.marker_offset.get(),
            })
        })
    }

    fn key_index(&mut self, path: &Path, bytes: u64) -> Result<(), Failure> {
        let failed =
            |error: io::Error| Failure::failed(format!("cannot read {}: {error}", path.display()));
        let mut runs = Runs::open(path).map_err(failed)?;
        while let Some((position, content)) = runs.step().map_err(failed)? {
            let (run, entries) = match content {
                Ok(content) => content,
                Err(damage) => {
                    return self.item(&DumpItem::Damage {
                        position,
                        end: bytes,
                        reason: damage.to_string(),
                    });
                }
            };
            let first_offset = run.from.get();
            let end_offset = run.end.get();
            self.item(&DumpItem::KeyRun {
                position,
                first_offset,
                end_offset,
                entries: run.entries,
            })?;
            if self.deep {
                entries.into_iter().try_for_each(|entry| {
                    let base_offset = run.offset_of(entry).get();
                    self.item(&DumpItem::KeyEntry { hash: entry.hash, base_offset })
                })?;
            }
        }
        Ok(())
    }

    fn snapshot(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        let rows = match producers::rows(bytes) {
            Ok(rows) => rows,
            Err(error) => return self.damaged(error.to_string(), bytes.len() as u64),
        };
        rows.iter().try_for_each(|row| self.item(&DumpItem::Producer(ProducerItem::new(row))))
    }

    fn metadata(&mut self, content: &MetadataFileContent, bytes: u64) -> Result<(), Failure> {
        for entry in &content.entries {
            let records = entry.records.clone();
            self.item(&DumpItem::Metadata {
                position: entry.position,
                index: entry.index,
                term: entry.term,
                records,
            })?;
        }
        if let Some((position, reason)) = &content.problem {
            let position = *position as u64;
            let reason = reason.clone();
            self.item(&DumpItem::Damage { position, end: bytes, reason })?;
        }
        Ok(())
    }

    fn epochs(&mut self, path: &Path) -> Result<(), Failure> {
        let bytes = files::read_small(path)?;
        let table = match EpochTable::decode(&bytes) {
            Ok(table) => table,
            Err(error) => return self.damaged(error.to_string(), bytes.len() as u64),
        };
        table.entries().iter().try_for_each(|entry| {
            let leader_epoch = entry.epoch.get();
            let first_offset = entry.start.get();
            self.item(&DumpItem::LeaderEpoch { leader_epoch, first_offset })
        })
    }

    fn checkpoint(&mut self, path: &Path, bytes: u64) -> Result<(), Failure> {
        let Some(kind) = CheckpointKind::of(path) else { return Ok(()) };
        let rows = match checkpoints::rows(path, kind) {
            Ok(rows) => rows,
            Err(reason) => return self.damaged(reason, bytes),
        };
        rows.iter().try_for_each(|row| {
            let segment = row.segment;
            let value = row.value;
            self.item(&DumpItem::Checkpoint {
                partition: row.partition.to_string(),
                segment,
                value,
            })
        })
    }

    /// Prints a text file line by line, after its content was checked.
    fn identity(&mut self, path: &Path, file_type: FileType) -> Result<(), Failure> {
        let bytes = files::read_small(path)?;
        let checked = match file_type {
            FileType::Identity if is_kafkas(&bytes) => Ok(()),
            FileType::Identity => DirectoryIdentity::decode(&bytes).map(drop),
            _ => PartitionMetadata::decode(&bytes).map(drop).map_err(|error| error.to_string()),
        };
        self.lines(path)?;
        match checked {
            Ok(()) => Ok(()),
            Err(reason) => self.damaged(reason, bytes.len() as u64),
        }
    }

    fn lines(&mut self, path: &Path) -> Result<(), Failure> {
        let bytes = files::read_small(path)?;
        let text = String::from_utf8_lossy(&bytes);
        text.lines().try_for_each(|line| self.item(&DumpItem::Line { text: line.to_owned() }))
    }
}

fn name(file_type: FileType, path: &Path) -> &'static str {
    match file_type {
        FileType::Named(FileKind::Log, _) => "segment",
        FileType::Named(FileKind::OffsetIndex, _) => "offset index",
        FileType::Named(FileKind::TimeIndex, _) => "time index",
        FileType::Named(FileKind::Checksums, _) => "checksum list",
        FileType::Named(FileKind::AbortedIndex, _) => "aborted index",
        FileType::Named(FileKind::TransactionIndex, _) => "transaction index",
        FileType::Named(FileKind::Snapshot, _) => "producer snapshot",
        FileType::Named(FileKind::TruncatedTail, _) => "what a recovery cut off",
        FileType::Named(FileKind::Skipped, _) => "mark of damage that later snapshots lack",
        FileType::KeyIndex => "key index",
        FileType::MetadataLog => "metadata log",
        FileType::MetadataSnapshot => "metadata snapshot",
        FileType::VoterLog => "log of a voter",
        FileType::Epochs => "leader epochs",
        FileType::CompactionCopy => "copy of the progress of compaction",
        FileType::PartitionMetadata => "partition metadata",
        FileType::Identity => "identity of a log directory",
        FileType::Checkpoint if path.to_string_lossy().ends_with(ZONE_MAP_SUFFIX) => "zone map",
        FileType::Checkpoint => {
            CheckpointKind::of(path).map_or_else(|| checkpoint_name(path), CheckpointKind::name)
        }
        FileType::KafkaText => "checkpoint of Kafka",
        FileType::Unknown if StartMark::of_file(path).is_some() => "mark of the log start",
        FileType::Unknown if path.extension().is_some_and(|it| it == "journal") => "journal",
        FileType::Unknown => "not a file of ours",
    }
}

/// The name of a checkpoint whose content is not printed.
fn checkpoint_name(path: &Path) -> &'static str {
    match path.file_stem().and_then(|stem| stem.to_str()) {
        Some("boot") => "boot checkpoint",
        Some("clock") => "clock checkpoint",
        Some("files") => "checkpoint of the journal's files",
        Some("incoming") => "checkpoint of ordered moves",
        Some("journal") => "journal checkpoint",
        Some("lost-frame") => "checkpoint of lost frames",
        Some("metadata") => "metadata checkpoint",
        Some("peers") => "checkpoint of peers",
        Some("scrub") => "checkpoint of the scrub",
        Some("append-times") => "checkpoint of append times",
        Some("synced-end") => "checkpoint of synced ends",
        _ => "not a file of ours",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoints_without_rows_are_named() {
        for stem in ["boot", "clock", "metadata"] {
            let path = Path::new(stem).with_extension("checkpoint");
            assert_eq!(name(files::file_type(&path), &path), format!("{stem} checkpoint"));
        }
    }
}
