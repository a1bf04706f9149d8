//! The calls that only Linux has. The standard library classifies `ENOSYS` and `EOPNOTSUPP` as
//! [`ErrorKind::Unsupported`].

use std::fs::{self, File};
use std::io::{self, ErrorKind, IoSliceMut};
use std::num::NonZeroU64;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};

use memmap2::MmapRaw;
use rustix::fs::{
    Advice, AtFlags, CWD, FallocateFlags, OFlags, StatxFlags, fadvise, fallocate, fcntl_setfl,
    fstatfs, sendfile, statx,
};
use rustix::io::{Errno, ReadWriteFlags, preadv2, retry_on_intr};

use super::calls::System;
use super::syncfs::EXT4_AND_XFS;
use crate::fs::aligned::BLOCK_BYTES;
use crate::fs::file_system::WholeSync;

/// `STATX_MNT_ID_UNIQUE`: asks for an id that no later mount gets. Kernels before Linux 6.8 ignore
/// it, and reuse ids.
const MOUNT_ID_UNIQUE: StatxFlags = StatxFlags::from_bits_retain(0x4000);

pub(super) struct Linux;

impl System for Linux {
    fn read_cached(&self, file: &File, position: u64, buffer: &mut [u8]) -> io::Result<usize> {
        let mut target = [IoSliceMut::new(buffer)];
        Ok(preadv2(file, &mut target, position, ReadWriteFlags::NOWAIT)?)
    }

    fn forget(&self, file: &File, position: u64, bytes: u64) {
        // If the kernel ignores the hint, that costs memory and nothing else.
        _ = fadvise(file, position, NonZeroU64::new(bytes), Advice::DontNeed);
    }

    fn bypass_page_cache(&self, file: &File) {
        if has_direct_writes(file) {
            // Without the flag, writes are slower and nothing else.
            _ = fcntl_setfl(file, OFlags::DIRECT);
        }
    }

    fn preallocate(&self, file: &File, position: u64, bytes: u64) -> io::Result<()> {
        Ok(retry_on_intr(|| fallocate(file, FallocateFlags::KEEP_SIZE, position, bytes))?)
    }

    fn populate(&self, map: &MmapRaw, position: usize, bytes: usize) -> io::Result<()> {
        let populated = map.advise_range(memmap2::Advice::PopulateRead, position, bytes);
        populated.map_err(|error| match Errno::from_io_error(&error) {
            // The kernel is older than 5.14, or a page cannot be read. A normal read returns the
            // actual error.
            Some(Errno::INVAL | Errno::FAULT) => ErrorKind::Unsupported.into(),
            _ => error,
        })
    }

    fn can_detach_pages(&self, file: &File) -> bool {
        // XFS may write a part of a larger block through the cache.
        let is_tested = fstatfs(file).is_ok_and(|found| {
            EXT4_AND_XFS.contains(&i128::from(found.f_type))
                && usize::try_from(found.f_bsize).is_ok_and(|bytes| bytes <= BLOCK_BYTES)
        });
        is_tested && has_direct_writes(file)
    }

    fn send(
        &self,
        file: &File,
        socket: BorrowedFd<'_>,
        mut position: u64,
        bytes: usize,
    ) -> io::Result<usize> {
        Ok(retry_on_intr(|| sendfile(socket, file, Some(&mut position), bytes))?)
    }

    fn whole_sync(&self, dir: &Path, paths: &[PathBuf], dirty_bytes_max: u64) -> Option<WholeSync> {
        super::syncfs::prepare(dir, paths, dirty_bytes_max)
    }

    fn page_cache_id(&self, path: &Path) -> Option<String> {
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
        let boot = Some(boot.trim()).filter(|boot| !boot.is_empty())?;
        let wanted = StatxFlags::INO | StatxFlags::CTIME | StatxFlags::MNT_ID | MOUNT_ID_UNIQUE;
        let file = statx(CWD, path, AtFlags::empty(), wanted).ok()?;
        let major = file.stx_dev_major;
        let minor = file.stx_dev_minor;
        let changed = file.stx_ctime;
        // A copy of the file has another time of change, even if it gets the same inode number.
        Some(format!(
            "{boot} {} {major}:{minor} {} {}.{:09}",
            file.stx_mnt_id, file.stx_ino, changed.tv_sec, changed.tv_nsec
        ))
    }

    #[cfg(test)]
    fn knows_residency(&self, file: &File) -> bool {
        const TMPFS: i64 = 0x0102_1994;
        const OVERLAYFS: i64 = 0x794c_7630;
        ![TMPFS, OVERLAYFS].contains(&fstatfs(file).unwrap().f_type)
    }
}

/// Whether writes of whole blocks can bypass the page cache. Kernels before Linux 6.1, and file
/// systems that only emulate direct writes, report no alignment.
fn has_direct_writes(file: &File) -> bool {
    let fits = |alignment: u32| BLOCK_BYTES.is_multiple_of(alignment as usize);
    statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::DIOALIGN)
        .is_ok_and(|found| fits(found.stx_dio_mem_align) && fits(found.stx_dio_offset_align))
}
