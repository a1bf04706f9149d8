//! Limits the allocations and the heap of real brokers in this process, whose allocator counts.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod allocations;
mod memory;
mod requests;

#[global_allocator]
static ALLOCATOR: thalweg_counting::Counting = thalweg_counting::Counting;

/// The counts cover all threads, so each test holds this lock until its brokers have ended.
static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
