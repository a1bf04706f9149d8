//! Errors of a log: one enum for each family of operations, each with its wire code.
//!
//! An error names the operation, the path and the offsets. The difference between a full disk and a
//! broken disk is decided here and nowhere else. The error of an append is in
//! `log/append_error.rs`.

use std::io;
use std::path::{Path, PathBuf};

use thalweg_protocol::{ErrorCode, Offset};

use crate::fs::is_full;
use crate::log_dir::{DirRefusal, FolderError};
use crate::state::checkpoint::CheckpointError;

/// Why a log could not be created, opened, rolled, truncated or closed.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The operation that failed, as a verb: "read".
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// The file system is full. Deleting records or adding space helps; nothing is broken.
    #[error("cannot {action} {}: storage full; free space or delete records, and check the inodes (`df -i`)", path.display())]
    StorageFull { action: &'static str, path: PathBuf },
    /// The log directory accepts no changes at the moment.
    #[error(transparent)]
    Refused(#[from] DirRefusal),
    /// The partition's folder is missing or cannot be created.
    #[error(transparent)]
    Folder(#[from] FolderError),
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    /// The folder belongs to another topic, or its `partition.metadata` cannot be read.
    #[error(
        "{}: {reason}; if the folder was not copied or renamed, delete this file and restart the \
         broker, which writes it again", path.display()
    )]
    Identity { path: PathBuf, reason: String },
    /// The start state that the leader sent cannot be decoded. The log is unchanged.
    #[error(
        "cannot start over at offset {at}: the state that the leader sent cannot be decoded: {reason}"
    )]
    StartState {
        /// Where the log was to start over.
        at: Offset,
        reason: String,
    },
    #[error(
        "cannot {action} at offset {offset}: the log begins at {log_start} and ends at {log_end}"
    )]
    OutOfRange {
        action: &'static str,
        /// The requested offset.
        offset: Offset,
        log_start: Offset,
        log_end: Offset,
    },
}

impl LogError {
    /// Whether a write found the disk full.
    pub fn is_full(&self) -> bool {
        match self {
            Self::StorageFull { .. } => true,
            Self::Checkpoint(error) => error.is_full(),
            _ => false,
        }
    }

    /// Wraps an error of the file system; lack of space gets its own variant.
    pub(crate) fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        if is_full(&source) {
            Self::StorageFull { action, path: path.to_owned() }
        } else {
            Self::Io { action, path: path.to_owned(), source }
        }
    }

    /// The code that a client receives.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::StorageFull { .. } => ErrorCode::StorageFull,
            Self::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            Self::StartState { .. } => ErrorCode::InvalidRequest,
            Self::Refused(refusal) => refusal.code(),
            _ => ErrorCode::StorageOffline,
        }
    }
}

/// Why a read failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("offset {offset} is out of range: the log begins at {log_start} and ends at {log_end}")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        log_start: Offset,
        log_end: Offset,
    },
    /// The bytes at this offset are damaged.
    #[error("{}: damaged from offset {from} to {next_good}, where reading can continue", path.display())]
    Corrupt {
        path: PathBuf,
        /// The first offset that cannot be read.
        from: Offset,
        /// Where reading can continue; the log end if no good batch follows.
        next_good: Offset,
        /// Whether every replica has the same gap, so that no repair helps.
        is_lost: bool,
    },
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// The operation that failed, as a verb: "read".
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
}

impl ReadError {
    pub(crate) fn io(action: &'static str, path: &Path, source: io::Error) -> Self {
        Self::Io { action, path: path.to_owned(), source }
    }

    /// The code that a client receives.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            Self::Corrupt { .. } => ErrorCode::Corrupt,
            Self::Io { .. } => ErrorCode::StorageOffline,
        }
    }
}
