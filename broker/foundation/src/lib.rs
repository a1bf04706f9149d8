//! The few items that every package of the broker needs: invariants, planted defects, the rule of
//! retention, and locks without poisoning.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Depends on no other package of ours, and does no I/O outside of tests. A change here compiles
//! the whole broker again, so an item belongs here only if `thalweg-storage` and a package beside
//! it both use it.

pub mod defects;
pub mod invariants;
mod locks;
mod retention;
mod retries;
mod size;
pub mod staged;

pub use locks::{MutexExt, RwLockExt};
pub use retention::{ExceededLimit, RetainedRecord, RetentionLimits};
pub use retries::PRODUCER_KEPT_MS;
pub use size::readable_size;
