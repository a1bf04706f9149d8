//! The unchanged files with loom.

pub(crate) mod primitives {
    pub(crate) use loom::sync::atomic::{AtomicI64, AtomicU8, AtomicU64, Ordering};
    pub(crate) use loom::sync::{Mutex, MutexGuard};
    pub(crate) use std::sync::PoisonError;
}

#[path = "../../../partition/src/disk/announced.rs"]
mod announced;
#[path = "../../../storage/src/sync/log_ends.rs"]
mod ends;
#[path = "../../../storage/src/segment/extent.rs"]
mod extent;
#[path = "../../../storage/src/sync/folder_names.rs"]
mod names;
#[path = "scenarios.rs"]
pub(crate) mod scenarios;
