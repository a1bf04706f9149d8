//! Errors that end a compaction run early.

use std::io;
use std::path::{Path, PathBuf};

use thalweg_protocol::batch::BatchError;

use crate::error::{LogError, ReadError};
use crate::fs::is_full;
use crate::log_dir::DirRefusal;
use crate::segment::Segment;

/// Why a run ended early. Everything that it had completed remains valid.
#[derive(Debug, thiserror::Error)]
pub enum CompactionError {
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The operation that failed, as a verb: "read".
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// A segment is damaged. It is left unchanged.
    #[error("{} at byte {position}: {reason}", path.display())]
    Corrupt { path: PathBuf, position: u64, reason: String },
    /// The log directory accepts no changes at the moment.
    #[error(transparent)]
    Refused(#[from] DirRefusal),
    /// The progress could not be recorded.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The caller stopped the run.
    #[error("the run was stopped")]
    Stopped,
    /// Segments were deleted or truncated meanwhile.
    #[error("the log was truncated meanwhile, or records were deleted")]
    Interrupted,
    #[error("the log was closed meanwhile")]
    Closed,
    #[error("the topic's settings have changed, and keep more records")]
    SettingsChanged,
    /// See [`LogDir::has_current_settings`](crate::LogDir::has_current_settings).
    #[error("no controller confirms the topic's settings")]
    SettingsUnconfirmed,
}

impl CompactionError {
    pub(super) fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        Self::Io { action, path: path.to_owned(), source }
    }

    /// The error for a batch with a valid checksum whose records cannot be read.
    pub(super) fn undecodable(segment: &Segment, position: u64, error: &BatchError) -> Self {
        Self::Corrupt { path: segment.log_path(), position, reason: error.to_string() }
    }

    /// The error of a search for the aborted transactions in `folder`.
    pub(super) fn unknown_aborts(folder: &Path, error: ReadError) -> Self {
        match error {
            ReadError::Io { source, .. } => Self::io("read", folder, source),
            other => {
                let reason = format!("the outcome of transactions is unknown: {other}");
                Self::Corrupt { path: folder.to_owned(), position: 0, reason }
            }
        }
    }

    /// Whether the disk had too little space for the run.
    pub fn lacks_space(&self) -> bool {
        match self {
            Self::Io { source, .. } => is_full(source),
            Self::Refused(refusal) => matches!(refusal, DirRefusal::StorageFull { .. }),
            Self::Log(error) => error.is_full(),
            _ => false,
        }
    }

    /// Whether the log and its disk are fine, so that the next run may succeed.
    pub const fn is_passing(&self) -> bool {
        matches!(
            self,
            Self::Stopped
                | Self::Interrupted
                | Self::Closed
                | Self::SettingsChanged
                | Self::SettingsUnconfirmed
        )
    }
}
