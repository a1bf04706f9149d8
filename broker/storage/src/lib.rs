//! Log storage: partitions as sequences of segments, with group commit and crash recovery.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! ```text
//!     40 41 42 43 44 45 46 | 47 48 49 50 51 52 | 53 54 55 |
//!           ^ log start               ^ synced end        ^ log end
//!     segment 40           | segment 47        | segment 53, the active one
//! ```
//!
//! The log start of this package is the local start ([`LogReader::local_start`]). The log start
//! that clients see is lower if older records are in a store.
//!
//! Owns the files of partitions ([`Log`], the only writer, and [`LogReader`], the view for all
//! others), the log directories that contain them ([`LogDir`]), the decision when to sync
//! ([`GroupCommit`]), and the file system as traits ([`fs`]), so that tests run the real log on a
//! simulated disk that loses power.
//!
//! Knows no brokers or clients, and no topic names apart from the one written to each folder for
//! administrators. High watermarks are passed in. Synchronous: never awaits, reads a clock or
//! starts a thread.
//!
//! Invariants:
//! - log start <= synced end <= log end, except that records can be deleted above the synced end;
//! - records below the log end change only by truncation; bytes that a reader holds never change;
//! - everything below the synced end survives a power failure, and no restart truncates it;
//! - the result of a read does not depend on index files: two are hints, and the others are
//!   verified or rebuilt;
//! - no read returns a batch that the checksum list of its segment contradicts;
//! - after a failed sync nothing more is written to the directory, and nothing is acknowledged.
//!
//! `docs/formats/disk-format.md` describes the files. Where to start reading: `log/` appends and
//! moves both ends, `read/` reads and syncs, `segment/` is one data file, `sync/` tracks what is on
//! stable storage, `recovery/` opens a log (`decision.rs` is the table of cases), `state/` has the
//! small files, `compaction/` keeps the last record of each key, `search/` finds records by their
//! content, `journal/` syncs many logs at once, `object/` is the format of tiered records,
//! `future/` copies a log to another disk.

mod compaction;
mod error;
pub mod fs;
mod future;
mod head;
mod index;
mod journal;
mod log;
mod log_dir;
pub mod object;
mod open_files;
mod primitives;
mod producer;
mod read;
mod recovery;
mod search;
mod segment;
mod state;
mod sync;

pub use compaction::{
    CompactionError, CompactionPlan, CompactionRequest, CompactionStats, FindRecords, RepairError,
    TombstonesKeptFrom, Unerased, WithLog, compact, compact_below, erase, repair,
};
pub use error::{LogError, ReadError};
pub use future::{CopyError, FutureLog};
pub use head::{Head, Suspicion};
pub use index::{
    AbortedFile, ChecksumFormat, KEY_INDEX_SUFFIX, KeyEntry, KeyRun, ListedBatch, ZONE_MAP_SUFFIX,
};
pub use journal::{
    JOURNAL_CHECKPOINT_FILE, JOURNAL_FOLDER, JournalLimits, JournalMark, JournalReport,
    JournalUsage, JournalWork, RunJobs, WriteBack, inspect_journal,
};
pub use log::{
    ActivePolicy, AppendError, AppendOutcome, Appended, AppendedMarker, CheckedBatch,
    CompactionOptions, DeletedSegments, ExpiryReason, Log, LogOptions, MirroredBatches, Reclaiming,
    Repetition, RetentionState, TailRewrite, Truncation, expired, truncate_logs,
};
pub use log_dir::{
    AppendedBytes, DirRefusal, DirState, DirectoryIdentity, DirectoryOwner, FolderError,
    FoundFolders, LOST_METADATA_FILE, LastStop, LogDir, LogDirOptions, LoweredPoints, OpenDirError,
    RecoveryMark, RowKind, ScrubBookmark, SegmentAppend, SpaceShortage, SyncedMetadata,
    WritePriority,
};
pub use open_files::{FileSlot, OpenFileCounts, OpenFiles};
pub use producer::{
    Abort, AfterTruncation, Continuation, Duplicate, LastMarker, OpenTransaction, ProducerBatch,
    ProducerLimits, ProducerTable, RememberedBatch, ResumedSequences, SequenceCheck, SequenceError,
    SnapshotError, TransactionChange, TransactionMembership,
};
pub use read::{
    AskReplicas, LogReader, LogSlice, OtherReplicas, Read, ScrubPosition, ScrubResult, SegmentPin,
    TimedOffset, sync_by_journal,
};
pub use recovery::{CheckpointedState, RecoveryReport, WantedLog};
pub use search::{
    KeyIndexOptions, KeyIndexStep, LARGE_SCRATCH_BYTES, RemotePiece, RunVerdict, SearchRequest,
    SearchResult, verify_key_run, with_large_scratch,
};
pub use segment::{BadRange, FaultyLogs, RecentBudget, SegmentAge};
pub use state::{
    AppendTime, COMPACTION_COPY_FILE, COMPACTION_FILE, EPOCH_FILE, EpochEnd, EpochError,
    EpochStart, EpochTable, FileKind, FileName, FileTag, FolderName, FolderState, METADATA_FILE,
    PartitionMetadata, PartitionMetadataError, StartMark, checkpoint, outdated_segments,
};
pub use sync::{Flush, FlushLimits, GroupCommit, SyncResult, Urgency};
pub use thalweg_safeguards::RetentionLimits;
