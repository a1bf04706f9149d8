//! Syncs a whole file system on Linux, where that is as safe as a sync of each file.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{fstatfs, fstatvfs, syncfs};

use crate::fs::file_system::{LOCK_FILE, WholeSync};

/// In earlier kernels `syncfs` does not report every error.
const KERNEL_MIN: (u32, u32) = (5, 17);

/// Their magic numbers. Others, such as FUSE, may return from `syncfs` before the data is stored.
pub(super) const EXT4_AND_XFS: [i128; 2] = [0xef53, 0x5846_5342];

/// See [`crate::fs::FileSystem::whole_sync`].
pub(super) fn prepare(dir: &Path, paths: &[PathBuf], dirty_bytes_max: u64) -> Option<WholeSync> {
    // The descriptor gets the errors of all writes from now on.
    let folder = File::open(dir).ok()?;
    let device = folder.metadata().ok()?.dev();
    let is_elsewhere = |path: &PathBuf| fs::metadata(path).is_ok_and(|it| it.dev() != device);
    let lock_path = dir.join(LOCK_FILE);
    let lock_file = File::open(&lock_path).ok()?;
    let is_suitable = kernel_version(rustix::system::uname().release().to_str().ok()?)?
        >= KERNEL_MIN
        && EXT4_AND_XFS.contains(&i128::from(fstatfs(&folder).ok()?.f_type))
        && dirty_bytes(&folder)? <= dirty_bytes_max
        && !paths.iter().chain([&lock_path]).any(is_elsewhere);
    if !is_suitable {
        return None;
    }
    // The first call also reports old errors of any file, which must not fail the directory. Each
    // file keeps its error for its own next sync.
    syncfs(&folder).ok()?;
    Some(Box::new(move || sync(&folder, &lock_file)))
}

fn sync(folder: &File, regular_file: &File) -> io::Result<()> {
    syncfs(folder)?;
    // On ext4 without a journal, `syncfs` writes metadata after its flush of the disk's cache.
    // On XFS, neither `syncfs` nor the sync of a folder flushes that cache if no metadata is
    // pending. The sync of a regular file always does.
    regular_file.sync_all()
}

/// An upper bound, because the kernel counts the unwritten bytes only for all disks together.
fn dirty_bytes(folder: &File) -> Option<u64> {
    let space = fstatvfs(folder).ok()?;
    let used = space.f_blocks.saturating_sub(space.f_bfree).saturating_mul(space.f_frsize);
    Some(unwritten_bytes(&fs::read_to_string("/proc/meminfo").ok()?)?.min(used))
}

fn unwritten_bytes(meminfo: &str) -> Option<u64> {
    let kib = |name: &str| -> Option<u64> {
        let value = meminfo.lines().find_map(|line| line.strip_prefix(name))?;
        value.split_whitespace().next()?.parse().ok()
    };
    Some((kib("Dirty:")? + kib("Writeback:")?) * 1024)
}

fn kernel_version(release: &str) -> Option<(u32, u32)> {
    let mut numbers = release.split(['.', '-']).map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_of_the_kernel_are_parsed() {
        assert_eq!(kernel_version("5.4.0-150-generic"), Some((5, 4)));
        assert_eq!(kernel_version("unknown"), None);
        assert_eq!(unwritten_bytes("Dirty:   3 kB\nWriteback: 1 kB\n"), Some(4096));
    }

    #[test]
    fn other_file_systems_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        File::create(folder.path().join(LOCK_FILE)).unwrap();
        assert!(prepare(folder.path(), &["/proc".into()], u64::MAX).is_none());
        assert!(prepare(Path::new("/proc"), &[], u64::MAX).is_none());
    }
}
