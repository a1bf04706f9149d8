//! Opens the log directories, starts their threads, and reports their state to readiness.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use thalweg_config::{BrokerConfig, default_free_bytes_min};
use thalweg_metrics::{Metrics, amount};
use thalweg_partition::{
    Directory, Flusher, FlusherThreads, Preparer, PreparerWorker, on_threads, state_in_words,
};
use thalweg_problems::Readiness;
use thalweg_protocol::BrokerId;
use thalweg_runtime::{Clock, Tasks};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::{
    DirState, DirectoryOwner, JournalReport, LogDir, LogDirOptions, OpenDirError, OpenFiles,
    RecentBudget,
};

use super::error::StartError;

/// Bytes that are reserved on each disk for checkpoints and deletes.
const RESERVE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// More than the files without which a directory is refused.
const DAMAGED_FILES_MAX: usize = 16;

/// The threads of all log directories.
#[derive(Debug, Default)]
pub(in crate::server) struct DirectoryWorkers {
    flushers: Vec<FlusherThreads>,
    preparers: Vec<PreparerWorker>,
}

impl DirectoryWorkers {
    /// Stops the threads. Flushers are last, because they sync everything that is dirty.
    pub(in crate::server) fn stop(&mut self) {
        for preparer in self.preparers.drain(..) {
            preparer.stop();
        }
        for flusher in self.flushers.drain(..) {
            flusher.stop();
        }
    }
}

pub(super) fn open_directories(
    fs: &Arc<dyn FileSystem>,
    config: &BrokerConfig,
    open_files: &Arc<OpenFiles>,
) -> Result<Vec<Arc<LogDir>>, StartError> {
    // Check all directories first, so that a start with Kafka's settings leaves no trace in any of
    // them.
    if let Some(dir) = config.data_dirs.iter().find(|dir| is_kafkas(&**fs, dir)) {
        return Err(StartError::KafkasDirectory(dir.clone()));
    }
    // The cluster id is checked and written once the metadata contains it; see `join`.
    let owner = DirectoryOwner { node: config.node_id.unwrap_or(BrokerId::NONE), cluster: None };
    let run_jobs = &on_threads(count(config.storage.flush_threads));
    let recent_bytes_max = config.storage.recent_batches_memory_max.bytes();
    let recent = RecentBudget::new(usize::try_from(recent_bytes_max).unwrap_or(usize::MAX));
    let open = |path: &PathBuf| {
        let by_default = || default_free_bytes_min(disk_bytes(&**fs, path));
        let free_bytes_min = config.storage.free_bytes_min.unwrap_or_else(by_default).bytes();
        let options = LogDirOptions {
            free_bytes_min,
            reserve_bytes: RESERVE_BYTES_MAX.min(free_bytes_min / 4),
            open_files: Arc::clone(open_files),
        };
        let open = || LogDir::open_with(Arc::clone(fs), path, &owner, options.clone(), run_jobs);
        let dir = open_mended(&**fs, path, &owner, open)?;
        if recent_bytes_max > 0 {
            dir.allow_recent_batches(&recent);
        }
        log_replay(&dir);
        Ok(dir)
    };
    config.data_dirs.iter().map(open).collect()
}

/// The size of the disk on which a directory is, or will be created. A disk of unknown size counts
/// as large.
fn disk_bytes(fs: &dyn FileSystem, path: &Path) -> u64 {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let existing = path.ancestors().find(|folder| fs.exists(folder));
    existing.and_then(|folder| fs.space(folder).ok()).map_or(u64::MAX, |space| space.total)
}

/// Opens a directory. In a cluster, damaged files are set aside first.
fn open_mended(
    fs: &dyn FileSystem,
    path: &Path,
    owner: &DirectoryOwner,
    open: impl Fn() -> Result<Arc<LogDir>, OpenDirError>,
) -> Result<Arc<LogDir>, OpenDirError> {
    for _ in 0..DAMAGED_FILES_MAX {
        let error = match open() {
            Ok(dir) => return Ok(dir),
            Err(error) => error,
        };
        let Some(file) = LogDir::mend(fs, path, owner, &error)? else { return Err(error) };
        tracing::error!(
            file = %file.display(),
            "a file was missing or damaged, and is written again: the replicas in its folder lead only after they have caught \
             up with other brokers; check the disk"
        );
    }
    open()
}

