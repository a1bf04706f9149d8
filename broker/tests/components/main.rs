//! Tests parts of the broker without its sockets: settings, metadata and its quorum, the coordinator of groups, and the
//! rules on replication. Each module says what it proves, and how.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod classic;
mod config;
mod coordinator;
mod groups;
mod histories;
mod interleavings;
mod isr_model;
mod metadata;
mod quorum;
