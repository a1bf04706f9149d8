//! One replica of each partition on this broker: its role, its offsets, and its ISR.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns the decision when a record is committed ([`Replica`], pure), the log, and the thread that
//! syncs logs. A partition has two short mutexes, `log` and `replica`, taken in this order and
//! never held across an await; fetches, the flusher and timers never take `log`.
//!
//! ```text
//!     40 41 42 43 44 | 45 46 47 48 | 49 50 51 52 | 53
//!     ^ log start      ^ last stable offset        ^ log end
//!                                    ^ high watermark
//! ```
//!
//! Invariants: log start <= last stable offset <= high watermark <= log end; consumers read only
//! below the high watermark, and with `read_committed` only below the last stable offset; an append
//! under an older leader epoch than the current one changes nothing.

mod background;
mod disk;
mod driver;
mod error;
mod peers;
mod placement;
mod queue_holds;
mod settings;
mod state;
#[cfg(test)]
mod tests;

pub use background::compactor::{
    CompactionHold, Compactor, CompactorHandle, CompactorOptions, Standing, SteppedCompactor,
};
pub use background::key_indexer::{KeyIndexer, KeyIndexerOptions};
pub use background::maintenance::{Maintenance, MaintenanceOptions};
pub use background::regulator::{Regulator, Throttles};
pub use background::scrub::{Scrub, ScrubOptions};
pub use background::throttle::Throttle;
pub use disk::directory::{
    Directory, SteppedDirectory, no_directory, refusal_of_all, state_in_words,
};
pub use disk::flusher::{
    DueSync, Flusher, FlusherThreads, SteppedFlusher, WrittenSync, append_together,
};
pub use disk::forecast::{FORECAST_INTERVAL, Forecast, Forecaster, MeasuredLog, RecentGrowth};
pub use disk::jobs::on_threads;
pub use disk::preparer::{Preparer, PreparerWorker, SteppedPreparer};
pub use disk::shares::{DiskShares, TopicShare};
pub use driver::changes::Changes;
pub use driver::decompressor::{Decompressor, DecompressorWorker};
pub use driver::erasure_state::{ErasureState, ExplainedWait};
pub use driver::gathering::Gathering;
pub use driver::mirror::{AcceptedMirrored, MirrorEnds, MirroredAppend};
pub use driver::naming::Naming;
pub use driver::partition::append::{Accepted, AcceptedMarker, AppendAttempt};
pub use driver::partition::cleanup::{Deletion, delete_as_leaders, delete_records};
pub use driver::partition::read::{Fetched, RemoteRead};
pub use driver::partition::retries::RetrySearch;
pub use driver::partition::truncation::{Divergence, truncate_diverged};
pub use driver::partition::{Description, Partition, PartitionParts};
pub use driver::queries::{
    ActiveProducer, OffsetQuery, ReadFrom, ReadRequest, SearchSlice, TimestampOffset,
};
pub use driver::recompression::Recompression;
pub use driver::table::PartitionTable;
pub use driver::uncertain_leaderships::{UncertainLeaderships, UncertainPartitions};
pub use driver::waiters::{AwaitedCommit, Commit, Waiters};
pub use driver::watch::{CommitWatcher, Watch, Watched};
pub use error::PartitionError;
pub use peers::{FollowerEvents, IsrRequests, NoPeers};
pub use placement::{Elsewhere, Placement};
pub use queue_holds::{HoldsByTopic, QueueHolds, TopicHold};
pub use settings::{Codec, PartitionSettings, TierSettings};
pub use state::effect::ReplicaEffect;
pub use state::following::{FollowerState, Following, LeaderOffsets, LogState};
pub use state::high_watermark::{ReplicaDurability, ReplicaEnds};
pub use state::history::{DamagedRange, Follower, HistoryCheck, ReplicaPosition, ReplicaRecords};
pub use state::isr::{IsrProposal, ProposedMember, RemovalReason};
pub use state::leader::{FollowerStatus, Leader, MatchedProgress};
pub use state::leadership::Leadership;
pub use state::replica::{Input, Replica};
pub use thalweg_config::MirrorState;
pub use thalweg_storage::OpenTransaction;
