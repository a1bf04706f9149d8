//! Defines `LogDir`, the folder for logs on one disk, and opens it.
//!
//! Opening locks the folder, tests its file system, checks its owner, loads the checkpoints and
//! replays the journal. The other files of this module have the remaining methods of `LogDir`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::{fmt, io};

use thalweg_protocol::{BrokerId, DirectoryId, ProducerId, TopicPartition};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};

use super::appended::AppendedBytes;
use super::error::OpenDirError;
use super::identity::{self, DirectoryIdentity, DirectoryOwner, Properties};
use super::last_stop::{CLEAN_FILE, LastStop, find_last_stop, read_clean_mark, trust_page_cache};
use super::metadata_witness::{LOST_METADATA_FILE, MetadataWitness};
use super::points::Points;
use super::reserve::{self, Reserve};
use super::rows::RowKind;
use super::space::FreeSpace;
use super::state::Gate;
use crate::fs::{FileSystem, LOCK_FILE, Map, is_full};
use crate::journal::{
    DAMAGED_JOURNAL_FOLDER, JOURNAL_FOLDER, Journal, JournalFiles, JournalReport, RunJobs,
    one_by_one,
};
use crate::open_files::OpenFiles;
use crate::segment::{DeletedFiles, FaultyLogs, RecentBudget};
use crate::state::FolderName;
use crate::state::checkpoint::CheckpointError;
use crate::sync::FolderNames;

const PROBE_FILE: &str = ".probe";
/// The broker's metadata may be in the same directory as the partitions.
const METADATA_FOLDER: &str = "metadata";
/// Metadata that was set aside.
const FORGOTTEN_METADATA: &str = "metadata.forgotten";
/// An empty file that exists while the directory is draining.
pub(super) const DRAINING_FILE: &str = "draining";
/// Ends the name of a damaged file that was set aside.
pub(super) const DAMAGED_SUFFIX: &str = ".damaged";

#[derive(Clone, Debug)]
pub struct LogDirOptions {
    /// The directory becomes read-only when less is free, in bytes.
    pub free_bytes_min: u64,
    /// Blocks reserved for checkpoints and deletions on a full disk, in bytes; 0 for none.
    pub reserve_bytes: u64,
    pub open_files: Arc<OpenFiles>,
}

/// One log directory. All methods can be called from any thread.
pub struct LogDir {
    pub(super) path: PathBuf,
    pub(super) fs: Arc<dyn FileSystem>,
    pub(super) options: LogDirOptions,
    /// Locked while `meta.properties` is written, which hangs with the disk.
    pub(super) properties: Mutex<Properties>,
    id: DirectoryId,
    /// See [`FileSystem::space_id`].
    space_id: Option<String>,
    is_new: bool,
    was_clean: bool,
    last_stop: LastStop,
    /// Partitions whose folders had been set aside as strays.
    pub(super) restored_strays: Mutex<BTreeSet<TopicPartition>>,
    ignored: Vec<CheckpointError>,
    pub(super) gate: Gate,
    pub(super) space: FreeSpace,
    /// Locked while the clean mark is removed or written.
    pub(super) mark: Mutex<()>,
    pub(super) reserve: Reserve,
    deleted: Arc<DeletedFiles>,
    faulty: Arc<FaultyLogs>,
    appended: AppendedBytes,
    recent_budget: OnceLock<Arc<RecentBudget>>,
    /// Whether the names of folders are on stable storage.
    pub(super) folder_names: FolderNames,
    /// Allows one sync of the names at a time.
    pub(super) syncing_folder_names: Mutex<()>,
    pub(super) shared_syncs: AtomicU64,
    /// The logs that the next checkpoint visits.
    pub(super) changed_logs: Mutex<BTreeSet<TopicPartition>>,
    /// The replay of the journal replaces checkpoints instead of amending them. It comes before
    /// the migration of old data, whose release may have to start again.
    pub(super) is_replaying: bool,
    pub(super) recovery_points: Points,
    pub(super) synced_ends: Points,
    pub(super) log_starts: Points,
    pub(super) high_watermarks: Points,
    pub(super) last_appends: Points,
    pub(super) append_times: Points,
    /// Logs for which the controller does not know of a lost frame of the journal.
    pub(super) lost_frames: Points,
    /// See [`incoming`](Self::incoming).
    pub(super) incoming: Points,
    pub(super) is_draining: AtomicBool,
    pub(super) metadata: MetadataWitness,
    pub(super) journal: Journal,
    pub(super) journal_report: Option<JournalReport>,
    /// See [`producer_next`](Self::producer_next).
    producer_next: AtomicI64,
    /// See [`has_current_settings`](Self::has_current_settings).
    settings_check: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
    /// Excludes other processes.
    _lock: Box<dyn Send + Sync>,
}

