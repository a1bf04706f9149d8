//! Standard output as a pipe, for a command that must know how much its reader has taken.

use std::io::{self, Stdout};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::{Errno, ioctl_fionread, write};

/// Writes past the buffer of the [`Console`](crate::console::Console), which must be flushed.
#[derive(Debug)]
pub struct OutputPipe {
    out: Stdout,
    has_notes: bool,
}

impl OutputPipe {
    /// A pipe with any room takes this many bytes at once, and as a whole.
    pub const WRITE_BYTES_MAX: usize = if cfg!(target_os = "linux") { 4096 } else { 512 };

    /// `None` for a file, a terminal or a socket.
    pub fn open() -> Option<Self> {
        let out = io::stdout();
        let pipe = fstat(&out).ok()?;
        let errors = fstat(io::stderr());
        let has_notes = errors.is_ok_and(|it| it.st_dev == pipe.st_dev && it.st_ino == pipe.st_ino);
        (FileType::from_raw_mode(pipe.st_mode) == FileType::Fifo).then_some(Self { out, has_notes })
    }

    /// Whether standard error goes into the same pipe.
    pub const fn has_notes(&self) -> bool {
        self.has_notes
    }

    /// The bytes that are still in the pipe, also after its reader has closed it.
    pub fn unread_bytes(&self) -> io::Result<u64> {
        Ok(ioctl_fionread(&self.out)?)
    }

    /// Writes at most [`Self::WRITE_BYTES_MAX`], and returns their number. Returns 0 if the pipe
    /// stays full for `wait_max`.
    pub fn write(&self, bytes: &[u8], wait_max: Duration) -> io::Result<usize> {
        let wait_max = Timespec::try_from(wait_max).map_err(io::Error::other)?;
        let ready = poll(&mut [PollFd::new(&self.out, PollFlags::OUT)], Some(&wait_max));
        let bytes = bytes.get(..Self::WRITE_BYTES_MAX).unwrap_or(bytes);
        match ready.and_then(|ready| if ready == 0 { Ok(0) } else { write(&self.out, bytes) }) {
            Err(Errno::INTR | Errno::AGAIN) => Ok(0),
            written => Ok(written?),
        }
    }
}
