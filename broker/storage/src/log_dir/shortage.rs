//! The lack of space in a full log directory, in the words of all errors and views of health.

use std::fmt;

use thalweg_foundation::readable_size;

/// Why a log directory accepts no writes, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceShortage {
    /// The free space at the last check.
    pub free: u64,
    /// The setting `storage.free_bytes_min`.
    pub free_min: u64,
    /// Writes resume when more than this is free.
    pub resume: u64,
}

impl fmt::Display for SpaceShortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [free, free_min, resume] = [self.free, self.free_min, self.resume].map(readable_size);
        write!(
            f,
            "only {free} free, and writes resume above {resume} \
             (storage.free_bytes_min is {free_min}); delete records or other files, or lower \
             the setting"
        )
    }
}
