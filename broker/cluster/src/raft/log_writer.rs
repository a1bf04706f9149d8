//! The thread that writes a voter's log, and the content that all others read.
//!
//! A change can be read as soon as it is submitted, and is confirmed after its sync. Changes that
//! wait are synced together, and all are confirmed in their order. Raft does not wait for the sync
//! of entries. The queue is still bounded: a leader sends the next entries after the answer, which
//! follows the sync, and each node waits for the purge of its oldest entries.
//!
//! Raft never recovers from an error of its log. So a full disk is not reported as an error: the
//! thread waits until there is space.

use std::fmt;
use std::io;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use openraft::storage::IOFlushed;
use thalweg_runtime::{Monotonic, Operations};
use thalweg_safeguards::MutexExt;
use tokio::sync::oneshot;

use super::log_content::{LogContent, LogContentChange};
use super::log_file::LogFile;
use super::types::Types;
use crate::log::metadata_log::MetadataLogError;

/// The interval of attempts to write on a full disk.
const SPACE_INTERVAL: Duration = Duration::from_millis(500);

/// Receives the result of a change.
pub(super) enum ChangeResultSender {
    Flushed(IOFlushed<Types>),
    Synced(oneshot::Sender<Result<(), String>>),
}

struct Submission {
    items: Vec<LogContentChange>,
    confirmation: ChangeResultSender,
}

#[derive(Default)]
struct State {
    content: LogContent,
    waiting: Vec<Submission>,
    /// Whether a change is not synced yet.
    is_writing: bool,
    is_closing: bool,
    /// Whether a full disk is an error.
    fails_if_full: bool,
    /// The error after which nothing more is written.
    failure: Option<String>,
}

#[derive(Default)]
struct Shared {
    /// A panic of the thread that writes is a failure of its own; see `Ending`.
    state: Mutex<State>,
    changed: Condvar,
    writes: Operations,
}

/// Ends the thread when it is dropped. This waits for a running sync, so that the file can be
/// opened again afterwards.
pub(super) struct LogWriter {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl LogWriter {
    /// Starts the thread for a file with this content.
    pub(super) fn start(file: LogFile, content: LogContent) -> io::Result<Self> {
        let state = State { content, ..State::default() };
        let shared = Arc::new(Shared { state: Mutex::new(state), ..Shared::default() });
        let writing = Arc::clone(&shared);
        let thread = std::thread::Builder::new().name("raft-log".to_owned());
        let thread = thread.spawn(move || writing.write_all(file))?;
        Ok(Self { shared, thread: Some(thread) })
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&LogContent) -> T) -> T {
        read(&self.shared.state.locked().content)
    }

    /// Whether a change is not synced yet.
    pub(super) fn is_writing(&self) -> bool {
        self.shared.state.locked().is_writing
    }

    /// The least time for which the current write has been running. Call this regularly.
    pub(super) fn writing_for(&self, now: Monotonic) -> Duration {
        self.shared.writes.running_for(now)
    }

    /// Ends the wait for space on a full disk, and waits no more.
    pub(super) fn fail_if_full(&self) {
        self.shared.state.locked().fails_if_full = true;
        self.shared.changed.notify_all();
    }

    /// Changes the content, and has the changes written and synced as one.
    pub(super) fn submit(&self, items: Vec<LogContentChange>, confirmation: ChangeResultSender) {
        let mut state = self.shared.state.locked();
        for item in items.iter().cloned() {
            if state.failure.is_none()
                && let Err(reason) = state.content.apply(item)
            {
                state.failure = Some(format!("the log of the voter has a gap: {reason}"));
            }
        }
        if let Some(failure) = state.failure.clone() {
            drop(state);
            confirmation.send(Err(&failure));
            return;
        }
        state.waiting.push(Submission { items, confirmation });
        state.is_writing = true;
        drop(state);
        self.shared.changed.notify_all();
    }
}

