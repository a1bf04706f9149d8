//! A log directory: a folder on one disk with partitions, and with its lock, identity, state and
//! checkpoints.
//!
//! Owns everything in the folder except the content of partitions: `.lock`, `meta.properties`, the
//! checkpoints, the mark of a clean stop, the reserve, and the names of the partitions' folders.
//! Never opens a log or reads a clock.
//!
//! ```text
//!     <log directory>/.lock  .reserve  meta.properties  clean-stop
//!                     recovery-point.checkpoint  log-start.checkpoint  boot.checkpoint
//!                     high-watermark.checkpoint  last-append.checkpoint  synced-end.checkpoint
//!                     append-times.checkpoint  metadata.checkpoint  metadata.lost
//!                     scrub.checkpoint                      once the scrub has run for a second
//!                     peers.checkpoint                      unless the broker is alone
//!                     incoming.checkpoint  draining         by order of an operator
//!                     journal.checkpoint  journal/...       until a clean stop
//!                     <topic id>-<partition>/...            a partition
//!                     <topic id>-<partition>.stray/...      unknown to the metadata
//!                     <topic id>-<partition>.deleted/...    waits for its deletion
//!                     <topic id>-<partition>.future/...     being copied from another directory
//! ```
//!
//! Invariants: a partition's folder is created only once; the clean mark is durably removed before
//! the first change to any log; a directory that failed accepts no writes until the process ends.

mod admission;
mod appended;
mod checkpoints;
mod error;
mod folders;
mod identity;
mod journaling;
mod last_stop;
mod leftovers;
mod membership;
mod metadata_witness;
mod moves;
mod open;
mod points;
mod priority;
mod reserve;
mod rows;
mod scrub_bookmark;
mod space;
mod state;

pub use appended::AppendedBytes;
pub use error::{DirRefusal, FolderError, OpenDirError};
pub use folders::FoundFolders;
pub use identity::{DirectoryIdentity, DirectoryOwner};
pub use last_stop::LastStop;
pub use metadata_witness::{LOST_METADATA_FILE, SyncedMetadata};
pub(crate) use moves::UNUSED_COPY_FILE;
pub use open::{LogDir, LogDirOptions};
pub use points::{LoweredPoints, RecoveryMark, SegmentAppend};
pub use priority::WritePriority;
pub use rows::RowKind;
pub use scrub_bookmark::ScrubBookmark;
pub use space::SpaceShortage;
pub use state::DirState;

#[cfg(test)]
mod tests;