fn log_replay(dir: &LogDir) {
    let Some(JournalReport { segments, bytes, damage, shortened }) = dir.journal_report() else {
        return;
    };
    let dir = dir.path().display();
    tracing::info!(%dir, segments, bytes, "journal replayed");
    for segment in shortened {
        tracing::error!(
            segment = %segment.display(),
            "a segment has lost synced bytes. Its missing records are copied from other replicas if there are any; check \
             the disk"
        );
    }
    if let Some(damage) = damage {
        tracing::error!(
            %dir,
            "the journal is damaged: {damage}. Recent records may be missing here, and are copied from other replicas if \
             there are any; check the disk"
        );
    }
}

/// Whether Kafka has formatted a directory. Its `meta.properties` names the broker, and has neither
/// our heading nor a checksum; a damaged file of Thalweg has at least one of the two.
fn is_kafkas(fs: &dyn FileSystem, dir: &Path) -> bool {
    const BYTES_MAX: usize = 4096;
    fs.read_small(&dir.join("meta.properties"), BYTES_MAX).is_ok_and(|bytes| {
        let text = String::from_utf8_lossy(&bytes);
        let has = |word: &str| text.contains(word);
        (has("node.id=") || has("broker.id=")) && !has("Thalweg") && !has("crc32=")
    })
}

/// The number of log files that all directories together keep open.
pub(super) fn log_files_max(config: &BrokerConfig) -> usize {
    let files_max = match config.storage.open_files_max {
        0 => OpenFiles::for_descriptors(descriptors_max()).counts().open_max,
        max => count(max),
    };
    // Each open file may be mapped, so one table enforces both limits.
    files_max.min(count(config.storage.maps_max)).max(1)
}

/// The number of descriptors that this process may have.
pub(super) fn descriptors_max() -> u64 {
    rustix::process::getrlimit(rustix::process::Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Starts the threads of each log directory.
pub(super) fn run_directories(
    dirs: &[Arc<LogDir>],
    config: &BrokerConfig,
    clock: &Arc<dyn Clock>,
    metrics: &Metrics,
    tasks: &Tasks,
) -> Result<(Vec<Arc<Directory>>, DirectoryWorkers), StartError> {
    let mut directories = Vec::new();
    let mut workers = DirectoryWorkers::default();
    for dir in dirs {
        for ignored in dir.ignored() {
            tracing::warn!(dir = %dir.path().display(), error = %ignored, "checkpoint ignored");
        }
        let figures = metrics.directory(dir.path());
        figures.free_bytes_min.set(amount(dir.free_bytes_min()));
        if let Some(report) = dir.journal_report() {
            figures.journal.replayed_bytes.set(amount(report.bytes));
            figures.recovery.corrupt_ranges.increment(report.damage.is_some().into());
        }
        let threads = count(config.storage.flush_threads);
        let syncs = Arc::clone(&figures.syncs);
        let (flusher, worker) = Flusher::start(dir, threads, Arc::clone(clock), syncs, tasks)
            .map_err(StartError::Thread)?;
        workers.flushers.push(worker);
        let (preparer, worker) = Preparer::start(tasks).map_err(StartError::Thread)?;
        workers.preparers.push(worker);
        directories.push(Arc::new(Directory::new(Arc::clone(dir), flusher, preparer, figures)));
    }
    Ok((directories, workers))
}

/// Makes the broker unready while a directory accepts no writes, and reports the reason.
pub(super) fn watch_directories(directories: &[Arc<Directory>], readiness: &Readiness) {
    for directory in directories {
        let dir = directory.dir();
        let path = dir.path().display().to_string();
        let readiness = readiness.clone();
        let was_full = AtomicBool::new(false);
        let tell = move |state: &DirState| {
            let (name, reason) = state_in_words(state);
            let is_full = matches!(state, DirState::ReadOnly(_));
            match (state, was_full.swap(is_full, Ordering::Relaxed)) {
                // A full disk reports each change of its free space, which only the readiness
                // shows.
                (DirState::Online, false) | (DirState::ReadOnly(_), true) => {}
                (DirState::Online, true) => {
                    tracing::info!(dir = path, "log directory takes writes again");
                }
                (DirState::ReadOnly(_), false) => {
                    tracing::warn!(dir = path, "log directory is read-only: {reason}");
                }
                (DirState::Offline { .. }, _) => {
                    tracing::error!(dir = path, %reason, "log directory is offline");
                }
            }
            match state {
                DirState::Online => readiness.ready(&path),
                _ => readiness.not_ready(&path, format!("{name}: {reason}")),
            }
        };
        tell(&dir.state());
        dir.subscribe(Box::new(tell));
    }
}

pub(super) fn count(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}
