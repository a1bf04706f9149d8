//! Writes to the page cache, and writes that are synced to disk.

use std::io;
use std::path::Path;
use std::time::Duration;

use thalweg_operations::clock::Started;

use super::super::number::wide;
use super::segments::Segments;

/// Maximum number of bytes written by `touch_memory`, and its time limit on a slow disk.
const TOUCHED_BYTES_MAX: u64 = 2 * 1024 * 1024 * 1024;
const TOUCH_TIME_MAX: Duration = Duration::from_secs(5);

/// One write to the page cache.
const WRITE_BYTES: usize = 64 * 1024;

/// Writes and deletes files, so that the next files get memory that was just used.
///
/// The host of a virtual machine reclaims unused memory. The first write to a reclaimed page is
/// many times slower than usual.
pub(crate) fn touch_memory(folder: &Path, bytes: u64) -> io::Result<()> {
    let bytes = bytes.min(TOUCHED_BYTES_MAX);
    // Do not fill up a disk that has little space left.
    if free_bytes(folder)? < 4 * bytes {
        return Ok(());
    }
    let files = folder.join("touched");
    std::fs::create_dir(&files)?;
    let written = page_cache(&files, "touched", bytes, TOUCH_TIME_MAX);
    std::fs::remove_dir_all(&files)?;
    written.map(drop)
}

pub(super) fn free_bytes(folder: &Path) -> io::Result<u64> {
    let space = rustix::fs::statvfs(folder)?;
    Ok(space.f_bavail.saturating_mul(space.f_frsize))
}

/// Writes `bytes` to new files; returns the written bytes and the time.
pub(super) fn page_cache(
    folder: &Path,
    name: &str,
    bytes: u64,
    time_max: Duration,
) -> io::Result<(u64, Duration)> {
    let mut segments = Segments::new(folder, name, bytes, bytes)?;
    let chunk = vec![1; WRITE_BYTES];
    let started = Started::now();
    let mut written = 0;
    while written < bytes && started.elapsed() < time_max {
        segments.append(&chunk)?;
        written += wide(WRITE_BYTES);
    }
    Ok((written, started.elapsed()))
}

/// Writes groups of `group_bytes` and syncs each before the next; returns the written bytes and the
/// time.
pub(super) fn synced(
    folder: &Path,
    group_bytes: usize,
    bytes: u64,
    time_max: Duration,
) -> io::Result<(u64, Duration)> {
    let name = format!("synced-{group_bytes}");
    let mut segments = Segments::new(folder, &name, bytes, bytes)?;
    let group = vec![1; group_bytes];
    let started = Started::now();
    let mut written = 0;
    while written < bytes && started.elapsed() < time_max {
        segments.append(&group)?;
        segments.sync()?;
        written += wide(group_bytes);
    }
    Ok((written, started.elapsed()))
}
