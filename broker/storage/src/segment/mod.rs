//! One data file with its indexes: how far it is written, how batches are found in it, and how it
//! is removed.

mod aborted;
mod after_damage;
mod deleted;
mod extent;
mod faulty;
mod find;
mod freshness;
mod given_times;
mod indexes;
mod inherited_tail;
mod key_progress;
mod list;
mod partition_dir;
mod preallocation;
mod quarantine;
mod recent;
mod reserved;
#[expect(clippy::module_inception, reason = "the folder's main value has the folder's name")]
mod segment;
mod tombstones;
mod verified;
mod walk;
mod zones;

// `extent.rs` takes its locks and atomics from `super`, so that a test can compile the same text
// over loom.
use crate::primitives;

pub(crate) use aborted::AbortedIndex;
pub(crate) use after_damage::next_good;
pub(crate) use deleted::DeletedFiles;
pub use faulty::FaultyLogs;
pub(crate) use find::{IndexBuilder, Lookup};
pub(crate) use inherited_tail::InheritedTail;
pub(crate) use key_progress::{KeyProgress, MergeProgress};
pub use list::SegmentAge;
pub(crate) use list::Segments;
pub(crate) use partition_dir::PartitionDir;
pub(crate) use preallocation::{NEXT_SEGMENT_FILE, Preallocation, PreparationRequest};
pub use quarantine::BadRange;
pub use recent::RecentBudget;
pub(crate) use recent::{RecentBatches, RecentRead};
pub(crate) use reserved::{PreparedFile, RESERVE_FIRST_BYTES};
pub(crate) use segment::Segment;
pub(crate) use tombstones::Tombstones;
pub(crate) use walk::{
    DamageStart, LocatedBatch, Walk, WalkStep, continues, damage_at, is_intact, next_intact,
    total_bytes,
};
