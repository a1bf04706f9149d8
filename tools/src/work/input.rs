//! The standard input of a command: a complete file without a name.
//!
//! A pipe would end early if the worker were killed, and the command would take a part of its job
//! for the whole.

use std::fs::File;
use std::io::{self, Seek, Write};

use bytes::Bytes;

pub(super) async fn file_with(value: Bytes) -> io::Result<File> {
    let write = move || {
        let mut file = unnamed_file()?;
        file.write_all(&value)?;
        file.rewind()?;
        Ok(file)
    };
    // A slow disk must not block the threads that renew the locks.
    tokio::task::spawn_blocking(write).await?
}

/// In memory, so that the worker needs no writable folder. A sandbox may forbid that.
#[cfg(target_os = "linux")]
fn unnamed_file() -> io::Result<File> {
    let in_memory = rustix::fs::memfd_create("thalweg-job", rustix::fs::MemfdFlags::CLOEXEC);
    in_memory.map(File::from).or_else(|_| tempfile::tempfile())
}

#[cfg(not(target_os = "linux"))]
fn unnamed_file() -> io::Result<File> {
    tempfile::tempfile()
}
