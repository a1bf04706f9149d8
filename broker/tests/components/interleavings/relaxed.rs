//! The same files with loom and a planted defect: all memory orderings are relaxed.

pub(crate) mod primitives {
    pub(crate) use loom::sync::atomic::{AtomicI64, AtomicU8, AtomicU64};
    pub(crate) use loom::sync::{Mutex, MutexGuard};
    pub(crate) use std::sync::PoisonError;

    /// Replaces every ordering with `Relaxed`.
    pub(crate) struct Ordering;

    #[allow(non_upper_case_globals, reason = "named as the standard library's")]
    impl Ordering {
        pub(crate) const Acquire: std::sync::atomic::Ordering =
            std::sync::atomic::Ordering::Relaxed;
        pub(crate) const Release: std::sync::atomic::Ordering =
            std::sync::atomic::Ordering::Relaxed;
        pub(crate) const AcqRel: std::sync::atomic::Ordering = std::sync::atomic::Ordering::Relaxed;
    }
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
