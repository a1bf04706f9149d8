//! The side of tiering that faces the store: its requests, the objects in it, and their cache.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! ```text
//!     Cache -> Objects -> StoreClient -> Backend (S3, GCS, Azure, a folder), or SimStore
//!     blocks   lists      deadlines      one attempt
//! ```
//!
//! Owns every request to a store. Knows no metadata: the caller passes the objects of a head as a
//! [`Chain`]. Never decides what is uploaded or deleted. The format of objects belongs to
//! [`thalweg_storage::object`], which explains blocks, trailers and lists.

mod backend;
mod cache;
mod checked;
mod objects;
mod store;
#[cfg(test)]
mod tests;

pub use backend::{Backend, OpenError, StoreOptions};
pub use cache::{Cache, CacheRead, CacheUser};
pub use objects::{
    Chain, Depth, KnownDamage, ObjectWriter, Objects, Oldest, RemoteError, RemoteSearch,
    is_loss_mark, loss_mark, object_names, object_sizes,
};
pub use store::{
    Condition, Listed, ObjectContent, ObjectListing, ObjectRange, ObjectVersion, Store,
    StoreClient, StoreError, StoreErrorKind, StoreFuture, StoreOperation, StoreTimeouts,
    test_conditions,
};
#[cfg(feature = "testing")]
pub use store::{SimConditions, SimCounts, SimFaults, SimStore};
