//! Replication: applies the metadata image to the replicas of this broker, and copies logs from
//! their leaders.
//!
//! Owns the order in which a replica is created: its folder is created and synced, its directory is
//! committed to the metadata, and only then records may be appended. Followers pull: [`FetchState`]
//! decides what to fetch from a leader's broker, whose [`LeaderSessions`] respond.
//!
//! A *folder* holds one replica's log, and lies in a *directory*, which is one disk. A *lane* is
//! one of a follower's parallel connections to a leader's broker, with its share of the partitions
//! and fetches of its own.
//!
//! Two threads apply the metadata, so that elections and writes do not wait while other logs are
//! created, opened or deleted:
//!
//! - `assignment` (`driver.rs`): Gives the open logs the roles and settings of each image, and
//!   takes removed replicas out of service.
//! - `folders` (`assignment/job.rs`): Runs one job at a time, which removes, opens and creates up
//!   to 512 logs each. Without such work, it removes the files of deleted folders.
//!
//! A third thread copies replicas between this broker's disks (`disks/`), and a fourth erases
//! records (`eraser.rs`).
//!
//! A replica that has left and come back gets its new log only after its old log is removed.
//! Partitions with low numbers are created first, so a small new topic does not wait for the rest
//! of a large topic. A broker that starts opens all its logs before it serves any.
//!
//! A replica gets a tick every half second, from which a leader learns that a follower lags. The
//! ticks end when time alone can change nothing, and resume with the next input
//! (`broker/partition/src/driver/ticks.rs`). The healer examines only the logs that have had damage
//! or another fault since they were opened (`broker/storage/src/segment/faulty.rs`).

mod after_restart;
mod assignment;
mod backoff;
mod catch_up_rate;
mod disks;
mod driver;
mod eraser;
mod fetch_lane;
mod fetch_state;
mod fetcher;
mod fetcher_options;
mod fetchers;
mod figures;
mod footprints;
mod halt;
mod healer;
mod holds;
mod inbox;
mod isr_reporter;
mod isr_requests;
mod leader_sessions;
mod leaders;
mod log_reports;
mod lost_replicas;
mod messages;
mod placement;
mod repairs;
mod search;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
mod trash;
mod usage;
mod witnesses;

pub use after_restart::AfterRestart;
pub use assignment::{Assignment, AssignmentOptions};
pub use catch_up_rate::{Allowance, CatchUpRate};
pub use disks::{
    DiskDrain, DiskMoveProgress, DiskMoveReason, DiskMoveRefusal, DiskMover, DiskMoves, ReadyCopy,
};
pub use driver::{AssignmentDriver, FolderThread, ReplicationOptions};
pub use eraser::{Eraser, ErasureRound};
pub use fetch_lane::FetchLane;
pub use fetch_state::{FetchOptions, FetchState, FollowerLag, FollowerStep, FollowerStepError};
pub use footprints::{TopicFootprint, measure_footprints};
pub use isr_reporter::{IsrBatch, IsrReporter, isr_changes};
pub use leader_sessions::{LeaderSessions, OlderIncarnation, OpenFetch, Reads, Started};
pub use leaders::Leaders;
pub use log_reports::{LogReports, failing_directories};
pub(crate) use lost_replicas::leaders_without_log;
pub use lost_replicas::{is_lost_replica, lost_replicas, replicas_on_former_disks};
pub use messages::{
    FetchId, ReplicaAnswer, ReplicaFetch, ReplicaFetched, ReplicaRead, ReplicaSynced, SyncedEnd,
};
pub use placement::MetadataPlacement;
pub use repairs::uncompacted;
pub(crate) use trash::purge_detail;
pub use trash::{Purger, measure_trash};
pub use usage::{disk_usage, measure_usage, sync_median, usable_bytes};
pub use witnesses::Witnesses;
