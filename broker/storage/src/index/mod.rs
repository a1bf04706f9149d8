//! The sparse indexes of a segment: where an offset or a time is, in Kafka's file formats.
//!
//! Owns the entries, their files and the search in them. An entry is a hint: the batch at its
//! position is checked before the entry is used, and a missing, short or wrong index is rebuilt
//! from the segment. A failed write to an index file never fails an append.
//!
//! `aborted.rs` is the format of the third index, that of aborted transactions. Its entries are no
//! hints. `keys.rs` is the format of the key index, which `search/` builds and uses.
//! `checksum_list.rs` records which batches belong to the segment, and `zone_map.rs` which
//! times its parts have.
//!
//! Invariants: the entries in memory continue those in the file; both rise from entry to entry.

mod aborted;
mod checksum_entry;
mod checksum_list;
mod checksum_reader;
mod file;
mod keys;
mod offset;
mod sparse;
mod time;
mod zone_map;

pub use aborted::AbortedFile;
pub use checksum_entry::{ChecksumFormat, ListedBatch};
pub(crate) use checksum_list::{BLOCK_ENTRIES, ChecksumList};
pub(crate) use checksum_reader::{ChecksumMatch, ChecksumReader};
pub(crate) use file::{IndexFile, IndexReader, search};
pub(crate) use keys::{BucketSlot, RUN_HEADER_BYTES, SLOT_BYTES};
pub use keys::{KEY_INDEX_SUFFIX, KeyEntry, KeyRun};
pub(crate) use offset::OffsetEntry;
pub(crate) use sparse::{IndexSearch, Sparse};
pub(crate) use time::TimeEntry;
pub use zone_map::ZONE_MAP_SUFFIX;
pub(crate) use zone_map::{ZoneAnchor, ZoneMap};
