//! Finds the files below a path, and determines the type of each from its name and first bytes.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use thalweg_operations::failure::Failure;
use thalweg_storage::{
    COMPACTION_COPY_FILE, EPOCH_FILE, FileKind, FileName, KEY_INDEX_SUFFIX, METADATA_FILE,
    ZONE_MAP_SUFFIX,
};

/// Files up to this size are read into memory at once. A larger file does not have the type that
/// its name suggests.
const SMALL_BYTES_MAX: u64 = 128 * 1024 * 1024;

/// The kind of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileType {
    /// The base offset from the file's name; `None` if the name is not an offset.
    Named(FileKind, Option<i64>),
    KeyIndex,
    MetadataLog,
    MetadataSnapshot,
    /// The vote of a broker, and metadata that may not be committed yet.
    VoterLog,
    Epochs,
    CompactionCopy,
    PartitionMetadata,
    Identity,
    /// A checkpoint in Thalweg's format.
    Checkpoint,
    /// A text file that Kafka stores next to its logs.
    KafkaText,
    Unknown,
}

/// The kind of the file at `path`.
pub(super) fn file_type(path: &Path) -> FileType {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let suffix = name.rfind('.').and_then(|dot| name.get(dot..)).unwrap_or_default();
    match name {
        EPOCH_FILE => return FileType::Epochs,
        COMPACTION_COPY_FILE => return FileType::CompactionCopy,
        METADATA_FILE => return FileType::PartitionMetadata,
        "meta.properties" => return FileType::Identity,
        "clean-stop" => return FileType::Checkpoint,
        // Also the unfinished file of a merge, whose suffix goes on.
        _ if suffix.starts_with(KEY_INDEX_SUFFIX) => return FileType::KeyIndex,
        _ if suffix == ZONE_MAP_SUFFIX => return FileType::Checkpoint,
        _ if name.ends_with(".checkpoint") => return FileType::Checkpoint,
        _ if name.ends_with("-checkpoint") => return FileType::KafkaText,
        _ => {}
    }
    let kind = match FileName::parse(name) {
        Some(parsed) => Some((parsed.kind, Some(parsed.offset.get()))),
        // Also accept a copy under another name if its suffix is intact.
        None => FileKind::ALL
            .into_iter()
            .find(|kind| name.ends_with(kind.suffix()))
            .map(|kind| (kind, None)),
    };
    match (kind, magic(path)) {
        (Some((FileKind::Log, _)), Some(magic)) if magic == *b"THLWMLOG" => FileType::MetadataLog,
        (Some((FileKind::Log, _)), Some(magic)) if magic == *b"THLWVOTE" => FileType::VoterLog,
        (Some((FileKind::Snapshot, _)), Some(magic)) if magic == *b"THLWMSNP" => {
            FileType::MetadataSnapshot
        }
        (Some((kind, offset)), _) => FileType::Named(kind, offset),
        (None, _) => FileType::Unknown,
    }
}

fn magic(path: &Path) -> Option<[u8; 8]> {
    let mut magic = [0; 8];
    File::open(path).ok()?.read_exact(&mut magic).ok()?;
    Some(magic)
}

/// All files below `path` except hidden ones, sorted by name; `path` itself if it is a file.
pub(super) fn below(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    let failed =
        |error: io::Error| Failure::failed(format!("cannot read {}: {error}", path.display()));
    if !fs::metadata(path).map_err(failed)?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut entries: Vec<(PathBuf, fs::FileType)> = Vec::new();
    for entry in fs::read_dir(path).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        entries.push((entry.path(), entry.file_type().map_err(failed)?));
    }
    entries.sort_by(|(one, _), (other, _)| one.cmp(other));
    let mut files = Vec::new();
    for (path, kind) in entries {
        let is_hidden =
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'));
        match () {
            () if is_hidden => {}
            () if kind.is_dir() => files.extend(below(&path)?),
            () if kind.is_file() => files.push(path),
            () => {}
        }
    }
    Ok(files)
}

/// Reads a small file.
pub(super) fn read_small(path: &Path) -> Result<Vec<u8>, Failure> {
    let failed =
        |error: io::Error| Failure::failed(format!("cannot read {}: {error}", path.display()));
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(SMALL_BYTES_MAX).read_to_end(&mut bytes))
        .map_err(failed)?;
    Ok(bytes)
}

pub(super) fn length(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |metadata| metadata.len())
}
