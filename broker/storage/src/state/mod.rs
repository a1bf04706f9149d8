//! The names of all files, and the small files of a log in addition to its segments, which are
//! replaced atomically. Also the times of appends, which the log directory stores.

mod append_times;
pub mod checkpoint;
mod compaction_progress;
mod epochs;
mod file_names;
mod file_tag;
mod periods;
mod rewrite_mark;

pub use append_times::AppendTime;
pub(crate) use append_times::AppendTimes;
pub(crate) use compaction_progress::CompactionProgress;
pub use epochs::{EpochEnd, EpochError, EpochStart, EpochTable};
pub(crate) use file_names::ResetMark;
pub use file_names::{
    COMPACTION_COPY_FILE, COMPACTION_FILE, EPOCH_FILE, FileKind, FileName, FolderName, FolderState,
    METADATA_FILE, PartitionMetadata, PartitionMetadataError, StartMark,
};
pub use file_tag::FileTag;
pub(crate) use periods::Periods;
pub(crate) use rewrite_mark::RewriteMark;
pub use rewrite_mark::outdated_segments;
