//! Tests real brokers, and their parts, in this process. Each module says what it proves, and how.
//!
//! The modules form one program, so that the generic code of broker and client is compiled once.
//! Their tests run side by side. So a test plants a defect only on its own thread or in a child
//! process, and searches the log only for lines that no other test causes. Tests that count the
//! allocations of the process are in `cost`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod cluster;
mod components;
mod kafka;
mod one_broker;
mod security;
mod simulated_disk;
mod support;
