//! The calls that keep measurements undisturbed. They differ between Linux and macOS.

#[cfg(target_os = "linux")]
pub(crate) use linux::{cores, disable_timer_slack, pin_to, preallocate, sync_file_system};
#[cfg(not(target_os = "linux"))]
pub(crate) use other::{cores, disable_timer_slack, pin_to, preallocate, sync_file_system};

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::io;
    use std::num::NonZeroU64;
    use std::path::Path;

    use rustix::fs::{FallocateFlags, fallocate, syncfs};
    use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity, set_current_timer_slack};

    /// The numbers of the cores that this process may use.
    pub(crate) fn cores() -> io::Result<Vec<usize>> {
        let usable = sched_getaffinity(None)?;
        // A CPU quota may allow fewer cores than the affinity mask.
        let cores_max = std::thread::available_parallelism()?.into();
        Ok((0..CpuSet::MAX_CPU).filter(|core| usable.is_set(*core)).take(cores_max).collect())
    }

    /// Keeps the calling thread on one of the [`cores`].
    pub(crate) fn pin_to(core: usize) -> io::Result<()> {
        let mut only = CpuSet::new();
        only.set(core);
        Ok(sched_setaffinity(None, &only)?)
    }

    /// Turns off the kernel's timer slack of 50 µs for this thread, if the kernel allows it.
    pub(crate) fn disable_timer_slack() {
        _ = set_current_timer_slack(NonZeroU64::new(1));
    }

    /// Reserves blocks, if the file system can.
    pub(crate) fn preallocate(file: &File, bytes: u64) {
        _ = fallocate(file, FallocateFlags::KEEP_SIZE, 0, bytes);
    }

    /// Writes all dirty pages of the file system that contains `folder`.
    pub(crate) fn sync_file_system(folder: &Path) -> io::Result<()> {
        Ok(syncfs(File::open(folder)?)?)
    }
}

#[cfg(not(target_os = "linux"))]
#[expect(clippy::unnecessary_wraps, reason = "the calls can fail on Linux")]
mod other {
    use std::fs::File;
    use std::io;
    use std::path::Path;

    pub(crate) fn cores() -> io::Result<Vec<usize>> {
        Ok((0..std::thread::available_parallelism()?.into()).collect())
    }

    pub(crate) fn pin_to(_core: usize) -> io::Result<()> {
        Ok(())
    }

    pub(crate) fn disable_timer_slack() {}

    pub(crate) fn preallocate(_file: &File, _bytes: u64) {}

    pub(crate) fn sync_file_system(_folder: &Path) -> io::Result<()> {
        rustix::fs::sync();
        Ok(())
    }
}
