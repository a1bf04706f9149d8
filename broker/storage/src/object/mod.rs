//! The objects in which a tiered partition keeps its older records: their names and their bytes.
//!
//! ```text
//!     | block | block | block | run of keys | identity blocks aborts list keys | footer |
//!     |------- batches -------|             |---------------- trailer -----------------|
//! ```
//!
//! An object holds a range of a tiered partition. It has the batches in *blocks*, each of which is
//! loaded and verified at once, and an optional index of their keys. Its [`Trailer`] locates both,
//! and has a [list](ObjectList) of the earlier objects.
//!
//! Owns the format, which `docs/formats/object-format.md` draws, builds objects from a log, and
//! rewrites them. Never uses a store.
//!
//! Invariants: the objects of a partition follow each other without a gap; an object alone tells
//! which of its records were aborted; no byte of an object is used before its checksum was
//! compared.

mod attach_points;
mod block;
mod build;
mod keys;
mod list;
mod name;
mod pending;
mod reference;
mod rewrite;
mod thinning;
mod trailer;

pub use attach_points::{AttachPoint, AttachPoints};
pub use block::{Block, BlockRead};
pub use build::{BuiltObject, ObjectLimits, ObjectRequest};
pub use keys::{KeyBucket, ObjectKeys};
pub use list::{ListEntry, ObjectList};
pub use name::{CATALOG_FOLDER, ObjectName, SCHEMAS_FOLDER, partition_folder};
pub use reference::ObjectRef;
pub use rewrite::{UnreadableBlock, WholeObject};
pub use thinning::Thinning;
pub use trailer::{BlockEntry, FOOTER_BYTES, Trailer};

pub use crate::producer::PendingMarker;
