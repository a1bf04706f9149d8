//! Continues in the store where a read of a tiered partition ends on the disk: for records, offsets
//! by time, and searches.
//!
//! ```text
//!     0             40              80
//!     ^ log start   ^ local start   ^ remote end
//!     |-- store ----|-- disk, or the store after local damage --|
//! ```
//!
//! Each read tries the disk first and takes the head afterwards. Local retention deletes only
//! records that the head has, so a read that loses a race with that deletion finds its records in
//! the store. Never waits in the read pool.
//!
//! 1. A fetch reads the disk first. If the offset is below the local start, or is damaged below the
//!    remote end, `broker/partition/src/driver/partition/tier.rs` takes the head, and the result
//!    names a remote read. Only the head decides that an offset is out of range. A follower sends
//!    the consumer to the leader.
//! 2. `records.rs` asks the cache (`broker/tiering/src/cache/driver.rs`). A hit gives batches of
//!    one block, with the aborted transactions of the same object.
//! 3. A miss gives no records, and starts a load that outlives the request. The other partitions
//!    are served meanwhile. A fetch without any records waits up to 500 ms for the load, even if it
//!    asked for less.
//! 4. A reader that finishes a block starts the read-ahead, which doubles up to six requests of 8
//!    MiB or half of the cache. It also loads the trailer of the next object.
//! 5. A damaged or missing block gives `Corrupt` with the next good offset. A store that keeps
//!    failing gives the retriable `StorageOffline`.
//!
//! Other readers use the store as follows:
//!
//! - offsets by time: `offsets.rs` searches the lists and one block of the cache after the disk,
//!   unless all objects are older than the time. It waits up to 10 s.
//! - search: Below the local start, each request reads the key indexes of up to 16 objects, and up
//!   to 8 blocks (`broker/tiering/src/objects/search.rs`). It does not use the cache of blocks.
//! - lag: The age of a remote record is that of the newest record in its block. It is unknown until
//!   the trailer is loaded.
//! - queues: A read waits 100 ms for its block. Then the records on the disk are served, until the
//!   block is loaded. After an unclean election, an open compares the epochs of the scanned batches
//!   in the store (`broker/queues/src/epochs.rs`), backwards in steps that double and halve.
//!
//! The table of leader epochs begins at the local start. So a consumer whose position is below it
//! is never told of a truncation.

mod offsets;
mod records;
mod search;

pub(crate) use offsets::{find_offset, records_end};
pub(crate) use records::{fill, fill_waiting};
pub(crate) use search::pieces_below;
