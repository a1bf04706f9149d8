//! One replica of each partition on this broker: its role, its offsets, and its ISR.
//!
//! Owns the decision when a record is committed ([`Replica`], pure), the log, and the thread that syncs logs.
//! A partition has two short mutexes, `log` and `replica`, taken in this order and never held across an await;
//! fetches, the flusher and timers never take `log`.
//!
//! ```text
//!     40 41 42 43 44 45 46 47 48 | 49 50 51 52 | 53
//!     ^ log start                  ^ high watermark
//!                                                ^ log end
//! ```
//!
//! Invariants: log start <= high watermark <= log end; consumers read only below the high watermark; an
//! append under an older leader epoch than the current one changes nothing.

mod active_producers;
mod announced;
mod append;
mod checkpoint;
mod compactor;
mod damage;
mod decompressor;
mod deletion;
mod directory;
mod doubts;
mod effect;
mod error;
mod flusher;
mod follower;
mod following;
mod growth;
mod high_watermark;
mod history;
mod isr;
mod leader;
mod leadership;
mod log_lock;
mod maintenance;
#[expect(clippy::module_inception, reason = "the module's main value has the module's name")]
mod partition;
mod peers;
mod placement;
mod preparer;
mod primitives;
mod read;
mod reader;
mod recompression;
mod repair_state;
mod replica;
mod replicas;
mod role;
mod scrub;
mod settings;
mod sync_target;
mod table;
#[cfg(test)]
mod tests;
mod truncation;
mod until;
mod waiters;

pub use active_producers::ActiveProducer;
pub use append::Accepted;
pub use compactor::{Compactor, CompactorHandle, CompactorOptions, Standing, SteppedCompactor};
pub use decompressor::{Decompressor, DecompressorWorker};
pub use deletion::{Deletion, delete_as_leaders};
pub use directory::{Directory, SteppedDirectory, no_directory, refusal_of_all, too_little_space};
pub use doubts::{Doubted, Doubts};
pub use effect::Effect;
pub use error::PartitionError;
pub use flusher::{DueSync, Flusher, SteppedFlusher, Worker as FlusherWorker, WrittenSync};
pub use following::{FollowerState, Following, LeaderOffsets, LogState};
pub use growth::{Growth, GrowthListener};
pub use high_watermark::{Durability, Ends};
pub use history::{DamagedRange, Follower, HistoryCheck, ReplicaPosition, ReplicaRecords};
pub use isr::{IsrProposal, Member, RemovalReason};
pub use leader::{FollowerStatus, Leader, Progress};
pub use leadership::Leadership;
pub use maintenance::{Maintenance, MaintenanceOptions};
pub use partition::{Description, Partition, Parts};
pub use peers::{FollowerEvents, IsrRequests, NoPeers};
pub use placement::{Elsewhere, Placement};
pub use preparer::{Preparer, PreparerWorker, SteppedPreparer};
pub use read::{Fetched, Found, OffsetQuery, ReadRequest};
pub use reader::Reader;
pub use recompression::Recompression;
pub use replica::{Input, Replica};
pub use scrub::{Scrub, ScrubOptions};
pub use settings::{Codec, Settings};
pub use table::Table;
pub use truncation::{Divergence, truncate_diverged};
pub use waiters::{Commit, Outcome, Waiters};