impl LogDir {
    /// Opens the folder at `path` for `owner`. Initializes it if it is missing or empty. Replays
    /// its journal.
    pub fn open(
        fs: Arc<dyn FileSystem>,
        path: &Path,
        owner: &DirectoryOwner,
        options: LogDirOptions,
    ) -> Result<Arc<Self>, OpenDirError> {
        Self::open_with(fs, path, owner, options, &one_by_one)
    }

    /// Like [`open`](Self::open). The replay has a job for each segment, and passes the jobs to
    /// `run_jobs`.
    pub fn open_with(
        fs: Arc<dyn FileSystem>,
        path: &Path,
        owner: &DirectoryOwner,
        options: LogDirOptions,
        run_jobs: RunJobs<'_>,
    ) -> Result<Arc<Self>, OpenDirError> {
        make_folder(&*fs, path).map_err(|source| unusable(path, "create it", source))?;
        if Properties::load(&*fs, path)?.is_none() {
            // Check this before the lock file is created in a folder that may belong to something
            // else.
            refuse_foreign_files(&*fs, path)?;
        }
        let guard = lock(&*fs, path)?;
        probe(&*fs, path)?;
        // After a kill the page cache can contain names that a power failure would revert. Sync
        // them, so that the files found below cannot disappear any more.
        fs.sync_folder(path).map_err(|source| unsupported(path, "sync a folder", source))?;
        let (mut properties, is_new) = identify(&*fs, path, owner)?;
        let directory = properties.identity.directory;
        let was_clean = read_clean_mark(&*fs, path, directory);
        let last_stop = find_last_stop(&*fs, path, directory, was_clean || is_new);
        let mut ignored = Vec::new();
        let lost_frames = Points::load_or_none(&*fs, path, RowKind::LostFrame, &mut ignored)?;
        // A damaged file may have named any log.
        properties.has_lost_frame |= !ignored.is_empty();
        let mut dir = Self {
            recovery_points: Points::load(&*fs, path, RowKind::RecoveryPoint)?,
            log_starts: Points::load(&*fs, path, RowKind::LogStart)?,
            high_watermarks: Points::load_or_none(
                &*fs,
                path,
                RowKind::HighWatermark,
                &mut ignored,
            )?,
            last_appends: Points::load_or_none(&*fs, path, RowKind::LastAppend, &mut ignored)?,
            append_times: Points::load_or_none(&*fs, path, RowKind::AppendTime, &mut ignored)?,
            synced_ends: Points::load_or_none(&*fs, path, RowKind::SyncedEnd, &mut ignored)?,
            metadata: MetadataWitness::load(&*fs, path, &mut ignored)?,
            lost_frames,
            incoming: Points::load_or_none(&*fs, path, RowKind::Incoming, &mut ignored)?,
            is_draining: AtomicBool::new(fs.exists(&path.join(DRAINING_FILE))),
            changed_logs: Mutex::default(),
            shared_syncs: AtomicU64::new(0),
            is_replaying: true,
            journal: Journal::new(JournalFiles::new(&fs, path)),
            journal_report: None,
            path: path.to_owned(),
            reserve: Reserve::new(path, options.reserve_bytes),
            was_clean,
            last_stop,
            restored_strays: Mutex::default(),
            gate: Gate::new(fs.exists(&path.join(CLEAN_FILE))),
            space: FreeSpace::new(directory, options.free_bytes_min),
            properties: Mutex::new(properties),
            id: directory,
            space_id: fs.space_id(path),
            is_new,
            ignored,
            deleted: Arc::default(),
            faulty: Arc::default(),
            appended: AppendedBytes::default(),
            recent_budget: OnceLock::new(),
            folder_names: FolderNames::default(),
            syncing_folder_names: Mutex::new(()),
            mark: Mutex::new(()),
            producer_next: AtomicI64::new(0),
            settings_check: OnceLock::new(),
            options,
            _lock: guard,
            fs,
        };
        dir.journal_report = dir.replay_journal(run_jobs)?;
        dir.is_replaying = false;
        dir.claim(owner)?;
        dir.reserve.fill(&*dir.fs);
        dir.check_space();
        if last_stop != LastStop::Unclean {
            trust_page_cache(&*dir.fs, path, directory);
        }
        Ok(Arc::new(dir))
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn fs(&self) -> &Arc<dyn FileSystem> {
        &self.fs
    }

    pub fn open_files(&self) -> &Arc<OpenFiles> {
        &self.options.open_files
    }

    /// Lets the logs keep their newest batches in memory. Only the first call has an effect.
    pub fn allow_recent_batches(&self, budget: &Arc<RecentBudget>) {
        self.recent_budget.get_or_init(|| Arc::clone(budget));
    }

    pub fn recent_budget(&self) -> Option<&Arc<RecentBudget>> {
        self.recent_budget.get()
    }

    pub const fn appended_bytes(&self) -> &AppendedBytes {
        &self.appended
    }

    pub const fn faulty_logs(&self) -> &Arc<FaultyLogs> {
        &self.faulty
    }

    pub(crate) const fn deleted_files(&self) -> &Arc<DeletedFiles> {
        &self.deleted
    }

    /// With fewer free bytes the directory accepts no new records.
    pub const fn free_bytes_min(&self) -> u64 {
        self.options.free_bytes_min
    }

    /// Bytes of deleted segments that readers still hold. Their space is released with the last
    /// slice.
    pub fn pinned_bytes(&self) -> u64 {
        self.deleted.pinned_bytes()
    }

    pub fn identity(&self) -> DirectoryIdentity {
        self.properties.locked().identity
    }

    /// The directory's id in the cluster's metadata. Never waits for the disk.
    pub const fn directory_id(&self) -> DirectoryId {
        self.id
    }

    /// Counts the free space together with that of the first of the `earlier` directories that is
    /// on the same file system.
    pub fn share_disk<'a>(&self, mut earlier: impl Iterator<Item = &'a Self>) {
        let is_same = |other: &&Self| self.space_id.is_some() && self.space_id == other.space_id;
        if let Some(first) = earlier.find(is_same) {
            self.space.share_with(&first.space);
        }
    }

