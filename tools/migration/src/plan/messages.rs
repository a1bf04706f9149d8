//! The requests of a planner about its partition, and their answers.

use bytes::Bytes;
use thalweg_protocol::Offset;

/// Identifies a request to the source, so that a planner can ignore a late answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchId(pub(super) u64);

/// A request to the partition's leader in the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceRequest {
    /// Fetch with `read_uncommitted`, and wait a while for records.
    Fetch { offset: Offset },
    /// Look up the log start and the high watermark.
    Bounds,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SourceAnswer {
    /// The batches are as the source has sent them. The first batch may begin below the offset,
    /// and the last batch may be partial.
    Fetched {
        batches: Bytes,
        log_start: Offset,
        high_watermark: Offset,
    },
    /// The offset of the fetch is below the log start or above the log end.
    OutOfRange,
    /// The source cannot read the batch at the offset of the fetch.
    Damaged,
    Bounds {
        log_start: Offset,
        high_watermark: Offset,
    },
    /// Any other error, or no response.
    Failed,
}

/// A request to the leader of the mirror. It is sent once, and never repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetRequest {
    /// The empty append without an expected end. Only the current leader of a mirror accepts it.
    Confirm,
    /// Read the batch that contains the offset.
    Read { offset: Offset },
    /// Append the batches, and fill all gaps up to `end`.
    Append { expected_end: Offset, batches: Bytes, end: Offset },
    /// Delete the records below the offset.
    Delete { before: Offset },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetAnswer {
    /// An append or a confirmation is committed.
    Appended(MirrorState),
    Read(Bytes),
    Deleted,
    /// A refusal, an error, or no response.
    Failed,
}

/// The offsets of a mirror after an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MirrorState {
    pub log_start: Offset,
    pub high_watermark: Offset,
    pub last_stable: Offset,
    /// Whether the mirror is tiered, and too many of its bytes wait for their upload.
    pub is_full: bool,
}
