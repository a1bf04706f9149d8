//! The calls that only Linux has, and the fallbacks for other systems.
//!
//! The fallbacks cost time, never records. Syncs of files are not here: on macOS the standard
//! library makes both `sync_all` and `sync_data` an `F_FULLFSYNC`, which empties the drive's cache
//! as `fsync` there does not.

mod calls;
mod choice;
#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "linux")]
mod syncfs;

pub(super) use choice::system;
#[cfg(test)]
pub(super) use choice::{EVICTIONS_MAX, report_missing};
