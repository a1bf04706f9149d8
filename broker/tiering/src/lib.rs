//! The store of tiered topics: buckets and folders, the objects in them, and the cache.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! ```text
//!     Cache -> Objects -> StoreClient -> Backend (S3, GCS, Azure, a folder), or the simulated store
//!     blocks   lists      deadlines      one attempt
//! ```
//!
//! Owns every request to a store. Knows no metadata: the caller passes the objects of a head as a
//! [`Chain`]. Never decides what is uploaded or deleted. The format of objects belongs to
//! `thalweg_storage::object`.

mod backend;
mod cache;
mod objects;
mod store;
#[cfg(test)]
mod tests;

pub use backend::{Backend, OpenError, StoreOptions};
pub use cache::{Cache, CacheRead, Purpose};
pub use objects::{
    Chain, Depth, Objects, Oldest, RemoteError, RemoteSearch, is_loss_mark, loss_mark, object_names,
};
pub use store::{
    Cause, Condition, Content, Listed, Listing, Operation, Part, Patience, Reply, Store,
    StoreClient, StoreError, Version,
};
#[cfg(feature = "testing")]
pub use store::{SimCounts, SimFaults, SimStore};
