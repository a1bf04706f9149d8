//! One real broker in this process with the real client, sockets and files. Covers errors in
//! wiring, codecs, waits and restarts that unit tests cannot find.
//!
//! Each test has its own broker, on free ports, in a temporary folder.

mod amplified;
mod bad_input;
mod brokers;
#[cfg(target_os = "linux")]
mod cold;
mod compaction;
mod consumers;
pub mod disk_moves;
mod erasure;
mod find;
mod groups;
mod large_batches;
mod limits;
mod log_dirs;
mod lost_groups;
mod lost_metadata;
mod maintenance;
mod metrics;
mod mirrors;
mod produce;
mod queues;
mod read;
mod registry;
mod remote_reads;
mod restart;
mod scrub;
mod shortages;
mod strays;
mod tiering;
mod topics;
mod transactions;
mod trash;
mod validation;
mod waiting_fetch;
