//! The folder of a backup: its lock, the names of its files, and the removal of files that the manifest does not name.
//!
//! ```text
//!     backup.lock
//!     manifest.json
//!     run-000001/<topic id>-<partition>/<base offset>.log
//!     run-000002/<topic id>-<partition>/<base offset>.log
//!     run-000002/access
//!     journal-000002                                       while a run after run 2 is unfinished
//! ```
//!
//! Each run writes only into a folder of its own, so an interrupted run leaves the former backup intact. Only the owner can
//! read the files: they hold records without their ACLs, and the keys of passwords.

use std::collections::HashSet;
use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use thalweg_broker::cluster::ExportedAccess;
use thalweg_client::Offset;
use thalweg_operations::failure::Failure;
use thalweg_operations::text;
use thalweg_protocol::TopicPartition;
use thalweg_storage::{FileKind, FileName};

use super::manifest::{AccessFile, Manifest, REPLACE_HINT};
use crate::private_file;

/// Also marks the folder as a backup before it has a manifest.
const LOCK_FILE: &str = "backup.lock";
const MANIFEST_FILE: &str = "manifest.json";
const ACCESS_FILE: &str = "access";
const RUN_PREFIX: &str = "run-";
const JOURNAL_PREFIX: &str = "journal-";

pub(super) struct Folder {
    path: PathBuf,
    /// Exclusive for a writer, shared among readers. A copy of a backup may lack the file.
    _lock: Option<File>,
}

impl Folder {
    /// Opens a backup for another run, or begins a backup in a folder that is empty or missing.
    pub(super) fn open_to_write(path: &Path) -> Result<(Self, Option<Manifest>), Failure> {
        create_folder(path)?;
        let lock_path = path.join(LOCK_FILE);
        let is_backup = lock_path.exists() || read_manifest(path).is_ok();
        if !is_backup && entries(path)?.iter().any(|entry| !entry.ends_with("lost+found")) {
            let path = path.display();
            return Err(Failure::failed(format!(
                "{path} is neither empty nor a backup: name an empty folder"
            )));
        }
        let lock = create_file(&lock_path)?;
        check_lock(path, lock.try_lock())?;
        let folder = Self { path: path.to_owned(), _lock: Some(lock) };
        if path.join(MANIFEST_FILE).exists() {
            return Ok((folder, Some(read_manifest(path)?)));
        }
        folder.check_manifest_is_not_lost()?;
        Ok((folder, None))
    }

    /// Opens a complete backup, which may be on a read-only disk.
    pub(super) fn open_to_read(path: &Path) -> Result<(Self, Manifest), Failure> {
        entries(path)?;
        let lock = File::open(path.join(LOCK_FILE)).ok();
        if let Some(lock) = &lock {
            check_lock(path, lock.try_lock_shared())?;
        }
        let is_backup = lock.is_some();
        let folder = Self { path: path.to_owned(), _lock: lock };
        if path.join(MANIFEST_FILE).exists() {
            return Ok((folder, read_manifest(path)?));
        }
        folder.check_manifest_is_not_lost()?;
        let cause = if is_backup {
            "the backup was interrupted, or copied incompletely; run `thalweg backup create` again"
        } else {
            "name the folder that `thalweg backup create` has written"
        };
        Err(Failure::failed(format!("{} has no {MANIFEST_FILE}: {cause}", path.display())))
    }

    /// For a folder without a manifest: only the runs before the first manifest leave files there, and they have a journal.
    fn check_manifest_is_not_lost(&self) -> Result<(), Failure> {
        if self.journal(None).exists() || self.numbered(RUN_PREFIX)?.is_empty() {
            return Ok(());
        }
        let path = self.path.display();
        Err(Failure::failed(format!(
            "the backup in {path} has lost its {MANIFEST_FILE}{REPLACE_HINT}"
        )))
    }

    /// Whether `path`, which need not exist, is this folder or lies below it.
    pub(super) fn contains(&self, path: &Path) -> bool {
        let path = std::path::absolute(path).unwrap_or_default();
        let existing = path.ancestors().find_map(|it| it.canonicalize().ok());
        existing.zip(self.path.canonicalize().ok()).is_some_and(|(it, own)| it.starts_with(own))
    }

    fn run(&self, run: u32) -> PathBuf {
        self.with_number(RUN_PREFIX, run)
    }

    /// The journal of the runs that follow `former`.
    pub(super) fn journal(&self, former: Option<&Manifest>) -> PathBuf {
        self.with_number(JOURNAL_PREFIX, last_run(former))
    }

    fn with_number(&self, prefix: &str, number: u32) -> PathBuf {
        self.path.join(format!("{prefix}{number:06}"))
    }

    /// The folders of all runs, or all journals.
    fn numbered(&self, prefix: &str) -> Result<Vec<PathBuf>, Failure> {
        let number = |path: &Path| path.file_name()?.to_str()?.strip_prefix(prefix)?.parse().ok();
        let mut found = entries(&self.path)?;
        found.retain(|path| number(path).is_some_and(|it| *path == self.with_number(prefix, it)));
        Ok(found)
    }

    /// The folder for the segments that a run writes for a partition.
    pub(super) fn partition(&self, run: u32, at: TopicPartition) -> PathBuf {
        self.run(run).join(at.to_string())
    }

    pub(super) fn segment(&self, run: u32, at: TopicPartition, base_offset: i64) -> PathBuf {
        FileName::new(Offset::new(base_offset), FileKind::Log).path(&self.partition(run, at))
    }

