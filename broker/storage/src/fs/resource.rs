//! The resources that a file system may lack for a while, and the wait for them.

use std::fmt::{self, Debug};
use std::io;
use std::path::Path;

use rustix::io::Errno;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    ProcessDescriptors,
    SystemDescriptors,
    /// Address space, or the number of maps.
    Maps,
    Inodes,
    Space,
}

impl Resource {
    /// The descriptors for lack of which a call has failed.
    pub fn of_descriptor_error(error: &io::Error) -> Option<Self> {
        match Errno::from_io_error(error) {
            Some(Errno::MFILE) => Some(Self::ProcessDescriptors),
            Some(Errno::NFILE) => Some(Self::SystemDescriptors),
            _ => None,
        }
    }
}

/// The shortage and its remedy.
impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ProcessDescriptors => {
                "the process has no free file descriptors (too many open files); raise its limit \
                 (`ulimit -n`), or lower limits.connections_max or storage.open_files_max"
            }
            Self::SystemDescriptors => {
                "the system has no free file descriptors (too many open files); stop the program \
                 that holds them, or raise fs.file-max, since `ulimit -n` is not the limit"
            }
            Self::Maps => {
                "the process cannot map more files; raise its address space (`ulimit -v`) or \
                 vm.max_map_count, or lower storage.maps_max"
            }
            Self::Inodes => {
                "the file system has no free inodes (see `df -i`); delete topics or other files"
            }
            Self::Space => "the disk has no free block; remove other files, or enlarge the disk",
        })
    }
}

/// Waits for resources. This package reads no clock, so the broker implements it.
pub trait Waiter: Debug + Send + Sync + 'static {
    /// Calls `retry` after pauses until it returns true, or until the broker stops. `path` is the
    /// file that has to wait.
    fn wait(&self, resource: Resource, path: &Path, retry: &mut dyn FnMut() -> bool);

    /// Reports a shortage that only slows the use of `path` down.
    fn warn(&self, resource: Resource, path: &Path);

    /// Whether a thread is in [`wait`](Self::wait), possibly with a lock.
    fn is_waiting(&self) -> bool;
}