    /// The id of the first directory with which this one [shares its disk](Self::share_disk), or
    /// else its own id.
    pub fn disk_id(&self) -> DirectoryId {
        self.space.disk_id()
    }

    /// Whether this start created the directory, so that it cannot contain replicas.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// Whether the last stop was clean: every log was synced and closed.
    pub fn was_clean(&self) -> bool {
        self.was_clean
    }

    /// How the previous process ended. After a kill that left the page cache intact, replicas have
    /// lost nothing. Still, only what this process has synced itself counts as synced.
    pub fn last_stop(&self) -> LastStop {
        self.last_stop
    }

    /// Damaged checkpoints that were ignored at the start, because their content can be restored.
    /// The caller should log them.
    pub fn ignored(&self) -> &[CheckpointError] {
        &self.ignored
    }

    /// The first producer id that the cluster had not assigned when logs were opened last. A log
    /// that no longer knows which producers it has forgotten assumes that any producer with a lower
    /// id may continue its sequence.
    pub fn producer_next(&self) -> ProducerId {
        ProducerId::new(self.producer_next.load(Ordering::Acquire))
    }

    /// Call this before logs are opened.
    pub fn set_producer_next(&self, to: ProducerId) {
        self.producer_next.store(to.get(), Ordering::Release);
    }

    /// Whether the options of the logs are known to follow from the settings in force. No record
    /// may be removed by these options otherwise.
    ///
    /// The process may be paused at any time. So ask at the step itself, and after reading the time
    /// against which the records expire.
    pub fn has_current_settings(&self) -> bool {
        if planted(Defect::RemoveByOldSettings) {
            return true;
        }
        self.settings_check.get().is_none_or(|check| check())
    }

    /// Lets `check` decide [whether the settings are current](Self::has_current_settings). Without
    /// a check they always are. The check runs under the lock of a log.
    pub fn check_settings_by(&self, check: impl Fn() -> bool + Send + Sync + 'static) {
        let is_first = self.settings_check.set(Box::new(check)).is_ok();
        assert!(is_first, "a log directory has one check of its settings");
    }

    /// Stores broker and cluster durably if they were not known. Fails if the directory belongs to
    /// others.
    pub fn claim(&self, owner: &DirectoryOwner) -> Result<(), OpenDirError> {
        let identity = self.identity();
        identity.check(owner, &self.path)?;
        let node = if identity.node == BrokerId::NONE { owner.node } else { identity.node };
        let known =
            DirectoryIdentity { node, cluster: identity.cluster.or(owner.cluster), ..identity };
        if known != identity {
            self.change_properties(|properties| Properties { identity: known, ..properties })?;
        }
        Ok(())
    }
}

impl fmt::Debug for LogDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogDir")
            .field("path", &self.path)
            .field("identity", &self.identity())
            .field("gate", &self.gate)
            .finish_non_exhaustive()
    }
}

/// Whether the broker creates files of this name in a log directory. Excludes the folders of
/// partitions.
pub(super) fn is_known(name: &str) -> bool {
    let name = name.strip_suffix(".tmp").unwrap_or(name);
    let name = name.strip_suffix(DAMAGED_SUFFIX).unwrap_or(name);
    let fixed = [LOCK_FILE, PROBE_FILE, CLEAN_FILE, reserve::FILE, identity::FILE, METADATA_FOLDER];
    // `lost+found` is in the root of an ext4 file system.
    fixed.contains(&name)
        || name.ends_with(".checkpoint")
        || is_journal(name)
        || name == LOST_METADATA_FILE
        || name == DRAINING_FILE
        || name == "lost+found"
        || name.starts_with(FORGOTTEN_METADATA)
}

