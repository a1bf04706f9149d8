//! The metadata of a single broker: every answered change survives any restart.
//!
//! `golden` pins the files byte by byte and opens those of each release. `file_log` reopens, tears,
//! damages and fills the folder on a simulated disk. `crash` cuts the power at every sync and write
//! and keeps any subset of the unsynced data. `handle` runs the worker and sends requests through
//! the handle. `calls` pins the bytes between brokers.
//!
//! `raft_suite` runs the tests of `openraft` on the log of a voter and on the committed entries.
//! `raft_log` cuts the power at every write of that log, and `committed_entries` checks that all
//! voters store the same.

mod calls;
mod committed_entries;
mod crash;
mod file_log;
mod golden;
mod handle;
mod raft_log;
mod raft_suite;
mod sample;