impl Shared {
    /// Writes changes until the log is closed or the disk fails.
    fn write_all(&self, mut file: LogFile) {
        let _ending = Ending(self);
        while let Some((changes, whole)) = self.next(&file) {
            let (items, confirmations): (Vec<_>, Vec<_>) =
                changes.into_iter().map(|change| (change.items, change.confirmation)).unzip();
            let items: Vec<LogContentChange> = items.into_iter().flatten().collect();
            let written = self.write(&mut file, &items, whole.as_ref());
            let mut state = self.state.locked();
            state.is_writing = !state.waiting.is_empty();
            drop(state);
            let failure = written.err().map(|error| error.to_string());
            if let Some(failure) = &failure {
                tracing::error!(%failure, "the log of the voter has failed: this broker takes part in no more votes until it restarts");
                self.state.locked().failure = Some(failure.clone());
            }
            for confirmation in confirmations {
                confirmation.send(failure.as_deref().map_or(Ok(()), Err));
            }
            if failure.is_some() {
                return;
            }
        }
    }

    /// Waits for changes. Returns `None` if the log is closed. Returns the whole content, too, if
    /// the file should be written anew. It includes the changes.
    fn next(&self, file: &LogFile) -> Option<(Vec<Submission>, Option<LogContent>)> {
        let state = self.state.locked();
        let is_idle = |state: &mut State| state.waiting.is_empty() && !state.is_closing;
        let waited = self.changed.wait_while(state, is_idle);
        let mut state = waited.unwrap_or_else(PoisonError::into_inner);
        let changes = std::mem::take(&mut state.waiting);
        let whole = file.is_mostly_obsolete(&state.content).then(|| state.content.clone());
        (!changes.is_empty()).then_some((changes, whole))
    }

    /// Writes the items, or a new file with the whole content. Waits while the disk is full.
    fn write(
        &self,
        file: &mut LogFile,
        items: &[LogContentChange],
        whole: Option<&LogContent>,
    ) -> Result<(), MetadataLogError> {
        let _writing = self.writes.begin();
        let mut written = match whole.map(|content| file.renew(content)) {
            // Blocks are held in reserve for single changes.
            None | Some(Err(MetadataLogError::Full { .. })) => file.append(items),
            Some(renewed) => renewed,
        };
        let mut is_reported = false;
        while let Err(error @ MetadataLogError::Full { .. }) = &written {
            if !is_reported {
                tracing::error!(%error, "this broker cannot take part in votes before there is space on the disk");
                is_reported = true;
            }
            if self.gives_up_within(SPACE_INTERVAL) {
                return written;
            }
            written = file.append(items);
        }
        if is_reported && written.is_ok() {
            tracing::info!("there is space on the disk again: this broker takes part in votes");
        }
        written
    }

    /// Waits for `time`. Returns true at once if the log is closed or no longer waits for space.
    fn gives_up_within(&self, time: Duration) -> bool {
        let waits = |state: &mut State| !(state.is_closing || state.fails_if_full);
        let waited = self.changed.wait_timeout_while(self.state.locked(), time, waits);
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        !waits(&mut state)
    }
}

impl ChangeResultSender {
    fn send(self, result: Result<(), &str>) {
        match self {
            Self::Flushed(callback) => {
                callback
                    .io_completed(result.map_err(|failure| io::Error::other(failure.to_owned())));
            }
            // Nobody waits any more if Raft was stopped.
            Self::Synced(sender) => drop(sender.send(result.map_err(str::to_owned))),
        }
    }
}

/// Refuses further changes when the thread ends, even by a panic.
struct Ending<'a>(&'a Shared);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state.locked();
        let failure =
            state.failure.get_or_insert_with(|| "the log of the voter is closed".to_owned());
        let failure = failure.clone();
        let waiting = std::mem::take(&mut state.waiting);
        state.is_writing = false;
        drop(state);
        for change in waiting {
            change.confirmation.send(Err(&failure));
        }
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.shared.state.locked().is_closing = true;
        self.shared.changed.notify_all();
        let ended = self.thread.take().map(JoinHandle::join);
        if let Some(Err(_)) = ended {
            tracing::error!("the thread that writes the log of the voter has panicked");
        }
    }
}

impl fmt::Debug for LogWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogWriter").finish_non_exhaustive()
    }
}
