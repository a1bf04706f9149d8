//! Tests parts of the broker without its sockets: the coordinator of groups, the interleavings of
//! threads, and the rules on replication. Each module says what it proves, and how.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod coordinator;
mod interleavings;
mod isr_model;
