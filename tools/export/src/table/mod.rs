//! Iceberg tables: their files, and the commit that makes a change visible.
//!
//! ```text
//!     Tables -> Table -> manifests -> the pointer in a store, or a foreign catalog
//!     opens     commits  snapshots    accepts one successor of each version
//! ```
//!
//! Knows neither records nor positions, which are properties like any other. Never decides what is
//! merged or deleted. Invariants:
//!
//! - A [`Change`] takes effect at most once, and only if no other exporter has committed since the
//!   change began.
//! - Every file is stored before the commit that names it, and is never written again.
//! - In our own tables, only version N can add a file whose name begins with N.

mod catalog;
mod change;
mod decoding;
mod error;
mod folder;
mod handle;
mod manifests;
mod names;
mod pointer;
mod snapshot;
mod tables;
#[cfg(test)]
pub(crate) mod tests;
mod version;

pub use catalog::CatalogOptions;
pub use change::{Change, Commit};
pub(crate) use decoding::batches;
pub use error::TableError;
pub use handle::{Table, Totals};
pub use manifests::TableFile;
pub(crate) use names::file_name;
pub use names::{DATA_FOLDER, METADATA_FOLDER, version_of};
pub use tables::Tables;
