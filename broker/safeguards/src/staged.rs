//! A staged machine, whose time and disks a test controls. It exists only in builds with the
//! feature `defects`, and only if the environment variable `STAGED_MACHINE` names a folder.
//!
//! Each value is the length of a file in that folder, because a length changes atomically. A
//! preloaded library could not do this: `rustix` bypasses the C library.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

/// The time that the test has skipped. It counts for ages, but not for deadlines.
#[inline]
pub fn skipped_time() -> Duration {
    value("skipped-seconds").map_or(Duration::ZERO, Duration::from_secs)
}

/// The size and the free space of the disk of a log directory; `None` on a real machine. Only
/// [segments](segment_bytes) take space. The value `FOLDER-lacks-mebibytes` makes one disk smaller
/// than the others.
#[inline]
pub fn disk_space(directory: &Path) -> Option<(u64, u64)> {
    let usual = value("disk-mebibytes")?;
    let lacking = value(&format!("{}-lacks-mebibytes", directory.file_name()?.display()));
    let total = usual.saturating_sub(lacking.unwrap_or(0)) << 20;
    Some((total, total.saturating_sub(segment_bytes(directory))))
}

/// The length of all segments in a log directory.
pub fn segment_bytes(directory: &Path) -> u64 {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let files = entries(directory).flat_map(|folder| entries(&folder.path()));
    let segments = files.filter(|file| file.path().extension().is_some_and(|it| it == "log"));
    segments.filter_map(|segment| segment.metadata().ok()).map(|metadata| metadata.len()).sum()
}

#[inline]
fn value(name: &str) -> Option<u64> {
    static FOLDER: LazyLock<Option<PathBuf>> =
        LazyLock::new(|| std::env::var_os("STAGED_MACHINE").map(PathBuf::from));
    if !cfg!(feature = "defects") {
        return None;
    }
    Some(FOLDER.as_ref()?.join(name).metadata().ok()?.len())
}
