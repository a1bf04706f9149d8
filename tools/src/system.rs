//! The calls of the command line that differ between Linux and macOS.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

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
