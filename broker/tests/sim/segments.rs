//! Finds the files and batches of a log on a disk, for the faults that damage them.

use std::ops::Range;
use std::path::{Path, PathBuf};

use thalweg_protocol::TopicPartition;
use thalweg_storage::fs::FileSystem;

/// The position of the leader epoch in a batch. No checksum covers it.
pub const EPOCH: Range<usize> = 12..16;

pub fn folder(disk: &impl FileSystem, topic_partition: TopicPartition) -> Option<PathBuf> {
    let mut folders = disk.list(Path::new("/data")).unwrap().into_iter();
    folders.find(|path| path.to_string_lossy().ends_with(&topic_partition.to_string()))
}

/// The partition's files with this extension, by offset.
pub fn files(
    disk: &impl FileSystem,
    topic_partition: TopicPartition,
    extension: &str,
) -> Vec<PathBuf> {
    let mut files =
        folder(disk, topic_partition).map_or_default(|folder| disk.list(&folder).unwrap());
    files.retain(|path| path.extension().is_some_and(|it| it == extension));
    files.sort();
    files
}

/// The segments that are not empty, with their bytes.
pub fn segments(
    disk: &impl FileSystem,
    topic_partition: TopicPartition,
) -> Vec<(PathBuf, Vec<u8>)> {
    let read = |path: PathBuf| {
        let bytes = disk.read_small(&path, usize::MAX).unwrap();
        (!bytes.is_empty()).then_some((path, bytes))
    };
    files(disk, topic_partition, "log").into_iter().filter_map(read).collect()
}

/// The segment from which the log reads `offset`.
pub fn segment_of(
    disk: &impl FileSystem,
    topic_partition: TopicPartition,
    offset: i64,
) -> Option<PathBuf> {
    let base = |path: &PathBuf| path.file_stem()?.to_str()?.parse::<i64>().ok();
    files(disk, topic_partition, "log")
        .into_iter()
        .rfind(|path| base(path).is_some_and(|base| base <= offset))
}

/// The base offset and the bytes of each batch, up to the first one that a crash has torn.
pub fn batches(segment: &[u8]) -> Vec<(i64, Range<usize>)> {
    let mut batches = Vec::new();
    let mut start = 0;
    while let Some(head) = segment.get(start..start + 12) {
        let base_offset = i64::from_be_bytes(head[..8].try_into().unwrap());
        let length = u32::from_be_bytes(head[8..].try_into().unwrap());
        let end = start + head.len() + usize::try_from(length).unwrap();
        if end <= start + EPOCH.end || end > segment.len() {
            break;
        }
        batches.push((base_offset, start..end));
        start = end;
    }
    batches
}
