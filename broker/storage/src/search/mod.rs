//! Searching a log for records, and the key index that lets a search by key skip most batches.
//!
//! ```text
//!     segment 40                          | segment 90, the active one
//!     [ run 40..62 ] damage [ run 70..90 ] | [ run 90..120 ] 120 121 122
//!                    ^ scanned                               ^ scanned
//! ```
//!
//! A segment's key index is a sequence of [key runs](crate::KeyRun), each of which lists the key
//! hashes of consecutive batches. In this module, a run is always a key run.
//!
//! Owns the `.keys` files. The index only names batches that may have a key. All records come from
//! ordinary reads, which verify them and know the aborted transactions. Never changes a segment,
//! and never takes the writer's lock.
//!
//! Invariant: a search skips a batch only if a run that matches the segment covers the batch, and
//! an intact bucket lacks the key. So a late, stale or damaged index costs time, but changes no
//! result.
//!
//! `searcher.rs` searches, and `index_file.rs` looks up keys. `indexer.rs` chooses the next step of
//! indexing, which `collect.rs` and `merge.rs` carry out. `index/keys.rs` has the format.
//!
//! In the same way, a search for a range of time skips the zones that a segment's [zone
//! map](crate::index::zone_map) rules out. `zones.rs` completes these maps.

mod collect;
mod index_file;
mod indexer;
mod large_batches;
mod merge;
mod request;
mod searcher;
mod target;
mod verify;
mod zones;

pub(crate) use collect::CollectedKeys;
pub use indexer::{KeyIndexOptions, KeyIndexStep};
pub use large_batches::{LARGE_SCRATCH_BYTES, with_large_scratch};
pub use request::{RemotePiece, SearchRequest, SearchResult};
pub use verify::{RunVerdict, verify_key_run};
pub(crate) use zones::times_of;
