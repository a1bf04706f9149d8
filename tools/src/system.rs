//! The calls of the command line that differ between Linux and macOS.

use std::fs::Metadata;
use std::os::unix::fs::{FileTypeExt, MetadataExt};

/// Buffers are often freed on another thread than the thread that allocated them; this allocator is
/// the fastest at that.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Whether `poll` reports the end of this file. On macOS it does not for a named pipe, which has a
/// device, unlike other pipes.
pub(crate) fn polls_end_of(file: &Metadata) -> bool {
    cfg!(target_os = "linux") || !file.file_type().is_fifo() || file.dev() == 0
}
