//! Log compaction: keeps the last record of each key and removes older ones. Offsets do not change.
//!
//! ```text
//!     before:  a1 b1 a2 | c1 a3 b2 | a4 ...       segments 0, 3 and the active one, 6
//!     after:   (0..3) c1 a3 b2     | a4 ...       segment 0: an empty batch, then the rest of both
//! ```
//!
//! Owns the selection of segments ([`plan`]), the map from keys to their last offsets within a
//! memory limit ([`key_map`], [`keys`]), the new data file ([`rewrite`], [`output`]) and the
//! replacement of the old files ([`swap`]). [`run`] combines them. Touches only closed segments
//! whose records are synced and below the last stable offset. Never reads a clock or waits: the
//! caller sets the pace.
//!
//! [`repair`](mod@repair) replaces a segment in the same way if it is damaged, or if [`erasure`]
//! finds erased records in it. [`tombstone_scan`] finds the tombstones for which a run is due
//! without new records.
//!
//! Invariants:
//! - offsets have no gaps: a batch that lost all its records is replaced by an *empty batch* that
//!   covers their offsets, within one leader epoch;
//! - a remaining record keeps its offset, time, key, value and headers; records without a key
//!   remain;
//! - records of aborted transactions are removed, and replace no other record ([`transactions`]);
//! - a tombstone is removed only below the cleaned end, and after the delete horizon in its batch.
//!   The pass that removes the older records of the key from this log sets the horizon, and
//!   replaces a horizon that was copied from a leader. Tombstones at or above an offset that a
//!   replica still has to copy remain. Before any tombstone is removed, the log records durably up
//!   to which offset they may be missing;
//! - the batches that contain the state of producers remain, if necessary without records, and so
//!   do their last markers;
//! - any other marker remains as long as a batch of its transaction does, and then expires like a
//!   tombstone;
//! - at every moment, even during a power failure, the folder contains either the old segments or
//!   the new one.

mod erasure;
mod error;
mod key_map;
mod keys;
mod leftovers;
mod output;
mod plan;
mod producers;
mod repair;
mod request;
mod rewrite;
mod run;
mod source;
mod swap;
mod tombstone_scan;
mod transactions;

pub use erasure::Unerased;
pub use error::CompactionError;
pub(crate) use leftovers::finish_interrupted_runs;
pub use plan::CompactionPlan;
pub use repair::{FindRecords, RepairError, erase, repair};
pub use request::{CompactionRequest, CompactionStats, TombstonesKeptFrom, WithLog};
pub use run::{compact, compact_below};
