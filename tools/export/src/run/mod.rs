//! `thalweg export run`: adds the records of topics to their tables.
//!
//! ```text
//!     command -> topics -> exporter  -> transfer  -> Rows -> Table
//!                          one table    one round
//!                          asks `role`  asks `round`
//! ```
//!
//! A *round* looks at the table and its topic, reads up to the ends that it has seen, and commits.
//! Nothing is held between two rounds, so each round finds a new partition, a deleted topic, a gap
//! or another history in the same way. Only a few rounds read at once, so that memory does not
//! depend on the number of topics.
//!
//! `round` and `role` are pure, and make the decisions. The table is the only state.

mod command;
mod exporter;
mod logs;
mod resources;
mod role;
mod round;
mod topics;
mod transfer;

pub(crate) use command::RunArgs;
pub(crate) use exporter::catch_up;
pub use exporter::{ExportJob, TableExporter};
pub(crate) use logs::{high_watermarks, partition_ranges, refusal};
pub(crate) use resources::READING_ROUNDS_MAX;
pub use resources::{Addition, ExportEvent, ExportOptions, ExportResources};
pub(crate) use round::ends_early;
