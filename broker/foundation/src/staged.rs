//! A staged machine, whose time and disks a test controls. It exists only in builds with the
//! feature `defects`, and only if the environment variable `STAGED_MACHINE` names a folder.
//!
//! Each value is the length of a file in that folder, because a length changes atomically. A
//! preloaded library could not do this: `rustix` bypasses the C library.

use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

/// The size of each staged disk.
pub const DISK_BYTES: u64 = 100 << 30;

/// The time that the test has skipped. It counts for ages, but not for deadlines.
#[inline]
pub fn skipped_time() -> Duration {
    value("skipped-seconds").map_or(Duration::ZERO, Duration::from_secs)
}

/// The free space of each disk; `None` on a real machine.
#[inline]
pub fn free_bytes() -> Option<u64> {
    value("free-mebibytes").map(|mebibytes| mebibytes << 20)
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
