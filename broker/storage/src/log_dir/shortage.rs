//! The lack of space in a full log directory, in the words of all errors and views of health.

use std::fmt;

use thalweg_foundation::readable_size;

use crate::fs::Resource;

/// Why a log directory accepts no writes, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceShortage {
    /// The free space at the last check.
    pub free: u64,
    /// The setting `storage.free_bytes_min`.
    pub free_min: u64,
    /// Writes resume when more than this is free.
    pub resume: u64,
    /// No file can be created, however many bytes are free.
    pub lacks_inodes: bool,
}

impl fmt::Display for SpaceShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [free, free_min, resume] = [self.free, self.free_min, self.resume].map(readable_size);
        if self.lacks_inodes {
            return write!(f, "{free} free, but {}", Resource::Inodes);
        }
        if self.free > self.resume {
            return write!(
                f,
                "{free} free, but the file system has refused a write; check its quotas and its \
                 inodes (`df -i`)"
            );
        }
        write!(
            f,
            "only {free} free, and writes resume above {resume} \
             (storage.free_bytes_min is {free_min}); delete records or other files, or lower \
             the setting"
        )
    }
}
