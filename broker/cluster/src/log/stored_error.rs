//! The reasons why a file of the metadata log or of a voter's log cannot be read.

use crate::metadata::entry_id::MetadataIndex;
use crate::metadata::record_error::RecordError;
use crate::metadata::replay_error::ReplayError;

/// Why a file cannot be read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StoredError {
    /// Synced bytes have changed.
    Damaged { position: usize, reason: String },
    /// A later release wrote it.
    Format { found: u16 },
    /// A record cannot be decoded.
    Record { index: MetadataIndex, source: RecordError },
    /// A record of a snapshot does not fit the ones before it, or a later release wrote it.
    Replay { index: MetadataIndex, source: ReplayError },
}
