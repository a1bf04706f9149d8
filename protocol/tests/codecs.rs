//! Tests the codecs of record batches and of both protocols. Each module says what it proves, and
//! how.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "tests fail by panicking"
)]

mod batch;
mod kafka;
mod native;

/// Counts for each thread, so tests that run at the same time do not disturb each other.
#[global_allocator]
static ALLOCATOR: thalweg_counting::Counting = thalweg_counting::Counting;
