//! A file or pipe whose reading another thread can stop.
//!
//! Only the reading thread decides that the input has ended, and only between two reads. So every
//! byte that has left the pipe reaches the caller, however long that thread waits for a core.

use std::fs::File;
use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;

use crate::system::polls_end_of;

/// The interval at which a source without input checks whether it was stopped.
const STOP_CHECK: Timespec = Timespec { tv_sec: 0, tv_nsec: 50_000_000 };

/// The error with which a stopped source ends. An ordinary end would make an incomplete line count
/// as the last line.
#[derive(Debug, thiserror::Error)]
#[error("reading was stopped")]
pub(super) struct Stopped;

impl Stopped {
    pub(super) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(<dyn std::error::Error + Send + Sync>::is::<Self>)
    }
}

/// After a stop, reads only to the end of the current line, so that the next reader of a pipe
/// starts with a complete line.
pub(super) struct LineSource {
    file: File,
    is_stopped: Arc<AtomicBool>,
    is_within_line: bool,
    /// If not, only a read finds the end, and a stop takes effect after that read.
    can_poll: bool,
}

impl LineSource {
    pub(super) fn new(file: File, is_stopped: Arc<AtomicBool>) -> Self {
        let can_poll = file.metadata().ok().is_none_or(|metadata| polls_end_of(&metadata));
        Self { file, is_stopped, is_within_line: false, can_poll }
    }

    fn wait_for_input(&self) -> io::Result<bool> {
        if !self.can_poll {
            return Ok(true);
        }
        // A signal interrupts the wait, and not every caller would read again.
        let wait = || poll(&mut [PollFd::new(&self.file, PollFlags::IN)], Some(&STOP_CHECK));
        Ok(retry_on_intr(wait)? > 0)
    }

    fn take_bytes(&mut self, target: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(target)?;
        if let Some(last) = target.get(..count).and_then(<[u8]>::last) {
            self.is_within_line = *last != b'\n';
        }
        Ok(count)
    }
}

impl Read for LineSource {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        loop {
            match (self.wait_for_input()?, self.is_stopped.load(Ordering::Acquire)) {
                (false, false) => {}
                (true, false) => return self.take_bytes(target),
                (true, true) if self.is_within_line => {
                    return self.take_bytes(target.get_mut(..1).unwrap_or_default());
                }
                (_, true) => return Err(io::Error::other(Stopped)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::fd::OwnedFd;
    use std::path::Path;

    use super::*;
    use thalweg_operations::text::decoded;

    /// Regression: the bytes that were read to find the byte-order mark were lost in a stop.
    #[test]
    fn stop_keeps_what_was_read_and_completes_the_line() {
        let cases = [
            ("one\ntwo\n", "three\n", "one\ntwo\n", "three\n"),
            ("one\ntw", "o\nthree\n", "one\ntwo\n", "three\n"),
            ("one\ntw", "", "one\ntw", ""),
        ];
        for (before, after, taken, left) in cases {
            let (mut reader, mut writer) = io::pipe().unwrap();
            let file = File::from(OwnedFd::from(reader.try_clone().unwrap()));
            let is_stopped = Arc::new(AtomicBool::new(false));
            writer.write_all(before.as_bytes()).unwrap();
            let source = Box::new(LineSource::new(file, Arc::clone(&is_stopped)));
            let mut text = decoded(source, Path::new("-")).unwrap();
            is_stopped.store(true, Ordering::Release);
            writer.write_all(after.as_bytes()).unwrap();

            let mut read = Vec::new();
            assert!(Stopped::is_cause_of(&text.read_to_end(&mut read).unwrap_err()));
            assert_eq!(read, taken.as_bytes());
            drop(writer);
            assert_eq!(io::read_to_string(&mut reader).unwrap(), left);
        }
    }
}