fn is_journal(name: &str) -> bool {
    [JOURNAL_FOLDER, DAMAGED_JOURNAL_FOLDER].contains(&name)
}

/// Excludes other processes until the result is dropped.
pub(super) fn lock(fs: &dyn FileSystem, dir: &Path) -> Result<Box<dyn Send + Sync>, OpenDirError> {
    fs.lock(&dir.join(LOCK_FILE)).map_err(|source| match source.kind() {
        io::ErrorKind::WouldBlock => OpenDirError::Locked { dir: dir.to_owned() },
        _ => unusable(dir, "lock it", source),
    })
}

pub(super) fn unusable(dir: &Path, action: &'static str, source: io::Error) -> OpenDirError {
    OpenDirError::Unusable { dir: dir.to_owned(), action, source }
}

/// Creates the folder and its missing parents durably.
fn make_folder(fs: &dyn FileSystem, path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path
        .ancestors()
        .take_while(|folder| !folder.as_os_str().is_empty() && !fs.exists(folder))
        .collect();
    fs.create_folder(path)?;
    for made in missing {
        match made.parent() {
            Some(parent) if parent.as_os_str().is_empty() => fs.sync_folder(Path::new("."))?,
            Some(parent) => fs.sync_folder(parent)?,
            None => {}
        }
    }
    Ok(())
}

/// Loads or creates the directory's properties. Returns true if they were created.
fn identify(
    fs: &dyn FileSystem,
    path: &Path,
    owner: &DirectoryOwner,
) -> Result<(Properties, bool), OpenDirError> {
    if let Some(properties) = Properties::load(fs, path)? {
        properties.identity.check(owner, path)?;
        return Ok((properties, false));
    }
    let DirectoryOwner { node, cluster } = *owner;
    let identity = DirectoryIdentity { node, directory: DirectoryId::random(), cluster };
    let properties = Properties::new(identity);
    properties.store(fs, path)?;
    Ok((properties, true))
}

/// A folder without `meta.properties` must be empty, except for what a crash can leave before that
/// file is written.
fn refuse_foreign_files(fs: &dyn FileSystem, dir: &Path) -> Result<(), OpenDirError> {
    let listed = fs.list(dir).map_err(|source| unusable(dir, "list it", source))?;
    for path in listed {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let needs_properties =
            name.ends_with(".checkpoint") || name == CLEAN_FILE || is_journal(&name);
        let expected = is_known(&name) && !needs_properties;
        if !expected || FolderName::parse(&name).is_some() {
            return Err(OpenDirError::NotOurs { dir: dir.to_owned(), found: name });
        }
    }
    Ok(())
}

/// Writes a file, reads it through a map as fetches do, and removes it, so that a read-only disk or
/// an unsuitable file system is detected at the start. A full disk is accepted, because existing
/// records can be read.
fn probe(fs: &dyn FileSystem, dir: &Path) -> Result<(), OpenDirError> {
    let path = dir.join(PROBE_FILE);
    let failed = |source| unusable(dir, "write a file to it", source);
    if fs.exists(&path) {
        fs.remove(&path).map_err(failed)?;
    }
    let file = match fs.create(&path) {
        Err(error) if is_full(&error) => return Ok(()),
        created => created.map_err(failed)?,
    };
    let unfit = |source| unsupported(dir, "map files into memory", source);
    let map = file.map(PROBE.len()).map_err(unfit)?;
    match file.write_at(0, &[PROBE]) {
        Err(error) if is_full(&error) => {}
        written => {
            written.map_err(failed)?;
            map.populate(0, PROBE.len()).map_err(unfit)?;
            if read_by_kernel(map, PROBE.len()).map_err(unfit)? != PROBE {
                return Err(unfit(io::Error::other("a map shows other bytes than were written")));
            }
        }
    }
    fs.remove(&path).map_err(failed)
}

/// Reads the first few bytes of a map as a socket does: a lost page is an error, not a signal.
fn read_by_kernel(map: Arc<dyn Map>, bytes: usize) -> io::Result<Vec<u8>> {
    let (mut reader, mut writer) = io::pipe()?;
    #[expect(clippy::disallowed_methods, reason = "only the kernel reads the slice")]
    io::Write::write_all(&mut writer, &map.slice(0, bytes))?;
    let mut copy = vec![0; bytes];
    io::Read::read_exact(&mut reader, &mut copy)?;
    Ok(copy)
}

/// The content of the probe file.
const PROBE: &[u8] = b"thalweg";

fn unsupported(dir: &Path, action: &'static str, source: io::Error) -> OpenDirError {
    OpenDirError::FileSystem { dir: dir.to_owned(), action, source }
}
