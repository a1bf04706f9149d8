//! `thalweg log verify`: checks every checksum, record and index entry; if it finds damage, the
//! exit code is 1.
//!
//! The files are checked folder by folder: first each file that has a checksum of its own, then the
//! segments and indexes together, in `partition.rs`. A folder is [native](super::partition) if its
//! name has Thalweg's form; any other folder is checked by the rules for Kafka's logs. An error in
//! a *vital* file is damage. An error in another file is only a note, because a broker rebuilds or
//! ignores that file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use indicatif::{ProgressBar, ProgressStyle};
use thalweg_cluster::check_voter_log;
use thalweg_command::console::{Console, Paint};
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::values;
use thalweg_protocol::Offset;
use thalweg_storage::fs::{FileSystem, OsFileSystem};
use thalweg_storage::{
    AbortedFile, DirectoryIdentity, EpochTable, FileKind, FileName, FolderName, FolderState,
    JOURNAL_CHECKPOINT_FILE, JOURNAL_FOLDER, JournalReport, LogDir, PartitionMetadata, StartMark,
    inspect_journal, outdated_segments,
};

use super::checkpoints::{self, CheckpointKind};
use super::files::{self, FileType};
use super::findings::{FileFinding, FileFindings, Sum};
use super::key_index;
use super::metadata::{self, MetadataFileContent};
use super::partition::{self, PartitionFiles};
use super::producers;

/// Checks all files of the paths.
pub(super) fn verify(paths: &[PathBuf], console: &mut Console) -> Result<(), Failure> {
    let mut folders: BTreeMap<PathBuf, Vec<PathBuf>> = BTreeMap::new();
    for path in paths {
        for file in files::below(path)? {
            let folder = file.parent().unwrap_or(Path::new(".")).to_owned();
            folders.entry(folder).or_default().push(file);
        }
    }
    let all: Vec<&PathBuf> = folders.values().flatten().collect();
    if all.is_empty() {
        return Err(Failure::failed("there is no file to check"));
    }
    let mut findings = FileFindings { files: all.len() as u64, ..FileFindings::default() };
    findings.bytes = all.iter().map(|path| files::length(path)).sum();
    let bar = progress(console, &all);
    for (folder, files) in &folders {
        check_folder(folder, files, &mut findings, &|bytes| bar.inc(bytes))?;
    }
    bar.finish_and_clear();
    report(&findings, console)
}

