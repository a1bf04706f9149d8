//! Tiered storage: copies the records of leaders to the store, raises log starts, writes catalogs,
//! and deletes needless objects.
//!
//! A partition's [head](thalweg_storage::Head) is its entry in the metadata, with its log start,
//! its remote end, and any [suspicion](thalweg_storage::Suspicion) that the store lacks objects.
//! The objects between the log start and the remote end are its [chain](thalweg_tiering::Chain).
//! [`thalweg_storage::object`] has the format of objects. `docs/reference/glossary.md` explains
//! catalogs, sweeps and take-overs.
//!
//! | planner | runs on | decides |
//! |---|---|---|
//! | [`Uploads`] | leaders | which objects are built, stored and committed |
//! | [`LogStarts`] | leaders | when a head is created, and how far retention raises its log start |
//! | [`CatalogWriter`] | the controller | when a catalog is begun, stored and confirmed |
//! | [`Sweeper`] | the controller | which objects are deleted, or lose their deleted records |
//! | [`Mending`] | leaders | which missing objects are stored again |
//! | [`StoreErasure`] | leaders | which objects lose erased records, and when the store confirms |
//!
//! The planners read no clock and start no task, so simulated clusters run them, too. `driver/`
//! executes their steps. `remote_reads` continues the reads of clients in the store.
//!
//! Invariants: local retention deletes only records that the newest catalog lists; an object is
//! deleted only by a sweep, and only when no catalog will need it again; a cluster that does not
//! know the newest catalog changes nothing in the store. Each planner that keeps a state has a
//! `check_invariants`, which its tests and the simulator call after every step.

mod block_checks;
mod catalogs;
mod comparison;
mod driver;
mod erasure;
mod hidden;
mod led;
mod log_starts;
mod losses;
mod mending;
mod own_log;
mod partition_facts;
pub(crate) mod remote_reads;
mod replaced;
mod report;
mod schemas;
mod sweep;
mod take_overs;
#[cfg(test)]
mod tests;
mod thinning;
mod uploads;

pub(crate) use block_checks::BlockCheck;
pub use catalogs::{CatalogStep, CatalogWriter, newest_catalog, store_catalog};
pub(crate) use catalogs::{find_ownership, names_in, read_catalog};
#[cfg(test)]
pub(crate) use comparison::{DifferenceSearch, StoreComparison};
pub use driver::{SchemaSource, TieringOptions, tasks};
pub(crate) use erasure::check_erasable;
pub use erasure::{ErasureContext, ObjectRewrites, StoreErasure, StoreWait};
pub(crate) use hidden::{Continued, HiddenRange, Hiding, abandoned_ranges};
pub use led::{Led, led_partitions};
pub use log_starts::{LogStarts, RetentionFacts, RetentionRound};
pub(crate) use losses::Losses;
pub use mending::{Mended, Mending};
#[cfg(test)]
pub(crate) use own_log::{LocalReplica, OwnLog, Standing};
pub(crate) use partition_facts::PartitionFacts;
pub(crate) use replaced::{KeptRecords, OwnCopy};
pub(crate) use report::StoreState;
pub use report::TieringReport;
pub use schemas::SchemasConfirmation;
pub(crate) use schemas::{StoredSchemas, schemas_key};
pub use sweep::{Sweep, SweepOptions, SweepScope, Sweeper, VERSIONS_KEPT};
pub use take_overs::TakeOvers;
pub use thinning::ThinningThread;
pub use uploads::{
    BuildOrder, UploadBacklog, UploadFacts, UploadJob, UploadOptions, UploadStep, Uploads,
};
