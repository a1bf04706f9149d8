//! One queue in the partitions that a broker leads, as a pure state machine: [`Queue`] gets
//! requests, records and the time, and returns responses, reads, saves and dead letters.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Does not read a clock, send or store anything. The group's shard, in `thalweg-groups`, stores
//! the state: an *open* loads it, and a [save](thalweg_groups::Save) writes it, as a snapshot or as
//! a delta.
//!
//! A *queue partition* is the state of the queue in one partition. Its *scan* reads the log in
//! order, and makes entries for unfinished records. An *entry* is the state of one such record. A
//! *rescan* reads a part of the log again to find the next record of a key.
//!
//! ```text
//!     finished | finished records, and entries for the others | not scanned
//!              ^ start offset                                 ^ end
//! ```
//!
//! Invariants: a record below `end` is finished unless an entry stands for it; with key order, only
//! the first unfinished record of a key has an entry, apart from redriven records, and a key has at
//! most one lock; a response waits for the save of its acknowledgements, locks and renewals; a dead
//! letter is committed before its record is finished.

mod backlog;
mod cache;
mod chunk;
mod context;
mod delivery;
mod effect;
mod entries;
mod epochs;
mod export;
mod history;
mod idle_members;
mod keys;
mod last_errors;
mod letter;
mod memory;
mod merge;
mod offset_set;
mod queue;
mod queue_partition;
mod read_ahead;
mod read_batches;
mod request;
mod requests;
mod saver;
mod stored;
mod tally;
mod windows;

pub use chunk::Chunk;
pub use context::{LogFacts, Logs, QueueContext, QueueLimits};
pub use effect::{QueueEffect, QueuePartitionId, Read};
pub use epochs::RestoredEpochs;
pub use export::{ExportSummary, UnfinishedJobs, export_saves, import_save, truncate_export};
pub use letter::{DAMAGED, Letter, Letters, REMOVED, TOO_LARGE};
pub use memory::Memory;
pub use merge::MergedQueue;
pub use queue::Queue;
pub use read_batches::ReadBatches;
pub use request::{
    Acknowledgement, Delivery, Fetch, Generation, JobDecision, JobFilter, OffsetRange,
    QueueCommandReport, QueueError, QueueMemberId, Receipt, Request, RequestId, Response,
};
pub use tally::QueueCounters;
