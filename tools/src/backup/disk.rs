//! A backup in a folder on a disk. A lock excludes other runs, and the [journal](super::journal)
//! is one file.
//!
//! Only the owner can read the files: they hold records without their ACLs, and the keys of
//! passwords.
//!
//! Each [run](super::copy::Run) writes into a subfolder of its own.

use std::collections::HashSet;
use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use thalweg_operations::failure::Failure;
use thalweg_operations::text;

use super::manifest::{Manifest, REPLACE_HINT, StoredManifest, last_run};
use super::medium::{
    FileError, LOST_AND_FOUND, MANIFEST_FILE, Medium, NewFile, run_folder, run_of,
};
use crate::private_file;

/// Also marks the folder as a backup before it has a manifest.
const LOCK_FILE: &str = "backup.lock";
const JOURNAL_PREFIX: &str = "journal-";
const FILE_BYTES_MAX: u64 = 256 << 20;

pub(super) struct Disk {
    path: PathBuf,
    /// The number of the last complete run, or 0.
    last_run: u32,
    /// The number of earlier states in the manifest when the backup was opened.
    earlier_states: usize,
    /// Exclusive for a writer, shared among readers. A copy of a backup may lack the file.
    _lock: Option<File>,
}

struct DiskFile {
    folder: PathBuf,
    path: PathBuf,
    file: File,
}

impl Disk {
    /// Opens a backup for another run, or begins a backup in a folder that is empty or missing.
    pub(super) fn open_to_write(path: &Path) -> Result<(Self, Option<Manifest>), Failure> {
        create_folder(path)?;
        let lock_path = path.join(LOCK_FILE);
        let is_backup = lock_path.exists() || read_manifest(path).is_ok();
        if !is_backup && entries(path)?.iter().any(|entry| !entry.ends_with(LOST_AND_FOUND)) {
            let path = path.display();
            return Err(Failure::failed(format!(
                "{path} is neither empty nor a backup: name an empty folder"
            )));
        }
        let lock = create_file(&lock_path)?;
        check_lock(path, lock.try_lock())?;
        Self::open(path, Some(lock))
    }

    /// Opens a complete backup, which may be on a read-only disk.
    pub(super) fn open_to_read(path: &Path) -> Result<(Self, Manifest), Failure> {
        entries(path)?;
        let lock = File::open(path.join(LOCK_FILE)).ok();
        if let Some(lock) = &lock {
            check_lock(path, lock.try_lock_shared())?;
        }
        let cause = if lock.is_some() || path.join(MANIFEST_FILE).exists() {
            "the backup was interrupted, or copied incompletely; run `thalweg backup create` again"
        } else {
            "name the folder that `thalweg backup create` has written"
        };
        let (disk, manifest) = Self::open(path, lock)?;
        let missing = || format!("{} has no {MANIFEST_FILE}: {cause}", path.display());
        Ok((disk, manifest.ok_or_else(|| Failure::failed(missing()))?))
    }

    fn open(path: &Path, lock: Option<File>) -> Result<(Self, Option<Manifest>), Failure> {
        let has_file = path.join(MANIFEST_FILE).exists();
        let manifest = if has_file { read_manifest(path)? } else { None };
        let disk = Self {
            path: path.to_owned(),
            last_run: last_run(manifest.as_ref()),
            earlier_states: manifest.as_ref().map_or(0, |manifest| manifest.earlier.len()),
            _lock: lock,
        };
        // Folders of runs without a manifest are normal only while the first backup is unfinished,
        // and then there is a journal.
        if !has_file && !disk.journal().exists() && !disk.named(is_run)?.is_empty() {
            let path = path.display();
            let cause = format!("the backup in {path} has lost its {MANIFEST_FILE}");
            return Err(Failure::failed(cause).with_hint(REPLACE_HINT));
        }
        Ok((disk, manifest))
    }

    /// The journal of the runs after the last complete run.
    fn journal(&self) -> PathBuf {
        self.path.join(journal_name(self.last_run))
    }

    /// The entries of the backup's folder whose names pass a test.
    fn named(&self, is_wanted: fn(&str) -> bool) -> Result<Vec<PathBuf>, Failure> {
        let mut found = entries(&self.path)?;
        found.retain(|path| path.file_name().and_then(|it| it.to_str()).is_some_and(is_wanted));
        Ok(found)
    }

    /// Removes the journals and the files of runs, except the `used` files and `journal`.
    fn remove_others(&self, used: &HashSet<String>, journal: Option<&Path>) -> Result<(), Failure> {
        let used = used.iter().map(|name| self.path.join(name)).collect();
        self.named(is_run)?.iter().try_for_each(|run| remove_except(run, &used))?;
        let mut journals = self.named(is_journal)?;
        journals.retain(|it| Some(it.as_path()) != journal);
        journals.iter().try_for_each(|path| fs::remove_file(path).map_err(cannot("remove", path)))
    }
}

impl Medium for Disk {
    fn shown(&self) -> String {
        self.path.display().to_string()
    }

    fn path(&self) -> Option<&Path> {
        Some(&self.path)
    }

    fn file_bytes_max(&self) -> u64 {
        FILE_BYTES_MAX
    }

    fn buffers_files(&self) -> bool {
        false
    }