fn progress(console: &Console, files: &[&PathBuf]) -> ProgressBar {
    if !console.errors_are_terminal() {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::new(
        files.iter().filter(|path| is_segment(path)).map(|path| files::length(path)).sum(),
    );
    if let Ok(style) =
        ProgressStyle::with_template("{bar:30} {percent:>3}%  {binary_bytes_per_sec}  {eta} left")
    {
        bar.set_style(style);
    }
    bar
}

fn is_segment(path: &Path) -> bool {
    matches!(files::file_type(path), FileType::Named(FileKind::Log, _))
}

fn check_folder(
    folder: &Path,
    files: &[PathBuf],
    findings: &mut FileFindings,
    progress: &dyn Fn(u64),
) -> Result<(), Failure> {
    let name = folder.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let native = FolderName::parse(name);
    if native.is_some_and(|name| name.state == FolderState::Future) {
        let what = "an unfinished copy from another disk is not checked; a start removes it";
        findings.notes.push(FileFinding::of_file(folder, what));
        return Ok(());
    }
    for file in files {
        check_file(file, findings)?;
    }
    let segments: Vec<&PathBuf> = files.iter().filter(|path| is_segment(path)).collect();
    let end_min = native.and_then(|name| end_min(folder, name, &segments));
    if segments.is_empty() && end_min.is_none() {
        return Ok(());
    }
    if let Some(name) = native {
        check_identity(folder, name, files, findings);
    }
    let failed = |error| Failure::failed(format!("cannot read {}: {error}", folder.display()));
    let named = partition::named(files);
    let has_log = named.keys().any(|(_, kind)| *kind == FileKind::Log);
    for path in segments {
        // Segments that are marked for deletion are skipped beside those of a log.
        if !has_log || files::file_type(path) == FileType::Named(FileKind::Log, None) {
            PartitionFiles::of_renamed(path).check(folder, findings, progress).map_err(failed)?;
        }
    }
    if !has_log && end_min.is_none() {
        return Ok(());
    }
    let epochs = epochs(files);
    let topic = metadata_of(files).map(|it| it.name).filter(|name| !name.is_empty());
    let mark = files.iter().filter_map(|path| StartMark::of_file(path)).max().map(|mark| mark.0);
    let partition = PartitionFiles {
        name: topic.zip(native.map(|name| name.partition.partition.get())),
        files: named,
        is_native: native.is_some(),
        identity: native.map(|name| name.partition),
        recovery_point: native.and_then(|name| recovery_point(folder, name)),
        log_start: native
            .map_or_else(
                || epochs.as_ref().and_then(|table| Some(table.entries().first()?.start)),
                |name| log_start(folder, name),
            )
            .max(mark)
            .unwrap_or(Offset::ZERO),
        end_min,
        has_start_mark: mark.is_some(),
        epochs,
    };
    for base in outdated_segments(&OsFileSystem, folder, files).map_err(failed)? {
        let what = "the segment is from before a compaction; a broker sets it aside";
        findings
            .damages
            .push(FileFinding::of_file(&FileName::new(base, FileKind::Log).path(folder), what));
    }
    partition.check(folder, findings, progress).map_err(failed)
}

/// Checks a file that has its own checksum. Segments and their indexes are compared later, by
/// partition.
fn check_file(path: &Path, findings: &mut FileFindings) -> Result<(), Failure> {
    let what = files::file_type(path);
    let bytes = match what {
        FileType::Named(FileKind::Snapshot | FileKind::AbortedIndex, _)
        | FileType::MetadataLog
        | FileType::MetadataSnapshot
        | FileType::VoterLog
        | FileType::Epochs
        | FileType::PartitionMetadata
        | FileType::Identity => files::read_small(path)?,
        _ => Vec::new(),
    };
    let (result, is_vital) = match what {
        FileType::Named(FileKind::Snapshot, _) => {
            (producers::rows(&bytes).map(drop).map_err(|error| error.to_string()), false)
        }
        FileType::Named(FileKind::AbortedIndex, _) => {
            let decoded = AbortedFile::decode(&bytes).map(drop);
            (decoded.map_err(|damage| format!("{damage}; a broker rebuilds the index")), false)
        }
        FileType::Epochs => {
            (EpochTable::decode(&bytes).map(drop).map_err(|error| error.to_string()), false)
        }
        FileType::PartitionMetadata => {
            (PartitionMetadata::decode(&bytes).map(drop).map_err(|error| error.to_string()), true)
        }
        FileType::Identity if is_kafkas(&bytes) => (Ok(()), false),
        FileType::Identity => (check_properties(path, &bytes), true),
        FileType::Checkpoint if path.ends_with(JOURNAL_CHECKPOINT_FILE) => {
            (check_journal(path, findings), true)
        }
        FileType::Checkpoint => match CheckpointKind::of(path) {
            Some(kind) => (checkpoints::rows(path, kind).map(drop), kind.is_vital()),
            None => (Ok(()), false),
        },
        FileType::KeyIndex => {
            (key_index::check(path, findings).map_err(|it| it.to_string()), false)
        }
        FileType::MetadataSnapshot => (require_intact(&metadata::snapshot(&bytes)), true),
        FileType::VoterLog => (check_voter_log(&bytes.into()), true),
        FileType::MetadataLog => {
            check_metadata_log(path, &bytes, findings);
            (Ok(()), true)
        }
        _ => (Ok(()), false),
    };
    if let Err(reason) = result {
        let target = if is_vital { &mut findings.damages } else { &mut findings.notes };
        target.push(FileFinding::of_file(path, reason));
    }
    Ok(())
}

fn check_properties(path: &Path, bytes: &[u8]) -> Result<(), String> {
    DirectoryIdentity::decode(bytes)?;
    if path.parent().is_some_and(|dir| LogDir::lacks_journal_checkpoint(&OsFileSystem, dir)) {
        return Err(format!("the folder has a journal, but {JOURNAL_CHECKPOINT_FILE} is missing"));
    }
    Ok(())
}

/// Checks the frames that the next start will replay. The error concerns the checkpoint itself.
fn check_journal(checkpoint: &Path, findings: &mut FileFindings) -> Result<(), String> {
    let fs: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
    let dir = checkpoint.parent().unwrap_or(Path::new("."));
    let report = inspect_journal(&fs, dir).map_err(|error| error.to_string())?;
    let JournalReport { bytes, damage, .. } = report.unwrap_or_default();
    let journal = dir.join(JOURNAL_FOLDER);
    findings.damages.extend(damage.map(|damage| FileFinding::of_file(&journal, damage)));
    if bytes > 0 {
        let note = format!(
            "{bytes} bytes of records may be missing in their segments until a broker replays the journal"
        );
        findings.notes.push(FileFinding::of_file(&journal, note));
    }
    Ok(())
}

/// Whether the file is Kafka's file of the same name, which has no checksum.
pub(super) fn is_kafkas(identity: &[u8]) -> bool {
    !String::from_utf8_lossy(identity).contains("crc32=")
}

fn require_intact(content: &MetadataFileContent) -> Result<(), String> {
    content.problem.clone().map_or(Ok(()), |(_, reason)| Err(reason))
}

/// An entry is written only after the previous one was synced, so only invalid bytes at the end can
/// be a torn write.
fn check_metadata_log(path: &Path, bytes: &[u8], findings: &mut FileFindings) {
    if let Some((position, reason)) = metadata::log(bytes).problem {
        let finding = FileFinding::of_bytes(path, position as u64, bytes.len() as u64, reason);
        let is_damage = position == 0 || metadata::continues_after(bytes, position);
        let target = if is_damage { &mut findings.damages } else { &mut findings.notes };
        target.push(finding);
    }
}

fn epochs(files: &[PathBuf]) -> Option<EpochTable> {
    let file = files.iter().find(|path| files::file_type(path) == FileType::Epochs)?;
    EpochTable::decode(&files::read_small(file).ok()?).ok()
}

fn metadata_of(files: &[PathBuf]) -> Option<PartitionMetadata> {
    let file = files.iter().find(|path| files::file_type(path) == FileType::PartitionMetadata)?;
    PartitionMetadata::decode(&files::read_small(file).ok()?).ok()
}

/// Compares the two places in which a partition's folder names its topic.
fn check_identity(folder: &Path, name: FolderName, files: &[PathBuf], findings: &mut FileFindings) {
    let has_file = files.iter().any(|path| files::file_type(path) == FileType::PartitionMetadata);
    let topic = name.partition.topic;
    match metadata_of(files) {
        Some(metadata) if metadata.topic != topic => {
            let what = format!(
                "partition.metadata says topic {}, the folder's name {topic}",
                metadata.topic
            );
            findings.damages.push(FileFinding::of_file(folder, what));
        }
        None if files.len() > 1 && !has_file => {
            findings.damages.push(FileFinding::of_file(folder, "partition.metadata is missing"));
        }
        _ => {}
    }
}

/// The offset from which torn writes are possible: the recovery point, unless the last stop was
/// clean.
fn recovery_point(folder: &Path, name: FolderName) -> Option<Offset> {
    let dir = folder.parent()?;
    if dir.join("clean-stop").exists() {
        return None;
    }
    let value = checkpoint_of(dir, name, "recovery-point.checkpoint").ok()?;
    // A partition without a row was never synced in this log directory.
    dir.join("meta.properties").exists().then(|| Offset::new(value.unwrap_or(0)))
}

/// The offset that `segments` must reach: the recovery point, below which all records were synced.
/// `None` if a broker has set the folder aside under another name, or if `segments` are not all
/// segments of the folder: the user may have named single files, or a broker may be running.
fn end_min(folder: &Path, name: FolderName, segments: &[&PathBuf]) -> Option<Offset> {
    let point = checkpoint_of(folder.parent()?, name, "recovery-point.checkpoint").ok()??;
    let present = files::below(folder).ok()?;
    let is_whole = present.iter().filter(|path| is_segment(path)).eq(segments.iter().copied());
    let is_in_use = folder.ends_with(name.partition.to_string());
    (point > 0 && is_whole && is_in_use).then_some(Offset::new(point))
}

/// The value of a partition in a checkpoint of the log directory.
fn checkpoint_of(dir: &Path, name: FolderName, file: &str) -> Result<Option<i64>, String> {
    let path = dir.join(file);
    let kind = CheckpointKind::of(&path).ok_or("it is no checkpoint")?;
    let rows = checkpoints::rows(&path, kind)?;
    Ok(rows.iter().find(|row| row.partition == name.partition).map(|row| row.value))
}

/// The log start offset, if records were deleted on request.
fn log_start(folder: &Path, name: FolderName) -> Option<Offset> {
    let start = checkpoint_of(folder.parent()?, name, "log-start.checkpoint").ok()?;
    start.map(Offset::new)
}

fn report(findings: &FileFindings, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        console.json(findings)?;
    } else {
        table(findings, console)?;
    }
    match findings.damages.len() {
        0 => Ok(()),
        // The damage was reported above.
        1 => Err(Failure::failed("1 place is damaged")),
        count => Err(Failure::failed(format!("{count} places are damaged"))),
    }
}