    pub(super) fn write_access(
        &self,
        run: u32,
        access: &ExportedAccess,
    ) -> Result<AccessFile, Failure> {
        let encoded = access.encode();
        private_file::replace(&self.run(run).join(ACCESS_FILE), encoded.expose())?;
        Ok(AccessFile { crc32c: crc_fast::crc32_iscsi(encoded.expose()) })
    }

    pub(super) fn read_access(
        &self,
        manifest: &Manifest,
    ) -> Result<Option<ExportedAccess>, Failure> {
        let Some(AccessFile { crc32c }) = manifest.access else { return Ok(None) };
        let path = self.run(manifest.run).join(ACCESS_FILE);
        let bytes = fs::read(&path).map_err(cannot("read", &path))?;
        if crc_fast::crc32_iscsi(&bytes) != crc32c {
            return Err(damaged(&path, "its checksum does not match"));
        }
        let access = ExportedAccess::decode(Bytes::from(bytes));
        access.map(Some).map_err(|error| Failure::failed(format!("{}: {error}", path.display())))
    }

    /// Makes the files of the runs since `former` the backup. Each partition's folder must be synced.
    pub(super) fn commit(
        &self,
        former: Option<&Manifest>,
        manifest: &Manifest,
    ) -> Result<(), Failure> {
        let runs = (last_run(former)..=manifest.run).skip(1).map(|run| self.run(run));
        runs.filter(|run| run.exists()).try_for_each(|run| sync_folder(&run))?;
        sync_folder(&self.path)?;
        private_file::replace(&self.path.join(MANIFEST_FILE), manifest.encode())?;
        // The backup's own folder may be new, too. Its parent need not be readable.
        drop(sync_folder(&self.path.join("..")));
        Ok(())
    }

    /// Removes the journals and the files of runs, except those that `manifest` names and those in `unfinished`.
    pub(super) fn remove_unused(
        &self,
        manifest: Option<&Manifest>,
        unfinished: impl IntoIterator<Item = PathBuf>,
    ) -> Result<(), Failure> {
        let mut used: HashSet<PathBuf> = unfinished.into_iter().collect();
        if let Some(manifest) = manifest {
            used.extend(
                manifest.segments().map(|(_, at, it)| self.segment(it.run, at, it.base_offset)),
            );
            used.extend(manifest.access.map(|_| self.run(manifest.run).join(ACCESS_FILE)));
        }
        self.numbered(RUN_PREFIX)?.iter().try_for_each(|run| remove_except(run, &used))?;
        let mut journals = self.numbered(JOURNAL_PREFIX)?;
        journals.retain(|journal| !used.contains(journal));
        journals.iter().try_for_each(|it| fs::remove_file(it).map_err(cannot("remove", it)))
    }
}

/// The number of the last complete run, or 0.
pub(super) fn last_run(manifest: Option<&Manifest>) -> u32 {
    manifest.map_or(0, |it| it.run)
}

fn read_manifest(folder: &Path) -> Result<Manifest, Failure> {
    let path = folder.join(MANIFEST_FILE);
    let decoded = Manifest::decode(&text::read_file(&path)?);
    decoded.map_err(|problem| Failure::failed(format!("{} {problem}", path.display())))
}

fn check_lock(folder: &Path, locked: Result<(), TryLockError>) -> Result<(), Failure> {
    locked.map_err(|error| match error {
        TryLockError::WouldBlock => Failure::failed(format!(
            "another `thalweg backup` is using {}: wait until it has ended",
            folder.display()
        )),
        TryLockError::Error(error) => cannot("lock", folder)(error),
    })
}

/// Removes all files below `folder` that are not used, and the folders that become empty. Leaves links below `folder` alone.
fn remove_except(folder: &Path, used: &HashSet<PathBuf>) -> Result<(), Failure> {
    for path in entries(folder)?.into_iter().filter(|path| !used.contains(path)) {
        if path.symlink_metadata().is_ok_and(|it| it.is_dir()) {
            remove_except(&path, used)?;
        } else if !path.is_symlink() {
            fs::remove_file(&path).map_err(cannot("remove", &path))?;
        }
    }
    if !folder.is_symlink() && entries(folder)?.is_empty() {
        fs::remove_dir(folder).map_err(cannot("remove", folder))?;
    }
    Ok(())
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let listed = fs::read_dir(folder).and_then(|all| all.map(|it| Ok(it?.path())).collect());
    listed.map_err(cannot("read the folder", folder))
}

pub(super) fn create_folder(path: &Path) -> Result<(), Failure> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.map_err(cannot("create the folder", path))
}

/// Creates a file, or empties an existing file.
pub(super) fn create_file(path: &Path) -> Result<File, Failure> {
    let created = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
    created.map_err(cannot("write", path))
}

pub(super) fn sync_folder(path: &Path) -> Result<(), Failure> {
    File::open(path).and_then(|folder| folder.sync_all()).map_err(cannot("sync", path))
}

/// Converts the error of an action on a file.
pub(super) fn cannot(action: &str, path: &Path) -> impl FnOnce(io::Error) -> Failure {
    move |error| {
        let is_full =
            matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        let hint = "\n  hint: free some space on that disk, and repeat the command; an earlier backup in the folder is intact";
        let hint = if is_full { hint } else { "" };
        Failure::failed(format!("cannot {action} {}: {error}{hint}", path.display()))
    }
}

pub(super) fn damaged(path: &Path, reason: &str) -> Failure {
    Failure::failed(format!("{} is damaged: {reason}", path.display()))
}
