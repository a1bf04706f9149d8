//! Detects that the reader of standard output is gone while a command waits for records and writes
//! nothing.

use std::io::{self, IsTerminal};
use std::task::{Context, Poll};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use tokio::sync::oneshot;

/// Watches the other end of a pipe or socket. The end of a terminal is reported by a signal
/// instead.
#[derive(Debug)]
pub(crate) struct OutputReader {
    gone: Option<oneshot::Receiver<()>>,
}

impl OutputReader {
    /// Starts a thread that watches until the process ends.
    pub(crate) fn watch() -> Self {
        if io::stdout().is_terminal() {
            return Self { gone: None };
        }
        let (sender, gone) = oneshot::channel();
        let watch = move || {
            if wait_until_gone(None).is_ok() {
                // Sending fails if the command has ended.
                _ = sender.send(());
            }
        };
        let thread = std::thread::Builder::new().name("output".to_owned()).spawn(watch);
        Self { gone: thread.is_ok().then_some(gone) }
    }

    /// Ready when the reader is gone.
    pub(crate) fn poll_gone(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some(gone) = &mut self.gone else { return Poll::Pending };
        match std::pin::Pin::new(gone).poll(context) {
            Poll::Ready(Ok(())) => Poll::Ready(()),
            // The thread could not watch, so it is unknown whether the reader is still there.
            Poll::Ready(Err(_)) => {
                self.gone = None;
                Poll::Pending
            }
            Poll::Pending => Poll::Pending,
        }
    }
}

/// Whether the reader is gone now. An `OutputReader` reports that only some time later.
pub fn is_reader_gone() -> bool {
    wait_until_gone(Some(&Timespec { tv_sec: 0, tv_nsec: 0 })).is_ok()
}

/// Succeeds when the other end is closed, which never happens to a file. Fails after `wait_max`.
fn wait_until_gone(wait_max: Option<&Timespec>) -> Result<(), Errno> {
    let stdout = io::stdout();
    // Linux reports errors and hang-ups anyway, but macOS ignores a descriptor without requested
    // events.
    let mut watched = [PollFd::new(&stdout, PollFlags::HUP)];
    loop {
        match poll(&mut watched, wait_max) {
            Ok(_) => {
                let is_gone = |output: &PollFd<'_>| {
                    output.revents().intersects(PollFlags::ERR | PollFlags::HUP)
                };
                return if watched.iter().any(is_gone) { Ok(()) } else { Err(Errno::INVAL) };
            }
            Err(Errno::INTR) => {}
            Err(error) => return Err(error),
        }
    }
}
