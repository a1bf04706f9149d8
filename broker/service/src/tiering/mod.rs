//! Tiered storage: copies the records of leaders to the store, raises log starts, writes catalogs,
//! and deletes needless objects.
//!
//! A partition's *head* is its entry in the metadata, with its log start, its last uploaded object,
//! and the *remote end*, up to which the store has its records. A *catalog* is a copy, in the
//! store, of the metadata of all tiered topics.
//!
//! | planner | runs on | decides |
//! |---|---|---|
//! | [`Uploads`] | leaders | which objects are built, stored and committed |
//! | [`LogStarts`] | leaders | when a head is created, and how far retention raises its log start |
//! | [`CatalogWriter`] | the controller | when a catalog is begun, stored and confirmed |
//! | [`Sweeper`] | the controller | which objects are deleted |
//! | [`Mending`] | leaders | which missing objects are stored again |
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
mod driver;
mod hidden;
mod led;
mod log_starts;
mod losses;
mod mending;
pub(crate) mod remote_reads;
mod replaced;
mod report;
mod schemas;
mod sweep;
mod take_overs;
#[cfg(test)]
mod tests;
mod uploads;

pub(crate) use block_checks::BlockCheck;
pub use catalogs::{CatalogStep, CatalogWriter, newest_catalog, store_catalog};
pub(crate) use catalogs::{names_in, read_catalog};
pub use driver::{SchemaSource, TieringOptions, tasks};
pub(crate) use hidden::{Continued, HiddenRange, Hiding, abandoned_ranges};
pub use led::{Led, led_partitions};
pub use log_starts::{LogStarts, RetentionFacts, RetentionRound};
pub(crate) use losses::Losses;
pub use mending::{Mended, Mending};
pub(crate) use replaced::{KeptRecords, OwnCopy};
pub(crate) use report::StoreState;
pub use report::TieringReport;
pub use schemas::SchemasConfirmation;
pub(crate) use schemas::{StoredSchemas, schemas_key};
pub use sweep::{Sweep, SweepOptions, Sweeper, VERSIONS_KEPT};
pub use take_overs::TakeOvers;
pub use uploads::{Backlog, BuildOrder, Job, UploadFacts, UploadOptions, UploadStep, Uploads};
