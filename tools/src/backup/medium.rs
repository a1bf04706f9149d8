//! The interface to the place that holds the files of a backup: a folder on a disk, or a prefix in
//! a bucket.
//!
//! Files have names relative to the backup, with `/` between folders. A medium knows nothing of
//! their content.
//!
//! The *manifest* names the files of the last complete [run](super::copy::Run), and the
//! [journal](super::journal) those that unfinished runs have completed since.

use std::collections::HashSet;
use std::ops::Range;
use std::path::Path;

use thalweg_operations::failure::Failure;

use super::manifest::Manifest;

pub(super) const MANIFEST_FILE: &str = "manifest.json";

/// The root of an ext4 file system always has this folder.
pub(super) const LOST_AND_FOUND: &str = "lost+found";

const RUN_PREFIX: &str = "run-";

/// A run calls [`claim`](Self::claim) before it reads the journal or writes a file, and ends with
/// [`commit`](Self::commit) and [`remove_unused`](Self::remove_unused).
pub(super) trait Medium: Sync {
    /// The path or the URL of the backup, for messages.
    fn shown(&self) -> String;

    /// The folder of the backup, unless it is in a bucket.
    fn path(&self) -> Option<&Path>;

    /// Only a file with a single batch is larger. Only whole files are removed when their records
    /// expire.
    fn file_bytes_max(&self) -> u64;

    /// Whether a new file stays in memory until it is complete.
    fn buffers_files(&self) -> bool;

    fn size(&self, name: &str) -> Result<u64, FileError>;

    /// Appends exactly this range of a file to `buffer`.
    fn read(&self, name: &str, range: Range<u64>, buffer: &mut Vec<u8>) -> Result<(), FileError>;

    /// Keeps all other runs from committing, and stores `former`, which may have lost earlier
    /// states since it was read. Returns the number of this run, if the medium assigns it.
    fn claim(&self, former: Option<&Manifest>) -> Result<Option<u32>, Failure>;

    /// Begins a file of this run. A run may write the same file again.
    fn create(&self, name: &str) -> Result<Box<dyn NewFile + '_>, Failure>;

    /// The lines of the journal, those of earlier runs first. Any line may be damaged.
    fn read_journal(&self) -> Result<Vec<Vec<u8>>, Failure>;

    /// Adds the line that describes a complete file.
    fn add_to_journal(&self, name: &str, line: String) -> Result<(), Failure>;

    /// Lets the medium free space before a run, or after a failed run: only the `used` files and
    /// these lines are needed.
    fn trim(&self, used: &HashSet<String>, journal: String) -> Result<(), Failure>;

    /// Replaces the manifest in one step.
    fn commit(&self, manifest: &Manifest) -> Result<(), Failure>;

    /// Removes the journal and all other files than the `used` ones, of this run and of earlier
    /// runs.
    fn remove_unused(&self, used: &HashSet<String>) -> Result<(), Failure>;
}

/// A file while it is written.
pub(super) trait NewFile {
    fn append(&mut self, bytes: &[u8]) -> Result<(), Failure>;

    /// Returns once the file and its name are on stable storage.
    fn close(self: Box<Self>) -> Result<(), Failure>;
}

/// Why a file was not read.
pub(super) enum FileError {
    /// The file is missing or damaged.
    Unusable(Failure),
    /// The cause lies elsewhere, as in a store that is down. The file may be intact.
    Interrupted(Failure),
}

impl FileError {
    /// Returns the damage, or fails if the state of the file is unknown.
    pub(super) fn damage(self) -> Result<Failure, Failure> {
        match self {
            Self::Unusable(damage) => Ok(damage),
            Self::Interrupted(failure) => Err(failure),
        }
    }
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        let (FileError::Unusable(failure) | FileError::Interrupted(failure)) = error;
        failure
    }
}

/// The folder into which a run writes.
pub(super) fn run_folder(run: u32) -> String {
    format!("{RUN_PREFIX}{run:06}")
}

/// The inverse of [`run_folder`].
pub(super) fn run_of(folder: &str) -> Option<u32> {
    folder.strip_prefix(RUN_PREFIX)?.parse().ok().filter(|run| run_folder(*run) == folder)
}
