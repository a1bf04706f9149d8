//! A simulated disk: at a power failure it keeps what was synced, and loses, keeps or tears the
//! rest.
//!
//! Owns the live and durable bytes of each file, the live and durable names of each folder, planned
//! faults, and counters of all events, so that a test can fail if its fault never happened. Never
//! reads a clock or the real disk: each seed gives exactly one history.
//!
//! ```text
//!    write_at ──► live bytes   ████████████████▒▒▒▒▒▒▒▒▒▒    ▒ dirty: written since the last sync
//!                     │ sync                     │
//!                     ▼                          │ crash: any subset of the dirty units
//!                                                │        (512 B or 4 KiB); the last one kept
//!             durable bytes    ████████████████  ▼        may be torn at any byte
//!    after a crash             ████████████████▒▒__▒▒▒    _ dropped: zeros, or the durable bytes
//!                                                    ^    length: synced, live, or between
//!
//!    create, rename, remove ──► live names ── sync_folder ──► durable names
//!                                   └── crash: any subset of what was not synced; of the
//!                                       changes of one name, no later one without those before it
//! ```
//!
//! The simulation does *not* assume that writes reach the disk in order, that syncing a file syncs
//! its name, that a new length arrives together with its bytes, or that syncing one folder syncs
//! another. It assumes that a rename within a folder is atomic, and that synced data is safe.
//!
//! A failed sync behaves as on Linux: the error is reported once, the pages count as clean although
//! the disk never got them, and the next sync succeeds. [`SimDisk::kill`] ends the process and
//! keeps the page cache, like `kill -9`; [`SimDisk::crash`] is a power failure.

mod content;
mod crash;
mod disk;
mod file;
mod folder;
mod operations;
mod plan;
mod state;
mod stats;
mod units;

pub use crash::{Crash, Survivors};
pub use disk::SimDisk;
pub use stats::SimStats;

#[cfg(test)]
mod tests;
