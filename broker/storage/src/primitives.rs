//! The atomics and locks of the code that synchronizes threads.
//!
//! `segment/extent.rs`, `sync/log_ends.rs` and `sync/folder_names.rs` import them from here. The
//! broker's test `interleavings` compiles the same files with loom's types and tries every order of
//! their steps.

pub(crate) use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
pub(crate) use std::sync::{Mutex, MutexGuard, PoisonError};
