//! The calls of the command line that differ between Linux and macOS.

use std::process::{Command, Stdio};

#[cfg(target_os = "linux")]
pub(crate) use linux::{cores, disable_timer_slack, pin_to, preallocate, sync_file_system};
#[cfg(not(target_os = "linux"))]
pub(crate) use other::{cores, disable_timer_slack, pin_to, preallocate, sync_file_system};
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};

/// Buffers are often freed on another thread than the thread that allocated them; this allocator is
/// the fastest at that.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The highest soft limit of open files that every release of macOS accepts and honours.
const OPEN_MAX: u64 = 10_240;

/// Raises the soft limit of open files to the hard one. systemd and others start programs with a
/// soft limit of 1,024, for programs that cannot handle more.
pub(crate) fn raise_open_files_max() -> rustix::io::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: open_files_max(limit), ..limit })
}

/// The soft limit of open files that this process can have. `None` is unlimited.
fn open_files_max(limit: Rlimit) -> Option<u64> {
    if cfg!(target_os = "linux") {
        return limit.maximum;
    }
    // The hard limit of macOS is "unlimited", although its kernel has a limit.
    let wanted = limit.maximum.map_or(OPEN_MAX, |maximum| maximum.min(OPEN_MAX));
    limit.current.map(|current| current.max(wanted))
}

/// Whether this process ignores SIGHUP, as it does after `nohup`.
pub(crate) fn ignores_hangup() -> bool {
    if !cfg!(target_os = "linux") {
        return shell_survives(Signal::HUP);
    }
    is_ignored_in_proc(Signal::HUP)
}

fn is_ignored_in_proc(signal: Signal) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|digits| u64::from_str_radix(digits.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (signal.as_raw() - 1) & 1 == 1)
}

/// A child inherits ignored signals. Asking `sigaction` instead would need unsafe code.
fn shell_survives(signal: Signal) -> bool {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!("kill -{} $$", signal.as_raw())]).stdin(Stdio::null());
    shell.status().is_ok_and(|status| status.success())
}

/// The calls with which `thalweg bench` keeps its measurements undisturbed.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn ignored_signals_are_told_by_the_kernel() {
        // The Rust runtime always ignores it.
        assert!(is_ignored_in_proc(Signal::PIPE));
        assert!(!is_ignored_in_proc(Signal::CHILD));
    }

    #[test]
    fn shell_survives_only_ignored_signals() {
        // Every process ignores this signal by default.
        assert!(shell_survives(Signal::WINCH));
        assert!(!shell_survives(Signal::KILL));
        assert_eq!(shell_survives(Signal::HUP), ignores_hangup());
    }
}