fn table(findings: &FileFindings, console: &mut Console) -> Result<(), Failure> {
    if !findings.partitions.is_empty() {
        let heads = ["partition", "#segments", "#batches", "#records", "#size", "#offsets"];
        let mut table = Table::new(&heads);
        let (full, empty): (Vec<&Sum>, Vec<&Sum>) =
            findings.partitions.iter().partition(|sum| sum.batches > 0);
        for sum in &full {
            table.row(row(sum));
        }
        if !full.is_empty() {
            console.table(&table)?;
        }
        if !empty.is_empty() {
            console
                .line(&format!("{} without records", values::count(empty.len(), "partition")))?;
        }
        console.line("")?;
    }
    for note in &findings.notes {
        console.painted_line("", Paint::Dim, "note   ", &format!(" {}", note.text()))?;
    }
    for damage in &findings.damages {
        console.painted_line("", Paint::Red, "DAMAGED", &format!(" {}", damage.text()))?;
    }
    let files = values::grouped(findings.files);
    let size = values::size(findings.bytes);
    if findings.damages.is_empty() {
        let checked = format!("checked {files} files, {size}: ");
        console.painted_line(&checked, Paint::Green, "no damage found", "")?;
    }
    Ok(console.flush()?)
}

fn row(sum: &Sum) -> [String; 6] {
    let folder = Path::new(&sum.folder).file_name().map(|name| name.to_string_lossy().into_owned());
    let offsets = sum.offsets.map(|(first, end)| format!("{first} – {}", end - 1));
    let name = sum.topic.as_ref().zip(sum.partition);
    let name = name.map(|(topic, partition)| format!("{topic}:{partition}"));
    [
        name.or(folder).unwrap_or_else(|| sum.folder.clone()),
        values::grouped(sum.segments),
        values::grouped(sum.batches),
        values::grouped(sum.records),
        values::size(sum.bytes),
        offsets.unwrap_or_else(|| "-".to_owned()),
    ]
}