    fn size(&self, name: &str) -> Result<u64, FileError> {
        let path = self.path.join(name);
        path.metadata().map(|it| it.len()).map_err(unreadable(&path))
    }

    fn read(&self, name: &str, range: Range<u64>, buffer: &mut Vec<u8>) -> Result<(), FileError> {
        let path = self.path.join(name);
        let start = buffer.len();
        let bytes = usize::try_from(range.end - range.start).expect("addresses have 64 bits");
        buffer.resize(start + bytes, 0);
        let file = File::open(&path).map_err(unreadable(&path))?;
        file.read_exact_at(&mut buffer[start..], range.start).map_err(unreadable(&path))
    }

    /// The lock is held already. Expired states leave the manifest now, so that their files can
    /// make space for this run.
    fn claim(&self, former: Option<&Manifest>) -> Result<Option<u32>, Failure> {
        if let Some(former) = former.filter(|former| former.earlier.len() < self.earlier_states) {
            private_file::replace(&self.path.join(MANIFEST_FILE), former.encode())?;
        }
        Ok(None)
    }

    fn create(&self, name: &str) -> Result<Box<dyn NewFile + '_>, Failure> {
        let path = self.path.join(name);
        let folder = path.parent().unwrap_or(&self.path).to_owned();
        create_folder(&folder)?;
        Ok(Box::new(DiskFile { file: create_file(&path)?, folder, path }))
    }

    fn read_journal(&self) -> Result<Vec<Vec<u8>>, Failure> {
        let bytes = fs::read(self.journal()).unwrap_or_default();
        Ok(bytes.split(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect())
    }

    /// Does not sync, because a lost line costs only time.
    fn add_to_journal(&self, _: &str, line: String) -> Result<(), Failure> {
        let path = self.journal();
        let file = OpenOptions::new().append(true).open(&path);
        file.and_then(|mut it| it.write_all(line.as_bytes())).map_err(cannot("write", &path))
    }

    fn trim(&self, used: &HashSet<String>, journal: String) -> Result<(), Failure> {
        let path = self.journal();
        self.remove_others(used, Some(&path))?;
        // A new file has no torn line, and no hard link from a copy of the folder.
        private_file::replace(&path, journal)
    }

    fn commit(&self, manifest: &Manifest) -> Result<(), Failure> {
        let runs =
            (self.last_run..=manifest.run).skip(1).map(|run| self.path.join(run_folder(run)));
        runs.filter(|run| run.exists()).try_for_each(|run| sync_folder(&run))?;
        sync_folder(&self.path)?;
        private_file::replace(&self.path.join(MANIFEST_FILE), manifest.encode())?;
        // The backup's own folder may be new, too. Its parent need not be readable.
        drop(sync_folder(&self.path.join("..")));
        Ok(())
    }

    fn remove_unused(&self, used: &HashSet<String>) -> Result<(), Failure> {
        self.remove_others(used, None)
    }
}

impl NewFile for DiskFile {
    fn append(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.file.write_all(bytes).map_err(cannot("write", &self.path))
    }

    fn close(self: Box<Self>) -> Result<(), Failure> {
        self.file.sync_data().map_err(cannot("sync", &self.path))?;
        sync_folder(&self.folder)
    }
}

fn is_run(name: &str) -> bool {
    run_of(name).is_some()
}

fn journal_name(last_run: u32) -> String {
    format!("{JOURNAL_PREFIX}{last_run:06}")
}

fn is_journal(name: &str) -> bool {
    let number = name.strip_prefix(JOURNAL_PREFIX).and_then(|it| it.parse().ok());
    number.is_some_and(|number| journal_name(number) == name)
}

/// `None` for the copy of a bucket whose first run is unfinished.
fn read_manifest(folder: &Path) -> Result<Option<Manifest>, Failure> {
    let path = folder.join(MANIFEST_FILE);
    let decoded = StoredManifest::decode(&text::read_file(&path)?).map(|it| it.manifest);
    decoded.map_err(|failure| failure.map_text(|cause| format!("{} {cause}", path.display())))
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

/// Removes all files below `folder` that are not used, and the folders that become empty. Leaves
/// links below `folder` alone.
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

fn create_folder(path: &Path) -> Result<(), Failure> {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.map_err(cannot("create the folder", path))
}

/// Creates a file, or empties an existing file.
fn create_file(path: &Path) -> Result<File, Failure> {
    let created = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
    created.map_err(cannot("write", path))
}

fn sync_folder(path: &Path) -> Result<(), Failure> {
    File::open(path).and_then(|folder| folder.sync_all()).map_err(cannot("sync", path))
}

/// Converts the error of an action on a file.
fn cannot(action: &str, path: &Path) -> impl FnOnce(io::Error) -> Failure {
    move |error| {
        let is_full =
            matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        let hint = "free some space on that disk, and repeat the command; an earlier backup \
            in the folder is intact";
        let cause = format!("cannot {action} {}: {error}", path.display());
        Failure::failed(cause).with_hints(is_full.then_some(hint))
    }
}

fn unreadable(path: &Path) -> impl FnOnce(io::Error) -> FileError {
    move |error| FileError::Unusable(cannot("read", path)(error))
}
