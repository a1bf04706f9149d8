//! How far logs are on stable storage: group commit, log ends, folder names.

mod folder_names;
mod group_commit;
mod log_ends;

// `log_ends.rs` and `folder_names.rs` import locks and atomics from `super`, so that a test can
// compile them with loom.
use crate::primitives;

pub(crate) use folder_names::FolderNames;
pub use group_commit::{Flush, FlushLimits, GroupCommit, SyncResult, Urgency};
pub(crate) use log_ends::{LogEnds, PendingSync};
